// What a server keeps across reloads. Each config gets a new app, which takes over the registries, the nodes' reports,
// the counters, and every source whose options are unchanged. Requests in flight end in the app that admitted
// them, so two apps can share these parts for a moment.
import { isDeepStrictEqual } from 'node:util'
import { type FunctionConfig, hasRegistry, type TopologyConfig } from '../../core/config/function-config.ts'
import type { Log } from '../../runtime/log.ts'
import type { StatefulParts } from '../api/app-options.ts'
import type { TopologyCache } from '../cache/topology-cache.ts'
import { createDisconnectCounters } from '../health/disconnect-counter.ts'
import { createHealthMonitor, type HealthMonitor } from '../health/monitor.ts'
import { createRegistry, type Registry } from '../registry/registry.ts'
import { type KeptSource, keepSource } from './kept-source.ts'

type Topologies = FunctionConfig['topologies']

/** The state of a server. */
export interface KeptState {
  /** Switches to these topologies, and returns the parts for their app. Stops the sources that they no longer have. */
  switchTo(topologies: Topologies): StatefulParts
  /** Stops all sources. */
  close(): void
}

interface KeptTopology {
  /** Updated in place, so that the registry and the sources follow a new `interval` and `policy`. */
  readonly config: TopologyConfig
  readonly sources: Map<string, KeptSource>
  /** A store cannot be closed, so a registry that leaves the config is used again if it returns. */
  registry?: Registry | undefined
  /** Updated in place, because the monitor keeps the reports of a topology under its cache. */
  cache?: TopologyCache
}

/** Creates the state of a server that has no topology yet. */
export function createKeptState(log: Log): KeptState {
  const kept = new Map<string, KeptTopology>()
  const keptOf = (topology: string) => kept.get(topology) as KeptTopology
  const monitor = createHealthMonitor({
    registryOf: ({ topology, config }) => (hasRegistry(config.sources) ? keptOf(topology).registry : undefined),
    now: Date.now,
    log,
    warns: false,
  })

  function sameCache(cache: TopologyCache): TopologyCache {
    const own = keptOf(cache.topology)
    own.cache = Object.assign(own.cache ?? {}, cache)
    return own.cache
  }

  const health: HealthMonitor = {
    of: (cache) => monitor.of(sameCache(cache)),
    ofGroup: (cache, group) => monitor.ofGroup(sameCache(cache), group),
    keep: (cache, node, report) => monitor.keep(sameCache(cache), node, report),
    check: (cache) => monitor.check(sameCache(cache)),
  }

  const parts: StatefulParts = {
    health,
    requests: {},
    counters: createDisconnectCounters(),

    createRegistry(given) {
      const own = keptOf(given.topology)
      if (!hasRegistry(own.config.sources)) return undefined
      own.registry ??= createRegistry({ ...given, config: own.config })
      return own.registry
    },

    createSource(entry, options) {
      const { config, sources } = keptOf(options.topology)
      const source = sources.get(entry.id) ?? keepSource(entry, { ...options, config })
      sources.set(entry.id, source)
      return source.share(options.changed)
    },
  }

  function stopSourcesOutside(topologies: Topologies): void {
    for (const [topology, { sources }] of kept) {
      const wanted = topologies[topology]?.sources ?? []
      for (const [id, source] of sources) {
        if (wanted.some((entry) => isDeepStrictEqual(entry, source.entry))) continue
        source.stop()
        sources.delete(id)
      }
    }
  }

  function update(topology: string, config: TopologyConfig): void {
    const own: KeptTopology = kept.get(topology) ?? { config: { ...config }, sources: new Map() }
    kept.set(topology, own)
    if (own.config.intervalMs !== config.intervalMs || own.config.policy.maxMembers !== config.policy.maxMembers) {
      for (const source of own.sources.values()) source.expire()
    }
    Object.assign(own.config, config)
  }

  return {
    switchTo(topologies) {
      stopSourcesOutside(topologies)
      for (const [topology, config] of Object.entries(topologies)) update(topology, config)
      return parts
    },
    close: () => stopSourcesOutside({}),
  }
}
