import type { Clock } from '../../runtime/clock.ts'
import { backoffMs, spread } from '../../core/common/backoff.ts'

// The maximum backoff, so that a recovery is noticed in time.
const MAX_BACKOFF_MS = 30_000
// This many changes are read without delay, and further ones at the polling interval. The number is from Consul's page on blocking queries.
const BURST = 2

/**
 * Returns the backoff of a failing source, in ms. It doubles from the interval up to 30 s or the interval, whichever is longer. A
 * Retry-After (`retryAfterMs`) gets up to one interval of jitter on top, because the server sends the same value to all its callers.
 */
export function failureWaitMs(
  { retryAfterMs = 0 }: { readonly retryAfterMs?: number | undefined },
  { failures, intervalMs, clock }: { failures: number; intervalMs: number; clock: Clock },
): number {
  const maxMs = Math.max(intervalMs, MAX_BACKOFF_MS)
  const requestedMs = retryAfterMs > 0 ? retryAfterMs + spread(intervalMs, clock) : 0
  return Math.max(backoffMs(failures, { baseMs: intervalMs, maxMs, clock }), requestedMs)
}

/** Creates a token bucket with 2 tokens and a new one each interval. A call takes a token and waits until there is another. */
export function createRateLimiter(intervalMs: number, clock: Clock): (signal: AbortSignal) => Promise<void> {
  let tokens = BURST
  let filledAt = clock.now()
  return async (signal) => {
    const now = clock.now()
    // If the clock was set back, the bucket gains and loses nothing.
    tokens = Math.min(BURST, tokens + Math.max(0, now - filledAt) / intervalMs)
    filledAt = now
    tokens -= 1
    if (tokens < 1) await clock.sleep((1 - tokens) * intervalMs, signal)
  }
}
