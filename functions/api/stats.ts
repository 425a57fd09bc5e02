import type { Health } from '../../core/health/health.ts'
import type { Observation } from '../../core/model/member.ts'
import type { RegistryApp } from './registry-app.ts'
import type { TopologyCache } from '../cache/topology-cache.ts'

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

/** Reads the stats from a topology's cache, without querying any source. */
export function statsOf(cache: TopologyCache, registration: RegistryApp, time: number): TopologyStats {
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
