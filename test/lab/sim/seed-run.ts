import { CUT, LEFT } from './beam.ts'
import { exemptionsOf, exemptMsOf, type Threshold, THRESHOLDS } from './exemptions.ts'
import { explain } from './explain.ts'
import type { Checked } from './invariant.ts'
import { invariants } from './invariants/all.ts'
import { countNetsplits, type Netsplits } from './netsplits.ts'
import { run } from './run.ts'
import type { Scenario } from './scenario.ts'
import { scenarioOf, type Size, sizeOf } from './size.ts'
import { watchRemovals } from './ground-truth.ts'
import type { Monitor, World } from './world.ts'

/** The result of one seed. It is plain data, because it is sent from a worker thread to the main thread. */
export interface SeedRun {
  readonly seed: number
  readonly size: Size
  readonly hash: string
  /** The violations, each in a sentence. */
  readonly violations: readonly string[]
  /** The explanation of each violation, if explanations were asked for. */
  readonly explanations: readonly string[]
  readonly counts: Counts
  readonly checked: Checked
  readonly exempt: Exempt
}

/** For how long a scenario exceeds the thresholds of the rules, and what that cost. */
export interface Exempt {
  /** The exempt time of all nodes together. It follows from the scenario alone. */
  readonly ms: number
  /** The thresholds that the scenario exceeds: for how long, of all nodes together, and how many running members were removed because of it. */
  readonly exceeded: { threshold: Threshold; ms: number; members: number }[]
}

/** Counts of what happened in runs. */
export interface Counts extends Netsplits {
  faults: number
  dials: number
  linksMade: number
  /** Connections that a decision closed. */
  linksCut: number
}

/** How to run a seed. `explains`: also shrinks the scenario of each violation. */
export interface SeedOptions {
  readonly explains: boolean
  readonly isControlled?: boolean
}

/** Runs the scenario of a seed, with the real loop of the agent. */
export async function runSeed(seed: number, { explains, isControlled }: SeedOptions): Promise<SeedRun> {
  const size = sizeOf(seed, isControlled)
  const scenario = scenarioOf(seed, size)
  // The end of a fault is no fault.
  const faults = scenario.steps.filter((step) => step.do !== 'start' && step.do !== 'relist').length
  const counts: Counts = { faults, dials: 0, linksMade: 0, linksCut: 0, netsplits: 0, unavoidable: 0 }
  const exempt = exemptOf(scenario)
  const removed = new Set<string>()
  const { hash, violations, checked } = await run(scenario, {
    seed,
    invariants,
    watch: (world) => ({
      ...countIn(counts, world),
      ...watchRemovals(world, ({ node, threshold }) => void removed.add(`${threshold} ${node}`)),
    }),
  })
  for (const each of exempt.exceeded) {
    each.members = [...removed].filter((key) => key.startsWith(`${each.threshold} `)).length
  }
  const explanations: string[] = []
  if (explains) for (const violation of violations) explanations.push(await explain(scenario, violation, { seed }))
  return {
    seed,
    size,
    hash,
    violations: violations.map(({ invariant, message }) => `${invariant} ${message}`),
    explanations,
    counts,
    checked,
    exempt,
  }
}

function exemptOf(scenario: Scenario): Exempt {
  const exemptions = exemptionsOf(scenario)
  const msOf = (threshold: Threshold) => {
    return exemptMsOf(
      exemptions.filter((exemption) => exemption.threshold === threshold),
      scenario.durationMs,
    )
  }
  return {
    ms: exemptMsOf(exemptions, scenario.durationMs),
    exceeded: THRESHOLDS.map((threshold) => ({ threshold, ms: msOf(threshold), members: 0 })).filter(
      ({ ms }) => ms > 0,
    ),
  }
}

function countIn(counts: Counts, world: World): Monitor {
  const noteLink = countNetsplits(world, counts)
  return {
    dialled() {
      counts.dials++
    },
    linkChanged(a, b, up, why) {
      noteLink(a, b, up)
      if (up) counts.linksMade++
      else if (why.includes(` ${CUT}`) || why.includes(` ${LEFT}`)) counts.linksCut++
    },
  }
}
