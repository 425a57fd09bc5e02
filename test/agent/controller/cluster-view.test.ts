import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { createClusterView, unlistedPeers } from '../../../agent/controller/cluster-view.ts'
import type { LinkType } from '../../../agent/distributions/erlang/link-types.ts'

/** The views of nodes that respond in the order of `nodes`. Each pair is connected, except those in `apart`. */
function viewsOf(nodes: string, ...apart: string[]) {
  const isInUnreachablePair = (a: string, b: string) => a === b || apart.includes(a + b) || apart.includes(b + a)
  const names = nodes.split('')
  const linksOf = (node: string) =>
    new Map<string, LinkType>(names.flatMap((peer) => (isInUnreachablePair(node, peer) ? [] : [[peer, 'visible']])))
  return new Map(names.map((node) => [node, { links: linksOf(node), isStopping: false }]))
}

const meshOf = (views: ReturnType<typeof viewsOf>, listed = '') => [...createClusterView(views).mesh(listed)].join('')

describe('the mesh of a cluster', () => {
  test('has all nodes if all are connected, and a node alone is one', () => {
    assert.deepEqual(
      ['abcd', 'a', ''].map((nodes) => meshOf(viewsOf(nodes))),
      ['abcd', 'a', ''],
    )
  })

  test('excludes one of two nodes that are not connected: the one that responded last', () => {
    assert.equal(meshOf(viewsOf('abcd', 'bd')), 'abc')
    assert.equal(meshOf(viewsOf('adcb', 'bd')), 'adc')
  })

  test('excludes the one of two that is stopping', () => {
    const views = viewsOf('ab', 'ab')
    Object.assign(views.get('a') ?? {}, { isStopping: true })
    assert.equal(meshOf(views), 'b')
  })

  test('is the larger half of a netsplit', () => {
    assert.equal(meshOf(viewsOf('abcde', 'ac', 'ad', 'ae', 'bc', 'bd', 'be')), 'cde')
  })

  test('excludes a node that only one side reports as connected', () => {
    const views = viewsOf('abc')
    views.get('c')?.links.delete('a')
    assert.equal(meshOf(views), 'ab')
  })

  test('counts a hidden connection only if one end never connects visibly', () => {
    const views = viewsOf('ab')
    views.get('a')?.links.set('b', 'hidden')
    views.get('b')?.links.set('a', 'hidden')
    assert.equal(meshOf(views), 'a')
    views.get('b')?.links.set('a', 'always_hidden')
    assert.equal(meshOf(views), 'ab')
  })

  test('includes a listed node that does not respond while all others are connected to it', () => {
    const views = viewsOf('abc')
    views.delete('c')
    assert.equal(meshOf(views, 'cd'), 'abc')
    views.get('b')?.links.delete('c')
    assert.equal(meshOf(views, 'cd'), 'ab')
  })

  test('follows each change', () => {
    const views = viewsOf('abc')
    const cluster = createClusterView(views)
    views.get('a')?.links.delete('c')
    cluster.update('a', 'c')
    assert.deepEqual([...cluster.mesh()], ['a', 'b'])
    cluster.delete('a')
    assert.deepEqual([...cluster.mesh()], ['b', 'c'])
  })

  test('is found again after one change with work that is linear in the nodes', () => {
    const names = Array.from({ length: 300 }, (_, index) => `n${index}`)
    let reads = 0
    class CountingLinks extends Map<string, LinkType> {
      override has(peer: string) {
        reads++
        return super.has(peer)
      }
    }
    const views = new Map(
      names.map((node) => [node, { links: new CountingLinks(names.map((peer) => [peer, 'visible'])) }]),
    )
    const cluster = createClusterView(views)
    reads = 0
    views.get('n0')?.links.delete('n1')
    cluster.update('n0', 'n1')
    assert.equal(cluster.mesh(names).size, names.length - 1)
    assert.ok(reads <= names.length, `${reads} reads`)
  })
})

test('the unlisted peers are the visible ones', () => {
  const views = viewsOf('abxy')
  for (const { links } of views.values()) links.set('y', 'hidden')
  assert.deepEqual(
    unlistedPeers(views.values(), (node) => 'ab'.includes(node)),
    ['x'],
  )
})
