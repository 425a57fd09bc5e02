// What a server keeps across reloads. Each config gets a new app, which takes over the registries, the nodes' reports,
// the counters, and every source whose options are unchanged. Requests in flight end in the app that admitted
// them, so two apps can share these parts for a moment.
import { isDeepStrictEqual } from 'node:util'
import { type FunctionConfig, hasRegistry, type TopologyConfig } from '../../../core/config/function-config.ts'
import { memberNamed } from '../../../core/model/member.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { StatefulParts, TopologyHistory } from '../../api/app-options.ts'
import type { TopologyCache } from '../../cache/topology-cache.ts'
import { createDisconnectCounter } from '../../health/disconnect-counter.ts'
import { createRegistry, type Registry } from '../../registry/registry.ts'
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
  /** The cache of the newest app. */
  cache?: TopologyCache
  history?: TopologyHistory
}

/** Creates the state of a server that has no topology yet. */
export function createKeptState(): KeptState {
  const kept = new Map<string, KeptTopology>()
  const keptOf = (topology: string) => kept.get(topology) as KeptTopology

  const parts: StatefulParts = {
    requests: {},

    historyOf(cache) {
      const own = keptOf(cache.topology)
      own.cache = cache
      own.history ??= { healthMemory: {}, disconnects: createDisconnectCounter((node) => isMember(node, own)) }
      return own.history
    },

    createRegistry(given) {
      const own = keptOf(given.topology)
      if (!hasRegistry(own.config.sources)) return undefined
      own.registry ??= createRegistry({ ...given, config: own.config })
      return own.registry
    },

    createSource(entry, options) {
      const { config, sources } = keptOf(options.topology)
      const source = sources.getOrInsertComputed(entry.id, () => keepSource(entry, { ...options, config }))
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
    const own = kept.getOrInsertComputed(topology, () => ({ config: { ...config }, sources: new Map() }))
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

function isMember(node: NodeName, { cache }: KeptTopology): boolean {
  return memberNamed(cache?.snapshot()?.members ?? [], node) !== undefined
}
