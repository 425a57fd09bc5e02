// Long polling (`GET members?wait=`): a request with the current ETag is held open until the revision changes or its
// time is up. The revision also changes when a source fails or recovers, so callers report that without delay.
import { MAX_TIMER_MS } from '../../runtime/clock.ts'
import type { MembersSnapshot } from './snapshot.ts'
import type { TopologyCache } from './topology-cache.ts'

/** The open long polls of one topology. */
export interface Waiters {
  /**
   * Resolves once the revision differs from the snapshot's. It resolves earlier after `ms`, when `signal` aborts, or
   * when the host stops. Returns undefined if too many callers already wait, or if the host is stopping.
   */
  wait(known: MembersSnapshot, options: { ms: number; signal: AbortSignal }): Promise<undefined> | undefined
  /** The number of open polls. */
  count(): number
}

interface Waiter {
  readonly revision: string
  readonly end: () => void
}

/**
 * Creates the list of waiting callers of a topology. While it has callers, it queries the sources at their interval, because the cache does
 * not do so on its own. Aborting `ending` ends every poll.
 */
export function createWaiters(cache: TopologyCache, ending: AbortSignal): Waiters {
  const { intervalMs, policy } = cache.config
  const waiting = new Set<Waiter>()
  let next: ReturnType<typeof setTimeout> | undefined

  function scheduleRefresh(): void {
    // With `interval: never` nothing is queried regularly. A node that registers or leaves still ends the waits.
    if (intervalMs === 0) return
    // Without a source the next query is never due, and a timer that is too long would fire at once.
    const timer = setTimeout(() => void refresh(), Math.min(cache.retryAfterMs(), MAX_TIMER_MS))
    next = timer

    async function refresh(): Promise<void> {
      await cache.refresh()
      if (next === timer) scheduleRefresh()
    }
  }

  function wake(): void {
    const revision = cache.snapshot()?.revision
    for (const waiter of waiting) if (waiter.revision !== revision) waiter.end()
  }

  cache.onAnswer(() => {
    if (waiting.size > 0) wake()
  })
  ending.addEventListener('abort', () => {
    for (const { end } of waiting) end()
  })

  return {
    count: () => waiting.size,

    wait({ revision }, { ms, signal }) {
      // Each member has one agent, so no more than `maxMembers` agents need to wait.
      if (waiting.size >= policy.maxMembers || ending.aborted) return undefined
      const { promise, resolve } = Promise.withResolvers<undefined>()
      const timer = setTimeout(end, ms)
      const waiter = { revision, end }
      waiting.add(waiter)
      if (waiting.size === 1) scheduleRefresh()
      signal.addEventListener('abort', end)
      if (signal.aborted) end()
      return promise

      function end(): void {
        clearTimeout(timer)
        signal.removeEventListener('abort', end)
        waiting.delete(waiter)
        if (waiting.size === 0) {
          clearTimeout(next)
          next = undefined
        }
        resolve(undefined)
      }
    },
  }
}
