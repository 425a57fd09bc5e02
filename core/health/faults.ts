// Finds the causes of missing connections. A node that is down is missed by every other node, and each side of a split
// misses the whole other side, so the connections themselves would hide the cause.
import type { NodeName } from '../model/node-name.ts'
import { type Gap, type Reporter, vouchesFor } from './gaps.ts'

/** The causes of the gaps that are faults. */
export interface Faults {
  /** The reports that still count. The last report of a node that has died says that all is well. */
  readonly reporters: ReadonlyMap<NodeName, Reporter>
  /** The nodes that are connected to no other member. */
  readonly out: ReadonlySet<NodeName>
  /** The sides of a split, largest first, and the gaps between them. Empty if there is none. */
  readonly sides: readonly NodeName[][]
  readonly across: readonly Gap[]
  /** The gaps that have neither cause. */
  readonly pairs: readonly Gap[]
}

/** Explains `faults` in time linear in the number of members, apart from sorting the sides. */
export function faultsOf(
  members: ReadonlySet<NodeName>,
  current: ReadonlyMap<NodeName, Reporter>,
  faults: readonly Gap[],
): Faults {
  if (faults.length === 0) return { reporters: current, out: new Set(), sides: [], across: [], pairs: [] }
  const reporters = new Map(current)
  for (const { from, to, since } of faults) {
    const other = current.get(to)
    if (other !== undefined && other.at < since && (other.partial || vouchesFor(other, from))) reporters.delete(to)
  }
  const out = findOut(reporters, faults)
  const rest = faults.filter(({ from, to }) => !out.has(from) && !out.has(to))
  const sideOf = findSides(members, reporters)
  const isAcross = ({ from, to }: Gap) => sideOf.has(from) && sideOf.has(to) && sideOf.get(from) !== sideOf.get(to)
  const across = rest.filter(isAcross)
  const sides = across.length > 0 ? [...new Set(sideOf.values())].sort((a, b) => b.length - a.length) : []
  return { reporters, out, sides, across, pairs: rest.filter((gap) => !isAcross(gap)) }
}

function findOut(reporters: ReadonlyMap<NodeName, Reporter>, faults: readonly Gap[]): Set<NodeName> {
  const isSeen = createIsSeen(reporters)
  const isGone = (node: NodeName) => !reporters.has(node) && !isSeen(node)
  const isAlone = (node: NodeName) => reporters.get(node)?.connected === 0
  // The last node that runs is alone too, but it is not the one that is out.
  return new Set(faults.flatMap(({ from, to }) => (isGone(to) ? [to] : [from, to].filter(isAlone))))
}

/** Returns whether any of these reports shows a connection to a member that has no report of its own. */
function createIsSeen(reporters: ReadonlyMap<NodeName, Reporter>): (node: NodeName) => boolean {
  const all = [...reporters.values()]
  const firstPeers = new Set(all.map(({ firstPeer }) => firstPeer))
  const complete = all.filter(({ expectsAll, namesAll }) => expectsAll && namesAll)
  const misses = new Map<NodeName, number>()
  for (const { node } of complete.flatMap(({ missing }) => missing)) misses.set(node, (misses.get(node) ?? 0) + 1)
  return (node) => firstPeers.has(node) || (misses.get(node) ?? 0) < complete.length
}

/**
 * Groups the members that have a peer by union-find. In a full mesh each side is fully connected, so one peer of each
 * node is enough. In a partial mesh it is not, and no member has a side.
 */
function findSides(
  members: ReadonlySet<NodeName>,
  reporters: ReadonlyMap<NodeName, Reporter>,
): Map<NodeName, NodeName[]> {
  const parents = new Map<NodeName, NodeName>()

  function rootOf(start: NodeName): NodeName {
    let root = start
    for (let next = parents.get(root); next !== undefined && next !== root; next = parents.get(root)) {
      parents.set(root, parents.get(next) ?? next)
      root = next
    }
    parents.set(root, root)
    return root
  }

  for (const [node, { firstPeer, partial }] of reporters) {
    if (partial) return new Map()
    if (firstPeer !== undefined) parents.set(rootOf(node), rootOf(firstPeer))
  }
  const placed = [...members].filter((node) => parents.has(node))
  const sides = [...Map.groupBy(placed, rootOf).values()]
  return new Map(sides.flatMap((side) => side.map((node) => [node, side])))
}
