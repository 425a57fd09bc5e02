// Tells a fault from a deploy. Sources lag behind a deploy, so a listed node can be missing although nothing is wrong.
// Only reports count as evidence: without a new one, a missing connection does not get older.
import type { NodeName } from '../model/node-name.ts'
import type { MissingPeer, StoredReport } from './report.ts'

/** The current report of a member, and what it covers. */
export interface Reporter extends StoredReport {
  /** Whether it names all its missing peers. */
  readonly namesAll: boolean
  /** Whether it expects all other members, so that it is connected to each one that is not missing. */
  readonly expectsAll: boolean
}

/** A connection that the node `from` reports as missing. */
export interface Gap {
  readonly from: NodeName
  readonly to: NodeName
  readonly code: string | undefined
  readonly pair: MissingPeer['pair']
  readonly since: number
  /** False while the start or the shutdown of a node can explain it. */
  readonly isFault: boolean
}

/** A fault must be in two successive reports. `global` closes connections for a moment when a node stops. */
export const CONFIRM_MS = 4_000

/** Lists the missing connections between these members. lag.ts explains `lagMs`. */
export function gapsOf(
  members: ReadonlySet<NodeName>,
  reporters: ReadonlyMap<NodeName, Reporter>,
  lagMs: number,
): Gap[] {
  const gaps: Gap[] = []
  for (const [from, own] of reporters) {
    for (const { node: to, code, pair, since, unexpected } of own.missing) {
      if (to === from || !members.has(to)) continue
      const other = reporters.get(to)
      const hasFailed = code !== undefined && other !== undefined && !vouchesFor(other, from)
      const isFault =
        own.at - since >= (unexpected ? CONFIRM_MS : lagMs) || (hasFailed && stalledMs(own, other, since) >= CONFIRM_MS)
      gaps.push({ from, to, code, pair, since, isFault })
    }
  }
  return gaps
}

/** For how long both ends were running, and neither gained a peer. Then neither is starting or has stopped. */
function stalledMs(own: Reporter, other: Reporter, since: number): number {
  return Math.min(own.at, other.at) - Math.max(own.since, other.since, since)
}

/** Whether a report shows a connection to another member. */
export function vouchesFor({ expectsAll, namesAll, missing }: Reporter, peer: NodeName): boolean {
  return expectsAll && namesAll && missing.every(({ node }) => node !== peer)
}
