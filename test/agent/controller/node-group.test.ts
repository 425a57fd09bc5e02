import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createNodeGroup } from '../../../agent/controller/node-group.ts'

const [A, B] = ['a@10.0.0.1', 'a@10.0.0.2']

test('while no node responds, the mesh keeps all but those that were seen to shut down', () => {
  const group = createNodeGroup('cookie', () => group.views.size > 0)
  const linkTo = (peer) => ({ phase: 'open', handle: { links: new Map([[peer, 'visible']]) } })
  group.add({ node: A, link: linkTo(B) })
  group.add({ node: B, link: linkTo(A) })
  assert.equal(group.mesh().size, 2)
  for (const node of [A, B]) group.delete(node)
  group.add({ node: A, link: { phase: 'waiting' } })
  group.add({ node: B, link: { phase: 'waiting' }, stoppingAt: 1 })
  assert.deepEqual([...group.mesh()], [A])
})
