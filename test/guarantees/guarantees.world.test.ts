// Runs the scenarios against the setups. To run any one cell: FULL=1, and --test-name-pattern 'partition: sidecars'
import { before, describe, it } from 'node:test'
import { isFull } from '../support/suites.ts'
import { buildPrograms, missingForClusters, type Programs } from './lab/programs.ts'
import { cellsOf, testCell } from './scenario.ts'
import { SCENARIOS } from './scenarios/all.ts'
import { randomScenario } from './scenarios/random.ts'
import { SETUPS } from './setups.ts'
import { isUsual } from './usual-cells.ts'

const FIRST_SEED = Number(process.env.SIM_SEED ?? 1)
const RANDOM = Array.from({ length: 6 }, (_, index) => randomScenario(FIRST_SEED + index))

// A cluster waits for its timers most of the time.
describe('the guarantees', { skip: missingForClusters(), concurrency: isFull ? 8 : 5 }, () => {
  let programs: Programs
  before(async () => {
    programs = await buildPrograms()
  })

  for (const cell of cellsOf([...SCENARIOS, ...RANDOM], SETUPS)) {
    if (!isFull && !isUsual(cell)) continue
    const { scenario, setup } = cell
    it(`${scenario.name}: ${setup.name}`, { skip: setup.missing?.() }, () => testCell(cell, programs))
  }
})
