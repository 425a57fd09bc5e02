// The dials that a plan asks for, and what became of them. The backoff between dials is decided by `plan()`, from the outcomes collected here.
import { describeError, type ErrorInfo } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { Plan } from '../../core/plan/types.ts'
import type { Thrown } from './inputs.ts'
import { epmdNamesOf, hasUnresolvedHost, heldPairOf, reachOf } from './reach.ts'
import { type AgentState, emit, type Turn } from './state.ts'

/** Starts the dials of a plan, each with its own deadline. */
export function applyDials(state: AgentState, plan: Plan, turn: Turn): void {
  if (plan.leave) cancelDials(state, turn)
  reviewDials(state, plan, turn)
  // A node can be in several topologies. The plan gives up a dial after the shortest of their timeouts, so no dial may take longer.
  const timeoutMs = Math.min(...Object.values(turn.config.topologies).map(({ policy }) => policy.dialTimeout))
  for (const { node, address } of plan.connect) {
    state.dials.urgent.delete(node)
    // The plan may ask for the next dial just before the deadline of this one. Two dials of one peer would disturb each other.
    if (state.dials.running.has(node)) continue
    state.dials.running.set(node, 'wanted')
    turn.effects.push({ type: 'connect', node, ...(address && { address }), timeoutMs })
  }
}

/** Has the next plan dial every missing peer, whatever its backoff. Somebody may have just repaired the cause. */
export function skipBackoff({ planState, plan, dials }: AgentState): void {
  for (const [node, { dialledAt }] of Object.entries(planState?.peers ?? {})) {
    if (!dials.running.has(node)) dials.urgent.add(node)
    // A dial in a stored state ended with the process that made it.
    if (dialledAt !== undefined && plan === undefined) dials.outcomes.push({ node, ok: false })
  }
}

/** Aborts every dial, because this node is leaving the cluster. */
export function cancelDials({ dials }: AgentState, { effects }: Turn): void {
  if (dials.running.size === 0) return
  for (const node of dials.running.keys()) dials.running.set(node, 'cancelled')
  effects.push({ type: 'cancel_dials' })
}

/** Keeps the outcome of a dial for the next plan. A dial that was cancelled says nothing about its peer. */
export function endDial(
  state: AgentState,
  { node, failure }: { node: NodeName; failure?: Thrown | undefined },
  turn: Turn,
): void {
  const { running, outcomes, unconfirmed } = state.dials
  const wasCancelled = running.get(node) === 'cancelled'
  running.delete(node)
  if (state.life === 'stopped') return
  if (failure === undefined) {
    outcomes.push({ node, ok: true })
    unconfirmed.add(node)
    return
  }
  const error = describeError(failure.thrown)
  outcomes.push({ node, ok: false, code: error.code })
  if (wasCancelled) return
  recordFailure(state, { node, error, thrown: failure.thrown }, turn)
}

/** Whether a peer still waits for the end of its first dial since that time. `discover` waits for that. */
export function isDiallingSince({ plan, connections, dials }: Readonly<AgentState>, since: number): boolean {
  // Keep waiting while the name is in use: another round that has it ends soon, and so does a dead connection of an earlier one.
  if (plan === undefined || connections.fault?.error.code === 'name_in_use') return true
  const held = plan.hold.filter(({ node, reason }) => {
    // A peer whose connection was lost waits a little before its first dial.
    const isUntried = reason === 'backoff' && plan.state.peers[node]?.attempt === 0
    return isUntried || reason === 'dialling' || reason === 'round_full'
  })
  // Count a peer as done after its first failure: with several dead peers, one of them is almost always being dialled again.
  const hasFailed = (node: NodeName) => (dials.failures.get(node)?.error.at ?? 0) >= since
  return [...plan.connect, ...held].some(({ node }) => !hasFailed(node))
}

/** Forgets the failures of peers that are connected or no longer in the plan. Notes a failure if a successful dial gave no connection. */
function reviewDials(state: AgentState, plan: Plan, turn: Turn): void {
  const { failures, unconfirmed, urgent } = state.dials
  const known = new Set([...plan.connect, ...plan.hold].map(({ node }) => node))
  const isOver = (node: NodeName) => state.connections.links.has(node) || !known.has(node)
  for (const node of failures.keys()) if (isOver(node)) failures.delete(node)
  for (const node of unconfirmed) if (isOver(node)) unconfirmed.delete(node)
  for (const node of urgent) if (isOver(node)) urgent.delete(node)
  // The plan holds such a peer as `dialling` until the dial timeout is over. Wait for that.
  const waiting = new Set(plan.hold.flatMap(({ node, reason }) => (reason === 'dialling' ? [node] : [])))
  for (const node of unconfirmed) {
    if (waiting.has(node)) continue
    unconfirmed.delete(node)
    const message = `The connection to ${node} was lost right after a successful dial. Check whether the peer or another agent disconnects it.`
    recordFailure(state, { node, error: { code: 'connection_lost', message } }, turn)
  }
}

function recordFailure(
  { self, dials, pair }: AgentState,
  { node, error, thrown }: { node: NodeName; error: ErrorInfo; thrown?: unknown },
  turn: Turn,
): void {
  const reach = reachOf(thrown)
  const isUnresolved = hasUnresolvedHost(thrown)
  const last = dials.failures.get(node)
  const before = last?.error
  // An unreachable pair is the better reason, and has been reported already.
  const cause = pair.causes.get(node)
  const { code, message } = cause ?? error
  const held = cause === undefined ? heldPairOf(thrown) : [self, node]
  dials.failureCounts.set(code, (dials.failureCounts.get(code) ?? 0) + 1)
  // A node that appears on an empty host may be this one, under another basename. The message names it.
  const names = epmdNamesOf(thrown)
  const hasNewNeighbour = last?.isHostEmpty === true && names !== 'unknown' && names.length > 0
  const isHostEmpty = code === 'not_registered' && names.length === 0
  if ((code !== before?.code || hasNewNeighbour) && cause === undefined)
    emit(turn, { type: 'dial_failed', node, code, message })
  dials.failures.set(node, {
    error: { code, message, at: turn.now, attempt: (before?.attempt ?? 0) + 1, since: before?.since ?? turn.now },
    reach: cause === undefined ? reach : reachOf(cause),
    wasStopped: reach !== 'refuses' && (last?.reach === 'stopped' || last?.wasStopped === true),
    ...(isUnresolved && cause === undefined && { isUnresolved }),
    ...(isHostEmpty && { isHostEmpty }),
    ...(held && { pair: held }),
  })
}
