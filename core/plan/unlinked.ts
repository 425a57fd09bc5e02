// Reviews the known nodes that have no connection. It updates each one's backoff, forgets those that are gone, and passes the rest to
// connect.ts, which schedules the dials. Every dial comes from here, so this is also where the `hosts` allowlist is enforced.
import { whyNotDialable } from '../model/allowlist.ts'
import type { NodeName } from '../model/node-name.ts'
import { graceOf } from '../model/policy.ts'
import { backOff, finishDial } from './backoff.ts'
import { addressOf, type UnlinkedPeer } from './connect.ts'
import { hasLeft } from './leave-notice.ts'
import { type Evaluation, forget, forgetAtClock } from './node-status.ts'
import { neighboursIn } from './partial-mesh.ts'
import type { PeerState, State } from './state.ts'
import type { PlanContext } from './types.ts'

/** What became of the nodes of a topology that have no connection. */
export interface UnlinkedReview {
  /** The nodes to dial again, and in a full mesh those that are leaving. */
  readonly unlinked: readonly UnlinkedPeer[]
  /** The members that this node wants to be connected to. Undefined in a full mesh, where it wants all. */
  readonly neighbours: ReadonlySet<NodeName> | undefined
  /** The members without a connection that this node does not want to be connected to. */
  readonly others: readonly NodeName[]
  /** The number of connected members, without this node. */
  readonly connected: number
}

/** What the steps of one review share. */
interface Review {
  readonly evaluation: Evaluation
  /** The state before this plan. */
  readonly before: State
  readonly context: PlanContext
  /** The nodes whose leave notice is in force. */
  readonly left: ReadonlySet<NodeName>
}

/** Updates the dial state of every known node without a connection, and forgets those that are gone. */
export function reviewUnlinked(evaluation: Evaluation, before: State, context: PlanContext): UnlinkedReview {
  const { state, emit, known, knowsSelf } = evaluation
  const nodes = known.filter((node) => !context.linked.has(node))
  const left = new Set(nodes.filter((node) => hasLeft(node, { evaluation, before, context })))
  const review: Review = { evaluation, before, context, left }
  const skipsBackoff = excuseMassLoss(nodes, review)

  const peers = new Map<NodeName, PeerState>()
  for (const node of nodes) {
    const stored = storedPeer(node, review)
    const peer = advancePeer(node, stored, skipsBackoff, review)
    const isDialling = peer.dialledAt !== undefined
    const hasDialFailed = stored.dialledAt !== undefined && !isDialling && peer.attempt > 0
    const reason = whyForget(node, { isDialling, hasDialFailed }, evaluation)
    if (reason === undefined) peers.set(node, peer)
    else emit('member_forgotten', `node forgotten: ${reason}`, node)
  }

  const selection = selectPeers(peers, review)
  forget(state, new Set(nodes.filter((node) => !peers.has(node))))
  return { ...selection, connected: known.length - nodes.length - (knowsSelf ? 1 : 0) }
}

function isLeaving(node: NodeName, { left, evaluation }: Review): boolean {
  return left.has(node) || evaluation.statuses.get(node)?.kind === 'leaving'
}

/** Whether a node was connected at the last plan. In a full mesh, the state has no entry for such a node. */
function wasConnected(node: NodeName, { before, evaluation }: Review): boolean {
  const peer = before.peers[node]
  return peer === undefined ? evaluation.mesh === 'full' : peer.linked === true
}

/** Whether the connection to a node was lost since the last plan, with no restart or graceful leave to explain it. */
function isUnexpectedLoss(node: NodeName, review: Review): boolean {
  const { newlyListed, renewed } = review.context
  return wasConnected(node, review) && !newlyListed.has(node) && !renewed.has(node) && !isLeaving(node, review)
}

/**
 * Returns whether lost peers are redialled without backoff. If many connections are lost at once, this node is the likely cause. That excuse
 * is recorded and holds once per half-life: peers that disconnect this node on purpose would otherwise be dialled many times a second.
 */
function excuseMassLoss(nodes: readonly NodeName[], review: Review): boolean {
  const { policy, statuses, state, mesh, known } = review.evaluation
  const lost = nodes.filter((node) => isUnexpectedLoss(node, review)).length
  const leaving = [...statuses.values()].filter(({ kind }) => kind === 'leaving').length
  const unwanted = mesh === 'full' ? leaving : nodes.length - lost
  const isMassLoss = lost > Math.max(1, Math.floor(policy.budget * (known.length - unwanted)))
  const isExcused = isMassLoss && state.clock - (state.blamelessClock ?? -Infinity) >= policy.halfLife
  if (isExcused) state.blamelessClock = state.clock
  return isExcused
}

/** Returns the stored state of a peer. A new id resets it, but only once per half-life: an id that alternates is not a restart each time. */
function storedPeer(node: NodeName, { evaluation, before, context, left }: Review): PeerState {
  const { input, newlyListed, renewed } = context
  const { now } = input
  const stored = before.peers[node] ?? { attempt: 0, turnAt: now }
  const wasResetLately = stored.renewedAt !== undefined && Math.abs(now - stored.renewedAt) < evaluation.policy.halfLife
  if (renewed.has(node) && !wasResetLately) return { attempt: 0, turnAt: now, renewedAt: now }
  if (!newlyListed.has(node) || left.has(node)) return stored
  const { lost: _lost, ...relisted } = stored
  // From now on, an earlier leave notice of the node does not count.
  if (input.farewells?.[node] !== undefined) relisted.renewedAt = now
  return relisted
}

/** Applies what happened to a peer since the last plan: its connection ended, or a dial did. */
function advancePeer(node: NodeName, peer: PeerState, skipsBackoff: boolean, review: Review): PeerState {
  const { evaluation, context, left } = review
  const hasJustLeft = left.has(node) && wasConnected(node, review)
  if (!hasJustLeft && !isUnexpectedLoss(node, review)) return finishDial(node, peer, evaluation.policy, context)
  const { linked: _linked, ...rest } = peer
  const lost: PeerState = { ...rest, lost: true }
  return skipsBackoff || hasJustLeft ? lost : backOff(node, lost, evaluation.policy, context)
}

/** Returns why a node without a connection is not dialled again, or undefined if it is. */
function whyForget(
  node: NodeName,
  { isDialling, hasDialFailed }: { isDialling: boolean; hasDialFailed: boolean },
  evaluation: Evaluation,
): string | undefined {
  const { statuses, state, policy, dialable } = evaluation
  const status = statuses.get(node)
  const hasExpired = forgetAtClock(node, evaluation) <= state.clock
  if (status?.kind === 'removed') return 'it was removed and is disconnected'
  if (status?.kind === 'leaving' && (!status.listed || hasExpired)) return 'it left'
  // A dial in flight may still succeed, and a forgotten node would then stay connected like a remote shell.
  if (status?.kind === 'absent' && !isDialling) {
    if (hasDialFailed) return 'no source lists it, and a dial failed'
    if (status.missedMs >= graceOf(policy, status.periodMs)) return 'no source lists it, and it is not connected'
  }
  if (hasExpired) return 'it is not connected, and no source has listed it recently'
  // The state may be older than the config, so remembered nodes are checked against `hosts` too.
  return whyNotDialable({ node, ...addressOf(node, evaluation) }, dialable)
}

/** Splits the peers into those that this node should connect to, and the others of a partial mesh. */
function selectPeers(peers: ReadonlyMap<NodeName, PeerState>, review: Review): Omit<UnlinkedReview, 'connected'> {
  const { evaluation, context, left } = review
  const candidates = left.size === 0 ? peers : new Map([...peers].filter(([node]) => !left.has(node)))
  const neighbours = neighboursIn(evaluation, candidates, context)
  const unlinked: UnlinkedPeer[] = []
  const others: NodeName[] = []
  for (const [node, peer] of peers) {
    if (neighbours?.has(node) === false) {
      if (!isLeaving(node, review)) others.push(node)
      continue
    }
    const expiresInMs = forgetAtClock(node, evaluation) - evaluation.state.clock
    context.recheckAt(context.input.now + Math.min(expiresInMs, evaluation.intervalMs))
    unlinked.push({ node, wanted: !isLeaving(node, review), evaluation, peer })
  }
  return { unlinked, neighbours, others }
}
