// The package entry `rollcall/functions`: the discovery function for any host, and a client for its HTTP API.
//
// The discovery function queries the sources on behalf of many nodes, and can keep a registry where nodes register themselves. api/ has the routes,
// http/ authentication and the formats, cache/ the cached source responses, registry/ and stores/ the leases. node.ts, lambda-host.ts and
// worker-host.ts put these together for one platform each, and hosts/library/ for a program's own host.
export { createApp, createMinimalApp, createReadOnlyApp } from './hosts/library/app.ts'
export type { DiscoveryApp } from './hosts/library/discovery-app.ts'
export type { AppOptions, Route, RouteCaller } from './api/app-options.ts'
export { createTopologyCache, type TopologyCache, type TopologyCacheOptions } from './cache/topology-cache.ts'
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
  type Peer,
  type PeerList,
  type PlanDocument,
  type Registered,
  type RegisterOptions,
  type Registration,
} from '../clients/typescript/index.ts'
export type { Clock } from '../runtime/clock.ts'
export { createConsoleLog } from '../runtime/console-log.ts'
export { description, pageRoutes, readiness } from './hosts/host-routes.ts'
export type { MembersSnapshot } from './cache/snapshot.ts'
export { portableSources } from '../sources/portable.ts'
export { observe, type Source, type SourceContext } from '../sources/source.ts'
export { type Log } from '../runtime/log.ts'
export { stores } from './stores/index.ts'
export type { StoredLeases, LeaseStore, OpenStore, StoreOptions, Stores } from './stores/store.ts'
