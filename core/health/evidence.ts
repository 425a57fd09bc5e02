// What the members and their reports show, before any verdict. gaps.ts decides which missing connections are faults,
// and faults.ts finds their causes.
import { isRunning, type Member } from '../model/member.ts'
import type { NodeName } from '../model/node-name.ts'
import { findOutside, type OutsideNode } from '../model/outside-hosts.ts'
import type { Duplicate } from './claimants.ts'
import { type Faults, faultsOf } from './faults.ts'
import { type Gap, gapsOf, type Reporter } from './gaps.ts'
import { deployLagMs } from './lag.ts'
import type { ListInput } from './list.ts'
import type { StoredReport } from './report.ts'
import { findUnlisted, type UnlistedFinding } from './unlisted.ts'

/** A node's last report, and until when it counts, in ms since the Unix epoch. */
export interface KeptReport {
  readonly report: StoredReport
  readonly until: number
}

/** The input of `deriveHealth`. */
export interface HealthInput extends ListInput {
  readonly members: readonly Member[]
  readonly hasRegistry?: boolean | undefined
  readonly reportOf: (node: NodeName) => KeptReport | undefined
  readonly duplicateOf?: ((node: NodeName) => Duplicate | undefined) | undefined
  /** Whether a node has declared that it keeps no connections. */
  readonly isConnectionless?: ((node: NodeName) => boolean) | undefined
  /** Whether a source lists services, which need not be registered. */
  readonly listsServices?: boolean | undefined
  /** Whether the topology's mesh is partial. A sidecar has its own setting, which its report has. */
  readonly isPartial: boolean
  /** The topology's `hosts`, if it has any. */
  readonly hosts?: readonly string[] | undefined
  /** The polling interval, or the longest TTL of the sources if that is longer. */
  readonly periodMs?: number | undefined
  /** Whether to show each member's missing peers. By default, up to `MAX_DETAILED_MEMBERS` members. */
  readonly isDetailed?: boolean | undefined
  readonly now: number
}

/** The input of the rules in rules.ts. */
export interface Evidence extends Pick<HealthInput, 'reportOf'> {
  /** The members that are up. */
  readonly names: ReadonlySet<NodeName>
  readonly isPartial: boolean
  /** Whether every member has declared that it keeps no connections. */
  readonly areConnectionless: boolean
  /** The names that several running nodes have. A deploy can explain the recent ones. */
  readonly duplicates: Readonly<Record<'lasting' | 'recent', readonly NodeName[]>>
  /**
   * The members outside `hosts`. A stranded one runs and has nobody to dial. Any other may have its peers, or be an
   * address that `hosts` is meant to filter out.
   */
  readonly outside: Readonly<Record<'all' | 'stranded' | 'tolerated', readonly OutsideNode[]>>
  /** The nodes that respond to nobody, although OTP has not dropped them yet. */
  readonly silent: readonly NodeName[]
  /** The missing connections that no duplicate name or silent node explains. */
  readonly gaps: readonly Gap[]
  /** Those of them that are faults, and their causes. */
  readonly confirmed: readonly Gap[]
  readonly faults: Faults
  readonly unlisted: UnlistedFinding
}

/** Collects the evidence, in time linear in the number of members. */
export function collectEvidence(input: HealthInput): Evidence {
  const { members, reportOf, duplicateOf, hasRegistry = false } = input
  const up = members.filter(({ status }) => status === 'up')
  const names = new Set(up.map(({ node }) => node))
  const current = reportersOf(names, input)

  const running = members.filter(isRunning).map(({ node }) => node)
  const duplicates = running.filter((node) => duplicateOf?.(node))
  const { lasting = [], recent = [] } = Object.groupBy(duplicates, (node) =>
    duplicateOf?.(node)?.lasting ? 'lasting' : 'recent',
  )
  const outside = findOutside(up, input.hosts)
  const { stranded = [], tolerated = [] } = Object.groupBy(outside, ({ node }) =>
    current.get(node)?.expected === 0 ? 'stranded' : 'tolerated',
  )
  const silent = new Set([...current.values()].flatMap((reporter) => reporter.silent ?? []))

  // These nodes explain their gaps. The report of a duplicate name may also be from either node.
  const explained = new Set([...duplicates, ...silent])
  const allGaps = gapsOf(names, current, deployLagMs(input.periodMs))
  const gaps = allGaps.filter(({ from, to }) => !explained.has(from) && !explained.has(to))
  const confirmed = gaps.filter(({ isFault }) => isFault)
  return {
    names,
    reportOf,
    isPartial: input.isPartial || [...current.values()].some(({ partial }) => partial),
    areConnectionless: up.every(({ node }) => input.isConnectionless?.(node)),
    duplicates: { lasting, recent },
    outside: { all: outside, stranded, tolerated },
    silent: [...silent].sort(),
    gaps,
    confirmed,
    faults: faultsOf(names, current, confirmed),
    unlisted: findUnlisted(input.unlisted ?? [], { names, reporters: current, hasRegistry }),
  }
}

function reportersOf(names: ReadonlySet<NodeName>, { reportOf, isPartial, now }: HealthInput): Map<NodeName, Reporter> {
  const reporters = new Map<NodeName, Reporter>()
  for (const node of names) {
    const kept = reportOf(node)
    // After the clock was set back, a report from the future would count for too long.
    if (kept === undefined || Math.abs(now - kept.report.at) > kept.until - kept.report.at) continue
    const { version, connected, expected, missing, firstPeer, unsynced, unsyncedWith, silent, at, since } = kept.report
    const partial = isPartial || kept.report.partial
    const namesAll = connected + missing.length >= expected
    const expectsAll = !partial && expected >= names.size - 1
    reporters.set(node, {
      version,
      connected,
      expected,
      missing,
      firstPeer,
      unsynced,
      unsyncedWith,
      silent,
      at,
      since,
      partial,
      namesAll,
      expectsAll,
    })
  }
  return reporters
}
