// Backoff and jitter for everything that retries or polls. The waits between the dials of a peer are deterministic instead: see plan/backoff.ts.

/** The part of a clock that these functions need: `random` returns a number in [0, 1). */
interface Randomness {
  readonly random: () => number
}

/** Returns the exponential backoff after `failures` consecutive failures, in ms: `baseMs` doubles up to `maxMs`, with the jitter of {@link spread}. */
export function backoffMs(failures: number, limits: { baseMs: number; maxMs: number; clock: Randomness }): number {
  const { baseMs, maxMs, clock } = limits
  return spread(Math.min(maxMs, baseMs * 2 ** Math.min(failures, 30)), clock)
}

/**
 * Returns 0.1 to 1.0 of `ms`, for callers that may all begin to wait at the same moment, for instance when a server stops. With
 * {@link jitter} they would all come back within a fifth of the time.
 */
export function spread(ms: number, clock: Randomness): number {
  return ms * (0.1 + 0.9 * clock.random())
}

/** Returns 0.8 to 1.0 of `ms`, so that nodes that start together do not stay in lockstep. */
export function jitter(ms: number, clock: Randomness): number {
  return ms * (0.8 + 0.2 * clock.random())
}
