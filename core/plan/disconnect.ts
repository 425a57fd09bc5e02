// Decides removals, and with them the safety promise: wrong discovery must not break up a healthy cluster. `decideRemovals` marks the nodes
// that have been missing for long enough, and `planDisconnects` turns that into a disconnect or a hold for each connection.
//
// Invariants, which invariants.ts checks again with code of its own:
// - A node that no source ever listed is never disconnected.
// - A node is removed only if every source that listed it is trusted and no longer lists it. A listening source, such as gossip, loses its
//   say when it has not heard the node for `confirm`.
// - Mass-removal protection (`guard` in reports): beyond `budget`, removals wait for `confirm`. Beyond `limit`, no node is removed.
//
// With `disconnect: never`, a removal only means that the node is not dialled again. It keeps its connections, so no
// report or event announces a delay or a protection.
import type { NodeName } from '../model/node-name.ts'
import { confirmOf, graceOf, type Policy } from '../model/policy.ts'
import { type Evaluation, isDeparting, type NodeStatus } from './node-status.ts'
import { resetMissCounts } from './observe.ts'
import { reportGuard } from './report.ts'
import type { DisconnectReason, HoldReason, Plan, PlanContext, PlanTopologyReport } from './types.ts'

type Absent = NodeStatus & { kind: 'absent' }

/** A topology whose removals are decided. */
export interface DecidedTopology extends Evaluation {
  /** Set while mass-removal protection keeps nodes connected. */
  readonly guard: PlanTopologyReport['guard']
  /** Whether more nodes are missing than `limit` allows, so that no delay runs. */
  readonly isOverLimit: boolean
  /** How much longer a node must be missing before it is removed, in ms. */
  readonly remainingMs: (status: Absent) => number
  /** Connections to close because a partial mesh has too many. */
  readonly surplus?: readonly NodeName[]
}

/** What one topology decides about a connection. With neither field, it wants the connection. */
interface Verdict {
  disconnect?: DisconnectReason
  hold?: { reason: HoldReason; until?: number }
}

// If topologies have different reasons, the first one of this list is given.
const REASON_ORDER: readonly DisconnectReason[] = ['leaving', 'absent', 'not_chosen']
// In a cluster of fewer nodes, a single one is more than the default budget of 30%, so every removal waits for `confirm`.
const ALWAYS_CONFIRM_BELOW = 4

/**
 * Marks connected nodes as removed in the state once they have been missing for long enough: for `grace` within the budget, for `confirm` beyond
 * it or in a small cluster, and never beyond the limit. That choice applies to all missing nodes, so that every agent removes the same ones.
 */
export function decideRemovals(evaluation: Evaluation, context: PlanContext): DecidedTopology {
  const { state, policy, emit } = evaluation
  const absent = connectedAbsentNodes(evaluation, context)
  // The size only matters if a node is missing, so the usual plan skips the count.
  const members = absent.length > 0 ? clusterSize(evaluation, context) : 0
  const recentRemovals = state.removalClocks.length
  const { isOverBudget, isOverLimit } = checkThresholds(absent.length + recentRemovals, members, policy)
  const needsConfirmation = isOverBudget || members < ALWAYS_CONFIRM_BELOW
  function remainingMs({ missedMs, periodMs }: Absent): number {
    const confirmMs = needsConfirmation ? confirmOf(policy, periodMs) : 0
    return Math.max(graceOf(policy, periodMs), confirmMs) - missedMs
  }

  const statuses = new Map(evaluation.statuses)
  const due = isOverLimit ? [] : absent.filter((status) => remainingMs(status) <= 0)
  for (const { node } of due) {
    state.removed.push(node)
    state.removalClocks.push(state.clock)
    statuses.set(node, { kind: 'removed' })
    emit('member_absent', 'node is no longer listed by any source', node)
  }

  let guard: DecidedTopology['guard']
  if (isOverBudget && due.length < absent.length && policy.disconnect !== 'never') {
    const longestMs = absent.reduce((longest, status) => Math.max(longest, remainingMs(status)), 0)
    guard = { absent: absent.length, members, until: context.input.now + longestMs }
    if (isOverLimit) guard.limited = true
  }
  // Time beyond the limit does not count: once fewer nodes are missing, each of them waits for the full time.
  if (isOverLimit) resetMissCounts(state.sources, (node) => statuses.get(node)?.kind === 'absent')
  reportGuard(guard, evaluation)
  return { ...evaluation, statuses, guard, isOverLimit, remainingMs }
}

function connectedAbsentNodes({ statuses }: Evaluation, { linked }: PlanContext): (Absent & { node: NodeName })[] {
  return [...statuses].flatMap(([node, status]) =>
    status.kind === 'absent' && linked.has(node) ? { node, ...status } : [],
  )
}

/**
 * The number of nodes that `budget` and `limit` are a share of. It includes recent removals, so that removing nodes one by one does not get
 * around either. It excludes listed nodes without a connection, with which a wrong source could inflate it.
 */
function clusterSize({ known, statuses, state, knowsSelf }: Evaluation, { input, linked }: PlanContext): number {
  const connected = known.filter((node) => linked.has(node) && !isDeparting(statuses.get(node))).length
  const unlistedSelf = knowsSelf || input.isController ? 0 : 1
  return connected + unlistedSelf + state.removalClocks.length
}

/** Compares the number of missing and recently removed nodes with `budget` and `limit`. One node is always within both. */
function checkThresholds(
  removals: number,
  members: number,
  { budget, limit }: Policy,
): { isOverBudget: boolean; isOverLimit: boolean } {
  const isOverBudget = removals > Math.max(1, Math.floor(budget * members))
  return { isOverBudget, isOverLimit: isOverBudget && removals > limit * members }
}

/** Decides whether one topology keeps, holds or closes the connection to a node. The first rule that matches applies. */
function verdictOf(node: NodeName, topology: DecidedTopology, { input: { now }, recheckAt }: PlanContext): Verdict {
  const { policy, state, intervalMs, guard } = topology
  const status = topology.statuses.get(node)
  const hold = (reason: HoldReason): Verdict => ({ hold: { reason } })
  const disconnect = (reason: DisconnectReason): Verdict => ({ disconnect: reason })
  function holdFor(ms: number, reason: HoldReason): Verdict {
    // Only a response adds to the time for which a node is missing, so there is nothing to recheck before the next one.
    recheckAt(now + (reason === 'leaving' ? Math.min(ms, intervalMs) : intervalMs))
    return { hold: { reason, until: now + Math.max(0, ms) } }
  }
  const isSurplus = topology.surplus?.includes(node)
  if (policy.disconnect === 'never') {
    // With any other reason, a node that is leaving would dial its peers again.
    if (status?.kind === 'leaving') return hold('leaving')
    return isSurplus || status !== undefined ? hold('policy') : {}
  }
  if (isSurplus) return disconnect('not_chosen')
  if (status === undefined) return topology.hasPendingSource ? hold('source_failed') : {}
  if (status.kind === 'removed') return disconnect('absent')
  if (status.kind === 'source_failed' || status.kind === 'doubted') return hold(status.kind)
  if (status.kind === 'leaving') {
    if (status.unsure) return hold('leaving')
    const drainMs = status.sinceClock + policy.drain - state.clock
    return drainMs > 0 ? holdFor(drainMs, 'leaving') : disconnect('leaving')
  }
  // The node is absent, and its removal is not due yet.
  if (guard !== undefined) return guard.limited ? hold('limit') : holdFor(topology.remainingMs(status), 'budget')
  // Both reasons mean the grace period. It is reported as `misses` until that many responses have lacked the node.
  return status.misses < policy.misses ? hold('misses') : holdFor(topology.remainingMs(status), 'grace')
}

/** Decides about this node itself: it leaves when every topology that ever listed it has removed it. */
export function selfVerdict(
  topologies: readonly DecidedTopology[],
  context: PlanContext,
): 'wanted' | 'leaving' | 'gone' {
  const relevant = topologies.filter(({ knowsSelf, hasPendingSource }) => knowsSelf || hasPendingSource)
  const kept = relevant
    .map((each) => verdictOf(context.input.self, each, context))
    .filter(({ disconnect }) => !disconnect)
  if (relevant.length === 0 || kept.some(({ hold }) => hold?.reason !== 'leaving')) return 'wanted'
  return kept.length > 0 ? 'leaving' : 'gone'
}

/** Plans the disconnects and holds of connected nodes that a source has listed. Every topology that knows the node has a veto. */
export function planDisconnects(
  topologies: readonly DecidedTopology[],
  context: PlanContext,
): Pick<Plan, 'disconnect' | 'hold'> {
  const disconnect: Plan['disconnect'] = []
  const hold: Plan['hold'] = []
  for (const node of new Set(topologies.flatMap(({ statuses, surplus = [] }) => [...statuses.keys(), ...surplus]))) {
    if (!context.linked.has(node) || node === context.input.self) continue
    const mayKnow = ({ statuses, hasPendingSource, sourcesOf }: DecidedTopology) =>
      statuses.has(node) || hasPendingSource || sourcesOf(node).length > 0
    const verdicts = topologies.filter(mayKnow).map((each) => verdictOf(node, each, context))
    const reason = REASON_ORDER.find((each) => verdicts.some((verdict) => verdict.disconnect === each))
    const [held] = verdicts.flatMap((verdict) => verdict.hold ?? [])
    if (held !== undefined) hold.push({ node, ...held })
    else if (reason !== undefined && verdicts.every((verdict) => verdict.disconnect)) disconnect.push({ node, reason })
  }
  return { disconnect, hold }
}
