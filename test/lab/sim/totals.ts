import { hash64 } from '../../../core/common/hash.ts'
import { type Threshold, THRESHOLDS } from './exemptions.ts'
import { nothingChecked } from './invariant.ts'
import type { Counts, SeedRun } from './seed-run.ts'
import { HOUR, SECOND } from './step.ts'

/** The largest exempt share of the time of all nodes, 0 to 1. If more were exempt, the invariants would check too little. */
export const MOST_EXEMPT = 0.2

/** The sums over many seeds. */
export interface Totals {
  add(done: SeedRun): void
  /** The number of seeds so far. */
  readonly done: () => number
  readonly nodeHours: () => string
  /** The exempt share of the time of all nodes, 0 to 1. */
  readonly exemptShare: () => number
  /** Returns the sums as lines of text. */
  summary(): string[]
  /** Returns a hash of the hashes of all seeds, in the order of the seeds. */
  hash(): string
}

/** Creates empty sums. `from` is the first seed. */
export function createTotals(from: number): Totals {
  const hashes: string[] = []
  const total: Counts = { faults: 0, dials: 0, linksMade: 0, linksCut: 0, netsplits: 0, unavoidable: 0 }
  const checks = nothingChecked()
  let [done, frequent, rare, exemptMs] = [0, 0, 0, 0]
  const exceeded = new Map<Threshold, { scenarios: number; ms: number; members: number }>()
  const exemptShare = () => exemptMs / Math.max(1, (frequent + rare) * HOUR)

  function thresholdLine(threshold: Threshold): string {
    const { scenarios, ms, members } = exceeded.get(threshold) ?? { scenarios: 0, ms: 0, members: 0 }
    return `  ${threshold}: exceeded in ${figure(scenarios)} scenarios, for ${figure(ms / HOUR)} node-hours; ${figure(members)} running members removed`
  }

  return {
    add({ seed, size, hash, counts, checked, exempt }) {
      hashes[seed - from] = hash
      done++
      const nodeHours = size.nodes * size.hours
      if (size.intervalMs === 5 * SECOND) frequent += nodeHours
      else rare += nodeHours
      for (const name of Object.keys(total) as (keyof Counts)[]) total[name] += counts[name]
      for (const [name, count] of Object.entries(checked)) checks[name] += count
      exemptMs += exempt.ms
      for (const { threshold, ms, members } of exempt.exceeded) {
        const before = exceeded.get(threshold) ?? { scenarios: 0, ms: 0, members: 0 }
        exceeded.set(threshold, {
          scenarios: before.scenarios + 1,
          ms: before.ms + ms,
          members: before.members + members,
        })
      }
    },

    done: () => done,
    nodeHours: () => figure(frequent + rare),
    exemptShare,

    summary: () => [
      `node-hours: ${figure(frequent + rare)} (${figure(frequent)} with polls every 5 s, ${figure(rare)} every 30 s or 5 min), every agent with its real loop`,
      `faults: ${figure(total.faults)}; dials: ${figure(total.dials)}; links made: ${figure(total.linksMade)}; links cut by a decision: ${figure(total.linksCut)}`,
      `netsplits that nodes saw: ${figure(total.netsplits)}; the smallest possible number: ${figure(total.unavoidable)}`,
      `recovery deadlines checked: ${figure(checks.deadlines)}, ${figure(checks.recoveries)} after new connections`,
      `minutes in which the mesh had to be complete: ${figure(checks.dueMinutes)} of ${figure(checks.minutes)}`,
      `hidden connections checked: ${figure(checks.hiddenLinks)}`,
      `removed nodes checked: ${figure(checks.removals)}; excused by a limit: ${figure(checks.excusedRemovals)}`,
      `exempt: ${(100 * exemptShare()).toFixed(1)}% of the node-hours, in which a source is wrong for longer than a threshold of docs/removal.md`,
      ...THRESHOLDS.map(thresholdLine),
    ],

    hash: () => hash64(hashes.join(' ')),
  }
}

function figure(value: number): string {
  return Math.round(value).toLocaleString('en')
}
