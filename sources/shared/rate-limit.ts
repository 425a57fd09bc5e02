import { backoffMs, type Clock, spread } from '../../runtime/clock.ts'

// The longest wait after a failure, so that a recovery is noticed in time.
const MAX_BACKOFF_MS = 30_000
// This many changes are read at once, and further ones as often as in a poll. The number is from Consul's page on blocking queries.
const BURST = 2

/**
 * How long to wait before a failing source is queried again, in ms. The longest wait doubles from the interval up to 30 s or the interval,
 * whichever is longer. If the source asks for a wait (`retryAfterMs`), the query comes up to an interval after it, because the source asks all
 * callers to wait equally long.
 */
export function failureWaitMs(
  { retryAfterMs = 0 }: { readonly retryAfterMs?: number | undefined },
  { failures, intervalMs, clock }: { failures: number; intervalMs: number; clock: Clock },
): number {
  const maxMs = Math.max(intervalMs, MAX_BACKOFF_MS)
  const askedMs = retryAfterMs > 0 ? retryAfterMs + spread(intervalMs, clock) : 0
  return Math.max(backoffMs(failures, { baseMs: intervalMs, maxMs, clock }), askedMs)
}

/** Makes a token bucket with 2 tokens and a new one each interval. A call takes a token and waits until there is another. */
export function createLimit(intervalMs: number, clock: Clock): (signal: AbortSignal) => Promise<void> {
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
