import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { describe, test } from 'node:test'
import { promisify } from 'node:util'
import { isFull } from '../../support/suites.ts'
import { randomScenario } from './random-scenario.ts'
import { invariants } from './invariants/all.ts'
import { believedCuts } from './invariants/believed-cuts.ts'
import { libcluster } from './algorithms/libcluster.ts'
import { run } from './run.ts'
import { shrink } from './shrink.ts'
import { scenarioOf } from './size.ts'
import { HOUR, MINUTE, nodes, SECOND, type Step } from './step.ts'

const SMALL = { nodes: 5, hours: 1 }
const SEEDS = isFull ? 2 : 1

describe('the simulator', () => {
  test('gives the same hash for a seed each time, also in another process', async () => {
    const scenario = scenarioOf(7, { ...SMALL, intervalMs: 30 * SECOND, isControlled: false })
    const [first, again] = [await run(scenario, { seed: 7 }), await run(scenario, { seed: 7 })]
    assert.equal(again.hash, first.hash)
    const args = ['test/lab/sim/sim.ts', '--seed', '7', '--nodes', '5', '--hours', '1', '--interval', '30s']
    const { stdout } = await promisify(execFile)(process.execPath, args)
    assert.match(stdout, new RegExp(`hash ${first.hash} `))
    const other = await run(scenario, { seed: 8 })
    assert.notEqual(other.hash, first.hash)
  })

  for (const driver of ['agent', 'plan'] as const) {
    test(`finds no violation in a random scenario with ${driver === 'agent' ? 'the whole agent' : 'its state machine alone'}`, async () => {
      for (let seed = 1; seed <= SEEDS; seed++) {
        const { violations } = await run(randomScenario(seed, SMALL), { seed, driver, invariants })
        assert.deepEqual(violations, [], `seed ${seed}`)
      }
    })
  }

  test('finds an agent that trusts a single answer, and shrinks the scenario to the step that shows it', async () => {
    const options = { seed: 1, algorithm: libcluster, driver: 'plan' as const, invariants: [believedCuts] }
    const all = nodes(8)
    const [N1, N2, N3] = all as [string, string, string]
    const wrong: Step = {
      at: 5 * MINUTE,
      do: 'source',
      source: 'dns',
      fault: { kind: 'omitting', nodes: [N3] },
      forMs: 20 * SECOND,
    }
    const harmless: Step[] = [
      { at: 2 * MINUTE, do: 'network', fault: { kind: 'slow', extraMs: 50 }, forMs: 1 * MINUTE },
      { at: 3 * MINUTE, do: 'jump', node: N1, byMs: 1 * HOUR },
      { at: 4 * MINUTE, do: 'restartAgent', node: N2, keepState: true },
      { at: 4 * MINUTE, do: 'source', source: 'dns', fault: { kind: 'slow', extraMs: 900 }, forMs: 3 * MINUTE },
      { at: 6 * MINUTE, do: 'pause', node: N1, forMs: 10 * SECOND },
    ]
    const steps = [...harmless, wrong].toSorted((a, b) => a.at - b.at)
    const scenario = { name: 'one answer', about: 'one of several faults', nodes: all, steps, durationMs: 10 * MINUTE }
    const { violations } = await run(scenario, options)
    const [violation] = violations
    assert.ok(violation !== undefined)
    const shortest = await shrink(
      { scenario, violation },
      { maxRuns: 100, attempt: async (shorter) => (await run(shorter, options)).violations[0] },
    )
    assert.deepEqual(shortest.scenario.steps, [wrong])
    assert.ok((shortest.violation.plan?.disconnect.length ?? 0) > 0)
  })
})
