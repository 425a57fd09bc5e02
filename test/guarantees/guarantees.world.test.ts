// Runs every scenario against every setup. To run one cell: --test-name-pattern 'partition: sidecars'
import { after, before, describe, it } from 'node:test'
import { isFull } from '../support/suites.ts'
import { buildPrograms, missingForClusters, type Programs } from './lab/programs.ts'
import { cellsOf, testCell } from './scenario.ts'
import { SCENARIOS } from './scenarios/all.ts'
import { randomScenario } from './scenarios/random.ts'
import { SETUPS } from './setups.ts'

const FIRST_SEED = Number(process.env.SIM_SEED ?? 1)
const RANDOM = Array.from({ length: 6 }, (_, index) => randomScenario(FIRST_SEED + index))

// A cluster waits for its timers most of the time.
describe('the guarantees', { skip: missingForClusters(), concurrency: isFull ? 5 : 3 }, () => {
  let programs: Programs
  before(async () => {
    programs = await buildPrograms()
  })
  after(() => programs.remove())

  for (const cell of cellsOf([...SCENARIOS, ...RANDOM], SETUPS)) {
    const { name, slowIn = [] } = cell.scenario
    const isSlow = slowIn === true || slowIn.includes(cell.setup.name)
    if (isSlow && !isFull) continue
    it(`${name}: ${cell.setup.name}`, () => testCell(cell, programs))
  }
})
