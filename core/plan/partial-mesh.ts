// Chooses this node's neighbours when the mesh is not full: by name and metadata with `mesh: { to }`, or on hash rings with
// `mesh: { degree }`. Every node computes the same rings, so both ends of a connection choose each other without coordination.
// A new node changes the neighbours of at most `degree` others.
import type { PlanContext } from './types.ts'
import { hash32 } from '../common/hash.ts'
import type { NodeName } from '../model/node-name.ts'
import { type Evaluation, isDeparting } from './node-status.ts'
import { ownEntry, type PeerState } from './state.ts'

/**
 * Returns the members that this node wants to be connected to, or undefined for all. `unlinked` has the state of each known node
 * without a connection.
 */
export function neighboursIn(
  evaluation: Evaluation,
  unlinked: ReadonlyMap<NodeName, PeerState>,
  { input: { self }, linked }: PlanContext,
): ReadonlySet<NodeName> | undefined {
  const { mesh, known, state, policy } = evaluation
  if (mesh === 'full') return undefined
  if ('to' in mesh) {
    const sources = Object.values(state.sources)
    return new Set(known.filter((node) => sources.some(({ details }) => ownEntry(details, node)?.meant)))
  }
  const isFailed = (peer: PeerState) => {
    const ended = peer.dialledAt === undefined ? peer.attempt : peer.attempt - 1
    return ended > 0 || (peer.lost === true && !policy.reconnect)
  }
  const failed = new Set([...unlinked].flatMap(([node, peer]) => (isFailed(peer) ? node : [])))
  const nodes = remainingNodes(evaluation).filter((node) => linked.has(node) || unlinked.has(node))
  return ringNeighbours(self, { nodes, failed, degree: mesh.degree })
}

/**
 * Returns the connections to close if there are more than 1.5 x `degree`. Only connections that neither node has chosen are closed, a quarter
 * of the excess per interval. A peer that reconnects has a different member list and did choose this node, so it is kept for `confirm`.
 */
export function surplusOf(
  evaluation: Evaluation,
  neighbours: ReadonlySet<NodeName> | undefined,
  { input: { self }, linked }: PlanContext,
): readonly NodeName[] {
  const { mesh, state, intervalMs, policy } = evaluation
  if (neighbours === undefined || mesh === 'full' || !('degree' in mesh)) return []
  const { clock } = state
  const ended = Object.entries(state.surplusClocks ?? {}).filter(([, at]) => clock - at < policy.confirm)
  const connected = remainingNodes(evaluation).filter((node) => linked.has(node) && node !== self)
  const isTooSoon = ended.some(([, at]) => clock - at < intervalMs)
  const tooMany = connected.length - 1.5 * mesh.degree
  if (tooMany <= 0 || isTooSoon) return []
  // Being neighbours on a ring is symmetric, so the other node has not chosen this one either.
  const unchosen = connected.filter((node) => !neighbours.has(node) && !ended.some(([other]) => other === node))
  const ending = unchosen.slice(0, Math.ceil(tooMany / 4))
  state.surplusClocks = Object.fromEntries([...ended, ...ending.map((node) => [node, clock] as const)])
  return ending
}

/** The known nodes that are neither leaving nor removed. */
function remainingNodes({ known, statuses }: Evaluation): NodeName[] {
  return known.filter((node) => !isDeparting(statuses.get(node)))
}

const STEP_SEED = 0x9e3779b9

/**
 * Finds the neighbours of `self` on `degree / 2` rings. Each ring has the nodes in a different order, which every node computes alike. A node has
 * two neighbours on each ring: the next node in each direction that is not in `failed`. The failed nodes before it are neighbours too, so that
 * they are dialled again.
 *
 * Such a graph stays connected when many nodes stop at once, or when the lists of the nodes differ a little:
 * https://en.wikipedia.org/wiki/Expander_graph
 */
export function ringNeighbours(
  self: NodeName,
  { nodes, failed, degree }: { nodes: readonly NodeName[]; failed: ReadonlySet<NodeName>; degree: number },
): Set<NodeName> {
  const found = new Set<NodeName>()
  const [own = NO_POINT] = ringPointsOf([self])
  const healthy = ringPointsOf(nodes.filter((node) => node !== self && !failed.has(node)))
  const skipped = ringPointsOf([...failed].filter((node) => node !== self))
  for (let ring = 0; ring < degree / 2; ring++) {
    const start = positionOn(ring, own)
    let [ahead, behind]: [RingPoint | undefined, RingPoint | undefined] = [undefined, undefined]
    // Distances on a ring of 2^32 positions.
    let [aheadBy, behindBy] = [Infinity, Infinity]
    for (const point of healthy) {
      const distance = (positionOn(ring, point) - start) >>> 0
      const back = -distance >>> 0
      if (distance < aheadBy) [ahead, aheadBy] = [point, distance]
      if (back < behindBy) [behind, behindBy] = [point, back]
    }
    if (ahead !== undefined) found.add(ahead.node)
    if (behind !== undefined) found.add(behind.node)
    for (const point of skipped) {
      const distance = (positionOn(ring, point) - start) >>> 0
      if (distance < aheadBy || -distance >>> 0 < behindBy) found.add(point.node)
    }
  }
  return found
}

/** The position of a node on the first ring, and how far it moves from ring to ring. */
interface RingPoint {
  readonly node: NodeName
  readonly first: number
  readonly step: number
}

const NO_POINT: RingPoint = { node: '', first: 0, step: 0 }

function ringPointsOf(nodes: readonly NodeName[]): RingPoint[] {
  return nodes.map((node) => ({ node, first: hash32(node) | 0, step: hash32(node, STEP_SEED) | 0 }))
}

function positionOn(ring: number, { first, step }: RingPoint): number {
  return (first + Math.imul(ring, step)) | 0
}
