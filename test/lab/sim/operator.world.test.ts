// What an operator does and reads, in the situations in which the loop once ran 50 rounds a second.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { invariants } from './invariants/all.ts'
import { readersAgree } from './invariants/readers-agree.ts'
import { run } from './run.ts'
import { scenarioOf } from './size.ts'
import { MINUTE, nodes, SECOND, type Step } from './step.ts'
import { isFull, itInFullRun } from '../../support/suites.ts'

const SIX = nodes(6)
const [N1, N2] = SIX
const CONTROLLER = 'rollcall@10.1.0.1'
const AT = 2 * MINUTE
const SEEDS = isFull ? [1, 2, 3] : [1]

const fail = (at: number, node: string, call: string, hangs = false): Step => {
  return { at, do: 'failCall', node, fault: { call, hangs }, forMs: 4 * MINUTE }
}
const pause = (at: number, node: string): Step => ({ at, do: 'pauseAgent', node, forMs: 3 * MINUTE })
const failedLeave = (hangs = false): Step[] => [fail(AT - 1, N1, 'leave', hangs), { at: AT, do: 'leave', node: N1 }]
const failedRemoval = (agent: string): Step[] => [fail(AT, agent, 'disconnect'), { at: AT, do: 'delist', nodes: [N1] }]

describe('a node ends up out of its cluster, and no invariant is violated', () => {
  for (const [about, steps, more] of [
    ['its leave fails, and then its list', [...failedLeave(), fail(AT + SECOND, N1, 'list')]],
    ['its leave hangs, and then its list', [...failedLeave(true), fail(AT + SECOND, N1, 'list', true)]],
    ['its leave fails, and its agent is paused', [...failedLeave(), pause(AT + SECOND, N1)]],
    [
      "a peer's disconnect fails, and that peer is paused",
      [...failedRemoval(N2), pause(AT + 90 * SECOND, N2)],
      { mesh: 'members', agentless: [N1] },
    ],
    [
      "a controller's disconnect fails, and it is paused",
      [...failedRemoval(CONTROLLER), pause(AT + 90 * SECOND, CONTROLLER)],
      { controllers: [CONTROLLER] },
    ],
  ]) {
    test(about, async () => {
      const scenario = { name: about, about, nodes: SIX, steps, durationMs: AT + 8 * MINUTE, ...(more as object) }
      const { violations, world } = await run(scenario, { seed: 1, invariants })
      assert.deepEqual(violations, [])
      assert.deepEqual([...world.beam.links(N1)], [])
    })
  }
})

test('the readers agree while a running node cannot join a controller', async () => {
  const steps: Step[] = [
    { at: AT, do: 'network', fault: { kind: 'partition', left: [N1], right: [N2] }, forMs: 5 * MINUTE },
    { at: AT + SECOND, do: 'start', node: N1 },
  ]
  const scenario = {
    name: 'a pair',
    about: 'a pair',
    nodes: SIX,
    steps,
    durationMs: AT + 3 * MINUTE,
    controllers: [CONTROLLER],
  }
  const { violations, world } = await run(scenario, { seed: 1, invariants })
  assert.deepEqual(violations, [])
  assert.equal(world.agents.get(CONTROLLER).controls.view.snapshot().members.get(N1).reach, 'refuses')
})

for (const isControlled of [false, true]) {
  itInFullRun(
    `reading ${isControlled ? 'a controller' : 'the sidecars'} changes nothing: a seed has the same hash without it`,
    async () => {
      for (const seed of SEEDS) {
        const scenario = scenarioOf(seed, { nodes: 5, hours: 1, intervalMs: 30 * SECOND, isControlled })
        const [read, unread] = [
          await run(scenario, { seed, invariants: [readersAgree] }),
          await run(scenario, { seed }),
        ]
        assert.equal(read.hash, unread.hash)
      }
    },
  )
}
