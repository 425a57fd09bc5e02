// What an app keeps outside its memory, on a host that restarts it between requests, as Cloudflare does with an idle
// Durable Object. The leases are not part of it: they have their own store.
import { digestOf } from '../../core/protocol/revision.ts'
import { hash64 } from '../../core/common/hash.ts'
import { type CacheContent, createCachedSource } from './cached-source.ts'

/** JSON values by key. A value may be gone, for example after an upgrade. */
export interface SavedState {
  get(key: string): unknown
  entries(): [key: string, value: unknown][]
  /** Keeps a value for this long. Never throws. The host may bill each call. */
  set(key: string, value: unknown, keepMs: number): void
}

// An unchanged response is saved about this often. A longer polling interval or Retry-After still holds.
const SAVE_INTERVAL_MS = 30_000

/** Makes caches that keep their last response, for when the source is slow or down after a restart. */
export function savingSources(saved: SavedState): typeof createCachedSource {
  return (source, options, runLookup) => {
    if (source.kind === 'registry') return createCachedSource(source, options, runLookup)
    const { topology, config } = options
    // A response counts only for the options that it was made with.
    const key = `source ${topology} ${hash64(JSON.stringify([source, config.intervalMs, config.policy.maxMembers]))}`
    const load = () => saved.get(key) as CacheContent | undefined

    function save(content: CacheContent): void {
      if (isWorthSaving(content, load())) saved.set(key, content, Math.max(config.policy.stale, content.waitMs))
    }

    return createCachedSource(source, options, runLookup, { load, save })
  }
}

function isWorthSaving(content: CacheContent, before: CacheContent | undefined): boolean {
  return (
    content.last.outcome !== before?.last.outcome ||
    Math.abs(content.queriedAt + content.waitMs - before.queriedAt) > SAVE_INTERVAL_MS ||
    digestOf(content.cached?.members ?? []) !== digestOf(before.cached?.members ?? [])
  )
}
