// The disconnects that a plan asks for. A plan repeats each one for as long as its connection is listed, so the backoff between attempts is kept here.
import { describeError } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { Plan } from '../../core/plan/types.ts'
import type { Thrown } from './inputs.ts'
import { isMember, listedNodes } from './members.ts'
import {
  afterConnect,
  afterDisconnect,
  describeUndone,
  mustStay,
  NO_RECONNECTS,
  RECONNECT_WINDOW_MS,
} from './reconnects.ts'
import { type AgentState, emit, type Turn } from './state.ts'

const DISCONNECT_TIMEOUT_MS = 10_000
// The wait before another attempt when the disconnect failed or the connection is still listed. It doubles with each attempt, because a cause
// such as a peer that hangs can last a long time. `minMs` also applies to the wait that an error asks for.
const DISCONNECT_RETRY = { minMs: 1_000, baseMs: 5_000, maxMs: 60_000 }

/** Starts those of the disconnects that are neither running nor waiting for their next attempt. Forgets the attempts for all other nodes. */
export function applyDisconnects(state: AgentState, planned: Plan['disconnect'], turn: Turn): void {
  const { running, results, reconnects } = state.disconnects
  forgetListed(state)
  const unwanted = new Set(planned.map(({ node }) => node))
  for (const node of results.keys()) if (!unwanted.has(node)) results.delete(node)
  for (const { node, reason } of planned) {
    const last = results.get(node)
    const before = last?.reason === reason ? last : undefined
    if (running.has(node) || (before !== undefined && turn.now < before.retryAt)) continue
    const undone = reconnects.get(node) ?? NO_RECONNECTS
    if (mustStay(undone)) {
      results.set(node, { reason, attempts: 0, code: 'eviction_undone', retryAt: Infinity })
      emit(turn, { type: 'eviction_undone', node, message: describeUndone(node) })
      continue
    }
    // Whoever has just reconnected the node may have newer information.
    if (undone.count > 0 && Math.abs(turn.now - undone.disconnectedAt) < RECONNECT_WINDOW_MS) {
      results.delete(node)
      continue
    }
    if (reason !== 'not_chosen') reconnects.set(node, undone)
    running.set(node, { reason, before })
    turn.effects.push({ type: 'disconnect', node, reason, timeoutMs: DISCONNECT_TIMEOUT_MS })
  }
}

function forgetListed({ planState, disconnects: { reconnects } }: AgentState): void {
  if (planState === undefined || reconnects.size === 0) return
  const listed = listedNodes(planState)
  for (const node of reconnects.keys()) if (listed.has(node) || !isMember(planState, node)) reconnects.delete(node)
}

/** Counts the end of a member's connection, for this node's own removal and for the member's. */
export function countDisconnect({ leave, pair, disconnects }: AgentState, node: NodeName, { now }: Turn): void {
  if (leave.removal.phase !== 'in' && !pair.isOut) leave.reconnects = afterDisconnect(leave.reconnects, [node], now)
  const before = disconnects.reconnects.get(node)
  if (before !== undefined) disconnects.reconnects.set(node, afterDisconnect(before, [node], now))
}

/** Counts a member's new connection. */
export function countReconnect({ leave, disconnects }: AgentState, node: NodeName, { now }: Turn): void {
  leave.reconnects = afterConnect(leave.reconnects, node, now)
  const before = disconnects.reconnects.get(node)
  if (before !== undefined) disconnects.reconnects.set(node, afterConnect(before, node, now))
}

/** Call it when this node has restarted. */
export function forgetReconnects({ leave, disconnects }: AgentState): void {
  disconnects.reconnects.clear()
  leave.reconnects = NO_RECONNECTS
  if (leave.removal.phase === 'undone') leave.removal = { phase: 'in' }
}

/** Notes when to try again, and reports an error unless the previous attempt had the same one. */
export function endDisconnect(
  { disconnects, life }: AgentState,
  { node, failure }: { node: NodeName; failure?: Thrown | undefined },
  turn: Turn,
): void {
  const attempt = disconnects.running.get(node)
  disconnects.running.delete(node)
  if (attempt === undefined || life === 'stopped') return
  const { reason, before } = attempt
  const { minMs, baseMs, maxMs } = DISCONNECT_RETRY
  const error = failure && describeError(failure.thrown)
  const isDisputed = error?.code === 'disputed'
  const attempts = (before?.attempts ?? 0) + 1
  // The agent that disputes the removal may stop. No event reports that, so the disconnect is tried again.
  const waitMs = error?.retryAfterMs ?? (isDisputed ? maxMs : Math.min(maxMs, baseMs * 2 ** (attempts - 1)))
  disconnects.results.set(node, { reason, attempts, code: error?.code, retryAt: turn.now + Math.max(minMs, waitMs) })
  // A node that is shutting down ends by itself.
  if (error !== undefined && error.code !== before?.code && error.code !== 'node_stopping')
    emit(turn, { type: isDisputed ? 'disconnect_disputed' : 'disconnect_failed', node, ...error })
}
