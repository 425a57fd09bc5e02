// Runs every scenario against every setup. To run one cell: --test-name-pattern 'partition: sidecars'
import { before, describe, it } from 'node:test'
import { isFull } from '../support/suites.ts'
import { buildPrograms, missingForClusters, type Programs } from './lab/programs.ts'
import { type Cell, cellsOf, testCell } from './scenario.ts'
import { SCENARIOS } from './scenarios/all.ts'
import { randomScenario } from './scenarios/random.ts'
import { SERVERLESS, SETUPS } from './setups.ts'

const FIRST_SEED = Number(process.env.SIM_SEED ?? 1)
const RANDOM = Array.from({ length: 6 }, (_, index) => randomScenario(FIRST_SEED + index))
// On Workers and Lambda, only the full run has the other scenarios.
const USUAL_IF_SERVERLESS = new Set([
  'nodes that start together, with a registry',
  'new node that dials nobody, with a registry',
  'rollcall down and restarted, with a registry',
])

function isSlow({ scenario: { name, slowIn = [] }, setup }: Cell): boolean {
  if (SERVERLESS.includes(setup)) return !USUAL_IF_SERVERLESS.has(name)
  return slowIn === true || slowIn.includes(setup.name)
}

// A cluster waits for its timers most of the time.
describe('the guarantees', { skip: missingForClusters(), concurrency: isFull ? 8 : 4 }, () => {
  let programs: Programs
  before(async () => {
    programs = await buildPrograms()
  })

  for (const cell of cellsOf([...SCENARIOS, ...RANDOM], SETUPS)) {
    if (isSlow(cell) && !isFull) continue
    const { scenario, setup } = cell
    it(`${scenario.name}: ${setup.name}`, { skip: setup.missing?.() }, () => testCell(cell, programs))
  }
})
