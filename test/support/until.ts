import { setTimeout } from 'node:timers/promises'

/** Only a test that hangs reaches this limit, also on a busy machine. */
export const HANG_MS = 180_000

// A condition that starts a process, or asks many nodes, would otherwise keep a core busy.
const PAUSE = { factor: 8, maxMs: 400 }
// One that takes longer than that pause gets its own duration, up to this.
const MAX_SLOW_PAUSE_MS = 3_000

interface UntilOptions {
  timeoutMs?: number
  intervalMs?: number
  hint?: () => string
}

/**
 * Resolves when `condition` holds. Polls (by default every 50 ms), because other processes send no notification. If the
 * condition throws, it does not hold yet. Rejects after `timeoutMs` (by default 3 min). The error contains the awaited
 * condition, the last error and the result of `hint`.
 */
export async function until(
  what: string,
  condition: () => boolean | Promise<boolean>,
  { timeoutMs = HANG_MS, intervalMs = 50, hint = () => '' }: UntilOptions = {},
): Promise<void> {
  const deadline = performance.now() + timeoutMs
  let last: unknown
  while (performance.now() < deadline) {
    const startedAt = performance.now()
    try {
      if (await condition()) return
    } catch (error) {
      last = error
    }
    const tookMs = performance.now() - startedAt
    const pauses = [intervalMs, Math.min(PAUSE.factor * tookMs, PAUSE.maxMs), Math.min(tookMs, MAX_SLOW_PAUSE_MS)]
    await setTimeout(Math.max(...pauses))
  }
  throw new Error(`waited ${timeoutMs} ms in vain for: ${what}\n${hint()}`, { cause: last })
}

/**
 * Resolves as `promise` does. Rejects after `timeoutMs` (by default 3 min): for what happens in this process, or in a connection to it, at once or
 * never. Without it a test would wait for its timeout, and nobody would see what is missing.
 */
export async function soon<T>(what: string, promise: Promise<T>, timeoutMs = HANG_MS): Promise<T> {
  const over = new AbortController()
  const late = setTimeout(timeoutMs, undefined, { signal: over.signal }).then(() => {
    throw new Error(`waited ${timeoutMs} ms in vain for: ${what}`)
  })
  // Nobody waits for it any more after the promise.
  late.catch(() => undefined)
  try {
    return await Promise.race([promise, late])
  } finally {
    over.abort()
  }
}
