import { whyNotDialable } from '../model/allowlist.ts'
import { isPersistent } from '../model/dial-errors.ts'
import { hasLeft } from './leave-notice.ts'
import { hash32 } from '../common/hash.ts'
import type { Member } from '../model/member.ts'
import { neighboursIn } from './partial-mesh.ts'
import type { NodeName } from '../model/node-name.ts'
import { decayedPenalty, dialWait, raisedPenalty } from './backoff.ts'
import type { PlanContext, HoldReason, Plan } from './types.ts'
import { graceOf, type Policy } from '../model/policy.ts'
import { forget, forgetClock, type Standing, type Evaluation } from './node-status.ts'
import { dictionary, notAfter, type PeerState, type State } from './state.ts'

/** A known peer without a connection, and the state of its dials. */
export interface Unlinked {
  readonly node: NodeName
  /** False while the peer is leaving: it is never dialled. */
  readonly wanted: boolean
  /** The topology in which the peer was found. Its policy applies to the dials. */
  readonly evaluation: Evaluation
  /** Replaced when a dial is ordered. */
  peer: PeerState
}

/** Returns the peer's state at `now`. A dial that ended and left no connection costs a penalty, whatever its result. */
function settleDial(node: NodeName, before: PeerState, policy: Policy, context: PlanContext): PeerState {
  const { now } = context.input
  // If the clock was set back, a dial must not stay under way for ever, and no wait may be longer than the longest one.
  const peer = notAfter(now, ['dialledAt', 'turnAt', 'refusedAt', 'penaltyAt'], { ...before })
  notAfter(now + (peer.refusedAt === undefined ? policy.maxWait : longestRefusal(policy)), ['retryAt'], peer)
  const outcome = context.outcomes.get(node)
  if (peer.dialledAt === undefined || (outcome === undefined && now - peer.dialledAt < policy.dialTimeout)) return peer
  const { dialledAt: _over, refusedAt = now, ...rest } = peer
  // The dial succeeded, but the connection was lost before the distribution reported it.
  if (outcome?.ok) return penalised(node, { ...rest, attempt: 0, lost: true }, policy, context)
  return penalised(node, isPersistent(outcome?.code) ? { ...rest, refusedAt } : rest, policy, context)
}

/** The longest wait before a peer is dialled again that refuses for a lasting reason, in ms: 5 min by default. */
function longestRefusal({ maxWait }: Policy): number {
  return 30 * maxWait
}

function penalised(node: NodeName, peer: PeerState, policy: Policy, { input: { self, now } }: PlanContext): PeerState {
  const penalty = raisedPenalty(decayedPenalty(peer, now, policy.halfLife))
  // The wait is a third of the time since the first refusal. A refusal of 2 min is retried after 40 s, one of an hour after 5 min.
  const leastMs = peer.refusedAt === undefined ? 0 : Math.min(longestRefusal(policy), (now - peer.refusedAt) / 3)
  const wait = dialWait(penalty, policy.maxWait, { self, peer: node, attempt: peer.attempt, leastMs })
  return { ...peer, penalty, penaltyAt: now, retryAt: now + wait }
}

/**
 * Takes turns between peers that were never dialled and the others, so that neither group waits for the other. In each group the longest
 * wait comes first. `latest` is the peer that was dialled last: where one dial ends at a time, the other group has the next turn.
 */
function inTurn(ready: readonly Unlinked[], self: NodeName, latest: PeerState | undefined): Unlinked[] {
  const keyed = ready.map((dial) => ({ dial, turnAt: dial.peer.turnAt ?? 0, order: hash32(`${self} ${dial.node}`) }))
  const sorted = keyed.sort((a, b) => a.turnAt - b.turnAt || a.order - b.order).map(({ dial }) => dial)
  const undialled = sorted.filter(({ peer }) => peer.attempt <= 0)
  const others = sorted.filter(({ peer }) => peer.attempt > 0)
  const [first, second] = latest?.attempt === 1 ? [others, undialled] : [undialled, others]
  return sorted.flatMap((_, index) => [...first.slice(index, index + 1), ...second.slice(index, index + 1)])
}

/** Orders the dials that are due. At most `dialsPerRound` are under way at once. Each node dials in an order of its own. */
export function planDials(
  unlinked: ReadonlyMap<NodeName, Unlinked>,
  { input: { self, now, awake }, due }: PlanContext,
): Pick<Plan, 'connect' | 'hold'> {
  const connect: Plan['connect'] = []
  const hold: Plan['hold'] = []
  const underWay = new Map<Evaluation, number>()
  const ready: Unlinked[] = []
  let latest: PeerState | undefined
  const countDial = (evaluation: Evaluation) => underWay.set(evaluation, (underWay.get(evaluation) ?? 0) + 1)
  function holdUntil(node: NodeName, reason: HoldReason, until: number): void {
    hold.push({ node, reason, until })
    due(until)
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
  for (const dial of inTurn(ready, self, latest)) {
    const { node, evaluation, peer } = dial
    const { policy } = evaluation
    if ((underWay.get(evaluation) ?? 0) >= policy.dialsPerRound) {
      hold.push({ node, reason: 'round_full' })
      continue
    }
    countDial(evaluation)
    const { retryAt: _over, ...rest } = peer
    const attempt = peer.attempt + 1
    dial.peer = { ...rest, attempt, dialledAt: now, turnAt: now }
    const reason = attempt > 1 ? 'retry' : peer.lost ? 'lost' : 'new'
    connect.push({ node, ...addressOf(node, evaluation), attempt, reason })
    due(now + policy.dialTimeout)
  }
  return { connect, hold }
}

/** What became of the nodes of a topology that have no connection. */
export interface UnlinkedReview {
  /** The nodes to dial again, and in a full mesh those that are leaving. */
  readonly unlinked: readonly Unlinked[]
  /** The members that this node wants to be connected to. Absent in a full mesh: all. */
  readonly neighbours: ReadonlySet<NodeName> | undefined
  /** The members without a connection that this node does not want to be connected to. */
  readonly others: readonly NodeName[]
  /** The number of connected members, without this node. */
  readonly connected: number
}

/** Works out the state of every known node without a connection: lost, still dialling or failed. Forgets those that are gone. */
export function reviewUnlinked(evaluation: Evaluation, before: State, context: PlanContext): UnlinkedReview {
  const { policy, standings, state, emit, mesh, known, knowsSelf } = evaluation
  const { input, linked, fresh, renewed, due } = context
  const without = known.filter((node) => !linked.has(node))
  const left = new Set(without.filter((node) => hasLeft(node, longestRefusal(policy), { evaluation, before, context })))
  const isLeaving = (node: NodeName) => left.has(node) || standings.get(node)?.kind === 'leaving'
  // In a full mesh, a known peer without a stored state was connected until now.
  const isLost = (peer: PeerState | undefined) => (peer === undefined ? mesh === 'full' : peer.linked === true)
  const isLoss = (node: NodeName) => {
    return isLost(before.peers[node]) && !fresh.has(node) && !renewed.has(node) && !isLeaving(node)
  }
  // If many connections are lost at once, this node is the likely cause, so the peers get no penalty. This happens once per half-life only:
  // peers that disconnect this node on purpose would otherwise be dialled again many times a second.
  const lost = without.filter(isLoss).length
  const leaving = [...standings.values()].filter(({ kind }) => kind === 'leaving').length
  const wanted = known.length - (mesh === 'full' ? leaving : without.length - lost)
  const isMass = lost > Math.max(1, Math.floor(policy.budget * wanted))
  const blameless = isMass && state.clock - (state.blamelessClock ?? -Infinity) >= policy.halfLife
  if (blameless) state.blamelessClock = state.clock
  /**
   * Returns what is stored about a peer. A new id clears it, but only once per half-life: an id that alternates is not a new node each
   * time.
   */
  function remembered(node: NodeName): PeerState {
    const stored = before.peers[node] ?? { attempt: 0, turnAt: input.now }
    const isOften = stored.renewedAt !== undefined && Math.abs(input.now - stored.renewedAt) < policy.halfLife
    if (renewed.has(node) && !isOften) return { attempt: 0, turnAt: input.now, renewedAt: input.now }
    if (!fresh.has(node) || left.has(node)) return stored
    const { lost: _anew, ...listedAnew } = stored
    // From now on, an earlier farewell of the node does not count.
    if (input.farewells?.[node] !== undefined) listedAnew.renewedAt = input.now
    return listedAnew
  }
  function settle(node: NodeName, peer: PeerState): PeerState {
    // A peer that has left was connected until now, but it is no fault.
    const isGone = left.has(node) && isLost(before.peers[node])
    if (!isLoss(node) && !isGone) return settleDial(node, peer, policy, context)
    const { linked: _until, ...rest } = peer
    const lost: PeerState = { ...rest, lost: true }
    return blameless || isGone ? lost : penalised(node, lost, policy, context)
  }
  const peers = new Map<NodeName, PeerState>()
  for (const node of without) {
    const stored = remembered(node)
    const peer = settle(node, stored)
    const failed = stored.dialledAt !== undefined && peer.dialledAt === undefined && peer.attempt > 0
    const leftMs = forgetClock(node, evaluation) - state.clock
    // The state may be older than the config. Every dial comes from here, so no source and no old state gets around `hosts`.
    const why =
      reasonToForget(standings.get(node), { evaluation, failed, leftMs }) ??
      whyNotDialable({ node, ...addressOf(node, evaluation) }, evaluation.dialable)
    if (why === undefined) peers.set(node, peer)
    else emit('member_forgotten', why, node)
  }
  const staying = left.size === 0 ? peers : new Map([...peers].filter(([node]) => !left.has(node)))
  const neighbours = neighboursIn(evaluation, staying, context)
  const unlinked: Unlinked[] = []
  const others: NodeName[] = []
  for (const [node, peer] of peers) {
    if (neighbours?.has(node) === false) {
      if (!isLeaving(node)) others.push(node)
      continue
    }
    due(input.now + Math.min(forgetClock(node, evaluation) - state.clock, evaluation.intervalMs))
    unlinked.push({ node, wanted: !isLeaving(node), evaluation, peer })
  }
  const connected = known.length - without.length - (knowsSelf ? 1 : 0)
  forget(state, new Set(without.filter((node) => !peers.has(node))))
  return { unlinked, neighbours, others, connected }
}

/** Returns why a node without a connection is not dialled again; undefined if it is. */
function reasonToForget(
  standing: Standing | undefined,
  { evaluation, failed, leftMs }: { evaluation: Evaluation; failed: boolean; leftMs: number },
): string | undefined {
  if (standing?.kind === 'removed') return 'removed and disconnected'
  if (standing?.kind === 'leaving') return standing.listed && leftMs > 0 ? undefined : 'it left'
  if (standing?.kind === 'absent') {
    if (failed) return 'no source lists it, it is not connected and a dial failed'
    if (standing.missedMs >= graceOf(evaluation.policy, standing.periodMs))
      return 'no source lists it, and it is not connected'
  }
  return leftMs <= 0 ? 'it is not connected, and no source has listed it for long' : undefined
}

/** The address to dial instead of the host in the name, if a source knows one. */
function addressOf(node: NodeName, { state }: Evaluation): Pick<Member, 'address'> {
  const [address] = Object.values(state.sources).flatMap(({ details }) => details[node]?.address ?? [])
  return address === undefined ? {} : { address }
}

/** Returns the peers to store: see `peers` of {@link State}. `neighbours`: those of every mesh that is not full. */
export function nextPeers(
  before: State,
  { unlinked, neighbours }: { unlinked: ReadonlyMap<NodeName, Unlinked>; neighbours: readonly NodeName[] },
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
