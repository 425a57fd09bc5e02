import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { plan } from '../../../core/plan/plan.ts'
import { never } from './algorithms/never.ts'
import { invariants } from './invariants/all.ts'
import { converges } from './invariants/converges.ts'
import { recovers } from './invariants/recovers.ts'
import { DIAL_CODES } from './refusal-scenario.ts'
import { rollcall, run } from './run.ts'
import type { Scenario } from './scenario.ts'
import { HOUR, MINUTE, nodes, SECOND, type Step } from './step.ts'
import { itInFullRun } from '../../support/suites.ts'

const THREE = nodes(3)
const [N1, N2, N3] = THREE
const CONTROLLER = 'rollcall@10.1.0.1'
const AT = 20 * SECOND
const SETUPS = [
  { setup: 'sidecars', agent: N2, more: {} },
  { setup: 'a controller', agent: CONTROLLER, more: { controllers: [CONTROLLER] } },
]

/** A scenario that ends 15 s after its last step has. */
function scenarioWith(steps: Step[], more: Partial<Scenario> = {}): Scenario {
  const repairedAt = Math.max(...steps.map(({ at, forMs = 0 }) => at + forMs))
  return { name: 'recovery', about: 'a fault ends', nodes: THREE, steps, durationMs: repairedAt + 15 * SECOND, ...more }
}

async function assertRecovers(scenario: Scenario, label = ''): Promise<void> {
  const { world, violations, checked } = await run(scenario, { seed: 1, invariants })
  const messages = violations.map(({ invariant, message }) => `${label} ${invariant} ${message}`)
  assert.deepEqual(messages, [])
  assert.ok(checked.deadlines > 0)
  assert.equal([...world.beam.pairs()].length, 3, label)
  for (const name of scenario.controllers ?? []) assert.equal(world.hidden.nodesOf(world.machines.get(name)).size, 3)
}

function failDials(from: string[], to: string[], code: string): Step {
  return { at: AT, do: 'network', fault: { kind: 'dialError', from, to, code }, forMs: 20 * SECOND }
}

for (const { setup, agent, more } of SETUPS) {
  describe(`with ${setup}, the mesh is complete 15 s after`, () => {
    const wrongCookie = (forMs: number): Step[] => [
      { at: AT, do: 'wrongCookie', node: N1, forMs },
      { at: AT, do: 'start', node: N1 },
    ]

    itInFullRun('a cookie that was wrong for an hour is corrected', async () => {
      await assertRecovers(scenarioWith(wrongCookie(HOUR), { ...more, intervalMs: 30 * SECOND }))
    })

    for (const keepState of [true, false]) {
      test(`a cookie is corrected, and an agent restarts ${keepState ? 'with' : 'without'} its state`, async () => {
        const restart: Step = { at: AT + 5 * MINUTE, do: 'restartAgent', node: agent, keepState }
        await assertRecovers(scenarioWith([...wrongCookie(5 * MINUTE), restart], more))
      })
    }

    test('any dial error ends', async () => {
      const others = [N2, N3, CONTROLLER]
      for (const code of DIAL_CODES) {
        const faults = [failDials(others, [N1], code), failDials([N1], others, code)]
        await assertRecovers(scenarioWith([...faults, { at: AT, do: 'start', node: N1 }], more), code)
      }
    })
  })
}

test('a node that left is dialled after its restart, although its own source is down', async () => {
  const steps: Step[] = [
    { at: AT, do: 'leave', node: N1 },
    { at: AT, do: 'source', source: 'dns', fault: { kind: 'error' }, forMs: HOUR, seenBy: [N1] },
    { at: MINUTE, do: 'start', node: N1 },
    { at: MINUTE, do: 'restartAgent', node: N1, keepState: false },
  ]
  await assertRecovers(scenarioWith(steps, { durationMs: MINUTE + 15 * SECOND }))
})

test('a controller that was cut off and reaches a lone node before the mesh joins it without backoff', async () => {
  const cutOff = (right: string[], forMs: number): Step => {
    return { at: AT, do: 'network', fault: { kind: 'partition', left: [CONTROLLER], right }, forMs }
  }
  const steps: Step[] = [
    // Each failed dial of the lone node raises its backoff.
    { at: 0, do: 'network', fault: { kind: 'partition', left: [N1], right: [N2, N3, CONTROLLER] }, forMs: 90 * SECOND },
    cutOff([N2, N3], 71 * SECOND),
  ]
  // This leaves time for a dial that hangs for 7 s, but not for the lone node's backoff.
  const scenario = scenarioWith(steps, { controllers: [CONTROLLER], durationMs: AT + 79 * SECOND })
  const { world } = await run(scenario, { seed: 1 })
  assert.equal(world.beam.links(N1).size, 2)
})

describe('a restarted controller', () => {
  const controllers = [CONTROLLER]
  for (const keepState of [true, false]) {
    const state = keepState ? 'with its state' : 'without its state'
    const restart: Step = { at: AT, do: 'restartAgent', node: CONTROLLER, keepState }

    test(`${state} connects to a member of the mesh, whichever error its first dial had`, async () => {
      for (const code of DIAL_CODES) {
        await assertRecovers(scenarioWith([failDials(controllers, [N1], code), restart], { controllers }), code)
      }
    })

    test(`${state} admits the replacement of a member whose host has died`, async () => {
      const steps: Step[] = [
        { at: AT, do: 'powerOff', node: N1, unlistMs: Infinity },
        restart,
        { at: AT + SECOND, do: 'start', node: 'app@10.0.0.4' },
      ]
      const { violations, world } = await run(scenarioWith(steps, { controllers }), { seed: 1, invariants })
      assert.deepEqual([...world.beam.links('app@10.0.0.4')].sort(), [N2, N3])
      assert.deepEqual(violations, [])
    })
  }
})

describe('the invariants of recovery find', () => {
  test('agents that do not dial, at the moment at which the 15 s are over', async () => {
    const decide = () => (state, input) => ({ ...plan(state, input), connect: [] })
    const scenario = scenarioWith([{ ...failDials(THREE, THREE, 'tls_failed'), at: 0 }])
    const { violations } = await run(scenario, { seed: 1, algorithm: { ...rollcall, decide }, invariants: [recovers] })
    assert.equal(violations[0]?.at, 35 * SECOND)
  })

  test('agents that never disconnect a removed node', async () => {
    const delist: Step = { at: AT, do: 'delist', nodes: [N1] }
    const scenario = scenarioWith([delist], { nodes: nodes(4), durationMs: 20 * MINUTE })
    const { violations } = await run(scenario, { seed: 1, algorithm: never, driver: 'plan', invariants: [converges] })
    assert.match(violations[0]?.message, /not listed/)
  })
})
