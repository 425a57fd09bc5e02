import type { MembersSnapshot } from './snapshot.ts'
import type { TopologyCache } from './topology-cache.ts'

/** The callers that wait until the members of one topology change (`?wait=`). */
export interface Waiters {
  /**
   * Resolves once the members differ from those of the snapshot. It resolves earlier after `ms`, when `signal` aborts, or when the host
   * stops. Gives undefined if too many callers already wait, or if the host is stopping.
   */
  wait(known: MembersSnapshot, options: { ms: number; signal: AbortSignal }): Promise<undefined> | undefined
  /** How many callers wait now. */
  count(): number
}

interface Waiter {
  readonly digest: bigint
  readonly end: () => void
}

/**
 * Makes the list of waiting callers of a topology. While it has callers, it queries the sources at their interval, because the cache does
 * not do so on its own. The abort of `ending` ends every wait.
 */
export function createWaiters(cache: TopologyCache, ending: AbortSignal): Waiters {
  const { intervalMs, policy } = cache.config
  const waiting = new Set<Waiter>()
  let next: ReturnType<typeof setTimeout> | undefined

  function askLater(): void {
    // With `interval: never` nothing is queried regularly. A node that registers or leaves still ends the waits.
    if (intervalMs === 0) return
    const own = setTimeout(() => void ask(), cache.retryAfterMs())
    next = own

    async function ask(): Promise<void> {
      await cache.refresh()
      if (next === own) askLater()
    }
  }

  /** A source that fails once, and answers again, wakes nobody: else each of 10,000 agents would read the same long list twice. */
  function wake(): void {
    const digest = cache.snapshot()?.digest
    for (const waiter of waiting) if (waiter.digest !== digest) waiter.end()
  }

  cache.onAnswer(() => {
    if (waiting.size > 0) wake()
  })
  ending.addEventListener('abort', () => {
    for (const { end } of waiting) end()
  })

  return {
    count: () => waiting.size,

    wait({ digest }, { ms, signal }) {
      // Each member has one agent, so no more than `maxMembers` agents need to wait.
      if (waiting.size >= policy.maxMembers || ending.aborted) return undefined
      const { promise, resolve } = Promise.withResolvers<undefined>()
      const timer = setTimeout(end, ms)
      const waiter = { digest, end }
      waiting.add(waiter)
      if (waiting.size === 1) askLater()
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
