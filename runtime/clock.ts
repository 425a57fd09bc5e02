// `runtime/` holds the I/O that agents, discovery functions and sources share: time, logging, HTTP, DNS, files and child processes. It knows nothing
// about clusters. This file has the clock, which tests and the simulator replace, and the backoff and jitter that are built on it.

/** The maximum delay of setTimeout, in ms. With a longer one it fires at once. */
export const MAX_TIMER_MS = 2 ** 31 - 1

/** Time and randomness. Everything that waits uses a clock, so that tests can replace it. */
export interface Clock {
  /** Ms since the Unix epoch. */
  readonly now: () => number
  /** A number in [0, 1). */
  readonly random: () => number
  /** Resolves after `ms` (Infinity: never), or as soon as `signal` is aborted. Never rejects. */
  readonly sleep: (ms: number, signal: AbortSignal) => Promise<void>
}

/** The real clock. On Node, its timers keep the process alive until they end or are aborted. */
export const systemClock: Clock = { now: Date.now, random: Math.random, sleep }

async function sleep(ms: number, signal: AbortSignal): Promise<void> {
  for (let left = ms; left > 0 && !signal.aborted; left -= MAX_TIMER_MS)
    await pause(Math.min(left, MAX_TIMER_MS), signal)
}

function pause(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(end, ms)
    signal.addEventListener('abort', end)
    function end(): void {
      clearTimeout(timer)
      signal.removeEventListener('abort', end)
      resolve()
    }
  })
}

/** Returns the exponential backoff after `failures` consecutive failures, in ms: `baseMs` doubles up to `maxMs`, with the jitter of {@link spread}. */
export function backoffMs(failures: number, limits: { baseMs: number; maxMs: number; clock: Clock }): number {
  const { baseMs, maxMs, clock } = limits
  return spread(Math.min(maxMs, baseMs * 2 ** Math.min(failures, 30)), clock)
}

/**
 * Returns 0.1 to 1.0 of `ms`, for callers that may all begin to wait at the same moment, for instance when a server stops. With
 * {@link jitter} they would all come back within a fifth of the time.
 */
export function spread(ms: number, clock: Clock): number {
  return ms * (0.1 + 0.9 * clock.random())
}

/** Returns 0.8 to 1.0 of `ms`, so that nodes that start together do not stay in lockstep. */
export function jitter(ms: number, clock: Clock): number {
  return ms * (0.8 + 0.2 * clock.random())
}

/** Lets all other work that is ready run first. */
export function yieldToLoop(): Promise<void> {
  return new Promise((resolve) => {
    setImmediate(resolve)
  })
}
