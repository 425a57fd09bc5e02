// When the loop wakes. It has one timer, whose time is derived here from the state after every step.
//
// The first round starts with the agent. Each further one starts at least 20 ms after the previous one has ended:
// - when something has changed: an observation, a connection, the end of a dial or disconnect, a pause or its end, a leave that was announced or has
//   failed, or whether the node stays out because of an unreachable pair;
// - when a deadline comes (`nextDeadline`): the plan's `recheckAt`, such as the end of a backoff or a grace period, the retry of a list, a disconnect or a
//   leave, or the event `not_formed`. If a round leaves a deadline in the past, after 1 s;
// - at the latest after the shortest polling interval, or 60 s without one, because a distribution need not report its changes.
//
// Apart from rounds, a node that is leaving disconnects again 250 ms after it has found a member still connected. Sources poll on their own timers.
//
// Invariant: a deadline counts only if the next round may act on it, which a pause or a failing plan can prevent. Otherwise it would stay in the past,
// and the loop would never rest.
import type { AgentState, StepContext } from './state.ts'

/** Work that the timer starts, and when, in ms since the Unix epoch. */
export interface Job {
  readonly job: 'round' | 'disconnect_again'
  readonly at: number
}

// At most 50 plans a second: the many changes of a mesh that forms or falls apart then need only a few plans.
const ROUND_SPACING_MS = 20
// The agent lists the connections this often if no source has an interval.
const LIST_INTERVAL_MS = 60_000
// The wait after a round that leaves a deadline in the past. Without it, such a fault would use a whole CPU.
const OVERDUE_MS = 1_000
// While the node leaves, how long it waits before it disconnects the members that have connected again.
const DISCONNECT_AGAIN_MS = 250

/** The wait before `not_formed`. The nodes of a cluster boot in less time, and Kubernetes reports a failed rollout only after 10 min. */
export const NOT_FORMED_AFTER_MS = 120_000

/** The jobs that may start, each with its time. A job that is running is not among them: its end is an input. */
export function dueJobs(state: Readonly<AgentState>, context: StepContext): Job[] {
  if (state.life !== 'running') return []
  const { round, leave } = state
  const jobs: Job[] = []
  if (round.phase === 'first') jobs.push({ job: 'round', at: -Infinity })
  if (round.phase === 'idle') {
    const earliest = endOfWait(round.since, ROUND_SPACING_MS, context)
    const deadline = state.isOverdue ? round.since + OVERDUE_MS : nextDeadline(state, round)
    const at = state.isRoundRequested ? earliest : Math.min(deadline, earliest + listIntervalMs(context))
    jobs.push({ job: 'round', at: Math.max(earliest, at) })
  }
  if (leave.removal.phase === 'waiting')
    jobs.push({ job: 'disconnect_again', at: endOfWait(leave.removal.since, DISCONNECT_AGAIN_MS, context) })
  return jobs
}

/** The time of the first job. Infinity if there is none. */
export function wakeTime(jobs: readonly Job[]): number {
  return Math.min(...jobs.map(({ at }) => at))
}

/** When a round is due if nothing changes. `hasPlanned` says whether the last round made a plan. */
function nextDeadline(state: Readonly<AgentState>, { hasPlanned }: { hasPlanned: boolean }): number {
  return Math.min(state.connections.fault?.retryAt ?? Infinity, hasPlanned ? plannedDeadline(state) : Infinity)
}

/** The first deadline of the work that needs a plan, which is everything but the retry of a list. */
export function plannedDeadline(state: Readonly<AgentState>): number {
  const { plan, disconnects, leave, formed } = state
  const deadlines: number[] = []
  if (plan !== undefined) {
    deadlines.push(plan.recheckAt)
    for (const { unformedAt, isReported } of formed.topologies.values())
      if (unformedAt !== undefined && !isReported) deadlines.push(unformedAt + NOT_FORMED_AFTER_MS)
  }
  if (!state.isPaused) {
    for (const [node, { retryAt }] of disconnects.results) if (!disconnects.running.has(node)) deadlines.push(retryAt)
    if ('retryAt' in leave.removal) deadlines.push(leave.removal.retryAt)
  }
  return Math.min(...deadlines)
}

/** A wait that began in the future is over: the clock was set back, and nothing says by how much. */
function endOfWait(since: number, ms: number, { now }: StepContext): number {
  return now < since ? -Infinity : since + ms
}

function listIntervalMs({ config }: StepContext): number {
  const intervals = Object.values(config.topologies).flatMap(({ intervalMs }) => (intervalMs > 0 ? intervalMs : []))
  return intervals.length > 0 ? Math.min(...intervals) : LIST_INTERVAL_MS
}
