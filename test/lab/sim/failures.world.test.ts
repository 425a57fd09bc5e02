import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { invariants } from './invariants/all.ts'
import { runMeasured } from './run-measured.ts'
import { libcluster } from './algorithms/libcluster.ts'
import { never } from './algorithms/never.ts'
import { failures } from './scenarios/failures.ts'
import { libclusterFaults } from './scenarios/libcluster.ts'
import { renaming, scaling } from './scenarios/operator.ts'
import type { Algorithm } from './world.ts'
import { isFull, itInFullRun } from '../../support/suites.ts'

const SEED = 1

itInFullRun(`${scaling.name}: no staying node is disconnected, and no stopped node is dialled`, async () => {
  const { metrics, violations, world } = await runMeasured(scaling, { seed: SEED, invariants })
  assert.deepEqual(violations, [])
  assert.deepEqual([metrics.wrongCuts, metrics.deadDialled], [0, 0])
  for (const node of scaling.nodes) assert.equal(world.beam.links(node).size, scaling.nodes.length - 1)
})

itInFullRun(`${renaming.name}: ${renaming.about}; no connection is lost`, async () => {
  const { metrics, violations } = await runMeasured(renaming, { seed: SEED, invariants })
  assert.deepEqual(violations, [])
  assert.equal(metrics.wrongCuts, 0)
})

for (const [title, scenarios] of [
  ['how discovery fails', failures],
  ['the faults with which libcluster was measured', libclusterFaults],
] as const) {
  describe(`${title}, in a mesh of real agents`, () => {
    // The stories and the guarantees have the same kinds of fault, so the usual run takes every third one.
    for (const scenario of scenarios.filter((_, index) => isFull || index % 3 === 0)) {
      test(`${scenario.name}: ${scenario.about}; no member is disconnected, and the mesh recovers`, async () => {
        const { metrics, violations } = await runMeasured(scenario, { seed: SEED, invariants })
        assert.deepEqual(violations, [])
        assert.equal(metrics.wrongCuts, 0)
        assert.notEqual(metrics.convergeMs, Infinity, JSON.stringify(metrics))
        assert.equal(metrics.deadDialled, 0)
      })
    }
  })
}

describe('the same faults with other libraries, as they were measured', () => {
  const byName = (name: string) => {
    const found = libclusterFaults.find((scenario) => scenario.name.startsWith(name))
    if (found === undefined) throw new TypeError(`no scenario ${name}`)
    return found
  }
  const cost = async (name: string, algorithm: Algorithm) => {
    return (await runMeasured(byName(name), { seed: SEED, algorithm, driver: 'plan' })).metrics
  }

  test('libcluster loses all three connections of a mesh after one empty response, and after one failure of the server', async () => {
    assert.equal((await cost('L1', libcluster)).wrongCuts, 3)
    assert.equal((await cost('L3', libcluster)).wrongCuts, 3)
  })

  test('libcluster also disconnects a member when it removes a node, and keeps the removed node while that node polls', async () => {
    assert.ok((await cost('L5', libcluster)).wrongCuts > 0)
    assert.equal((await cost('L4', libcluster)).convergeMs, Infinity)
  })

  test('a library that never disconnects keeps a removed node forever', async () => {
    assert.equal((await cost('L4', never)).convergeMs, Infinity)
  })
})
