// What follows from the records of several nodes: the groups, the peers that a node should have, and whether it has joined them. These functions are pure,
// and no record stores their results. node-record.ts has what is known about one node.
import { basenameOf, type NodeName } from '../../core/model/node-name.ts'
import type { PlannedMembers } from '../state/inputs.ts'
import { areLinked, haveStrayLink, type Views } from './cluster-view.ts'
import { handleOf, mayBeRunning, type NodeRecord, reachOfRecord } from './node-record.ts'
import type { NodeGroup } from './node-group.ts'

/** The table, and what the controller knows from elsewhere. */
export interface ClusterFacts {
  readonly records: ReadonlyMap<NodeName, NodeRecord>
  readonly groupOf: (node: NodeName) => NodeGroup
  readonly planned: Pick<PlannedMembers, 'listed' | 'sources'>
  readonly hasLeaveNotice: (node: NodeName) => boolean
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
export function connectedPeers(node: NodeName, { views, records }: NodeGroup): NodeName[] {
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
  const links = handleOf(facts.records.get(node))?.links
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
export function hasRunningPeer(node: NodeName, group: NodeGroup): boolean {
  return connectedPeers(node, group).some((peer) => !group.records.get(peer)?.boot?.isHeld)
}
