// What follows from the records of a controller. These functions are pure, and no record stores their results.
//
// - Silent is not stopped. Only a reply shows that a node has stopped. One that ran and then fell silent may be running on the other side of a
//   partition. One that was never seen to run does not count, or a stale DNS record would prevent a cold start.
// - Vouched for is not heard from. Its peers' reports keep a silent node in the mesh, and so safe from removal. They do not make it joined or ready.
import { isPersistent } from '../../../core/model/dial-errors.ts'
import { basenameOf, type NodeName } from '../../../core/model/node-name.ts'
import type { Reach } from '../../state/reach.ts'
import type { PlannedMembers } from '../../state/inputs.ts'
import { areLinked, haveStrayLink, type Views } from './cluster-view.ts'
import type { NodeRecord } from './node-record.ts'
import type { WatchedGroup } from './watched-group.ts'

/** The table, and what the controller knows from elsewhere. */
export interface ClusterFacts {
  readonly records: ReadonlyMap<NodeName, NodeRecord>
  readonly groupOf: (node: NodeName) => WatchedGroup
  readonly planned: Pick<PlannedMembers, 'listed' | 'sources'>
  readonly hasLeaveNotice: (node: NodeName) => boolean
}

/**
 * A node counts as silent after this many heartbeats without a response. By then heartbeat.ts has closed the connections to all hosts that are gone,
 * so a controller that has lost its own network reports that, and not each node.
 */
export const SILENT_BEATS = 6

/** What the controller's own connection, or its last attempt to open one, shows about a node. */
export function reachOfRecord(record: NodeRecord): Reach {
  const { watched, failure } = record
  if (watched === undefined) return failure?.reach ?? 'pending'
  if (watched.isStopping) return 'stopped'
  return hasFallenSilent(record) ? 'silent' : 'responds'
}

/** Whether a node responded earlier, and has not for some seconds. One that rejects the controller's cookie or name is not silent. */
export function hasFallenSilent({ missedBeats, failure }: NodeRecord): boolean {
  return missedBeats >= SILENT_BEATS && !isPersistent(failure?.code) && failure?.code !== 'name_in_use'
}

/** Whether a node has shut down in order, and nothing runs in its place. */
export function hasEnded(record: NodeRecord): boolean {
  return record.stoppingAt !== undefined && reachOfRecord(record) !== 'refuses'
}

/** Whether there is no sign yet that a node runs: its host does not reply, or another node does in its place. */
function isUnseen({ runningAt, watched, failure }: NodeRecord): boolean {
  const showsNothing = failure === undefined || failure.reach === 'silent' || failure.code === 'wrong_node'
  return runningAt === undefined && watched === undefined && showsNothing
}

/** Whether a node's applications may be running. Those of a held boot caller have not started. */
export function mayBeRunning(record: NodeRecord): boolean {
  return reachOfRecord(record) !== 'stopped' && !isUnseen(record) && !record.boot?.isHeld
}

/** Whether a node that has not stopped has this cookie. */
export function isCookieInUse(cookie: string, records: ClusterFacts['records']): boolean {
  return [...records.values()].some(
    ({ handshake, failure }) => handshake?.cookie === cookie && failure?.reach !== 'stopped',
  )
}

/** What decides the groups, besides the records. */
export interface GroupRules {
  /** Whether each basename is a cluster of its own. */
  readonly isSplit: boolean
  /** The accepted cookies, the current one first. */
  readonly cookies: () => readonly [string, ...string[]]
}

/** What the nodes of one group have in common. The basename is empty if it does not matter. */
export interface GroupIdentity {
  readonly basename: string
  readonly cookie: string
}

/** The group of a node by its own name and cookie. Without a known cookie, it is expected to have the current one. */
export function ownGroupOf(
  { node, handshake }: Pick<NodeRecord, 'node' | 'handshake'>,
  rules: GroupRules,
): GroupIdentity {
  const cookies = rules.cookies()
  return {
    basename: rules.isSplit ? basenameOf(node) : '',
    cookie: cookies.find((each) => each === handshake?.cookie) ?? cookies[0],
  }
}

/**
 * The group of each node. Two cookies are one group, that of the newer one, while a node with the one is connected to a node with the other:
 * `global` would pull a newcomer from the one to the other, so it must be probed with both.
 */
export function groupsOf(records: Iterable<NodeRecord>, views: Views, rules: GroupRules): Map<NodeName, GroupIdentity> {
  const groups = new Map(Array.from(records, (record) => [record.node, ownGroupOf(record, rules)]))
  const cookies = rules.cookies()
  for (const [node, { links }] of views) {
    if (groups.get(node)?.cookie === cookies[0]) continue
    for (const peer of links.keys()) {
      const [own, other] = [groups.get(node), groups.get(peer)]
      if (own === undefined || own.basename !== other?.basename || own.cookie === other.cookie) continue
      if (!views.has(peer) || !areLinked(views, node, peer)) continue
      const [newer, older] = cookies.indexOf(own.cookie) < cookies.indexOf(other.cookie) ? [own, other] : [other, own]
      for (const [each, { basename, cookie }] of groups)
        if (basename === older.basename && cookie === older.cookie) groups.set(each, newer)
    }
  }
  return groups
}

/** The nodes of its group that a node itself reports as connected. */
export function peersOf(node: NodeName, { views, records }: WatchedGroup): NodeName[] {
  const peers = [...(views.get(node)?.links.keys() ?? [])]
  return peers.filter((peer) => records.has(peer) && !haveStrayLink(views, node, peer))
}

/** The other nodes that a node is meant to be in one cluster with: those that are listed in its group, and the unlisted ones that joined at boot. */
export function expectedPeers(node: NodeName, { groupOf, planned, hasLeaveNotice }: ClusterFacts): NodeName[] {
  const group = groupOf(node)
  const callers = [...group.records.values()].flatMap((each) => (each.boot?.unlisted === undefined ? [] : each.node))
  const all = new Set([...planned.listed, ...callers])
  return [...all].filter((other) => other !== node && groupOf(other) === group && !hasLeaveNotice(other))
}

/** The expected peers of a node that may be running, and that it is not connected to. A node that was never dialled may be running. */
export function runningWithout(node: NodeName, facts: ClusterFacts): NodeName[] {
  const links = facts.records.get(node)?.watched?.links
  return expectedPeers(node, facts).filter((other) => {
    const record = facts.records.get(other)
    return !links?.has(other) && (record === undefined || mayBeRunning(record))
  })
}

/** Whether a node's own report shows it in a mesh with peers whose applications run, or no other listed node may be running. */
export function isJoined(node: NodeName, facts: ClusterFacts): boolean {
  const [record, group] = [facts.records.get(node), facts.groupOf(node)]
  if (record === undefined || reachOfRecord(record) !== 'responds' || !group.mesh().has(node)) return false
  return (
    hasRunningPeer(node, group) || (facts.planned.sources === 'answered' && runningWithout(node, facts).length === 0)
  )
}

/** Whether a node reports a connection to one that is not a held boot caller. */
export function hasRunningPeer(node: NodeName, group: WatchedGroup): boolean {
  return peersOf(node, group).some((peer) => !group.records.get(peer)?.boot?.isHeld)
}
