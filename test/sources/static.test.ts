import assert from 'node:assert/strict'
import { test } from 'node:test'
import { portableSources } from '../../sources/portable.ts'
import { observe } from '../../sources/source.ts'
import { staticSource } from '../../sources/static.ts'
import { sourceContract } from '../contract/source-contract.ts'
import { contextOf } from '../support/observations.ts'

async function look(options: unknown) {
  const source = await portableSources.static?.()
  assert.ok(source)
  return observe(source, source.options.parse(options), contextOf('fixed'))
}

test('a static list is complete, with names and members', async () => {
  const leaving = { node: 'b@10.0.0.2', status: 'leaving', id: 'x1' }
  assert.deepEqual(await look({ nodes: ['a@10.0.0.1', leaving] }), {
    source: 'fixed',
    at: 1_000,
    outcome: 'complete',
    members: [{ node: 'a@10.0.0.1', status: 'up' }, leaving],
  })
})

test('a static list has each node once: the first entry counts', async () => {
  const observation = await look({ nodes: [{ node: 'a@10.0.0.1', status: 'up', id: 'x1' }, 'a@10.0.0.1'] })
  assert.deepEqual(observation.members, [{ node: 'a@10.0.0.1', status: 'up', id: 'x1' }])
})

test('every source is loaded under its kind', async () => {
  for (const load of Object.values(portableSources)) assert.equal(typeof (await load()).look, 'function')
  assert.ok(portableSources.dns)
})

const [A, B] = ['app@10.0.0.1', 'app@10.0.0.2'] as const

sourceContract({
  name: 'static',
  kind: 'static',
  load: () => staticSource,
  self: A,
  good: { nodes: [A, { node: B, id: '7', address: { host: '10.0.0.2', port: 4370 } }], name: 'fixed' },
  bad: { nodes: A, name: 5 },
  lists: () => ({ options: { nodes: [A, B, { node: A }] }, nodes: [A, B] }),
  empty: () => ({ options: { nodes: [] } }),
  // Mistakes in the config are already refused at the start.
  invalidEntries: {},
  failing: {},
})
