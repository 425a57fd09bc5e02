// The connections, as the loop sees them: the last report of the driver, and the events that follow from it.
import { backoffMs } from '../../core/common/backoff.ts'
import { describeError, type ErrorInfo } from '../../core/common/error.ts'
import { traitsOf } from '../../core/model/dial-errors.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { countDisconnect, countReconnect, forgetReconnects } from './disconnects.ts'
import { describeDrop, type Drop, recordDrop } from './drops.ts'
import type { ConnectionReport, ListPurpose, Thrown } from './inputs.ts'
import { isMember, membersOf } from './members.ts'
import { markAllLate } from './observations.ts'
import { describeSilence } from './peers.ts'
import { isAbsent, reachOf } from './reach.ts'
import { type AgentState, emit, type Turn } from './state.ts'

const LIST_TIMEOUT_MS = 10_000
// The wait between two attempts to reach a node that is down. A node boots in seconds, and an attempt is cheap.
const LIST_RETRY = { baseMs: 500, maxMs: 5_000 }

/** Asks the driver for a report. */
export function listConnections(purpose: ListPurpose, { effects }: Turn): void {
  effects.push({ type: 'list', purpose, timeoutMs: LIST_TIMEOUT_MS })
}

/** Keeps the result of a list, and emits the changes. Returns the report, or undefined if the driver did not respond. */
export function recordList(
  state: AgentState,
  result: ConnectionReport | Thrown,
  turn: Turn,
): ConnectionReport | undefined {
  if (state.connections.isNodeDown) markAllLate(state, turn)
  state.connections.isNodeDown = turn.role.kind === 'node' && 'thrown' in result && showsNoNode(result.thrown)
  if ('thrown' in result) {
    recordFault(state, describeError(result.thrown), turn)
    return undefined
  }
  const hasRestarted = result.incarnation !== state.connections.report?.incarnation
  state.connections.report = result
  state.connections.links = new Set(result.connected)
  recordFault(state, result.stale, turn)
  emitConnectionChanges(state, turn, result.drops)
  // The peers are not to blame for the connections that ended with this node.
  if (hasRestarted) {
    state.connections.drops.byNode.clear()
    forgetReconnects(state)
  }
  emitSilence(state, result, turn)
  return result
}

/** A node that hangs or refuses its agent still runs. If it lost its registration, its peers would disconnect it. */
function showsNoNode(thrown: unknown): boolean {
  const { code } = describeError(thrown)
  // The `list` program of `exec` can only exit with an error.
  return isAbsent(reachOf(thrown)) || traitsOf(code).cause === 'other_node' || code === 'program_failed'
}

/**
 * Emits `nodeup` and `nodedown` for the members whose connection has changed. Connections of other nodes are not reported: each remote shell and each
 * diagnosis by another agent is one.
 */
export function emitConnectionChanges(state: AgentState, turn: Turn, drops?: ConnectionReport['drops']): void {
  const { connections, planState } = state
  const { links, reportedUp } = connections
  // A connection can end and come back between two lists.
  for (const [node, drop] of drops ?? []) {
    if (reportedUp.has(node) && links.has(node)) emitNodedown(state, { node, drop }, turn)
  }
  for (const node of links) {
    if (reportedUp.has(node) || !isMember(planState, node)) continue
    reportedUp.add(node)
    countReconnect(state, node, turn)
    emit(turn, { type: 'nodeup', node, message: turn.role.words.nodeup })
  }
  for (const node of reportedUp) {
    if (!links.has(node)) emitNodedown(state, { node, drop: drops?.get(node) }, turn)
  }
  for (const node of connections.drops.byNode.keys()) {
    if (!reportedUp.has(node) && !isMember(planState, node)) connections.drops.byNode.delete(node)
  }
}

function emitNodedown(state: AgentState, { node, drop }: { node: NodeName; drop: Drop | undefined }, turn: Turn): void {
  const { report, reportedUp, drops } = state.connections
  const hasLeft = report?.leaveNotices[node] !== undefined || report?.ended.has(node) === true
  const isExpected = hasLeft || state.leave.request !== undefined
  const topologies = Object.keys(turn.config.topologies).filter((name) =>
    membersOf(state.planState, name).includes(node),
  )
  reportedUp.delete(node)
  countDisconnect(state, node, turn)
  recordDrop(drops, node, { drop: drop ?? { reason: 'unknown' }, topologies, isExpected, now: turn.now })
  const { nodedown } = turn.role.words
  if (drop === undefined) emit(turn, { type: 'nodedown', node, message: nodedown })
  else emit(turn, { type: 'nodedown', node, reason: drop.reason, message: `${nodedown}: ${describeDrop(drop)}` })
}

/** A node that has left the mesh has a `nodedown` instead. While the report is stale, all nodes are silent, and that has its own event. */
function emitSilence({ connections }: AgentState, { silent, stale }: ConnectionReport, turn: Turn): void {
  if (stale !== undefined) return
  const { links, reportedSilent } = connections
  for (const node of silent.keys())
    if (!reportedSilent.has(node)) emit(turn, { type: 'node_silent', node, ...describeSilence(node) })
  for (const node of reportedSilent)
    if (!silent.has(node) && links.has(node))
      emit(turn, { type: 'node_responding', node, message: 'node responds again' })
  connections.reportedSilent = new Set(silent.keys())
}

function recordFault({ connections }: AgentState, error: ErrorInfo | undefined, turn: Turn): void {
  const before = connections.fault
  if (error === undefined) {
    connections.fault = undefined
    if (before !== undefined) emit(turn, { type: 'distribution_recovered', message: 'connections can be listed again' })
    return
  }
  const count = (before?.count ?? 0) + 1
  connections.fault = { error, count, retryAt: turn.now + backoffMs(count - 1, { ...LIST_RETRY, clock: turn }) }
  if (error.code !== before?.error.code) emit(turn, { type: 'distribution_unreachable', ...error })
}
