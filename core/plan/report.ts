// What a plan reports besides its actions: the state of each topology and source, and one event when a lasting condition begins.
import { listNames } from '../common/excerpt.ts'
import type { UnlinkedReview } from './unlinked.ts'
import type { Plan, PlanContext, PlanInput, PlanTopologyReport, SourceReport } from './types.ts'
import { type Dialable, hostOutside } from '../model/allowlist.ts'
import type { NodeName } from '../model/node-name.ts'
import { noticesOf } from '../model/notice.ts'
import { graceOf } from '../model/policy.ts'
import type { Evaluation, NodeStatus } from './node-status.ts'
import { isTrusted, type SourceState, type TopologyState, update } from './state.ts'

/** Whether every source has responded, and enough members are connected. */
export function isFormed(evaluation: Evaluation, review: UnlinkedReview, { self, isController }: PlanInput): boolean {
  const { state, policy, dialable } = evaluation
  // In a cluster of three, a node has two peers but a controller sees three. `minPeers` means the same for both.
  const connected = review.connected - (isController ? 1 : 0)
  const unconnected = review.unlinked.filter(({ wanted }) => wanted).length
  const hasEnoughPeers = connected >= (policy.minPeers ?? 1)
  // The nodes of a source that has failed for too long are forgotten, which does not show that they are gone. A
  // response with an error comes from a discovery function that has such a source.
  const hasExpiredSource = Object.values(state.sources).some(({ outcome, error, answeredClock = 0 }) =>
    outcome === 'failed' ? state.clock - answeredClock >= policy.stale : error !== undefined,
  )
  const isShutOut = !isController && isShutOutByHosts(self, Object.values(state.sources), dialable)
  const hasNoPeers = connected === 0 && unconnected === 0 && !isShutOut
  const isAlone = policy.minPeers === undefined && hasNoPeers && (state.formed || !hasExpiredSource)
  // A source that never responded may list other nodes. So without a connected peer, its failure does not mean that this node is alone.
  const hasResponses = Object.values(state.sources).every(
    ({ outcome, answeredAt }) => answeredAt !== undefined || (outcome === 'failed' && hasEnoughPeers),
  )
  return hasResponses && (hasEnoughPeers || isAlone)
}

/**
 * Whether `hosts` may be the reason why a node has no peer: a discovery function says that the node is outside its
 * `hosts`, or the node is outside its own, and has skipped other nodes.
 */
export function isShutOutByHosts(self: NodeName, sources: readonly SourceState[], { hosts }: Dialable): boolean {
  if (sources.some(({ notices }) => notices?.some(({ code }) => code === 'outside_hosts'))) return true
  return sources.some(({ skipped }) => skipped) && hostOutside({ node: self }, hosts) !== undefined
}

/** Emits an event for each condition that begins to hold. */
export function reportConditions(evaluation: Evaluation, { input, linked }: PlanContext): void {
  const { state, policy, statuses, known, knowsSelf, emit } = evaluation
  const sources = Object.entries(state.sources)
  const allTrusted = sources.length > 0 && sources.every(([, source]) => isTrusted(source))
  if (begins(state, 'self_not_listed', allTrusted && !knowsSelf && !input.isController)) {
    const message = `this node, ${input.self}, is not listed by any source (listed: ${listNames(known) || 'none'}); unless it is still starting, check that its name has the same form`
    emit('self_not_listed', message)
  }
  const isBlocked = (each: NodeStatus) =>
    each.kind === 'source_failed' && each.missedMs >= graceOf(policy, each.periodMs)
  const blocked = [...statuses].filter(([node, status]) => linked.has(node) && isBlocked(status)).length
  // A source that has not been queried yet is not failing.
  const failing = sources.filter(([, { outcome }]) => outcome === 'failed').map(([id]) => id)
  const blocksRemoval = blocked > 0 && failing.length > 0 && policy.disconnect !== 'never'
  if (begins(state, 'source_blocks_removal', blocksRemoval)) {
    const message = `a failing source (${failing.join(', ')}) blocks the removal of unlisted nodes (${blocked}); repair it or remove it from the config`
    emit('source_blocks_removal', message)
  }
}

/** Reports when mass-removal protection starts, reaches the limit, and ends. */
export function reportGuard(guard: PlanTopologyReport['guard'], { state, policy, emit }: Evaluation): void {
  if (guard === undefined && state.reported.includes('guard')) {
    emit('guard_released', 'mass-removal protection ended: the missing nodes are within the budget')
  }
  if (begins(state, 'limit', guard?.limited === true)) {
    const message = `removals blocked: ${guard?.absent} of ${guard?.members} connected nodes are missing, above policy.limit (${policy.limit}); stop those nodes, let them leave, or set the limit to 1`
    emit('limit_reached', message)
  }
  if (begins(state, 'guard', guard !== undefined)) {
    const message = `mass-removal protection started: ${guard?.absent} of ${guard?.members} nodes are missing, above policy.budget, so removals wait for policy.confirm; check the sources`
    emit('guard_raised', message)
  }
}

/** Builds the report of a topology and its sources. */
export function reportOf({ formed, sources }: TopologyState, guard: PlanTopologyReport['guard']): PlanTopologyReport {
  const reports = Object.entries(sources).map(([id, source]) => [id, reportSource(source)])
  return { formed, ...(guard && { guard }), sources: Object.fromEntries(reports) }
}

function reportSource(source: SourceState): SourceReport {
  const { outcome, at, answeredAt, listed, skipped = 0, missing, doubted, error, reason, code } = source
  const notices = noticesOf(source, listed.length + skipped)
  return update<SourceReport>(
    { members: listed.length + Object.keys(missing).length },
    {
      listed: answeredAt === undefined ? undefined : listed.length + skipped,
      outcome,
      at,
      staleSince: outcome === 'failed' ? answeredAt : undefined,
      doubted,
      error,
      reason,
      code,
      notices: notices.length > 0 ? notices : undefined,
    },
  )
}

/** Whether every source gives complete responses that are not suspect. */
export function areSourcesTrusted(plan: Pick<Plan, 'topologies'>): boolean {
  return Object.values(plan.topologies).every(({ sources }) => Object.values(sources).every(isTrusted))
}

/** Stores whether a condition holds, so that it gives one event only. Returns whether it begins now. */
function begins(state: TopologyState, condition: TopologyState['reported'][number], holds: boolean): boolean {
  if (holds === state.reported.includes(condition)) return false
  state.reported = holds ? [...state.reported, condition] : state.reported.filter((each) => each !== condition)
  return holds
}
