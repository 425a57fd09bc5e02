import { setTimeout } from 'node:timers/promises'
import { HEALTH_STATUSES } from '../../core/health/health.ts'
import { type Metric, METRICS_TYPE, renderMetrics, type Sample } from '../../runtime/exposition.ts'
import { VERSION } from '../../runtime/version.ts'
import type { Route } from './app-options.ts'
import type { FunctionStats } from './stats.ts'
import { untilCurrent } from '../health/monitor.ts'

// A source that hangs must not make the scrape fail. The next scrape has its outcome.
const FRESH_WAIT_MS = 500

/** The route /metrics, for a token with the `read` scope. It queries the sources that are due, so even an idle function notices a failure. */
export const metrics: Route = async (_caches, { visible, figures }) => {
  const caches = await visible()
  const queries = Promise.all(caches.flatMap((cache) => cache.refresh() ?? []))
  const briefly = Promise.race([queries, setTimeout(FRESH_WAIT_MS, undefined, { ref: false })])
  const watched = caches.filter(({ config }) => config.alert)
  await Promise.all([briefly, ...watched.map((cache) => untilCurrent(cache, Date.now()))])
  const alerting = watched.map(({ topology }) => topology)
  const headers = { 'Content-Type': METRICS_TYPE, 'Cache-Control': 'no-store' }
  return { status: 200, headers, body: renderMetrics(functionMetrics(figures(caches), alerting)) }
}

/** The metrics of one instance of the function. `alerting` names the topologies whose `alert` is on. */
export function functionMetrics({ requests, topologies }: FunctionStats, alerting: readonly string[] = []): Metric[] {
  const metric = (name: string, help: string, samples: Sample[]): Metric => {
    return { name: `rollcall_function_${name}`, type: name.endsWith('_total') ? 'counter' : 'gauge', help, samples }
  }
  const counts = (field: 'members' | 'leases' | 'waiting' | 'sockets') =>
    topologies.map((each): Sample => [{ topology: each.topology }, each[field] ?? 0])
  const sources = topologies.flatMap(({ topology, sources }) => sources.map((each) => ({ topology, ...each })))
  const served = Object.entries(requests).flatMap(([route, statuses]) =>
    Object.entries(statuses).map(([status, count]): Sample => [{ route, status }, count]),
  )
  const outcomes = sources.flatMap(({ topology, source, outcome: last }) =>
    ['complete', 'partial', 'failed'].map(
      (outcome): Sample => [{ topology, source, outcome }, outcome === last ? 1 : 0],
    ),
  )
  const healths = topologies.flatMap(({ topology, health }) =>
    HEALTH_STATUSES.map((status): Sample => [{ topology, status }, status === health ? 1 : 0]),
  )
  const alerts = topologies
    .filter(({ topology }) => alerting.includes(topology))
    .map(({ topology, health }): Sample => [{ topology }, health === 'connected' ? 0 : 1])
  const ages = sources.map(({ topology, source, ageMs = 0 }): Sample => [{ topology, source }, ageMs / 1_000])
  const disconnects = topologies.flatMap(({ topology, disconnects: byReason = {} }) =>
    Object.entries(byReason).map(([reason, count]): Sample => [{ topology, reason }, count]),
  )
  return [
    metric('build_info', 'The version of the function.', [[{ version: VERSION }, 1]]),
    metric('requests_total', 'Requests served, by route and status.', served),
    metric('source_outcome', '1 for the outcome of the last query of a source.', outcomes),
    metric('source_age_seconds', 'The age of the last response from a source, or 0 if there is none.', ages),
    metric('members', 'The number of listed members.', counts('members')),
    metric('health', '1 for the status of the cluster: connected, degraded or unknown.', healths),
    metric('alert', '1 while the cluster is not connected, for each topology whose alert is on.', alerts),
    metric('leases', 'The number of registered nodes.', counts('leases')),
    metric('waiting_callers', 'The number of open long polls.', counts('waiting')),
    metric('sockets', 'The number of open WebSockets of JavaScript services.', counts('sockets')),
    metric('disconnects_total', 'The disconnects that the members have reported, by reason.', disconnects),
  ]
}
