// The health of a cluster, as one pure function of its members and their reports (report.ts). It decides which missing
// connections are faults (gaps.ts), finds their causes (faults.ts), and puts those into words (reasons.ts).
//
// Invariant: `connected` needs a complete list of members, and from each of them a current report that has all its
// peers and no hanging sync. Whatever else is not a fault is `unknown`. The reports are waived only if every member has
// declared that it keeps no connections.
import type { Duplicate } from './claimants.ts'
import type { Member } from '../model/member.ts'
import type { NodeName } from '../model/node-name.ts'
import { findOutside, type OutsideNode } from '../model/outside-hosts.ts'
import { faultsOf } from './faults.ts'
import { type Gap, gapsOf, type Reporter } from './gaps.ts'
import { deployLagMs } from './lag.ts'
import { describeEmptySources, describeList, isScaledToZero, type ListInput } from './list.ts'
import {
  describeDuplicates,
  describeUnknown,
  describeFaults,
  describeHangingSyncs,
  describeOutside,
  describeSilent,
  type UnknownCode,
  type HealthReason,
} from './reasons.ts'
import type { DisconnectCount, MissingPeer, StoredReport } from './report.ts'
import { findUnlisted } from './unlisted.ts'

/** The statuses of a cluster. */
export const HEALTH_STATUSES = ['connected', 'degraded', 'unknown'] as const
/** The statuses of a member, in the order in which they need an operator. */
export const MEMBER_STATUSES = ['degraded', 'unknown', 'leaving', 'connected'] as const
/** Above this many members, the health omits each one's missing peers. It could exceed the size limit of a response. */
export const MAX_DETAILED_MEMBERS = 1_000

// The same size limit leaves room for each member's latest reasons only.
const MAX_SHOWN_REASONS = 3

/** A node's last report, and until when it counts, in ms since the Unix epoch. */
export interface KeptReport {
  readonly report: StoredReport
  readonly until: number
}

/** The input of {@link deriveHealth}. */
export interface HealthInput extends ListInput {
  readonly members: readonly Member[]
  readonly hasRegistry?: boolean | undefined
  readonly reportOf: (node: NodeName) => KeptReport | undefined
  readonly duplicateOf?: ((node: NodeName) => Duplicate | undefined) | undefined
  /** Whether a node has declared that it keeps no connections. */
  readonly isConnectionless?: ((node: NodeName) => boolean) | undefined
  /** Whether the topology's mesh is partial. A sidecar has its own setting, which its report has. */
  readonly isPartial: boolean
  /** The topology's `hosts`, if it has any. */
  readonly hosts?: readonly string[] | undefined
  /** The polling interval, or the longest TTL of the sources if that is longer. */
  readonly periodMs?: number | undefined
  /** Whether to show each member's missing peers. By default, up to {@link MAX_DETAILED_MEMBERS} members. */
  readonly isDetailed?: boolean | undefined
  readonly now: number
}

/** Whether the members of a topology are connected. */
export interface Health {
  readonly status: (typeof HEALTH_STATUSES)[number]
  /** The verdict in words. Unless it is `connected`, this is the message of the first reason. */
  readonly message: string
  /** The faults, and then what is unknown. */
  readonly reasons: readonly HealthReason[]
  readonly mesh: 'full' | 'partial'
  readonly members: readonly MemberHealth[]
  /** With `groupBy`: each group that has a member that is up. */
  readonly groups?: readonly GroupHealth[] | undefined
}

/** The health of the members that share a basename. */
export interface GroupHealth {
  readonly name: string
  readonly status: Health['status']
  /** Its members that are up. */
  readonly nodes: readonly NodeName[]
}

/** The health of one member. A member that misses only nodes that are out is `connected`. */
export interface MemberHealth {
  readonly node: NodeName
  readonly status: (typeof MEMBER_STATUSES)[number]
  /** The address of a service that keeps no connections, and so sends no report. */
  readonly address?: Member['address'] | undefined
  /** Its last report, however old. */
  readonly report?: ReportSummary | undefined
}

interface ReportSummary extends Pick<StoredReport, 'version' | 'connected' | 'expected'> {
  readonly ageMs: number
  /** The report no longer counts: it is too old, or a later one contradicts it. It then has no `missing`. */
  readonly outdated?: true
  readonly missing?: readonly MissingPeer[] | undefined
  /** The latest reasons for its disconnects. Absent if there were none, and wherever `missing` is. */
  readonly disconnects?: readonly DisconnectCount[] | undefined
}

/** Derives the health of a cluster, in time linear in the number of members. */
export function deriveHealth(input: HealthInput): Health {
  const { members, reportOf, duplicateOf, hasRegistry = false, now } = input
  const { isDetailed = members.length <= MAX_DETAILED_MEMBERS } = input
  const up = members.filter(({ status }) => status === 'up')
  const names = new Set(up.map(({ node }) => node))
  const current = reportersOf(names, input)
  const duplicates = new Set([...names].filter((node) => duplicateOf?.(node)))
  const { lasting = [], recent = [] } = Object.groupBy(duplicates, (node) =>
    duplicateOf?.(node)?.lasting ? 'lasting' : 'recent',
  )
  const allGaps = gapsOf(names, current, deployLagMs(input.periodMs))
  const silent = new Set([...current.values()].flatMap((reporter) => reporter.silent ?? []))
  // These nodes explain their gaps. The report of a duplicate name may also be from either node.
  const explained = new Set([...duplicates, ...silent])
  const gaps = allGaps.filter(({ from, to }) => !explained.has(from) && !explained.has(to))
  const confirmed = gaps.filter(({ isFault }) => isFault)
  const faults = faultsOf(names, current, confirmed)
  const outside = findOutside(up, input.hosts)
  // Such a node is a fault only if it runs and has nobody to dial. Any other may have its peers, or be an address that
  // `hosts` is meant to filter out.
  const { stranded = [], tolerated = [] } = Object.groupBy(outside, ({ node }) =>
    current.get(node)?.expected === 0 ? 'stranded' : 'tolerated',
  )
  const faultReasons = [
    ...describeOutside(stranded),
    ...describeDuplicates(lasting, true),
    ...describeFaults(faults, confirmed),
    ...describeSilent([...silent].sort()),
    ...describeHangingSyncs(faults.reporters),
  ]
  const faulty = new Set(faultReasons.flatMap(({ nodes }) => nodes))
  const { reporters } = faults
  const placed = new Set(faults.sides.flat())
  const areConnectionless = up.every(({ node }) => input.isConnectionless?.(node))
  const unknown = findUnknown(names, { reporters, gaps, faulty, placed, outside, reportOf, areConnectionless })
  for (const node of recent) unknown.delete(node)
  const unlisted = findUnlisted(input.unlisted ?? [], { names, reporters: current, hasRegistry })
  const unexplained = new Map(unknown)
  for (const node of unlisted.expected) unexplained.delete(node)
  for (const { node } of outside) unexplained.delete(node)
  const remarks = [...describeOutside(tolerated), ...unlisted.reasons]
  const listReasons = names.size === 0 && isScaledToZero(input) ? [] : describeList(names.size, input)
  const emptySources = describeEmptySources(names.size, input)
  // The verdict is about the members. A node may be unlisted on purpose, such as a worker that only dials out.
  const isConnected = faultReasons.length + recent.length + listReasons.length + unknown.size === 0
  const unknownReasons = [
    ...describeDuplicates(recent, false),
    ...remarks,
    ...listReasons,
    ...describeUnknown(unexplained),
    ...emptySources,
  ]
  const reasons = isConnected ? [] : [...faultReasons, ...unknownReasons]
  const isPartial = input.isPartial || [...current.values()].some(({ partial }) => partial)
  const connectedMessage = [
    describeConnected(names.size, { isPartial, areConnectionless }),
    ...[...remarks, ...emptySources].map(({ message }) => message),
  ].join(' ')

  function statusOf(node: NodeName): Health['status'] {
    if (faulty.has(node)) return 'degraded'
    return unknown.has(node) || duplicates.has(node) ? 'unknown' : 'connected'
  }

  function memberHealth({ node, status, address }: Member): MemberHealth {
    const own = status === 'leaving' ? status : statusOf(node)
    const report = reportOf(node)?.report
    if (report === undefined)
      return { node, status: own, ...(address && input.isConnectionless?.(node) && { address }) }
    const { version, connected, expected, at } = report
    const summary = { version, connected, expected, ageMs: Math.max(0, now - at) }
    if (!reporters.has(node)) return { node, status: own, report: { ...summary, outdated: true } }
    if (!isDetailed) return { node, status: own, report: summary }
    const missing = report.missing.map(({ since: _since, pair: _pair, ...peer }) => peer)
    const disconnects = report.disconnects?.slice(0, MAX_SHOWN_REASONS)
    return { node, status: own, report: { ...summary, missing, ...(disconnects?.[0] && { disconnects }) } }
  }

  return {
    status: faultReasons.length > 0 ? 'degraded' : reasons.length > 0 ? 'unknown' : 'connected',
    message: reasons[0]?.message ?? connectedMessage,
    reasons,
    mesh: isPartial ? 'partial' : 'full',
    members: members.map(memberHealth),
  }
}

/** The health for a caller that expects at least this many members to be up. Fewer are not a known fault. */
export function withExpectedMembers(health: Health, expected: number): Health {
  const count = health.members.filter(({ status }) => status !== 'leaving').length
  if (count >= expected) return health
  const message = `Too few members are up: expected ${expected}, got ${count}.`
  const reasons = [...health.reasons, { code: 'too_few_members' as const, message, nodes: [] }]
  return health.status === 'connected' ? { ...health, status: 'unknown', message, reasons } : { ...health, reasons }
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

interface Findings extends Pick<HealthInput, 'reportOf'> {
  readonly reporters: ReadonlyMap<NodeName, Reporter>
  readonly gaps: readonly Gap[]
  readonly faulty: ReadonlySet<NodeName>
  /** The members on any side of a split, which explains the missing peers that they do not name. */
  readonly placed: ReadonlySet<NodeName>
  readonly outside: readonly OutsideNode[]
  readonly areConnectionless: boolean
}

/** Finds the members that have no fault, and are not known to be connected either. */
function findUnknown(names: ReadonlySet<NodeName>, findings: Findings): Map<NodeName, UnknownCode> {
  const { reporters, gaps, faulty, placed, outside, reportOf, areConnectionless } = findings
  // A service outside `hosts` is registered, but no other service lists it.
  if (areConnectionless) return new Map(outside.map(({ node }) => [node, 'no_report']))
  const unknown = new Map<NodeName, UnknownCode>()
  for (const { from, to } of gaps) {
    if (faulty.has(from) || faulty.has(to)) continue
    const isFromNew = reporters.get(from)?.connected === 0 && (reporters.get(to)?.connected ?? 0) > 0
    unknown.set(isFromNew ? from : to, 'pending')
  }
  for (const node of names) {
    if (faulty.has(node) || unknown.has(node)) continue
    const reporter = reporters.get(node)
    const isSyncExplained = reporter?.silent?.length || reporter?.unsyncedWith?.some((peer) => faulty.has(peer))
    if (reporter === undefined) unknown.set(node, reportOf(node) ? 'old_report' : 'no_report')
    else if (reporter.unsynced && !isSyncExplained) unknown.set(node, 'pending')
    else if (!reporter.namesAll && !placed.has(node)) unknown.set(node, 'incomplete_report')
  }
  // All nodes lack a member that they have yet to hear of, so they are named only if that member is not.
  if (faulty.size + unknown.size > 0) return unknown
  const lacking = [...reporters].flatMap(([node, { partial, expectsAll }]) => (partial || expectsAll ? [] : node))
  // No plan has a node outside `hosts`, so that is the one that they lack.
  const named = lacking.length > 0 && outside.length > 0 ? outside.map(({ node }) => node) : lacking
  for (const node of named) unknown.set(node, 'incomplete_report')
  return unknown
}

function describeConnected(
  count: number,
  { isPartial, areConnectionless }: { isPartial: boolean; areConnectionless: boolean },
): string {
  if (count === 0) return 'No member is listed, and minPeers is 0.'
  if (areConnectionless) {
    const subject = count === 1 ? 'The only member is' : `All ${count} members are`
    return `${subject} registered. Connections are not checked.`
  }
  if (count === 1) return 'The only member is running.'
  return `All ${count} members are connected to ${isPartial ? 'their peers in a partial mesh' : 'each other'}.`
}
