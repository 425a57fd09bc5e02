import assert from 'node:assert/strict'
import { test } from 'node:test'
import { roleOf } from '../../../agent/state/role.ts'
import { createState } from '../../../agent/state/state.ts'
import { step } from '../../../agent/state/step.ts'
import { plan } from '../../../core/plan/plan.ts'
import { configOf, reportOf } from '../../support/fakes.ts'

test('a host that stalls between any two steps of a round is not taken for a bug', () => {
  const { config } = configOf({ dns: {} })
  const result = { ...reportOf([]), stale: { code: 'no_node_answers', message: 'No node responds.' } }
  const inputs = [
    { type: 'start', self: 'controller@h' },
    { type: 'timer' },
    { type: 'listed', purpose: 'round', result },
    { type: 'continue' },
    { type: 'continue' },
  ]
  for (const stallsBefore of inputs.keys()) {
    const state = createState(config)
    for (const [index, input] of inputs.entries()) {
      const now = index < stallsBefore ? 0 : 7_200_000
      const { effects } = step(state, input, { config, role: roleOf(true), now, random: () => 1, plan })
      assert.ok(!effects.some(({ type }) => type === 'warn'), `a stall before input ${stallsBefore}`)
    }
    assert.equal(state.round.phase, 'idle')
  }
})
