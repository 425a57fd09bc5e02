// A registry in which nobody renews stays `partial`, because a plan must not take an outage for the loss of all nodes.
// So the list of an app that is scaled to zero would never be complete, and its alerts would fire.
import type { HealthInput } from '../../core/health/health.ts'
import type { TopologyCache } from '../cache/topology-cache.ts'
import { isCurrent } from './input.ts'

/** Whether `minPeers: 0` allows an empty cluster, all sources respond, and there is no sign of a running node. */
export function isScaledToZero(cache: TopologyCache, { minPeers, members, unlisted = [], now }: HealthInput): boolean {
  if (minPeers !== 0 || unlisted.length > 0 || members.some(({ status }) => status === 'up')) return false
  const registry = cache.config.sources.find(({ kind }) => kind === 'registry')
  const haveResponded = cache.sources.every((source) => {
    const outcome = source.last()?.outcome
    return outcome === 'complete' || (outcome === 'partial' && source.id === registry?.id)
  })
  return haveResponded && isCurrent(cache, now)
}
