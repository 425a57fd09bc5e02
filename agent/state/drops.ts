// The history of lost connections: the last reason for each member, how often it drops, and the counts for the metric.
import { type DisconnectCount, MAX_DISCONNECT_REASONS } from '../../core/health/report.ts'
import type { NodeName } from '../../core/model/node-name.ts'

/**
 * For how long a drop counts as recent. With OTP's default tick time, a fault that repeats shows several times in it.
 */
export const RECENT_DROPS_MS = 600_000

/** Why a node has lost its connection. */
export interface Drop {
  /** OTP's `nodedown_reason`, such as `net_tick_timeout`. */
  readonly reason: string
  /** At a controller: the node at the other end of that connection. */
  readonly peer?: NodeName
}

/** The last time that a peer lost its connection. */
export interface LastDisconnect extends Drop {
  /** In ms since the Unix epoch. */
  readonly at: number
  /** How often it has lost its connection in the last 10 minutes, without graceful leaves and shutdowns. */
  readonly recentCount: number
}

/** What an agent remembers of lost connections. */
export interface DropHistory {
  readonly byNode: Map<NodeName, { readonly last: Drop & { at: number }; readonly unexpectedAt: readonly number[] }>
  /** All drops since the start, by reason. */
  readonly counts: Map<string, number>
  /** The same for each topology, as a discovery function takes them. */
  readonly byTopology: Map<string, readonly DisconnectCount[]>
}

// These series exist from the start: `increase()` would miss the first drop of a new one.
const COMMON_REASONS = ['connection_closed', 'disconnect', 'net_tick_timeout', 'other', 'unknown']
// OTP has about ten. A custom carrier can have any number.
const MAX_REASONS = 32

/** Creates an empty history. */
export function createDropHistory(): DropHistory {
  return { byNode: new Map(), byTopology: new Map(), counts: new Map(COMMON_REASONS.map((reason) => [reason, 0])) }
}

/** Records that a node has lost its connection. */
export function recordDrop(
  { byNode, byTopology, counts }: DropHistory,
  node: NodeName,
  {
    drop,
    topologies,
    isExpected,
    now,
  }: { drop: Drop; topologies: readonly string[]; isExpected: boolean; now: number },
): void {
  const label = counts.has(drop.reason) || counts.size < MAX_REASONS ? drop.reason : 'other'
  counts.set(label, (counts.get(label) ?? 0) + 1)
  for (const topology of topologies) byTopology.set(topology, withDrop(byTopology.get(topology) ?? [], node, label))
  const earlier = recentOf(byNode.get(node)?.unexpectedAt ?? [], now)
  byNode.set(node, { last: { ...drop, at: now }, unexpectedAt: isExpected ? earlier : [...earlier, now] })
}

/** The latest reason comes first, and the last place in a report is kept for `other`. */
function withDrop(totals: readonly DisconnectCount[], node: NodeName, given: string): DisconnectCount[] {
  const fits = totals.length < MAX_DISCONNECT_REASONS - 1 || totals.some((each) => each.reason === given)
  const reason = fits ? given : 'other'
  const { count = 0 } = totals.find((each) => each.reason === reason) ?? {}
  return [{ reason, count: count + 1, node }, ...totals.filter((each) => each.reason !== reason)]
}

/** Returns a peer's report with its last disconnect, if it has had one. */
export function withLastDisconnect<Peer extends { node: NodeName }>(
  peer: Peer,
  { drops, now }: { drops?: DropHistory | undefined; now: number },
): Peer {
  const entry = drops?.byNode.get(peer.node)
  if (entry === undefined) return peer
  return { ...peer, lastDisconnect: { ...entry.last, recentCount: recentOf(entry.unexpectedAt, now).length } }
}

/** A reason in words: `net_tick_timeout on its connection to b@10.0.0.2`. */
export function describeDrop({ reason, peer }: Drop): string {
  return peer === undefined ? reason : `${reason} on its connection to ${peer}`
}

function recentOf(times: readonly number[], now: number): number[] {
  return times.filter((at) => Math.abs(now - at) < RECENT_DROPS_MS)
}
