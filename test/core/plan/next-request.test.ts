import assert from 'node:assert/strict'
import { it } from 'node:test'
import { defaultPolicy as policy } from '../../../core/model/policy.ts'
import { nextRequest } from '../../../core/plan/next-request.ts'

const REST = 1_800_000
const FAILED = { outcome: 'failed', error: { code: 'timeout' } }
const LAMBDA = { isPolled: true, freezes: true }

// The situation, how it differs from a cluster at rest, and the delays `recheck` and `rest`.
const EXAMPLES = [
  ['at rest', {}, 60_000, REST],
  ['at rest on Lambda', LAMBDA, 60_000, REST],
  ['before a leave notice expires', { steadyMs: 20_000 }, 20_000, 20_000],
  ['while a delay runs', { steadyMs: 0 }, 5_000, undefined],
  ['while a delay runs, without an interval', { steadyMs: 0, intervalMs: 0 }, 60_000, undefined],
  ['before a first dial', { steadyMs: 0, recheckAt: 249.5 }, 250, undefined],
  ['while a dial keeps failing', { redials: ['b@h'] }, 5_000, REST],
  ['after the node has left', { leave: true }, 60_000, REST],
  ['after the node has left on Lambda', { ...LAMBDA, leave: true }, 5_000, REST],
  ['while a source fails', { source: FAILED }, 5_000, REST],
  ['during a first lookup', { source: { ...FAILED, error: { code: 'no_answer_yet' } } }, 1_000, undefined],
  ['with a partial list', { source: { outcome: 'partial' } }, 60_000, REST],
  ['with a partial list on Lambda', { ...LAMBDA, source: { outcome: 'partial' } }, 5_000, REST],
  ['with a suspect list on Lambda', { ...LAMBDA, source: { doubted: true } }, 5_000, REST],
  ['for a lone registered node on Lambda', { ...LAMBDA, hasRegistry: true, source: { doubted: true } }, 60_000, REST],
  ['for a new registered node on Lambda', { ...LAMBDA, hasRegistry: true, clock: 9_999 }, 5_000, REST],
  ['during a slow lookup', { ageMs: 5_001 }, 60_000, REST],
  ['during a slow lookup on Lambda', { ...LAMBDA, ageMs: 5_001 }, 5_000, undefined],
] as const

for (const [situation, given, ...expected] of EXAMPLES) {
  it(`times the next request ${situation}`, () => {
    const { steadyMs = Infinity, redials = [], leave, recheckAt = Infinity, clock = 10_000, source } = given
    const { intervalMs = 5_000, ageMs = 0 } = given
    const topologies = { web: { sources: { one: { outcome: 'complete', ...source } } } }
    const plan = { leave, recheckAt, topologies, state: { at: 0, topologies: { web: { clock } } } }
    const topology = { intervalMs, policy, observations: [{ outcome: 'complete', at: -ageMs }] }
    const { recheckMs, rest } = nextRequest(plan, { steadyMs, redials }, { ...given, topology, askedAt: 0 })
    assert.deepEqual([recheckMs, rest?.delayMs], expected)
  })
}
