// `runtime/` holds the I/O that agents, discovery functions and sources share: time, logging, HTTP, DNS, files and child processes. It knows nothing
// about clusters. This file has the clock, which tests and the simulator replace.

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

/** The real clock, with timers that keep no process alive. */
export const backgroundClock: Clock = {
  now: Date.now,
  random: Math.random,
  sleep: (ms, signal) => sleep(ms, signal, { unref: true }),
}

async function sleep(ms: number, signal: AbortSignal, { unref = false } = {}): Promise<void> {
  for (let left = ms; left > 0 && !signal.aborted; left -= MAX_TIMER_MS)
    await pause(Math.min(left, MAX_TIMER_MS), signal, unref)
}

function pause(ms: number, signal: AbortSignal, unref: boolean): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(end, ms)
    if (unref) unrefTimer(timer)
    signal.addEventListener('abort', end)
    function end(): void {
      clearTimeout(timer)
      signal.removeEventListener('abort', end)
      resolve()
    }
  })
}

/** A timer is a number in browsers, in Workers, and in older versions of Deno. */
function unrefTimer(timer: number | { unref?(): unknown }): void {
  const { Deno } = globalThis as { Deno?: { unrefTimer?(id: number): void } }
  if (typeof timer === 'number') Deno?.unrefTimer?.(timer)
  else timer.unref?.()
}

/** Lets all other work that is ready run first. */
export function yieldToLoop(): Promise<void> {
  // Supabase's runtime has no `setImmediate`.
  const schedule = globalThis.setImmediate ?? setTimeout
  return new Promise((resolve) => {
    schedule(resolve)
  })
}
