import type { PlanContext } from './types.ts'
import { hash32 } from '../common/hash.ts'
import type { NodeName } from '../model/node-name.ts'
import { type Evaluation, isGoing } from './node-status.ts'
import { ownEntry, type PeerState } from './state.ts'

/**
 * Returns the members that this node wants to be connected to; undefined: all. `unlinked`: the known nodes without a connection, and what is
 * stored about them.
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
  const nodes = stayingOf(evaluation).filter((node) => linked.has(node) || unlinked.has(node))
  return ringNeighbours(self, { nodes, failed, degree: mesh.degree })
}

/**
 * Returns connections to end, if there are more than 1.5 x `degree`: some that neither node has chosen, and a quarter of what is too many in each
 * interval. A node that connects again has chosen this one, because its list differs, and stays for `confirm`.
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
  const connected = stayingOf(evaluation).filter((node) => linked.has(node) && node !== self)
  const isTooSoon = ended.some(([, at]) => clock - at < intervalMs)
  const tooMany = connected.length - 1.5 * mesh.degree
  if (tooMany <= 0 || isTooSoon) return []
  // Neighbours on a ring are so for both, so the other node has not chosen this one either.
  const unchosen = connected.filter((node) => !neighbours.has(node) && !ended.some(([other]) => other === node))
  const ending = unchosen.slice(0, Math.ceil(tooMany / 4))
  state.surplusClocks = Object.fromEntries([...ended, ...ending.map((node) => [node, clock] as const)])
  return ending
}

/** The known nodes that neither leave nor are removed. */
function stayingOf({ known, standings }: Evaluation): NodeName[] {
  return known.filter((node) => !isGoing(standings.get(node)))
}

const STEP_SEED = 0x9e3779b9

/**
 * Finds the neighbours of `self` on `degree / 2` rings. Each ring has the nodes in another order, which is the same for everybody. A node has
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
  const [own = NOWHERE] = placesOf([self])
  const fine = placesOf(nodes.filter((node) => node !== self && !failed.has(node)))
  const skipped = placesOf([...failed].filter((node) => node !== self))
  for (let ring = 0; ring < degree / 2; ring++) {
    const start = placeOn(ring, own)
    let [ahead, behind]: [Place | undefined, Place | undefined] = [undefined, undefined]
    // Distances on a ring of 2^32 places.
    let [aheadBy, behindBy] = [Infinity, Infinity]
    for (const place of fine) {
      const distance = (placeOn(ring, place) - start) >>> 0
      const back = -distance >>> 0
      if (distance < aheadBy) [ahead, aheadBy] = [place, distance]
      if (back < behindBy) [behind, behindBy] = [place, back]
    }
    if (ahead !== undefined) found.add(ahead.node)
    if (behind !== undefined) found.add(behind.node)
    for (const place of skipped) {
      const distance = (placeOn(ring, place) - start) >>> 0
      if (distance < aheadBy || -distance >>> 0 < behindBy) found.add(place.node)
    }
  }
  return found
}

/** The place of a node on the first ring, and how far it moves on from ring to ring. */
interface Place {
  readonly node: NodeName
  readonly first: number
  readonly step: number
}

const NOWHERE: Place = { node: '', first: 0, step: 0 }

function placesOf(nodes: readonly NodeName[]): Place[] {
  return nodes.map((node) => ({ node, first: hash32(node) | 0, step: hash32(node, STEP_SEED) | 0 }))
}

function placeOn(ring: number, { first, step }: Place): number {
  return (first + Math.imul(ring, step)) | 0
}
