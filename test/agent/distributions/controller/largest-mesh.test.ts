import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { wholeMesh } from '../../../../agent/distributions/controller/largest-mesh.ts'

/** The views of nodes that are reached in the order of `nodes`. Each pair is connected, except those in `apart`. */
function viewsOf(nodes: string, ...apart: string[]) {
  const isApart = (a: string, b: string) => apart.includes(a + b) || apart.includes(b + a)
  const names = nodes.split('')
  return new Map(names.map((node) => [node, new Set(names.filter((other) => other !== node && !isApart(node, other)))]))
}

describe('the nodes that are all connected to each other', () => {
  test('are all nodes of a whole mesh, and a node alone is one', () => {
    assert.deepEqual(wholeMesh(viewsOf('abcd')), ['a', 'b', 'c', 'd'])
    assert.deepEqual(wholeMesh(viewsOf('a')), ['a'])
    assert.deepEqual(wholeMesh(viewsOf('')), [])
  })

  test('leave out one of two nodes that are not connected: the one that was reached last', () => {
    assert.deepEqual(wholeMesh(viewsOf('abcd', 'bd')), ['a', 'b', 'c'])
    assert.deepEqual(wholeMesh(viewsOf('adcb', 'bd')), ['a', 'd', 'c'])
  })

  test('are the larger half of a mesh that is split', () => {
    const split = ['ac', 'ad', 'ae', 'bc', 'bd', 'be']
    assert.deepEqual(wholeMesh(viewsOf('abcde', ...split)), ['c', 'd', 'e'])
  })

  test('leave out a node that only one side calls connected', () => {
    const views = viewsOf('abc')
    views.get('c')?.delete('a')
    assert.deepEqual(wholeMesh(views), ['a', 'b'])
  })

  test('include a node that does not answer while all others are connected to it', () => {
    const views = viewsOf('abc')
    views.delete('c')
    assert.deepEqual(wholeMesh(views, ['c', 'd']), ['a', 'b', 'c'])
    views.get('b')?.delete('c')
    assert.deepEqual(wholeMesh(views, ['c', 'd']), ['a', 'b'])
  })
})
