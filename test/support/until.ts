import { setTimeout } from 'node:timers/promises'

/**
 * Resolves when `condition` holds. Checks every 50 ms, because other processes send no notification. If the condition throws, it does not
 * hold yet. Rejects after `timeoutMs` (by default 3 min, only a limit for tests that hang). The error contains the awaited condition, the
 * last error and the result of `hint`.
 */
export async function until(
  what: string,
  condition: () => boolean | Promise<boolean>,
  { timeoutMs = 180_000, hint = () => '' }: { timeoutMs?: number; hint?: () => string } = {},
): Promise<void> {
  const deadline = performance.now() + timeoutMs
  let last: unknown
  while (performance.now() < deadline) {
    try {
      if (await condition()) return
    } catch (error) {
      last = error
    }
    await setTimeout(50)
  }
  throw new Error(`waited ${timeoutMs} ms in vain for: ${what}\n${hint()}`, { cause: last })
}

/**
 * Resolves as `promise` does. Rejects after `timeoutMs` (by default 10 s): for what happens in this process, or in a connection to it, at once or
 * never. Without it a test would wait for its timeout, and nobody would see what is missing.
 */
export async function soon<T>(what: string, promise: Promise<T>, timeoutMs = 10_000): Promise<T> {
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
