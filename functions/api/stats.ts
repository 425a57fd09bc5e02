import type { Observation } from '../../core/model/member.ts'
import type { RegistryApp } from './registry-app.ts'
import type { TopologyCache } from '../cache/topology-cache.ts'

/** How many requests were answered, by route and by status. */
export type RequestCounts = Record<string, Record<number, number>>

/** How one instance of the function is. */
export interface Figures {
  readonly requests: RequestCounts
  readonly topologies: readonly TopologyFigures[]
}

/** How one topology is. `waiting` are the callers that wait for a change. */
export interface TopologyFigures {
  readonly topology: string
  readonly members: number
  readonly leases: number
  readonly waiting: number
  /** Without `outcome` no query has ended yet. Without `ageMs` the source has never answered. */
  readonly sources: readonly {
    source: string
    outcome: Observation['outcome'] | undefined
    ageMs: number | undefined
  }[]
}

/** Counts what the cache of a topology has now. It queries no source. */
export function figuresOf(cache: TopologyCache, registration: RegistryApp, time: number): TopologyFigures {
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
