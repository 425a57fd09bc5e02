// The rules that give each member its status, in the order in which they win:
//
// 1. A member that one of the FAULTS names is `degraded`.
// 2. Any other is `unknown` if one of the DOUBTS applies to it, and the first of those is the cause. So is a name that
//    has recently become a duplicate.
// 3. If that leaves no member to name, those that have yet to hear of another one are `unknown`.
// 4. The rest are `connected`.
import type { NodeName } from '../model/node-name.ts'
import type { Evidence } from './evidence.ts'
import {
  describeDuplicates,
  describeFaults,
  describeHangingSyncs,
  describeOutside,
  describeSilent,
  type HealthReason,
  type UnknownCode,
} from './reasons.ts'

/** What the rules have decided. */
export interface Verdicts {
  readonly faultReasons: readonly HealthReason[]
  readonly isAnyUnknown: boolean
  /** The cause of each unknown member that no other reason is about. */
  readonly unexplained: ReadonlyMap<NodeName, UnknownCode>
  readonly statusOf: (node: NodeName) => 'degraded' | 'unknown' | 'connected'
}

/** The evidence, with what follows from the faults. */
interface Findings extends Evidence {
  readonly faulty: ReadonlySet<NodeName>
  /** One end of each missing connection that is not a fault yet, and that no fault explains. */
  readonly awaited: ReadonlySet<NodeName>
  /** The members on any side of a split, which explains the missing peers that they do not name. */
  readonly placed: ReadonlySet<NodeName>
}

type Doubt = (node: NodeName, findings: Findings) => UnknownCode | undefined

// The first reason is the health's message.
const FAULTS: readonly ((evidence: Evidence) => HealthReason[])[] = [
  ({ outside }) => describeOutside(outside.stranded),
  ({ duplicates }) => describeDuplicates(duplicates.lasting, true),
  ({ faults, confirmed }) => describeFaults(faults, confirmed),
  ({ silent }) => describeSilent(silent),
  ({ faults }) => describeHangingSyncs(faults.reporters),
]

const DOUBTS: readonly Doubt[] = [pendingConnection, noCurrentReport, pendingSync, truncatedReport]

/** Applies the rules above. */
export function judgeMembers(evidence: Evidence): Verdicts {
  const { duplicates, outside, unlisted } = evidence
  const faultReasons = FAULTS.flatMap((describe) => describe(evidence))
  const faulty = new Set(faultReasons.flatMap(({ nodes }) => nodes))
  const doubts = findDoubts(evidence, faulty)
  const unknown = new Set([...doubts.keys(), ...duplicates.recent])
  const explained = new Set([...duplicates.recent, ...unlisted.expected, ...outside.all.map(({ node }) => node)])
  return {
    faultReasons,
    isAnyUnknown: unknown.size > 0,
    unexplained: new Map([...doubts].filter(([node]) => !explained.has(node))),
    statusOf(node) {
      if (faulty.has(node)) return 'degraded'
      return unknown.has(node) ? 'unknown' : 'connected'
    },
  }
}

function findDoubts(evidence: Evidence, faulty: ReadonlySet<NodeName>): Map<NodeName, UnknownCode> {
  const { names, outside, faults, areConnectionless } = evidence
  // A service outside `hosts` is registered, but no other service lists it.
  if (areConnectionless) return new Map(outside.all.map(({ node }) => [node, 'no_report']))
  const awaited = findAwaited(evidence, faulty)
  const findings = { ...evidence, faulty, awaited, placed: new Set(faults.sides.flat()) }
  const doubts = new Map<NodeName, UnknownCode>()
  for (const node of new Set([...awaited, ...names])) {
    const code = faulty.has(node) ? undefined : firstDoubt(node, findings)
    if (code !== undefined) doubts.set(node, code)
  }
  // All nodes lack a member that they have yet to hear of, so they are named only if that member is not.
  if (faulty.size + doubts.size > 0) return doubts
  return new Map(findUninformed(evidence).map((node) => [node, 'incomplete_report']))
}

function firstDoubt(node: NodeName, findings: Findings): UnknownCode | undefined {
  return DOUBTS.map((rule) => rule(node, findings)).find((code) => code !== undefined)
}

function pendingConnection(node: NodeName, { awaited }: Findings): UnknownCode | undefined {
  return awaited.has(node) ? 'pending' : undefined
}

function noCurrentReport(node: NodeName, { faults, reportOf }: Findings): UnknownCode | undefined {
  if (faults.reporters.has(node)) return undefined
  return reportOf(node) ? 'old_report' : 'no_report'
}

function pendingSync(node: NodeName, { faults, faulty }: Findings): UnknownCode | undefined {
  const { unsynced, silent, unsyncedWith } = faults.reporters.get(node) ?? {}
  const isExplained = silent?.length || unsyncedWith?.some((peer) => faulty.has(peer))
  return unsynced && !isExplained ? 'pending' : undefined
}

function truncatedReport(node: NodeName, { faults, placed }: Findings): UnknownCode | undefined {
  return faults.reporters.get(node)?.namesAll || placed.has(node) ? undefined : 'incomplete_report'
}

function findAwaited({ gaps, faults: { reporters } }: Evidence, faulty: ReadonlySet<NodeName>): Set<NodeName> {
  const unexplained = gaps.filter(({ from, to }) => !faulty.has(from) && !faulty.has(to))
  const ends = unexplained.map(({ from, to }) => {
    const isFromNew = reporters.get(from)?.connected === 0 && (reporters.get(to)?.connected ?? 0) > 0
    return isFromNew ? from : to
  })
  return new Set(ends)
}

function findUninformed({ faults: { reporters }, outside }: Evidence): NodeName[] {
  const lacking = [...reporters].flatMap(([node, { partial, expectsAll }]) => (partial || expectsAll ? [] : node))
  // No plan has a node outside `hosts`, so that is the one that they lack.
  return lacking.length > 0 && outside.all.length > 0 ? outside.all.map(({ node }) => node) : lacking
}
