// Finds the causes of missing connections. A node that is down is missed by every other node, and each side of a split
// misses the whole other side, so the connections themselves would hide the cause.
import { isPersistent } from '../model/dial-errors.ts'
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

// How the dials to a crashed node fail. Before the first one there is no code.
const GONE = new Set([undefined, 'not_registered', 'node_stopping', 'epmd_unreachable', 'dns_nxdomain'])

/** Explains `faults` in time linear in the number of members, apart from sorting the sides. */
export function faultsOf(
  members: ReadonlySet<NodeName>,
  current: ReadonlyMap<NodeName, Reporter>,
  faults: readonly Gap[],
): Faults {
  if (faults.length === 0) return { reporters: current, out: new Set(), sides: [], across: [], pairs: [] }
  const reporters = new Map(current)
  const losses = faults.filter((gap) => contradictsPeer(gap, current))
  for (const { to } of losses) reporters.delete(to)
  const lostAt = losses.reduce((latest, { since }) => Math.max(latest, since), -Infinity)
  const out = findOut(reporters, faults, lostAt)
  const rest = faults.filter(({ from, to }) => !out.has(from) && !out.has(to))
  const sideOf = findSides(members, reporters)
  const isAcross = ({ from, to }: Gap) => sideOf.has(from) && sideOf.has(to) && sideOf.get(from) !== sideOf.get(to)
  const across = rest.filter(isAcross)
  const sides = across.length > 0 ? [...new Set(sideOf.values())].sort((a, b) => b.length - a.length) : []
  return { reporters, out, sides, across, pairs: rest.filter((gap) => !isAcross(gap)) }
}

/**
 * Whether a fault has begun after the last report of the missing peer, and shows that report to be outdated. That takes
 * a connection that has ended: a peer that has yet to hear of a new node is not at fault.
 */
function contradictsPeer({ from, to, code, since }: Gap, reporters: ReadonlyMap<NodeName, Reporter>): boolean {
  const other = reporters.get(to)
  if (other === undefined || other.at >= since) return false
  if (GONE.has(code) || other.firstPeer === from) return true
  // The peer runs. Its report may still count the node that this one has replaced.
  if (isPersistent(code) && reporters.get(from)?.connected === 0) return false
  return other.partial || vouchesFor(other, from)
}

function findOut(reporters: ReadonlyMap<NodeName, Reporter>, faults: readonly Gap[], lostAt: number): Set<NodeName> {
  // A report from before a crash still has the dead node.
  const isSeen = createIsSeen([...reporters.values()].filter(({ at }) => at >= lostAt))
  const isGone = (node: NodeName) => !reporters.has(node) && !isSeen(node)
  const isAlone = (node: NodeName) => reporters.get(node)?.connected === 0
  // The last node that runs is alone too, but it is not the one that is out.
  return new Set(faults.flatMap(({ from, to }) => (isGone(to) ? [to] : [from, to].filter(isAlone))))
}

/** Returns whether any of these reports shows a connection to a member that has no report of its own. */
function createIsSeen(all: readonly Reporter[]): (node: NodeName) => boolean {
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
