// The public types of a cache. A program may implement them itself, for example to test a route, with only the properties of the release
// that it was written for. Properties added since are therefore optional.
import type { Added, WithAdded } from '../../core/common/added.ts'
import type { CachedSource } from './cached-source.ts'
import type { MembersSnapshot } from './snapshot.ts'
import type { TopologyCache } from './topology-cache.ts'

/** The sources of one topology with their last responses: from `createTopologyCache`, or a program's own. */
export interface CustomCache extends Omit<TopologyCache, 'sources'> {
  /** One cache for each source. */
  readonly sources: readonly WithAdded<CachedSource, 'answeredAt' | 'expire' | 'listedSince'>[]
  /** @deprecated It is `sources`. */
  readonly askers?: Added<readonly CachedSource[]>
  /** @deprecated It is `snapshot`. */
  readonly view?: Added<TopologyCache['snapshot']>
  /** @deprecated Use `put`, which queries no source. */
  readonly expire?: Added<(source: string) => void>
}

/** A snapshot, as the first release had it. */
export interface View extends WithAdded<MembersSnapshot, 'digest' | 'lines' | 'members' | 'only' | 'pack'> {}

/** A cache, as the first release had it. */
export interface Observer extends WithAdded<TopologyCache, 'put' | 'snapshot' | 'sources'> {
  readonly askers: readonly WithAdded<CachedSource, 'answeredAt' | 'listedSince' | 'put'>[]
  view(): View | undefined
  expire(source: string): void
}
