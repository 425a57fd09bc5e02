import assert from 'node:assert/strict'
import { test } from 'node:test'
import { plan } from '../../../core/plan/plan.ts'
import { defaultPolicy } from '../../../core/model/policy.ts'
import type { State } from '../../../core/plan/state.ts'
import { members, names } from '../../support/rounds.ts'

const ALL = names(1_000).sort()
const LEFT = members(ALL.slice(0, 500))

/**
 * Returns a function that makes one more plan with so many sources, each of which keeps omitting half of the connected nodes. It returns
 * the time that this took.
 */
function planning(count: number): () => number {
  const sources = Array.from({ length: count }, (_, index) => `source-${index}`)
  let state: State | undefined
  let now = 1_700_000_000_000
  return () => {
    now += 5_000
    const listed = state === undefined ? members(ALL) : LEFT
    const observations = sources.map((source) => ({ source, at: now, outcome: 'complete' as const, members: listed }))
    const web = { sources, intervalMs: 5_000, policy: defaultPolicy, observations }
    const begin = process.cpuUsage()
    state = plan(state, { self: 'n1@h', now, links: ALL, topologies: { web } }).state
    const { user, system } = process.cpuUsage(begin)
    return user + system
  }
}

test('a plan with ten times the sources takes ten times as long, not a hundred times', () => {
  const [few, many] = [planning(10), planning(100)]
  // Takes the minimum of each, because other work on the machine can only add time.
  let [least, most] = [Infinity, Infinity]
  for (let round = 0; round < 20; round++) {
    least = Math.min(least, few(), few(), few())
    most = Math.min(most, many())
  }
  assert.ok(most < 18 * least, `${(most / least).toFixed(1)} times`)
})
