import assert from 'node:assert/strict'
import { Session } from 'node:inspector/promises'
import { test } from 'node:test'
import type { State } from '../../../core/plan/state.ts'

// V8 counts how often each block of code runs. Unlike a time, that is the same on a busy machine. It counts only in code that is loaded later.
const session = new Session()
session.connect()
await session.post('Profiler.enable')
await session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true })
const { plan } = await import('../../../core/plan/plan.ts')
const { defaultPolicy } = await import('../../../core/model/policy.ts')
const { members, names } = await import('../../support/rounds.ts')

const ALL = names(1_000).sort()
const LEFT = members(ALL.slice(0, 500))

/** How many blocks of the core have run since the last call. */
async function takeSteps(): Promise<number> {
  const { result } = await session.post('Profiler.takePreciseCoverage')
  const functions = result.filter(({ url }) => url.includes('/core/')).flatMap((script) => script.functions)
  return functions.flatMap(({ ranges }) => ranges).reduce((sum, { count }) => sum + count, 0)
}

/** The steps of 20 plans with so many sources, each of which keeps omitting half of the connected nodes. */
async function stepsWith(count: number): Promise<number> {
  const sources = Array.from({ length: count }, (_, index) => `source-${index}`)
  let state: State | undefined
  await takeSteps()
  for (let round = 0; round < 20; round++) {
    const now = 1_700_000_000_000 + round * 5_000
    const listed = state === undefined ? members(ALL) : LEFT
    const observations = sources.map((source) => ({ source, at: now, outcome: 'complete' as const, members: listed }))
    const web = { sources, intervalMs: 5_000, policy: defaultPolicy, observations }
    state = plan(state, { self: 'n1@h', now, links: ALL, topologies: { web } }).state
  }
  return await takeSteps()
}

test('a plan with ten times the sources takes ten times the steps, not a hundred times', async () => {
  const [few, many] = [await stepsWith(10), await stepsWith(100)]
  assert.ok(many > 2 * few && many < 11 * few, `${(many / few).toFixed(1)} times`)
})
