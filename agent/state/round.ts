// One round of the loop, as in a Kubernetes controller: list the connections, call `plan()`, and apply the result. `plan()` decides every connect and
// disconnect. The round withholds what must not be applied: everything while the agent is paused, and removals that rest only on old responses
// (observations.ts). It only starts dials and disconnects and never waits for them, so a peer that hangs delays no other.
import { describeError } from '../../core/common/error.ts'
import { reportsOf } from '../../core/plan/next-request.ts'
import type { Plan, PlanInput, PlanTopology } from '../../core/plan/types.ts'
import { forgetEarlierIncarnations } from './boot-rules.ts'
import { emitConnectionChanges, listConnections } from './connections.ts'
import { applyDials } from './dials.ts'
import { applyDisconnects } from './disconnects.ts'
import { resetFormed, updateFormed } from './formed-history.ts'
import type { ConnectionReport, PlannedMembers, QueuedObservation } from './inputs.ts'
import { plannedDeadline } from './jobs.ts'
import { applyLeave, endRequestIfRestarted } from './leave.ts'
import { addressesIn, listedNodes, membersOf, withoutUnlisted } from './members.ts'
import { allowedDisconnects, recordObservations } from './observations.ts'
import { type AgentState, emit, type RoundPhase, type Turn } from './state.ts'

type RoundIn<Phase> = Extract<RoundPhase, { phase: Phase }>

const OVERDUE =
  'The next round is due in the past, so the agent waits 1 s between rounds. This is a bug in rollcall, or in a custom plan function.'

/** Begins a round by asking for the connections. A change from now on requests the next round. */
export function startRound(state: AgentState, turn: Turn): void {
  state.isRoundRequested = false
  // The plan gets only the dials that ended before the list began: if a successful one is not in the list, its connection was lost again.
  state.round = { phase: 'listing', outcomeCount: state.dials.outcomes.length }
  listConnections('round', turn)
}

/** Takes the round's list, which is undefined if it has failed. */
export function endListing(state: AgentState, report: ConnectionReport | undefined, turn: Turn): void {
  if (state.round.phase !== 'listing') return
  // Make no plan if the connections cannot be listed: an unknown list is not an empty list.
  if (report === undefined) return skipRound(state, turn)
  state.round = { ...state.round, phase: 'listed', report }
  turn.effects.push({ type: 'continue' })
}

/** Goes on with the round, once the listeners have seen its events so far. */
export function continueRound(state: AgentState, turn: Turn): void {
  const { round } = state
  if (round.phase === 'listed') planRound(state, round, turn)
  else if (round.phase === 'planned') applyPlan(state, round, turn)
}

/** Ends a round whose connections could not be listed. The observations and the outcomes of dials wait for the next plan. */
function skipRound(state: AgentState, turn: Turn): void {
  state.observations.isQueueLate = true
  resetFormed(state, turn)
  endRound(state, undefined, turn)
}

/** Calls `plan()`, keeps its state and emits its events. If it throws, the round ends, and the previous plan and state stay in place. */
function planRound(state: AgentState, { report, outcomeCount }: RoundIn<'listed'>, turn: Turn): void {
  endRequestIfRestarted(state, report.incarnation, turn)
  forgetEarlierIncarnations(state)
  state.planState &&= withoutUnlisted(state.planState, report.departed ?? [])
  const queued = state.observations.queued.splice(0)
  const outcomes = state.dials.outcomes.splice(0, outcomeCount)
  const input = { ...planInput(state, { report, queued }, turn), outcomes }
  let plan: Plan
  try {
    plan = turn.plan(state.planState, input)
  } catch (error) {
    const { code, message } = describeError(error)
    if (message !== state.planError?.message) emit(turn, { type: 'plan_failed', code, message })
    state.planError = { code, message }
    return endRound(state, undefined, turn)
  }
  if (state.planError !== undefined) emit(turn, { type: 'plan_recovered', message: 'planning works again' })
  state.planError = undefined
  state.plan = plan
  state.planState = plan.state
  recordObservations(state, queued, turn)
  for (const event of plan.events) emit(turn, event)
  // A plan can bring new members that are already connected.
  emitConnectionChanges(state, turn)
  state.round = { phase: 'planned', plan, input }
  turn.effects.push({ type: 'continue' })
}

/** Starts the dials, the disconnects and the leave that the plan asks for, and ends the round. */
function applyPlan(state: AgentState, { plan, input }: RoundIn<'planned'>, turn: Turn): void {
  const isNode = turn.role.kind === 'node'
  if (!state.isPaused) {
    if (isNode && !plan.leave) turn.effects.push({ type: 'stay' })
    applyDials(state, plan, turn)
    applyDisconnects(state, allowedDisconnects(state, plan, turn), turn)
    if (isNode) turn.effects.push({ type: 'review_pairs' })
    if (isNode) applyLeave(state, { plan, input }, turn)
  }
  turn.effects.push({ type: 'planned', state: plan.state, members: plannedMembers(state, plan) })
  updateFormed(state, turn)
  endRound(state, input.now, turn)
}

/** Whether every source has responded or failed at least once before the last plan. */
export function hasRun({ plan }: Readonly<AgentState>): boolean {
  return plan !== undefined && reportsOf(plan).every(({ outcome }) => outcome !== undefined)
}

/**
 * `plannedAt` is undefined if the round has made no plan. A plan does everything that is due at its time, so an earlier
 * deadline is a fault. The retry of a list does not count: it was set earlier, and the host may have stalled since.
 */
function endRound(state: AgentState, plannedAt: number | undefined, turn: Turn): void {
  const hasPlanned = plannedAt !== undefined
  // The clock may have been set back since the plan.
  const overdueMs = hasPlanned ? Math.min(plannedAt, turn.now) - plannedDeadline(state) : -Infinity
  // NaN is overdue too.
  const isOverdue = !(overdueMs < 0)
  if (isOverdue && !state.isOverdue)
    turn.effects.push({ type: 'warn', fields: { code: 'internal', overdueMs }, message: OVERDUE })
  state.isOverdue = isOverdue
  state.round = { phase: 'idle', since: turn.now, hasPlanned }
}

function planInput(
  state: AgentState,
  { report, queued }: { report: ConnectionReport; queued: readonly QueuedObservation[] },
  { config, role, names, now }: Turn,
): PlanInput {
  const topologies = Object.entries(config.topologies).map(
    ([name, { sources, intervalMs, hosts, allow, mesh, groupBy, policy }]): [string, PlanTopology] => {
      const observations = queued.filter(({ topology }) => topology === name).map(({ observation }) => observation)
      // A dial that is planned but never made would count as failed.
      const rules = state.isPaused ? { ...policy, dialsPerRound: 0 } : policy
      const ids = sources.map(({ id }) => id)
      return [name, { sources: ids, intervalMs, hosts, allow, names, mesh, groupBy, policy: rules, observations }]
    },
  )
  return {
    self: state.self,
    isController: role.kind === 'cluster',
    now,
    links: report.connected,
    topologies: Object.fromEntries(topologies),
    leaving: state.leave.request !== undefined || state.pair.isOut,
    farewells: report.leaveNotices,
    awake: new Set([...report.awake, ...state.dials.urgent]),
  }
}

/** What a driver needs to know about the nodes of a plan. */
function plannedMembers({ observations, isPaused }: AgentState, plan: Plan): PlannedMembers {
  const { state } = plan
  const known = new Set(membersOf(state))
  const members = { known, listed: listedNodes(state), addresses: addressesIn(state), isPaused }
  if (observations.pending.length > 0) return { ...members, sources: 'pending' }
  const hasFailed = reportsOf(plan).some(({ outcome, staleSince }) => outcome === 'failed' && staleSince === undefined)
  return { ...members, sources: hasFailed ? 'failed' : 'answered' }
}
