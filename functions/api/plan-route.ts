// `POST plan`: takes a node's report, and responds with its plan.
import { hasListedServices } from '../../core/config/function-config.ts'
import { withSentAt } from '../../core/health/report.ts'
import type { TopologyCache } from '../cache/topology-cache.ts'
import type { DisconnectCounters } from '../health/disconnect-counter.ts'
import type { HealthMonitor } from '../health/monitor.ts'
import { authorize } from '../http/auth.ts'
import { PLAIN, planText } from '../http/plain-text.ts'
import { problem, type Reply } from '../http/problem.ts'
import type { FairQueue } from '../http/rate-limit.ts'
import { agesOf, type Authorized, NO_WAIT_HEADERS, ok, type RequestContext, UNCACHED } from './context.ts'
import { type NodePlan, type NodePlanParts, planFor } from './node-plan.ts'
import { refreshFor, type RefreshParts } from './plan-refresh.ts'
import { type PlanRequest, readPlanRequest } from './plan-request.ts'

/** The parts of the app that the route uses. */
export interface PlanParts extends RefreshParts, NodePlanParts {
  readonly health: HealthMonitor
  readonly counters: DisconnectCounters | undefined
  readonly enqueue: FairQueue
}

const REPORTED = { status: 204, headers: { 'Preference-Applied': 'return=minimal' }, body: null }
const LISTS_SERVICES = 'This topology lists services, which a node cannot dial. Use a topology without port.'

/** Creates the handler of the route. */
export function createPlanRoute(parts: PlanParts): (c: RequestContext, authorized: Authorized) => Promise<Reply> {
  const { now, health, counters, isPolled, enqueue } = parts

  async function makePlan(c: RequestContext, { caller, cache }: Authorized): Promise<Reply> {
    const arrivedAt = now()
    const request = await readPlanRequest(c, (bytes) => enqueue(caller, bytes))
    authorize(caller, { verb: 'plan', node: request.self })
    if (hasListedServices(cache.config)) throw problem('lists_services', LISTS_SERVICES)
    const refresh = await refreshFor(c, request, cache, parts)
    const report = withSentAt(request.report, arrivedAt)
    health.keep(cache, request.self, report)
    counters?.planned(cache, request.self, report)
    if (request.isReportOnly) return REPORTED
    return replyOf(planFor(request, cache, refresh, parts), request, cache)
  }

  function replyOf({ plan, fallback }: NodePlan, { isText }: PlanRequest, cache: TopologyCache): Reply {
    const snapshot = cache.snapshot()
    // A caller that starts long polling from this revision misses no change made after the plan.
    const headers = {
      ...UNCACHED,
      ...(snapshot && { ...agesOf(snapshot, plan.state.at), 'Rollcall-Revision': snapshot.revision }),
      ...(isPolled && NO_WAIT_HEADERS),
    }
    return isText ? ok(planText(plan, fallback()), { ...headers, ...PLAIN }) : ok(JSON.stringify(plan), headers)
  }

  return makePlan
}
