import type { Hono } from 'hono'
import type { Added, WithAdded } from '../core/common/added.ts'
import { dnsTransports, hasSystemDns } from '../sources/shared/dns-transports.ts'
import { type AppOptions, createApp, createReadOnlyApp, type Route, type RouteCaller } from './api/app.ts'
import type { Bindings } from './api/context.ts'
import type { CachedSource } from './cache/cached-source.ts'
import type { RegistryAppOptions } from './api/registry-app.ts'
import type { MembersSnapshot } from './cache/snapshot.ts'
import { createTopologyCache, type TopologyCache, type TopologyCacheOptions } from './cache/topology-cache.ts'

// The exports of `rollcall/functions` that also know the names of the first release. Hosts import the files above, so a Worker has none of this,
// nor the default transports for DNS.

/** The sources of one topology with their last answers, shared by all callers. */
export interface ReleasedCache extends TopologyCache {
  /** @deprecated It is `sources`. */
  readonly askers: readonly CachedSource[]
  /** @deprecated It is `snapshot`. */
  view(): MembersSnapshot | undefined
  /** @deprecated Use `put`, which queries no source. It makes the next `refresh` query the source with this id. */
  expire(source: string): void
}

/**
 * The caller of a route. A program's own needs only `authorization` and `get`. Inside a `Route`, leave the parameter without an annotation:
 * then all members have their types.
 */
export interface ReleasedCaller extends WithAdded<RouteCaller, 'request' | 'visible' | 'figures'> {}

/** The options of `createTopologyCache`. */
export interface ReleasedCacheOptions extends TopologyCacheOptions {
  /** @deprecated It is `freshWaitMs`. */
  patienceMs?: TopologyCacheOptions['freshWaitMs']
}

/** Answers a GET from the caches of all topologies, or from what the caller gets from this app. */
// The body of a route sees the constraints, with all members. A call sees the defaults, so it may pass a program's own cache and caller.
export type ReleasedRoute = <
  Cache extends ReleasedCache = Added<ReleasedCache>,
  Caller extends RouteCaller = Added<RouteCaller>,
>(
  caches: readonly (Pick<TopologyCache, 'topology'> & Readonly<NoInfer<Cache>>)[],
  caller: Pick<RouteCaller, 'authorization' | 'get'> & Readonly<NoInfer<Caller>>,
) => ReturnType<Route>

/** The options of `createApp`. */
export interface ReleasedAppOptions extends Omit<AppOptions, 'routes'> {
  /** Routes that only some hosts have, by path, such as `readiness`. @default none */
  routes?: Readonly<Record<string, ReleasedRoute>> | undefined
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

/** Builds the HTTP API of the given topologies, for any host that speaks `fetch`. Throws `config` if this host cannot serve one of them. */
export function createReleasedApp(options: ReleasedAppOptions): Hono<{ Bindings: Bindings }> {
  return createApp(renamed(options))
}

/** Builds the same API without registrations. Throws `config` if a topology has a registry. */
export function createReleasedReadOnlyApp(
  options: Omit<ReleasedAppOptions, keyof RegistryAppOptions>,
): Hono<{ Bindings: Bindings }> {
  return createReadOnlyApp(renamed(options))
}

/** Makes the cache of one topology. It queries sources only during `refresh`, never on its own. */
export function createReleasedCache(options: ReleasedCacheOptions): ReleasedCache {
  return withOldNames(createTopologyCache({ ...options, freshWaitMs: options.freshWaitMs ?? options.patienceMs }))
}

function renamed({ routes = {}, ...options }: ReleasedAppOptions): AppOptions {
  const own = Object.entries(routes).map(([path, route]): [string, Route] => [
    path,
    (caches, caller) => route(caches.map(withOldNames), caller),
  ])
  return {
    ...options,
    guard: options.guard ?? options.admit,
    transports: options.transports ?? options.reach ?? (hasSystemDns() ? dnsTransports : undefined),
    longPoll: options.longPoll ?? options.waits,
    ownerOf: options.ownerOf ?? options.elsewhere,
    freshWaitMs: options.freshWaitMs ?? options.patienceMs,
    routes: Object.fromEntries(own),
  }
}

/** Adds the old names. The cache stays the same object, because a route may know it by that. */
function withOldNames(cache: TopologyCache): ReleasedCache {
  return Object.assign(cache, {
    askers: cache.sources,
    view: () => cache.snapshot(),
    expire: (id: string) => cache.sources.find((source) => source.id === id)?.expire(),
  })
}
