import type { Scenario } from '../scenario.ts'
import { DEPLOYS } from './deploys.ts'
import { FAULTS } from './faults.ts'
import { OUTAGES } from './outages.ts'
import { REMOVALS } from './removals.ts'
import { REPORTS } from './reports.ts'

/** The longest come first. */
export const SCENARIOS: readonly Scenario[] = [...REPORTS, ...FAULTS, ...REMOVALS, ...DEPLOYS, ...OUTAGES]
  .flatMap((scenario) => (scenario.alsoWithRegistry ? [scenario, withRegistry(scenario)] : scenario))
  .flatMap((scenario) => (scenario.alsoTalking ? [scenario, talking(scenario)] : scenario))

function talking(scenario: Scenario): Scenario {
  return { ...scenario, name: `${scenario.name}, talking`, talks: true, isTestOnly: true }
}

function withRegistry(scenario: Scenario): Scenario {
  return { ...scenario, name: `${scenario.name}, with a registry`, registry: {} }
}
