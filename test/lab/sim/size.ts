import { controllerScenario } from './controller-scenario.ts'
import { withOperator } from './operator-scenario.ts'
import { type RandomOptions, randomScenario } from './random-scenario.ts'
import { randomFor, pick } from './random.ts'
import { withRefusals } from './refusal-scenario.ts'
import type { Scenario } from './scenario.ts'
import { SECOND } from './step.ts'

// A partition needs a node on each side. The names from number 1000 on are for nodes that start later.
export const NODES = { least: 2, most: 999 }

/** The size of the run of a seed. `isControlled`: controllers connect the nodes, which have no agents. */
export interface Size extends Required<RandomOptions> {
  readonly isControlled: boolean
}

// Mostly there is one burst of faults, and then time to recover. The longest runs have two more bursts. A run of half an hour stops in the
// middle of the faults.
const HOURS = [0.5, 1, 1, 1, 1, 2.5]
// One seed in 100 is a large mesh: it costs as much as 50 others.
const LARGE_EVERY = 100
const LARGE = 50
// Draw small meshes more often: the rules have special cases there, such as a budget of one node.
const [LEAST, MOST] = [3, 20]
// One seed in 20 has the default interval. The others take a fifth of the time, for the same faults.
const FREQUENT_EVERY = 20
// One seed in 20 has an interval of 5 min. There a removal takes 15 min, so little else happens in an hour.
const SELDOM_EVERY = 20

/** Returns the size for a seed. The average is 10 to 11 node-hours. */
export function sizeOf(seed: number, isControlled = false): Size {
  const next = randomFor(seed, 'size')
  const isLarge = next() < 1 / LARGE_EVERY
  const nodes = isLarge ? LARGE : LEAST + Math.floor((MOST - LEAST + 1) * next() ** 2)
  const intervalMs = (seed % FREQUENT_EVERY === 0 ? 5 : seed % SELDOM_EVERY === 7 ? 300 : 30) * SECOND
  return { nodes, hours: pick(HOURS, next), intervalMs, isControlled }
}

/** Returns the command that runs a seed again in exactly the same way. */
export function replayOf(seed: number, { nodes, hours, intervalMs, isControlled }: Size): string {
  const flag = isControlled ? ' --controller' : ''
  return `npm run sim -- --seed ${seed} --nodes ${nodes} --hours ${hours} --interval ${intervalMs}${flag}`
}

/** Returns the random scenario of a seed. */
export function scenarioOf(seed: number, size: Size): Scenario {
  const scenario = size.isControlled ? controllerScenario(seed, size) : randomScenario(seed, size)
  return withRefusals(withOperator(scenario, seed), seed)
}
