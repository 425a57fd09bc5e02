// Detects a split brain when it ends. The controller joins the sides again, but it cannot merge what their
// applications did meanwhile. This module does no I/O.
//
// A node counts once it has run as part of a cluster: it has `rollcall_joined`, or it was in a settled mesh with a
// peer. The term alone is not enough, because a partition blocks the `global:sync` that precedes it. Each such node
// carries the side that it was last seen on. When a side falls apart, all parts but the largest become new sides. When
// nodes of different sides are connected, a partition has healed. A node that has just started has no side, so a
// deploy, a scale-up and a cold start heal nothing.
//
// Invariant: only a handshake with a new incarnation takes a node's side away. A failed dial does not, because a
// firewall that rejects packets looks like a node that has stopped.
import { listNames } from '../../../core/common/excerpt.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import { describeDuration } from '../../../core/schema/duration.ts'
import { hasRunningPeer } from '../cluster-facts.ts'
import { areLinked } from '../cluster-view.ts'
import type { NodeRecord, PartitionSide } from '../node-record.ts'
import type { NodeGroup } from '../node-group.ts'
import type { NodeTable } from '../node-table.ts'

/** Parts of a cluster that ran apart, and are connected again. */
interface HealedPartition {
  /** The largest comes first. */
  readonly sides: NodeName[][]
  /** From when the controller saw them apart. */
  readonly durationMs: number
  /** Whether it saw them separate. Otherwise they were apart already when it reached them. */
  readonly wasSeenToSplit: boolean
}

/** Keeps the sides of one controller's nodes up to date. */
export interface PartitionTracker {
  /** `node` has reported the end of its connection to `peer`. Nodes can reconnect by themselves before a review. */
  noteLoss(node: NodeName, peer: NodeName): void
  /** Returns the partitions that have healed since the last call. `isConnecting`: a join is changing the mesh. */
  review(group: NodeGroup, options: { readonly isConnecting: boolean }): HealedPartition[]
}

/** Creates the tracker for the records of a table. `now` returns the time in ms. */
export function createPartitionTracker(table: NodeTable, now: () => number): PartitionTracker {
  /** The peers that each node has lost since the last review. */
  const losses = new WeakMap<NodeRecord, Set<NodeName>>()

  /**
   * Each of the two that is watched must have reported the loss. After a power cut and a quick restart, the peers lose
   * and regain a node while the controller's connection to its earlier incarnation still looks open.
   */
  function wereApart(a: NodeRecord, b: NodeRecord): boolean {
    const confirms = (end: NodeRecord, other: NodeRecord) =>
      !isWatched(end) || losses.get(end)?.has(other.node) === true
    return (isWatched(a) || isWatched(b)) && confirms(a, b) && confirms(b, a)
  }

  /** Gives a new side to each part of a side that is cut off from the rest, or was since the last review. */
  function divideSides(members: readonly NodeRecord[], group: NodeGroup): void {
    const taken = new Set<PartitionSide>()
    for (const component of componentsOf(members, (a, b) => areTogether(a, b, group) && !wereApart(a, b))) {
      for (const [before, nodes] of Map.groupBy(component, ({ side }) => side)) {
        if (before === undefined) continue
        const side = taken.has(before) ? { since: now(), wasSeenToSplit: true } : before
        taken.add(before)
        for (const node of nodes) table.noteSide(node, side)
      }
    }
  }

  /** Puts connected nodes on one side. Returns the partition that this ends, if they were on several. */
  function mergeSides(component: readonly NodeRecord[]): HealedPartition | undefined {
    // A node that does not respond may have restarted, so it alone is no evidence of its side.
    const parts = [...Map.groupBy(component, ({ side }) => side)].flatMap(([side, nodes]) =>
      side !== undefined && nodes.some(isWatched) ? [{ side, nodes }] : [],
    )
    const [oldest, second] = parts.map(({ side }) => side).sort((one, other) => one.since - other.since)
    const merged = oldest ?? { since: now(), wasSeenToSplit: false }
    const unassigned = component.filter((node) => node.side === undefined && isWatched(node))
    for (const node of [...unassigned, ...parts.flatMap(({ nodes }) => nodes)]) table.noteSide(node, merged)
    if (second === undefined) return undefined
    return {
      sides: parts
        .map(({ nodes }) => nodes.map(({ node }) => node).sort())
        .sort((one, other) => other.length - one.length),
      durationMs: Math.max(0, now() - second.since),
      wasSeenToSplit: second.wasSeenToSplit,
    }
  }

  return {
    noteLoss(node, peer) {
      const record = table.records.get(node)
      if (record?.side === undefined || !table.records.has(peer)) return
      losses.set(record, (losses.get(record) ?? new Set<NodeName>()).add(peer))
    },

    review(group, { isConnecting }) {
      const isSettled = !isConnecting && group.isMeshKnown()
      const hasRun = (record: NodeRecord) =>
        record.side !== undefined || record.joinedAt !== undefined || (isSettled && runsInMesh(record, group))
      const members = [...group.records.values()].filter((record) => record.stoppingAt === undefined && hasRun(record))
      const side = members[0]?.side
      const isUnchanged = (record: NodeRecord) =>
        side !== undefined && record.side === side && group.mesh().has(record.node) && !losses.has(record)
      // The rest takes quadratic time.
      if (members.every(isUnchanged)) return []

      divideSides(members, group)
      for (const record of group.records.values()) losses.delete(record)
      const components = componentsOf(members, (a, b) => areTogether(a, b, group))
      return components.flatMap((component) => mergeSides(component) ?? [])
    },
  }
}

function isWatched({ link }: NodeRecord): boolean {
  return link.phase === 'open'
}

/** The applications of a held boot caller have not started. */
function runsInMesh({ node, boot }: NodeRecord, group: NodeGroup): boolean {
  return !boot?.isHeld && group.mesh().has(node) && hasRunningPeer(node, group)
}

/** Two nodes that do not respond stay as they were last seen. */
function areTogether(a: NodeRecord, b: NodeRecord, { views }: NodeGroup): boolean {
  return isWatched(a) || isWatched(b) ? areLinked(views, a.node, b.node) : a.side === b.side
}

/** The sets of nodes that are connected through each other, the largest first. */
function componentsOf(
  members: readonly NodeRecord[],
  areConnected: (a: NodeRecord, b: NodeRecord) => boolean,
): NodeRecord[][] {
  const rest = new Set(members)
  const components: NodeRecord[][] = []
  for (const first of rest) {
    rest.delete(first)
    const component = [first]
    for (const member of component)
      for (const other of rest) if (areConnected(member, other) && rest.delete(other)) component.push(other)
    components.push(component)
  }
  return components.sort((one, other) => other.length - one.length)
}

/** The message of a `partition_healed` event. */
export function describeHealed({ sides, durationMs, wasSeenToSplit }: HealedPartition): string {
  const measured = durationMs === 0 ? 'briefly' : `for at least ${describeDuration(durationMs)}`
  const duration = wasSeenToSplit ? measured : 'since before the controller reached them'
  const names = sides.map((side) => `[${listNames(side)}]`).join(' and ')
  return `A partition has healed: ${names} ran apart ${duration}. Check Mnesia, global names and other shared state.`
}
