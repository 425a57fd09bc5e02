import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defaultPolicy, parseState, plan, up } from '../../../core/index.ts'

const lookup = { source: 'db', at: 1_000, outcome: 'complete', members: [up('app@one'), up('app@two')] }
const web = { sources: ['db'], intervalMs: 5_000, policy: defaultPolicy, observations: [lookup] }
const input = { self: 'app@one', now: 1_000, links: [], topologies: { web } }
const first = plan(undefined, input)

test('plan and parseState take null as no state', () => {
  assert.deepEqual(plan(null, input), first)
  assert.equal(parseState(null), undefined)
})
