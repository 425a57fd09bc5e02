// Graceful leave: how a node gets out of its cluster without healthy nodes losing their connections. A controller is not in the cluster, and never leaves.
//
// Closing the connections is not enough. `global` takes each of them for a netsplit and disconnects other nodes too, and the peers' agents dial the
// node again while a source still lists it. So `rollcall leave` and `leaveOnExit` go through these steps:
//
// 1. Cancel this node's dials. From now on `plan()` gets `leaving`, and plans no new ones.
// 2. Announce the leave through each source that can, such as a registry or gossip.
// 3. Call the driver's `leave`, which sends the peers a leave notice and disconnects (agent/distributions has the wire format). Repeat that until no
//    member is connected, for at most 10 s.
// 4. Leave again, with backoff, whenever a peer that missed the notice reconnects the node.
//
// Steps 3 and 4 end, and the node stays, if something keeps reconnecting it (reconnects.ts).
//
// A node also leaves when its sources have dropped it, or when it cannot reach a peer (run/pair-partition.ts). That takes steps 1, 3 and 4, and the
// node comes back as soon as `plan()` no longer says `leave`.
//
// Invariants:
// - The node does not disconnect before step 2 has ended, and no source can delay that by more than 2 s.
// - A request to leave holds for one incarnation of the node. If the node restarts next to the same agent, it joins again.
import { describeError, type ErrorInfo } from '../../core/common/error.ts'
import { listNames } from '../../core/common/excerpt.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { longestGrace } from '../../core/plan/node-status.ts'
import { areSourcesTrusted } from '../../core/plan/report.ts'
import type { Plan, PlanInput } from '../../core/plan/types.ts'
import { listConnections } from './connections.ts'
import { cancelDials } from './dials.ts'
import type { ConnectionReport, LeaveCause, Thrown } from './inputs.ts'
import { isMember } from './members.ts'
import { mayLeaveByPlan } from './observations.ts'
import { reachOf } from './reach.ts'
import { describeUndone, mustStay, NO_RECONNECTS } from './reconnects.ts'
import { type AgentState, emit, type Turn } from './state.ts'

// `rollcall leave` waits for 15 s, and disconnecting may take 10 s of them. A source that hangs must not use up the rest.
const ANNOUNCE_TIMEOUT_MS = 2_000
const LEAVE_TIMEOUT_MS = 10_000
// The wait after a failure. A node that is down boots in seconds.
const RETRY_MS = 5_000
// The wait doubles each time the node leaves again: a peer that keeps dialling has sources that still list this node.
const LEAVE_AGAIN = { baseMs: 5_000, maxMs: 60_000 }

// Stands for a node that stopped before the agent ever reached it, so that the next one does not inherit its leave.
const STOPPED_INCARNATION = -1

/** How step 3 has ended, unless it has failed. */
type LeaveResult =
  | { readonly kind: 'out' }
  | { readonly kind: 'stopped' }
  | { readonly kind: 'connected'; readonly peers: readonly NodeName[] }
  | { readonly kind: 'unknown'; readonly error: ErrorInfo }

/** Steps 1 and 2. The announcement comes first because a peer that still finds this node in a source would dial it again. */
export function requestLeave(state: AgentState, incarnation: number | undefined, turn: Turn): void {
  state.leave.request = { incarnation }
  state.leave.isAnnouncing = true
  cancelDials(state, turn)
  turn.effects.push({ type: 'announce', timeoutMs: ANNOUNCE_TIMEOUT_MS })
}

/** Goes on to step 3, unless the node is there or has left already. A command does not wait for a plan, or for the end of a pause. */
export function endAnnouncing(state: AgentState, turn: Turn): void {
  const { leave } = state
  const { phase } = leave.removal
  leave.isAnnouncing = false
  leave.announcedCount++
  const mayBeIn = leave.isWithdrawn || leave.warning !== undefined || connectedMembers(state).length > 0
  if (isDisconnecting(state) || (phase === 'out' && !mayBeIn)) return
  leave.reconnects = NO_RECONNECTS
  startRemoval(state, turn, 'command')
}

/** Takes the result of the driver's `leave`. After a success, a list shows whether a member is still connected. */
export function endDisconnecting(state: AgentState, failure: Thrown | undefined, turn: Turn): void {
  const { leave } = state
  if (leave.removal.phase !== 'disconnecting') return
  const { endsAt } = leave.removal
  if (failure !== undefined && reachOf(failure.thrown) === 'stopped') {
    if (leave.request !== undefined) leave.request.incarnation ??= STOPPED_INCARNATION
    return endRemoval(state, { kind: 'stopped' }, turn)
  }
  if (failure !== undefined && describeError(failure.thrown).code === 'eviction_undone') return giveUp(state, turn)
  if (failure !== undefined) {
    leave.removal = { phase: 'failed', retryAt: turn.now + RETRY_MS, failure }
    return emit(turn, { type: 'leave_failed', ...describeError(failure.thrown) })
  }
  if (state.life === 'stopped') return endRemoval(state, { kind: 'out' }, turn)
  // No time is left for another list. Each repetition has followed one.
  if (turn.now >= endsAt) return endRemoval(state, { kind: 'connected', peers: connectedMembers(state) }, turn)
  leave.removal = { phase: 'checking', endsAt }
  listConnections('leave', turn)
}

/** Takes that list. If the node no longer responds, nothing more can be done. */
export function checkLeft(state: AgentState, result: ConnectionReport | Thrown, turn: Turn): void {
  const { leave } = state
  if (leave.removal.phase !== 'checking') return
  if (state.life === 'stopped') return endRemoval(state, { kind: 'out' }, turn)
  if ('thrown' in result) {
    const hasStopped = reachOf(result.thrown) === 'stopped'
    return endRemoval(
      state,
      hasStopped ? { kind: 'out' } : { kind: 'unknown', error: describeError(result.thrown) },
      turn,
    )
  }
  const members = connectedMembers(state)
  if (members.length === 0) return endRemoval(state, { kind: 'out' }, turn)
  if (mustStay(leave.reconnects)) return giveUp(state, turn)
  leave.removal = { phase: 'waiting', endsAt: leave.removal.endsAt, since: turn.now, members }
}

/** Repeats the driver's `leave` for the members that were still connected. */
export function disconnectAgain(state: AgentState, turn: Turn): void {
  const { leave } = state
  if (leave.removal.phase !== 'waiting') return
  const { endsAt, members } = leave.removal
  leave.removal = { phase: 'disconnecting', endsAt }
  turn.effects.push({ type: 'leave', members, cause: causeOf(state), timeoutMs: LEAVE_TIMEOUT_MS })
}

/** Takes the node out of the cluster if the plan says so, and keeps it out. Otherwise the node counts as never having left. */
export function applyLeave(state: AgentState, round: { plan: Plan; input: PlanInput }, turn: Turn): void {
  const { leave } = state
  const { plan, input } = round
  const mustLeave = plan.leave && (input.leaving || mayLeaveByPlan(state, plan, turn)) && !leave.isAnnouncing
  if (!mustLeave) {
    leave.history = undefined
    leave.reconnects = NO_RECONNECTS
  }
  if (!plan.leave) leave.isWithdrawn = true
  // Step 3 always runs to its end.
  if ('endsAt' in leave.removal) return
  if (!mustLeave) leave.removal = { phase: 'in' }
  else if (leave.removal.phase === 'in') startRemoval(state, turn)
  else if (leave.removal.phase !== 'undone') {
    if (mustStay(leave.reconnects) && connectedMembers(state).length > 0) return giveUp(state, turn)
    if (leave.removal.phase === 'out') leave.removal = { phase: 'out', retryAt: leaveAgainAt(state, round, turn) }
    if (leave.removal.retryAt <= turn.now) startRemoval(state, turn)
  }
}

/**
 * Ends the request if the node has restarted: a container that was told to stop may be started again next to the same agent. The sources that
 * announced the leave are then restarted too.
 */
export function endRequestIfRestarted({ leave }: AgentState, incarnation: number | undefined, turn: Turn): void {
  if (leave.request === undefined) return
  // The request may come before the first connection to the node.
  leave.request.incarnation ??= incarnation
  if (leave.request.incarnation === incarnation) return
  leave.request = undefined
  turn.effects.push({ type: 'restart_sources' })
}

/** Whether steps 2 and 3 have ended for a command to leave. The agent's first such command has the number 1. */
export function hasLeaveEnded(state: Readonly<AgentState>, command: number): boolean {
  return state.leave.announcedCount >= command && !isDisconnecting(state)
}

/** Whether step 3 is in progress. */
export function isDisconnecting({ leave }: Readonly<AgentState>): boolean {
  return 'endsAt' in leave.removal
}

function causeOf({ pair }: AgentState): LeaveCause {
  return pair.isOut ? 'pair' : 'removal'
}

function giveUp({ leave, self }: AgentState, turn: Turn): void {
  const wasDisconnecting = 'endsAt' in leave.removal
  leave.removal = { phase: 'undone' }
  leave.warning = describeUndone(self)
  // Each `leaving` has an event that ends it.
  if (wasDisconnecting) emit(turn, { type: 'left', message: 'this node has left the cluster, and was reconnected' })
  emit(turn, { type: 'eviction_undone', node: self, code: 'still_connected', message: leave.warning })
}

function startRemoval(state: AgentState, turn: Turn, cause = causeOf(state)): void {
  state.leave.removal = { phase: 'disconnecting', endsAt: turn.now + LEAVE_TIMEOUT_MS }
  state.leave.isWithdrawn = false
  emit(turn, { type: 'leaving', message: 'leaving the cluster' })
  turn.effects.push({ type: 'leave', members: connectedMembers(state), cause, timeoutMs: LEAVE_TIMEOUT_MS })
}

function endRemoval({ leave, self }: AgentState, result: LeaveResult, turn: Turn): void {
  const { count = 0, firstAt = turn.now } = leave.history ?? {}
  leave.history = { count: count + 1, firstAt, lastAt: turn.now }
  leave.removal = { phase: 'out', retryAt: Infinity }
  leave.warning = describeLeave(self, result)
  emit(turn, { type: 'left', message: leave.warning ?? 'this node has left the cluster' })
  // A node that stops before `leave` runs is routine under systemd.
  if (leave.warning === undefined || result.kind === 'stopped') return
  turn.effects.push({ type: 'warn', fields: { code: 'still_connected' }, message: leave.warning })
}

/** What an operator should know about the end of a leave. Undefined if the node has simply left. */
export function describeLeave(self: NodeName, result: LeaveResult): string | undefined {
  if (result.kind === 'stopped') return `${self} is not running or is shutting down, so nothing was disconnected.`
  if (result.kind === 'unknown') return `Cannot tell whether ${self} is still connected. ${result.error.message}`
  if (result.kind === 'out' || result.peers.length === 0) return undefined
  const advice = 'Check the disconnect function, and whether an application reconnects them.'
  return `${self} is still connected to ${listNames(result.peers.toSorted())}. ${advice}`
}

/**
 * Step 4: when a node that is out leaves again, or Infinity. Peers that do not know yet that it has left may dial it, so for the longest grace period
 * it leaves again whenever a member is connected. After that, their sources may really list it. It then leaves again only if it was told to leave or
 * trusts its own sources, and each wait is as long as all the time since it first left.
 */
function leaveAgainAt(state: AgentState, { plan, input }: { plan: Plan; input: PlanInput }, { now }: Turn): number {
  const { history, removal } = state.leave
  if (history === undefined || connectedMembers(state).length === 0) return Infinity
  const { count, firstAt, lastAt } = history
  // A dial that was in progress when the node left can still connect it: net_kernel gives up after 7 s.
  const windowMs = Math.max(longestGrace(plan.state, input.topologies), LEAVE_TIMEOUT_MS)
  const isLate = now - firstAt > windowMs
  if (isLate && !input.leaving && !areSourcesTrusted(plan)) return Infinity
  if ('retryAt' in removal && removal.retryAt < Infinity) return removal.retryAt
  const soonAt = now + Math.min(LEAVE_AGAIN.maxMs, LEAVE_AGAIN.baseMs * 2 ** (count - 1))
  return isLate ? Math.max(soonAt, lastAt + Math.max(windowMs, lastAt - firstAt)) : soonAt
}

function connectedMembers({ connections, planState }: AgentState): NodeName[] {
  return [...connections.links].filter((node) => isMember(planState, node))
}
