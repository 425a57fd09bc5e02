// first-version/state.json is a plan's state as the first version stored it, in the middle of a removal delay.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Observation } from '../../core/model/member.ts'
import type { PlanInput } from '../../core/plan/types.ts'
import { plan } from '../../core/plan/plan.ts'
import { defaultPolicy } from '../../core/model/policy.ts'
import { parseState } from '../../core/plan/state-schema.ts'
import state from './first-version/state.json' with { type: 'json' }

const node = (number: number) => `app@10.0.0.${number}`

test('a state of the first version is continued, with its counts', () => {
  let known = parseState(state)
  assert.deepEqual(known, state)
  const absent: number[] = []
  for (let seconds = 5; seconds <= 60; seconds += 5) {
    const now = state.at + 1_000 * seconds
    const answer: Observation = {
      source: 'dns',
      at: now,
      outcome: 'complete',
      members: [1, 2, 3, 4].map((number) => ({ node: node(number), status: 'up' })),
    }
    // The config no longer has the source `spare`: it has never responded, so it would prevent every removal.
    const web = { sources: ['dns'], intervalMs: 5_000, policy: defaultPolicy, observations: [answer] }
    const input: PlanInput = { self: node(1), now, links: [2, 3, 4, 5].map(node), topologies: { web } }
    const made = plan(known, input)
    known = made.state
    if (made.disconnect.length > 0) absent.push(seconds)
    assert.deepEqual(
      made.disconnect.filter((each) => each.node !== node(5)),
      [],
    )
  }
  // The recorded state counts 5 s of absence, and the node is removed after a minute.
  assert.deepEqual(absent, [55, 60])
})
