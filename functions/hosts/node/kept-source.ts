import type { SourceConfig } from '../../../core/config/function-config.ts'
import { portableSources } from '../../../sources/portable.ts'
import {
  type CachedSource,
  type CachedSourceOptions,
  createCachedSource,
  type SourceLoaders,
} from '../../cache/cached-source.ts'
import { createListeningSource } from '../../cache/listening-source.ts'

/** A source that outlives a reload, with its last response, its running query and its connections. */
export interface KeptSource {
  readonly entry: SourceConfig
  /** Hands the source to the cache of a new app. `changed` tells that cache of a new response. */
  share(changed: () => void): CachedSource
  /** Makes the next request start a query. */
  expire(): void
  stop(): void
}

/** The kinds of source of a server. One that listens does so until `ending` aborts. */
export function serverLoaders(ending: AbortSignal): SourceLoaders {
  return {
    ...portableSources,
    async postgres() {
      const { createPostgresSource } = await import('../../../sources/postgres/source.ts')
      return createListeningSource(createPostgresSource(), ending)
    },
  }
}

/** Creates a source for the caches of successive apps. */
export function keepSource(entry: SourceConfig, options: CachedSourceOptions): KeptSource {
  const ending = new AbortController()
  const loaders = { ...options.loaders, ...serverLoaders(ending.signal) }
  const source = createCachedSource(entry, { ...options, loaders, changed: notify })
  let newest = options.changed
  // An older cache needs a response only if one of its requests waits for it.
  const waiting = new Set<() => void>()

  function notify(): void {
    const listeners = new Set([...waiting, newest])
    waiting.clear()
    for (const listener of listeners) listener()
  }

  return {
    entry,
    expire: () => source.expire(),
    stop: () => ending.abort(),

    share(changed) {
      newest = changed
      return {
        ...source,
        due(waitUntil) {
          const query = source.due(waitUntil)
          if (query !== undefined) waiting.add(changed)
          return query
        },
        put(written) {
          source.put(written)
          // The registration began before a reload.
          if (changed !== newest) newest()
        },
      }
    },
  }
}
