import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defaultPolicy, type Observation, plan, up } from '../../../core/index.ts'

test('observations of an unknown source are ignored, with one event for the source', () => {
  const observations = ['dns', 'dsn', 'dsn'].map((source, at): Observation => {
    return { source, at, outcome: 'complete', members: [up(`${source}@h`)] }
  })
  const web = { sources: ['dns'], intervalMs: 5_000, policy: defaultPolicy, observations }
  const { connect, events } = plan(undefined, { self: 'a@h', now: 2, links: [], topologies: { web } })
  assert.deepEqual(connect, [{ node: 'dns@h', attempt: 1, reason: 'new' }])
  const unknown = events.filter(({ type }) => type === 'source_unknown')
  assert.deepEqual(
    unknown.map(({ topology, source }) => [topology, source]),
    [['web', 'dsn']],
  )
})
