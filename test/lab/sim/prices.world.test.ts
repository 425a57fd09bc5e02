import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { exemptionsOf } from './exemptions.ts'
import { run } from './run.ts'
import type { Scenario } from './scenario.ts'
import { prices } from './scenarios/operator.ts'
import { MINUTE, nodes, SECOND, type Step } from './step.ts'
import { watchRemovals } from './ground-truth.ts'

/** Counts the running members that were removed, and those removed though the scenario exceeds no threshold. */
async function removals(scenario: Scenario, seed = 1): Promise<{ all: number; unexplained: number }> {
  const found = { all: 0, unexplained: 0 }
  await run(scenario, {
    seed,
    driver: 'plan',
    watch: (world) =>
      watchRemovals(world, ({ threshold }) => {
        found.all++
        if (threshold === undefined) found.unexplained++
      }),
  })
  return found
}

describe('above each threshold members are removed, and below it none', () => {
  for (const { what, below, above, never = false } of prices) {
    test(what, async () => {
      assert.deepEqual(await removals(below), { all: 0, unexplained: 0 }, below.about)
      assert.deepEqual(exemptionsOf(below), [], 'the scenario exceeds no threshold')
      const { all, unexplained } = await removals(above)
      assert.equal(unexplained, 0, above.about)
      assert.equal(all > 0, !never, `${above.about}: ${all} are removed`)
    })
  }
})

const AT = 2 * MINUTE
const [, N2] = nodes(2) as [string, string]

/** A scenario in which a source is wrong for so long, in a mesh of `count` nodes. */
function wrongFor(forMs: number, count: number, steps: readonly Step[], more: Partial<Scenario> = {}): Scenario {
  return {
    name: 'wrong',
    about: `for ${forMs} ms`,
    nodes: nodes(count),
    steps,
    durationMs: forMs + 10 * MINUTE,
    ...more,
  }
}

/** The source still reports a node as leaving after the node has restarted. */
const stillLeaving = (forMs: number) =>
  wrongFor(
    forMs,
    10,
    [
      { at: AT, do: 'stop', node: N2, drainMs: 5 * SECOND },
      { at: AT + 2 * SECOND, do: 'source', source: 'dns', fault: { kind: 'frozen' }, forMs },
      { at: AT + 10 * SECOND, do: 'start', node: N2 },
    ],
    { sources: { dns: { saysLeaving: true } } },
  )

/** Each response lists three of four nodes at random. With this interval, four answers are enough for a removal. */
const drawn = (forMs: number) =>
  wrongFor(forMs, 4, [{ at: AT, do: 'source', source: 'dns', fault: { kind: 'sampled', count: 3 }, forMs }], {
    intervalMs: 30 * SECOND,
  })

describe('the same for thresholds that need two faults or random responses', () => {
  for (const [what, scenario, belowMs, seed] of [
    ['a node that has restarted is still reported as leaving', stillLeaving, 20 * SECOND, 1],
    ['answers are random samples, and few make up the grace', drawn, 40 * SECOND, 25],
  ] as const) {
    test(what, async () => {
      assert.deepEqual(await removals(scenario(belowMs), seed), { all: 0, unexplained: 0 })
      const { all, unexplained } = await removals(scenario(10 * MINUTE), seed)
      assert.ok(all > 0)
      assert.equal(unexplained, 0)
    })
  }
})
