import { listNames } from '../common/excerpt.ts'
import type { UnlinkedReview } from './connect.ts'
import type { Plan, PlanContext, PlanInput, PlanTopologyReport, SourceReport } from './types.ts'
import { noticesOf } from '../model/notice.ts'
import { graceOf } from '../model/policy.ts'
import type { Evaluation, Standing } from './node-status.ts'
import { isTrusted, type SourceState, type TopologyState, update } from './state.ts'

/** Whether every source has answered, and enough members are connected. */
export function isFormed({ state, policy }: Evaluation, review: UnlinkedReview, { isController }: PlanInput): boolean {
  // Each node of a mesh of three has two peers, but a controller has three. Without a node there is no mesh.
  const connected = review.connected - (isController ? 1 : 0)
  const unconnected = review.unlinked.filter(({ wanted }) => wanted).length
  const stands = connected >= (policy.minPeers ?? 1)
  const isAlone = policy.minPeers === undefined && connected === 0 && unconnected === 0
  // A source that never answered may list other nodes. So without a connected peer, its failure does not mean that this node is alone.
  const answered = Object.values(state.sources).every(
    ({ outcome, answeredAt }) => answeredAt !== undefined || (outcome === 'failed' && stands),
  )
  return answered && (stands || isAlone)
}

/** Emits an event for each condition that begins to hold. */
export function noteConditions(evaluation: Evaluation, { input, linked }: PlanContext): void {
  const { state, policy, standings, known, knowsSelf, emit } = evaluation
  const sources = Object.entries(state.sources)
  const isBelieved = sources.length > 0 && sources.every(([, source]) => isTrusted(source))
  if (begins(state, 'self_not_listed', isBelieved && !knowsSelf && !input.isController)) {
    const message = `the sources list ${listNames(known) || 'no node'}, and not this node, ${input.self}: unless it is still starting, check that its name has the same form as theirs`
    emit('self_not_listed', message)
  }
  const isBlocked = (each: Standing) => each.kind === 'source_failed' && each.missedMs >= graceOf(policy, each.periodMs)
  const blocked = [...standings].filter(([node, standing]) => linked.has(node) && isBlocked(standing)).length
  // A source that was not asked yet does not fail.
  const failing = sources.filter(([, { outcome }]) => outcome === 'failed').map(([id]) => id)
  if (begins(state, 'source_blocks_removal', blocked > 0 && failing.length > 0)) {
    const message = `${failing.join(', ')} fails, so ${blocked} nodes that no other source lists are kept: repair it, or take it out of the config`
    emit('source_blocks_removal', message)
  }
}

/** Reports when the guard and the limit begin to keep nodes, and when the guard ends. */
export function noteGuard(guard: PlanTopologyReport['guard'], { state, policy, emit }: Evaluation): void {
  if (guard === undefined && state.reported.includes('guard')) {
    emit('guard_released', 'no more members are left out than the budget allows')
  }
  if (begins(state, 'limit', guard?.limited === true)) {
    const message = `${guard?.absent} of ${guard?.members} connected members are left out, more than the limit of ${policy.limit}: no node is removed. Stop those nodes, let them leave, or set limit to 1`
    emit('limit_reached', message)
  }
  if (begins(state, 'guard', guard !== undefined)) {
    const message = `${guard?.absent} of ${guard?.members} members are left out at once, more than the budget: no node is removed before the sources have left it out for the time in confirm. Check the sources`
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

/** Whether every source gives whole answers that are not in doubt. */
export function areSourcesTrusted(plan: Pick<Plan, 'topologies'>): boolean {
  return Object.values(plan.topologies).every(({ sources }) => Object.values(sources).every(isTrusted))
}

/** Stores whether a condition holds, so that it gives one event only. Returns whether it begins now. */
function begins(state: TopologyState, condition: TopologyState['reported'][number], holds: boolean): boolean {
  if (holds === state.reported.includes(condition)) return false
  state.reported = holds ? [...state.reported, condition] : state.reported.filter((each) => each !== condition)
  return holds
}
