// Counts the requests of an app, and gathers its stats for /metrics and the `metrics` log line.
import type { Health } from '../../core/health/health.ts'
import type { Observation } from '../../core/model/member.ts'
import type { Log } from '../../runtime/log.ts'
import type { SavedState } from '../cache/saved-state.ts'
import type { TopologyCache } from '../cache/topology-cache.ts'
import type { DisconnectCounters } from '../health/disconnect-counter.ts'
import type { HealthMonitor } from '../health/monitor.ts'
import type { Sockets } from '../live/sockets.ts'
import type { RequestContext } from './context.ts'
import type { RegistryApp } from './registry-app.ts'

/** The number of requests, by route and by status. */
export type RequestCounts = Record<string, Record<number, number>>

/** The stats of one function instance, for /metrics and the `metrics` log line. */
export interface FunctionStats {
  readonly requests: RequestCounts
  readonly topologies: readonly TopologyStats[]
}

/** The stats of one topology. `waiting` is the number of open long polls. */
export interface TopologyStats {
  readonly topology: string
  readonly members: number
  readonly leases: number
  readonly waiting: number
  /** The number of open WebSockets. Absent on a host without any. */
  readonly sockets?: number
  readonly health?: Health['status']
  /** The disconnects that the members have reported to this instance, by reason. */
  readonly disconnects?: Readonly<Record<string, number>>
  /** `outcome` is undefined until the first query ends, and `ageMs` until the first one succeeds. */
  readonly sources: readonly {
    source: string
    outcome: Observation['outcome'] | undefined
    ageMs: number | undefined
  }[]
}

/** The parts of the app that its stats use. */
interface StatsParts {
  readonly registration: RegistryApp
  readonly health: HealthMonitor
  readonly log: Log
  readonly now: () => number
  readonly logsFigures: boolean | undefined
  /** The counters of the app that this one replaces at a reload. */
  readonly kept: { readonly requests: RequestCounts; readonly counters: DisconnectCounters } | undefined
  readonly saved: SavedState | undefined
  readonly sockets: Sockets | undefined
}

const STATS_INTERVAL_MS = 60_000

/** Creates the stats of an app. `count` takes each response, and `stats` returns those of the given topologies. */
export function createStats(caches: readonly TopologyCache[], parts: StatsParts) {
  const { registration, health, log, now, logsFigures, kept, saved, sockets } = parts
  let requests: RequestCounts = kept?.requests ?? {}
  // An app that never lasts a minute must log its metrics too.
  let loggedAt = saved ? Number(saved.get('metrics') ?? 0) : now()

  function count(route: string, status: number, { cache }: RequestContext): void {
    const counts = (requests[route] ??= {})
    counts[status] = (counts[status] ?? 0) + 1
    if (cache !== undefined) health.check(cache)
    if (!logsFigures || Math.abs(now() - loggedAt) < STATS_INTERVAL_MS) return
    // Skip the topologies that another instance owns: this one has never queried their sources.
    const own = caches.filter(({ sources }) => sources.some((source) => source.last()))
    if (saved && own.length === 0) return
    log.info(stats(own), 'metrics')
    loggedAt = now()
    saved?.set('metrics', loggedAt, STATS_INTERVAL_MS)
    requests = {}
  }

  function stats(some: readonly TopologyCache[]): FunctionStats {
    return {
      requests,
      topologies: some.map((cache) => ({
        ...statsOf(cache, registration, now()),
        ...(sockets && { sockets: sockets.count(cache.topology) }),
        health: health.of(cache).status,
        ...(kept && { disconnects: kept.counters.read(cache) }),
      })),
    }
  }

  return { count, stats }
}

/** Reads the stats from a topology's cache, without querying any source. */
function statsOf(cache: TopologyCache, registration: RegistryApp, time: number): TopologyStats {
  return {
    topology: cache.topology,
    members: cache.snapshot()?.members.length ?? 0,
    leases: registration.leasesOf(cache)?.size ?? 0,
    waiting: registration.waitingFor(cache),
    sources: cache.sources.map((source) => {
      const at = source.answeredAt()
      return { source: source.id, outcome: source.last()?.outcome, ageMs: at && Math.max(0, time - at) }
    }),
  }
}
