import type { Clock } from '../../runtime/clock.ts'
import { backoffMs, jitter, spread } from '../../core/common/backoff.ts'

// The maximum backoff while a server throttles.
const MAX_BACKOFF_MS = 30_000
// How an HTTP API, a discovery function and AWS say that they get too many requests.
const THROTTLED = new Set(['http_429', 'too_many_requests', 'throttled'])
// This many changes are read without delay, and further ones at the polling interval. The number is from Consul's page on blocking queries.
const BURST = 2

interface Failure {
  readonly code: string
  readonly retryAfterMs?: number | undefined
}

/** Whether the server throttles its callers, or has sent a Retry-After. */
export function asksToWait({ code, retryAfterMs = 0 }: Failure): boolean {
  return THROTTLED.has(code) || retryAfterMs > 0
}

/**
 * Returns the wait after a failed lookup, in ms. `failures` counts those directly before it.
 *
 * The wait is at most the interval, so that a repair is noticed as soon after an hour as after a second. Only the
 * server can make it longer. While it throttles, the wait doubles up to 30 s. A Retry-After gets up to one interval of
 * jitter on top, because the server sends the same value to all its callers.
 */
export function failureWaitMs(
  { code, retryAfterMs = 0 }: Failure,
  { failures, intervalMs, clock }: { failures: number; intervalMs: number; clock: Clock },
): number {
  const requestedMs = retryAfterMs > 0 ? retryAfterMs + spread(intervalMs, clock) : 0
  if (THROTTLED.has(code)) {
    const maxMs = Math.max(intervalMs, MAX_BACKOFF_MS)
    return Math.max(backoffMs(failures, { baseMs: intervalMs, maxMs, clock }), requestedMs)
  }
  // A server that stops fails all its callers at the same moment.
  const vary = failures === 0 ? spread : jitter
  return Math.max(vary(intervalMs, clock), requestedMs)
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
