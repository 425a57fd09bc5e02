// The health of each topology, as this instance knows it. The route, the page, the metrics and the log all read it
// here. The monitor queries no source or store, and no plan depends on a report.
import { withDelistedNodes } from '../../core/health/delisted.ts'
import { deriveGroupedHealth } from '../../core/health/groups.ts'
import { deriveGroupHealth } from '../../core/health/one-group.ts'
import { type Health, deriveHealth } from '../../core/health/health.ts'
import { withExpiredNodes, withRefusal, withStoreFailure } from '../../core/health/registry.ts'
import { basenameOf, type NodeName } from '../../core/model/node-name.ts'
import type { Log } from '../../runtime/log.ts'
import { waitAtMost } from '../../runtime/with-timeout.ts'
import { DEADLINE_MS } from '../cache/deadline.ts'
import type { SavedState } from '../cache/saved-state.ts'
import type { TopologyCache } from '../cache/topology-cache.ts'
import type { Registry } from '../registry/registry.ts'
import { createHealthLog } from './health-log.ts'
import { healthInputOf, isCurrent } from './input.ts'
import { createPlanReports, type PlanReports, readReport } from './reports.ts'

/** What an app does with the health of its topologies. */
export interface HealthMonitor {
  of(cache: TopologyCache): Health
  /** The health of one group of a topology with `groupBy`. */
  ofGroup(cache: TopologyCache, group: string): Health
  /** Keeps the `report` of a plan request, if it has a valid one. */
  keep(cache: TopologyCache, node: NodeName, report: unknown): void
  /** Derives the health every few seconds at most, so that the log needs no reader. */
  check(cache: TopologyCache): void
}

interface MonitorOptions {
  readonly registryOf: (cache: TopologyCache) => Registry | undefined
  readonly now: () => number
  readonly log: Log
  /** Whether to log a warning once a minute while a cluster is degraded, for a host that cannot be scraped. */
  readonly warns: boolean | undefined
  readonly saved?: SavedState | undefined
}

/** How often requests may cause the health to be derived, which takes long in a large cluster. */
export const CHECK_INTERVAL_MS = 10_000
const WARNING_INTERVAL_MS = 60_000

/** Creates the monitor of one app. */
export function createHealthMonitor({ registryOf, now, log, warns, saved }: MonitorOptions): HealthMonitor {
  const planReports = new Map<TopologyCache, PlanReports>()
  // The first check waits too, so that it does not slow a cold start. An app with saved state may not last that long.
  const createdAt = saved ? -Infinity : now()
  const checkedAt = new Map<TopologyCache, number>()
  const warnedAt = new Map<TopologyCache, number>()
  const logChange = createHealthLog(log, saved)
  const isWithin = (ms: number, at = -Infinity) => Math.abs(now() - at) < ms

  function reportsOf(cache: TopologyCache): PlanReports {
    const reports = planReports.get(cache) ?? createPlanReports(cache.topology, saved)
    planReports.set(cache, reports)
    return reports
  }

  function judge(cache: TopologyCache, group?: string): Health {
    const registry = registryOf(cache)
    const input = healthInputOf(cache, { registry, kept: reportsOf(cache) }, now())
    const derive = cache.config.groupBy ? deriveGroupedHealth : deriveHealth
    const health = group === undefined ? derive(input) : deriveGroupHealth(input, group)
    if (registry === undefined) return withDelistedNodes(health, input)
    const expired = registry.expired((node) => group === undefined || basenameOf(node) === group)
    const withLosses = withExpiredNodes(health, expired, input)
    return withStoreFailure(withRefusal(withLosses, registry.refusal()), registry.writeFailure())
  }

  function of(cache: TopologyCache): Health {
    const health = judge(cache)
    if (!isCurrent(cache, now())) return health
    logChange(cache.topology, health)
    const key = `warning ${cache.topology}`
    const hasWarned = isWithin(WARNING_INTERVAL_MS, warnedAt.get(cache)) || saved?.get(key) !== undefined
    if (warns && health.status === 'degraded' && !hasWarned) {
      warnedAt.set(cache, now())
      saved?.set(key, true, WARNING_INTERVAL_MS)
      // The alarm in infra/aws/discovery-function.ts matches the end of this line, so `type` comes last.
      log.warn({ topology: cache.topology, type: 'cluster_degraded' }, `cluster degraded: ${health.message}`)
    }
    return health
  }

  return {
    of,
    ofGroup: judge,

    keep(cache, node, given) {
      const report = readReport(given, { topology: cache.topology, node }, log)
      if (report === undefined) return
      reportsOf(cache).keep(node, report, { members: cache.snapshot()?.members ?? [], now: now() })
    },

    check(cache) {
      if (isWithin(CHECK_INTERVAL_MS, checkedAt.get(cache) ?? createdAt) || !isCurrent(cache, now())) return
      checkedAt.set(cache, now())
      of(cache)
    },
  }
}

/**
 * Waits for the sources if their responses are too old for a verdict. Whatever raises an alert may be the only caller,
 * and with the usual brief wait it would find a slow source outdated every time.
 */
export async function untilCurrent(cache: TopologyCache, now: number): Promise<void> {
  if (isCurrent(cache, now)) return
  await waitAtMost(DEADLINE_MS, Promise.all(cache.sources.flatMap((source) => source.due() ?? [])))
}
