// The exports of `rollcall/functions`, wrapped so that they also accept the deprecated names of the first release. The hosts import the unwrapped
// modules, so a Worker's bundle contains neither these wrappers nor the default DNS transports.
import type { Hono } from 'hono'
import type { Added, WithAdded } from '../core/common/added.ts'
import { dnsTransports, hasSystemDns } from '../sources/shared/dns-transports.ts'
import {
  type AppOptions,
  createApp,
  createReadOnlyApp,
  type HostOptions,
  type Route,
  type RouteCaller,
} from './api/app.ts'
import type { Bindings } from './api/context.ts'
import type { CachedSource } from './cache/cached-source.ts'
import type { RegistryAppOptions } from './api/registry-app.ts'
import type { MembersSnapshot } from './cache/snapshot.ts'
import { createTopologyCache, type TopologyCache, type TopologyCacheOptions } from './cache/topology-cache.ts'
import { createFreezingHost } from './hosts/freezing.ts'

/** The sources of one topology with their last responses, shared by all callers. */
export interface CompatCache extends TopologyCache {
  /** @deprecated It is `sources`. */
  readonly askers: readonly CachedSource[]
  /** @deprecated It is `snapshot`. */
  view(): MembersSnapshot | undefined
  /** @deprecated Use `put`, which queries no source. It makes the next `refresh` query the source with this id. */
  expire(source: string): void
}

/**
 * The caller of a route. A custom caller needs only `authorization` and `get`. Inside a `Route`, leave the parameter without an annotation:
 * then all members have their types.
 */
export interface CompatCaller extends WithAdded<RouteCaller, 'request' | 'visible' | 'figures'> {}

/** The options of `createTopologyCache`. */
export interface CompatCacheOptions extends TopologyCacheOptions {
  /** @deprecated It is `freshWaitMs`. */
  patienceMs?: TopologyCacheOptions['freshWaitMs']
}

/** The GET handler of a host-specific route. It can read the caches of all topologies, or call this app on behalf of the caller. */
// The body of a route sees the constraints, with all members. A call sees the defaults, so it may pass a program's own cache and caller.
export type CompatRoute = <
  Cache extends CompatCache = Added<CompatCache>,
  Caller extends RouteCaller = Added<RouteCaller>,
>(
  caches: readonly (Pick<TopologyCache, 'topology'> & Readonly<NoInfer<Cache>>)[],
  caller: Pick<RouteCaller, 'authorization' | 'get'> & Readonly<NoInfer<Caller>>,
) => ReturnType<Route>

/** The options of `createApp`. */
export interface CompatAppOptions extends Omit<AppOptions, 'routes'> {
  /** Routes that only some hosts have, by path, such as `readiness`. @default none */
  routes?: Readonly<Record<string, CompatRoute>> | undefined
  /** @deprecated It is `guard`. */
  admit?: AppOptions['guard']
  /** @deprecated It is `transports`. */
  reach?: AppOptions['transports']
  /** @deprecated It is `longPoll`. */
  waits?: AppOptions['longPoll']
  /** @deprecated It is `ownerOf`. */
  elsewhere?: AppOptions['ownerOf']
  /** @deprecated It is `freshWaitMs`. */
  patienceMs?: AppOptions['freshWaitMs']
}

/**
 * Builds the HTTP API of the given topologies, for any host that speaks `fetch`. Throws `config` if this host cannot serve one of them.
 *
 * @example
 * const { topologies, auth } = parseConfig(raw, { file: 'rollcall.yaml', env: process.env })
 * const app = createApp({ topologies, auth, loaders: portableSources, stores, log: createConsoleLog('info') })
 * export default { fetch: (request: Request) => app.fetch(request) }
 */
export function createCompatApp(options: CompatAppOptions): Hono<{ Bindings: Bindings }> {
  return createApp(toAppOptions(options))
}

/**
 * Builds the same API without registration and long polling. Throws `config` if a topology has a registry.
 *
 * @example
 * const app = createReadOnlyApp({ topologies, auth, loaders: portableSources, log: createConsoleLog('info') })
 */
export function createCompatReadOnlyApp(
  options: Omit<CompatAppOptions, keyof RegistryAppOptions>,
): Hono<{ Bindings: Bindings }> {
  return createReadOnlyApp(toAppOptions(options))
}

/** Creates the cache of one topology. It queries sources only during `refresh`, never on its own. */
export function createCompatCache(options: CompatCacheOptions): CompatCache {
  return withDeprecatedNames(
    createTopologyCache({ ...options, freshWaitMs: options.freshWaitMs ?? options.patienceMs }),
  )
}

function toAppOptions({ routes = {}, ...options }: CompatAppOptions): HostOptions {
  const freshWaitMs = options.freshWaitMs ?? options.patienceMs
  const own = Object.entries(routes).map(([path, route]): [string, Route] => [
    path,
    (caches, caller) => route(caches.map(withDeprecatedNames), caller),
  ])
  return {
    ...options,
    guard: options.guard ?? options.admit,
    transports: options.transports ?? options.reach ?? (hasSystemDns() ? dnsTransports : undefined),
    longPoll: options.longPoll ?? options.waits,
    ownerOf: options.ownerOf ?? options.elsewhere,
    freshWaitMs,
    freezing: freshWaitMs === Infinity ? createFreezingHost(options.now) : undefined,
    routes: Object.fromEntries(own),
  }
}

/** Adds the old names. The cache stays the same object, because a route may compare it by identity. */
function withDeprecatedNames(cache: TopologyCache): CompatCache {
  return Object.assign(cache, {
    askers: cache.sources,
    view: () => cache.snapshot(),
    expire: (id: string) => cache.sources.find((source) => source.id === id)?.expire(),
  })
}
