// The options that a program gives to an app of `rollcall/functions`, and their translation to those of api/.
import type { Added, WithAdded } from '../../core/common/added.ts'
import { dnsTransports, hasSystemDns } from '../../sources/shared/dns-transports.ts'
import type * as internal from '../api/app-options.ts'
import type { TopologyCache } from '../cache/topology-cache.ts'
import { createFreezingHost } from '../hosts/freezing.ts'
import { type CompatCache, type DeprecatedAppOptions, renamedOptionsOf, withDeprecatedNames } from './deprecated.ts'

/**
 * The caller of a route. A custom caller needs only `authorization` and `get`. Inside a `Route`, leave the parameter
 * without an annotation: then all members have their types.
 */
export interface RouteCaller extends WithAdded<internal.RouteCaller, 'request' | 'visible' | 'figures'> {}

/**
 * The GET handler of a host-specific route. It can read the caches of all topologies, or call this app on behalf of
 * the caller.
 */
// The body of a route sees the constraints, with all members. A call sees the defaults, so it may pass a program's own
// cache and caller.
export type Route = <
  Cache extends CompatCache = Added<CompatCache>,
  Caller extends internal.RouteCaller = Added<internal.RouteCaller>,
>(
  caches: readonly (Pick<TopologyCache, 'topology'> & Readonly<NoInfer<Cache>>)[],
  caller: Pick<internal.RouteCaller, 'authorization' | 'get'> & Readonly<NoInfer<Caller>>,
) => ReturnType<internal.Route>

/** The options of `createMinimalApp`. `createApp` takes them too, and has defaults for more of them. */
export interface AppOptions extends Omit<internal.AppOptions, 'routes'>, DeprecatedAppOptions {
  /** Routes that only some hosts have, by path, such as `readiness`. @default none */
  routes?: Readonly<Record<string, Route>> | undefined
}

/** Translates the options, and adds what follows from them. */
export function toHostOptions({ routes = {}, ...options }: AppOptions): internal.HostOptions {
  const renamed = renamedOptionsOf(options)
  const own = Object.entries(routes).map(([path, route]): [string, internal.Route] => [
    path,
    (caches, caller) => route(caches.map(withDeprecatedNames), caller),
  ])
  return {
    ...options,
    ...renamed,
    transports: renamed.transports ?? (hasSystemDns() ? dnsTransports : undefined),
    freezing: renamed.freshWaitMs === Infinity ? createFreezingHost(options.now) : undefined,
    routes: Object.fromEntries(own),
  }
}
