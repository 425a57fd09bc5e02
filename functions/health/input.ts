// Collects what this instance knows about a topology, as the input of `deriveHealth`.
import type { HealthInput, KeptReport } from '../../core/health/health.ts'
import type { CachedSource } from '../cache/cached-source.ts'
import type { TopologyCache } from '../cache/topology-cache.ts'
import type { Registry } from '../registry/registry.ts'
import type { PlanReports } from './reports.ts'

interface Reports {
  readonly registry: Registry | undefined
  readonly kept: PlanReports
}

/** Reads the last responses of the sources, and the reports. */
export function healthInputOf(cache: TopologyCache, { registry, kept }: Reports, now: number): HealthInput {
  const members = cache.snapshot()?.members ?? []
  const outcomes = cache.sources.map((source) => (isOutdated(source, cache, now) ? 'partial' : source.last()?.outcome))
  const [outcome = 'complete', ...others] = new Set(outcomes.map((each) => each ?? 'failed'))
  const hasFailure = outcomes.some((each = 'failed') => each === 'failed')
  const incomplete = cache.sources.filter((_, index) => outcomes[index] !== 'complete')
  return {
    members,
    // A failing source may be the one that lists them.
    unlisted: hasFailure ? [] : kept.unlisted({ members, now }),
    hasRegistry: registry !== undefined,
    partialReason:
      incomplete.length === 1 && isCurrent(cache, now) ? reasonOfRegistry(incomplete[0], registry) : undefined,
    outcome: others.length === 0 ? outcome : 'partial',
    reportOf: (node) => newerOf(registry?.reportOf(node), kept.reportOf(node)),
    duplicateOf: registry?.duplicateOf,
    isConnectionless: registry?.isConnectionless,
    isPartial: (cache.config.mesh ?? 'full') !== 'full',
    hosts: cache.config.hosts,
    minPeers: cache.config.policy.minPeers,
    periodMs: Math.max(cache.config.intervalMs, ...cache.sources.map((source) => source.originTtlMs?.() ?? 0)),
    now,
  }
}

/** Whether every source has a recent response or failure. */
export function isCurrent(cache: TopologyCache, now: number): boolean {
  return cache.sources.every((source) => source.last() !== undefined && !isOutdated(source, cache, now))
}

/** A node whose renewal is refused goes on with plan requests, while its lease still has an older report. */
function newerOf(first: KeptReport | undefined, second: KeptReport | undefined): KeptReport | undefined {
  return (second?.report.at ?? -Infinity) > (first?.report.at ?? -Infinity) ? second : first
}

/** A query starts only for a request that needs the members, and a frozen one may not have ended since. */
function isOutdated(source: CachedSource, { config }: TopologyCache, now: number): boolean {
  const last = source.last()
  return last !== undefined && last.outcome !== 'failed' && now - last.at > config.intervalMs + source.limitMs
}

/** A registry is partial in the normal course of things, and says why. */
function reasonOfRegistry(source: CachedSource | undefined, registry: Registry | undefined): string | undefined {
  const last = source?.last()
  return source?.id === registry?.id && last?.outcome === 'partial' ? last.reason : undefined
}
