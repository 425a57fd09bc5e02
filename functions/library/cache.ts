import * as internal from '../cache/topology-cache.ts'
import { type CompatCache, withDeprecatedNames } from './deprecated.ts'

/** The options of `createTopologyCache`. */
export interface TopologyCacheOptions extends internal.TopologyCacheOptions {
  /** @deprecated It is `freshWaitMs`. */
  patienceMs?: internal.TopologyCacheOptions['freshWaitMs']
}

/** Creates the cache of one topology. It queries sources only during `refresh`, never on its own. */
export function createTopologyCache(options: TopologyCacheOptions): CompatCache {
  const freshWaitMs = options.freshWaitMs ?? options.patienceMs
  return withDeprecatedNames(internal.createTopologyCache({ ...options, freshWaitMs }))
}
