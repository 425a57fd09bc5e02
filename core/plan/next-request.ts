// When a caller of the discovery function requests its next plan, unless something changes first. This decides the bill
// of a serverless host. rollcall_requests.erl is the client's side: it picks one of the two delays, and decides which
// changes end it.
import type { Outlook } from './outlook.ts'
import { NEVER_MS } from './plan.ts'
import type { Plan, PlanTopology, SourceReport } from './types.ts'

// While nothing is pending, a caller without long polling still notices a change within a minute. A new node does not
// wait for that, because it dials the others. The hosts without long polling bill each request.
const IDLE_RECHECK_MS = 60_000
// A caller that learns of each new revision still plans this often, which shows that its token may do so.
const REST_MS = 1_800_000
// While the first query of a source is running. That ends with its timeout at the latest.
const FIRST_QUERY_RECHECK_MS = 1_000

/** How the function serves the topology of a plan. */
export interface PlanHost {
  readonly topology: Pick<PlanTopology, 'intervalMs' | 'policy' | 'observations'>
  /** The host has no long polling. */
  readonly isPolled?: boolean
  /** The host freezes the process between requests. */
  readonly freezes?: boolean
  readonly hasRegistry?: boolean
  /** When the request began to wait for the sources, in ms since the Unix epoch. */
  readonly askedAt: number
}

/** The delays until the next plan, in whole ms. */
export interface NextRequest {
  /** For a caller that dials only what plans say. */
  readonly recheckMs: number
  /** For one that repeats failed dials by itself, and learns of each new revision. Absent if plans have more to do. */
  readonly rest?: { readonly delayMs: number; readonly maxBackoffMs: number }
}

/** Decides when the plan after this one is due. */
export function nextRequest(plan: Plan, { steadyMs, redials }: Outlook, host: PlanHost): NextRequest {
  const { intervalMs, policy } = host.topology
  const awaitsQuery = reportsOf(plan).some(({ error }) => error?.code === 'no_answer_yet')
  const maxMs = awaitsQuery ? FIRST_QUERY_RECHECK_MS : IDLE_RECHECK_MS
  // Each response of a source counts for at most one interval.
  const busyMs = Math.ceil(Math.min(maxMs, intervalMs || NEVER_MS, plan.recheckAt - plan.state.at))
  if (steadyMs === 0 || awaitsQuery || hasFrozenQuery(host)) return { recheckMs: busyMs }

  const isIdle = redials.length === 0 && !needsPolling(plan, host)
  return {
    recheckMs: isIdle ? Math.ceil(Math.min(steadyMs, IDLE_RECHECK_MS)) : busyMs,
    rest: {
      delayMs: Math.ceil(Math.min(steadyMs, REST_MS)),
      // The shortest that a plan's own backoff can be at its maximum.
      maxBackoffMs: Math.ceil(policy.maxWait / 2),
    },
  }
}

/** Whether a response is out of date, and its query continues only with the next request. */
function hasFrozenQuery({ freezes = false, topology: { observations, intervalMs }, askedAt }: PlanHost): boolean {
  return freezes && observations.some(({ outcome, at }) => outcome !== 'failed' && at + intervalMs < askedAt)
}

/** Whether the sources may hide nodes from the caller, and nothing would tell it when that ends. */
function needsPolling(plan: Plan, { topology, isPolled, hasRegistry }: PlanHost): boolean {
  const reports = reportsOf(plan)
  if (reports.some(({ outcome }) => outcome === 'failed')) return true
  if (!isPolled) return false
  // No peer dials a node that has left, so only its own plan shows that it is listed again.
  if (plan.leave) return true
  if (reports.some(({ outcome }) => outcome === 'partial')) return true
  // Nodes that start together may all plan before the others have registered. A later node finds them, and dials.
  if (hasRegistry) return Object.values(plan.state.topologies).some(({ clock }) => clock < 2 * topology.intervalMs)
  return reports.some(({ doubted }) => doubted)
}

/** The reports of all sources in a plan. */
export function reportsOf({ topologies }: Plan): SourceReport[] {
  return Object.values(topologies).flatMap(({ sources }) => Object.values(sources))
}
