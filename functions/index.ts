// The package entry `rollcall/functions`: serves topologies from any host, and has a client for the HTTP API.
export {
  type ReleasedAppOptions as AppOptions,
  type ReleasedCacheOptions as TopologyCacheOptions,
  type ReleasedCaller as RouteCaller,
  type ReleasedRoute as Route,
  createReleasedApp as createApp,
  createReleasedCache as createTopologyCache,
  createReleasedReadOnlyApp as createReadOnlyApp,
} from './deprecated.ts'
export type { OwnCache as TopologyCache } from './cache/own-cache.ts'
export { type Bindings, type Owner } from './api/context.ts'
export type { SourceLoaders } from './cache/cached-source.ts'
export {
  type Asked,
  type RequestOptions,
  type Client,
  type ClientOptions,
  createClient,
  type Listing,
  type MembersOptions,
  type PlanDocument,
  type Registered,
  type RegisterOptions,
  type Registration,
} from '../clients/typescript/client.ts'
export type { Clock } from '../runtime/clock.ts'
export { createConsoleLog } from '../runtime/console-log.ts'
export { description, pageRoutes, readiness } from './routes/host-routes.ts'
export type { MembersSnapshot } from './cache/snapshot.ts'
export { portableSources } from '../sources/portable.ts'
export { observe, type Source, type SourceContext } from '../sources/source.ts'
export { type Log } from '../runtime/log.ts'
export { stores } from './stores/index.ts'
export type { StoredLeases, LeaseStore, OpenStore, StoreOptions, Stores } from './stores/store.ts'
// Only for programs that were written for the first release.
export {
  /** @deprecated Use `createTopologyCache`. */ createReleasedCache as createObserver,
  /** @deprecated Use `TopologyCacheOptions`. */ type ReleasedCacheOptions as ObserverOptions,
} from './deprecated.ts'
export type {
  /** @deprecated Use `TopologyCache`. */ Observer,
  /** @deprecated Use `MembersSnapshot`. */ View,
} from './cache/own-cache.ts'
export type {
  /** @deprecated Use `RequestOptions`. */ RequestOptions as CallOptions,
} from '../clients/typescript/client.ts'
export type { /** @deprecated Use `StoredLeases`. */ StoredLeases as Kept } from './stores/store.ts'
