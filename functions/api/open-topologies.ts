// Builds the topologies of an app from its options. They query no source and open no store until a request needs them.
import type { TopologyConfig } from '../../core/config/config.ts'
import { http1Fetch } from '../../runtime/http/http1.ts'
import { createSourceWait } from '../cache/deadline.ts'
import { type SavedState, savingSources } from '../cache/saved-state.ts'
import { createTopologyCache } from '../cache/topology-cache.ts'
import { createHealthMonitor } from '../health/monitor.ts'
import { createFairQueue } from '../http/rate-limit.ts'
import type { HostOptions } from './app-options.ts'
import type { RegistryApp } from './registry-app.ts'
import type { AppServices, Topology } from './topology.ts'

interface AppParts {
  readonly now: () => number
  readonly saved: SavedState | undefined
  /** Undefined in a read-only app. */
  readonly registryApp: RegistryApp | undefined
}

/** Returns the topologies by name. Throws `config` if this host cannot serve one of them. */
export function openTopologies(options: HostOptions, parts: AppParts): ReadonlyMap<string, Topology> {
  const { log, compress, sockets, freezing, kept, stores = {} } = options
  const { now, saved, registryApp } = parts
  const context = { now, log, fetch: http1Fetch, ...options.transports }
  const createRegistry = kept?.createRegistry ?? registryApp?.createRegistry
  const cacheOptions = {
    ...options,
    context,
    runLookup: freezing?.runLookup,
    createSource: saved ? savingSources(saved) : kept?.createSource,
  }
  const app: AppServices = {
    now,
    log,
    compress,
    sockets,
    enqueue: createFairQueue(),
    waitForSources: freezing?.waitForSources ?? createSourceWait(options.freshWaitMs),
    isPolled: options.longPoll === undefined,
    freezes: freezing !== undefined,
  }

  function open(name: string, config: TopologyConfig): Topology {
    const registry = createRegistry?.({ topology: name, config, stores, context, saved })
    const loaders = { ...options.loaders, ...(registry && { registry: async () => registry.source }) }
    const cache = createTopologyCache({ ...cacheOptions, topology: name, config, loaders })
    const { healthMemory, disconnects } = kept?.historyOf(cache) ?? {}
    const warns = options.logsFigures
    const health = createHealthMonitor({ cache, registry, memory: healthMemory, now, log, warns, saved })
    const topology = { name, app, cache, registry, health, disconnects }
    return registryApp?.extend(topology, options) ?? topology
  }

  return new Map(Object.entries(options.topologies).map(([name, config]) => [name, open(name, config)]))
}
