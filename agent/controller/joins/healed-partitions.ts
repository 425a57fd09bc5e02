// Detects a split brain when it ends. The controller joins the sides again, but it cannot merge what their applications did meanwhile. This module
// does no I/O.
//
// Only nodes with `rollcall_joined` count, because only they have run as part of a cluster. Each carries the side that it was last seen on. When a
// side falls apart, all parts but the largest become new sides. When nodes of different sides are connected, a partition has healed. A node that has
// just started has no side, so a deploy, a scale-up and a cold start heal nothing.
import { listNames } from '../../../core/common/excerpt.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import { describeDuration } from '../../../core/schema/duration.ts'
import { areLinked } from '../cluster-view.ts'
import { type NodeRecord, type PartitionSide, reachOfRecord } from '../node-record.ts'
import type { NodeGroup } from '../node-group.ts'

/** Parts of a cluster that ran apart, and are connected again. */
interface HealedPartition {
  /** The largest comes first. */
  readonly sides: NodeName[][]
  /** From when the controller saw them apart. */
  readonly durationMs: number
  /** Whether it saw them separate. Otherwise they were apart already when it reached them. */
  readonly wasSeenToSplit: boolean
}

/** Returns the side that each joined node of a group is on now, and the partitions that have healed since the last call. */
export function reviewSides(
  group: NodeGroup,
  now: number,
): { sides: Map<NodeRecord, PartitionSide>; healed: HealedPartition[] } {
  const members = [...group.records.values()].filter(
    (record) => record.joinedAt !== undefined && record.stoppingAt === undefined && reachOfRecord(record) !== 'stopped',
  )
  const sides = new Map<NodeRecord, PartitionSide>()
  const healed: HealedPartition[] = []
  const mesh = group.mesh()
  if (members.every(({ node, side }) => mesh.has(node) && side !== undefined && side === members[0]?.side))
    return { sides, healed }

  const taken = new Set<PartitionSide>()
  for (const component of componentsOf(members, group)) {
    // A node that does not respond may have restarted, so it alone is no evidence of its side.
    const parts = [...Map.groupBy(component, ({ side }) => side)].flatMap(([before, nodes]) => {
      if (before === undefined) return []
      const side = taken.has(before) ? { since: now, wasSeenToSplit: true } : before
      taken.add(before)
      for (const node of nodes) sides.set(node, side)
      return nodes.some(({ link }) => link.phase === 'open') ? [{ side, nodes }] : []
    })
    const [oldest, second] = parts.map(({ side }) => side).sort((one, other) => one.since - other.since)
    const merged = oldest ?? { since: now, wasSeenToSplit: false }
    const unassigned = component.filter(({ side, link }) => side === undefined && link.phase === 'open')
    for (const node of [...unassigned, ...parts.flatMap(({ nodes }) => nodes)]) sides.set(node, merged)
    if (second === undefined) continue
    healed.push({
      sides: parts
        .map(({ nodes }) => nodes.map(({ node }) => node).sort())
        .sort((one, other) => other.length - one.length),
      durationMs: Math.max(0, now - second.since),
      wasSeenToSplit: second.wasSeenToSplit,
    })
  }
  return { sides, healed }
}

/** The sets of nodes that are connected through each other, the largest first. Two nodes that do not respond stay as they were last seen. */
function componentsOf(members: readonly NodeRecord[], { views }: NodeGroup): NodeRecord[][] {
  const areTogether = (a: NodeRecord, b: NodeRecord) =>
    !views.has(a.node) && !views.has(b.node) ? a.side === b.side : areLinked(views, a.node, b.node)
  const rest = new Set(members)
  const components: NodeRecord[][] = []
  for (const first of rest) {
    rest.delete(first)
    const component = [first]
    for (const member of component)
      for (const other of rest) if (areTogether(member, other) && rest.delete(other)) component.push(other)
    components.push(component)
  }
  return components.sort((one, other) => other.length - one.length)
}

/** The message of a `partition_healed` event. */
export function describeHealed({ sides, durationMs, wasSeenToSplit }: HealedPartition): string {
  const duration = wasSeenToSplit
    ? `for at least ${describeDuration(durationMs)}`
    : 'since before the controller reached them'
  const names = sides.map((side) => `[${listNames(side)}]`).join(' and ')
  return `A partition has healed: ${names} ran apart ${duration}. Check Mnesia, global names and other shared state.`
}
