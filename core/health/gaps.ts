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
  /** The time of the report. */
  readonly at: number
  /** False while the start or the shutdown of a node can explain it, and while a repair is under way. */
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
      gaps.push({ from, to, code, pair, since, at: own.at, isFault })
    }
  }
  const repairs = findRepairs(gaps, reporters)
  const isRepaired = ({ from, to, at }: Gap) => [from, to].some((node) => at <= (repairs.get(node) ?? -Infinity))
  return gaps.map((gap) => (isRepaired(gap) ? { ...gap, isFault: false } : gap))
}

/**
 * Finds the nodes whose fault a newer report shows to have ended, and since when. The reports of a repair arrive one by
 * one, and those from before it would make a node that was out, or a split, look like broken pairs.
 *
 * Only a report that has changed is evidence: one end of a broken connection can take a minute to notice.
 */
function findRepairs(gaps: readonly Gap[], reporters: ReadonlyMap<NodeName, Reporter>): Map<NodeName, number> {
  const whole = [...reporters.values()].filter(
    ({ expectsAll, connected, expected }) => expectsAll && connected >= expected,
  )
  const wholeSince = whole.reduce((latest, { since }) => Math.max(latest, since), -Infinity)

  function connectedSince({ from, to }: Gap): number {
    const other = reporters.get(to)
    // A node that has just restarted has no report yet, but a member that has all its peers has that one too.
    if (other === undefined) return wholeSince
    const isConnected = other.partial ? other.connected > 0 && !mayLack(other, from) : vouchesFor(other, from)
    return isConnected ? other.since : -Infinity
  }

  const repairs = new Map<NodeName, number>()
  for (const gap of gaps) {
    const since = connectedSince(gap)
    if (!gap.isFault || since <= gap.at) continue
    for (const node of [gap.from, gap.to]) repairs.set(node, Math.max(since, repairs.get(node) ?? since))
  }
  return repairs
}

/** For how long both ends were running, and neither gained a peer. Then neither is starting or has stopped. */
function stalledMs(own: Reporter, other: Reporter, since: number): number {
  return Math.min(own.at, other.at) - Math.max(own.since, other.since, since)
}

/** Whether a report shows a connection to another member. */
export function vouchesFor(reporter: Reporter, peer: NodeName): boolean {
  return reporter.expectsAll && !mayLack(reporter, peer)
}

function mayLack({ namesAll, missing }: Reporter, peer: NodeName): boolean {
  return !namesAll || missing.some(({ node }) => node === peer)
}
