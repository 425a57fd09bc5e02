// Schedules the dials: which of the peers from unlinked.ts are dialled now, and why each of the others waits.
import { hash32 } from '../common/hash.ts'
import type { Member } from '../model/member.ts'
import type { NodeName } from '../model/node-name.ts'
import { decayedPenalty } from './backoff.ts'
import type { Evaluation } from './node-status.ts'
import { dictionary, type PeerState, type State } from './state.ts'
import type { HoldReason, Plan, PlanContext } from './types.ts'

/** A known peer without a connection, and the state of its dials. */
export interface UnlinkedPeer {
  readonly node: NodeName
  /** False while the peer is leaving: it is never dialled. */
  readonly wanted: boolean
  /** The topology in which the peer was found. Its policy applies to the dials. */
  readonly evaluation: Evaluation
  /** Replaced when a dial is planned. */
  peer: PeerState
}

/**
 * Alternates between first dials and retries, so that neither starves the other. Within each group, the longest wait comes first. `latest`
 * is the peer that was dialled last: the other group goes first, which matters when only one slot is free at a time.
 */
function inFairOrder(ready: readonly UnlinkedPeer[], self: NodeName, latest: PeerState | undefined): UnlinkedPeer[] {
  const keyed = ready.map((dial) => ({ dial, turnAt: dial.peer.turnAt ?? 0, order: hash32(`${self} ${dial.node}`) }))
  const sorted = keyed.sort((a, b) => a.turnAt - b.turnAt || a.order - b.order).map(({ dial }) => dial)
  const undialled = sorted.filter(({ peer }) => peer.attempt <= 0)
  const others = sorted.filter(({ peer }) => peer.attempt > 0)
  const wasLatestFirstDial = latest?.attempt === 1
  const [first, second] = wasLatestFirstDial ? [others, undialled] : [undialled, others]
  return sorted.flatMap((_, index) => [...first.slice(index, index + 1), ...second.slice(index, index + 1)])
}

/** Plans the dials that are due. At most `dialsPerRound` are in flight at once, and each node dials its peers in a different order. */
export function planDials(
  unlinked: ReadonlyMap<NodeName, UnlinkedPeer>,
  { input: { self, now, awake }, recheckAt }: PlanContext,
): Pick<Plan, 'connect' | 'hold'> {
  const connect: Plan['connect'] = []
  const hold: Plan['hold'] = []
  const inFlight = new Map<Evaluation, number>()
  const ready: UnlinkedPeer[] = []
  let latest: PeerState | undefined
  const countDial = (evaluation: Evaluation) => inFlight.set(evaluation, (inFlight.get(evaluation) ?? 0) + 1)
  function holdUntil(node: NodeName, reason: HoldReason, until: number): void {
    hold.push({ node, reason, until })
    recheckAt(until)
  }
  for (const dial of unlinked.values()) {
    const { node, evaluation, peer, wanted } = dial
    const { dialledAt, retryAt = 0 } = peer
    if (!wanted) continue
    if (peer.attempt > 0 && (peer.turnAt ?? 0) > (latest?.turnAt ?? 0)) latest = peer
    if (peer.lost && !evaluation.policy.reconnect) {
      hold.push({ node, reason: 'policy' })
    } else if (dialledAt !== undefined) {
      countDial(evaluation)
      holdUntil(node, 'dialling', dialledAt + evaluation.policy.dialTimeout)
    } else if (retryAt > now && awake?.has(node) !== true) {
      holdUntil(node, 'backoff', retryAt)
    } else {
      ready.push(dial)
    }
  }
  for (const dial of inFairOrder(ready, self, latest)) {
    const { node, evaluation, peer } = dial
    const { policy } = evaluation
    if ((inFlight.get(evaluation) ?? 0) >= policy.dialsPerRound) {
      hold.push({ node, reason: 'round_full' })
      continue
    }
    countDial(evaluation)
    const { retryAt: _over, ...rest } = peer
    const attempt = peer.attempt + 1
    dial.peer = { ...rest, attempt, dialledAt: now, turnAt: now }
    const reason = attempt > 1 ? 'retry' : peer.lost ? 'lost' : 'new'
    connect.push({ node, ...addressOf(node, evaluation), attempt, reason })
    recheckAt(now + policy.dialTimeout)
  }
  return { connect, hold }
}

/** The address to dial instead of the host in the name, if a source knows one. */
export function addressOf(node: NodeName, { state }: Evaluation): Pick<Member, 'address'> {
  const [address] = Object.values(state.sources).flatMap(({ details }) => details[node]?.address ?? [])
  return address === undefined ? {} : { address }
}

/** Returns the peers to store: see `peers` of {@link State}. `neighbours` are those of all partial meshes. */
export function nextPeers(
  before: State,
  { unlinked, neighbours }: { unlinked: ReadonlyMap<NodeName, UnlinkedPeer>; neighbours: readonly NodeName[] },
  { input: { now, topologies }, linked, renewed }: PlanContext,
): State['peers'] {
  const peers = new Map<NodeName, PeerState>()
  for (const { node, peer } of unlinked.values()) peers.set(node, peer)
  const [first] = Object.values(topologies)
  for (const node of Object.keys(before.peers)) {
    if (first === undefined || !linked.has(node) || renewed.has(node)) continue
    const { penalty = 0, penaltyAt = 0 } = before.peers[node] ?? {}
    if (decayedPenalty({ penalty, penaltyAt }, now, first.policy.halfLife) === 0) continue
    peers.set(node, { attempt: 0, linked: true, penalty, penaltyAt: Math.min(penaltyAt, now) })
  }
  for (const node of neighbours) if (linked.has(node) && !peers.has(node)) peers.set(node, { attempt: 0, linked: true })
  return dictionary([...peers])
}
