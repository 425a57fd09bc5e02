// The names of the first release, which `rollcall/functions` still accepts. Nothing outside this directory knows them.
import type { AppOptions } from '../api/app-options.ts'
import type { CachedSource } from '../cache/cached-source.ts'
import type { MembersSnapshot } from '../cache/snapshot.ts'
import type { TopologyCache } from '../cache/topology-cache.ts'

/** The sources of one topology with their last responses, shared by all callers. */
export interface CompatCache extends TopologyCache {
  /** @deprecated It is `sources`. */
  readonly askers: readonly CachedSource[]
  /** @deprecated It is `snapshot`. */
  view(): MembersSnapshot | undefined
  /** @deprecated Use `put`, which queries no source. It makes the next `refresh` query the source with this id. */
  expire(source: string): void
}

/** The old names of the options of an app. */
export interface DeprecatedAppOptions {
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

type RenamedOptions = Pick<AppOptions, 'guard' | 'transports' | 'longPoll' | 'ownerOf' | 'freshWaitMs'>

/** Reads each renamed option by its name, or else by its old name. */
export function renamedOptionsOf(options: RenamedOptions & DeprecatedAppOptions): RenamedOptions {
  return {
    guard: options.guard ?? options.admit,
    transports: options.transports ?? options.reach,
    longPoll: options.longPoll ?? options.waits,
    ownerOf: options.ownerOf ?? options.elsewhere,
    freshWaitMs: options.freshWaitMs ?? options.patienceMs,
  }
}

/** Adds the old names. The cache stays the same object, because a route may compare it by identity. */
export function withDeprecatedNames(cache: TopologyCache): CompatCache {
  return Object.assign(cache, {
    askers: cache.sources,
    view: () => cache.snapshot(),
    expire: (id: string) => cache.sources.find((source) => source.id === id)?.expire(),
  })
}
