import { setImmediate as turn } from 'node:timers/promises'
import type { Clock } from '../../runtime/clock.ts'

/** A clock that only moves when a test moves it. */
export interface ManualClock extends Clock {
  /** Moves the time by `ms`. Each sleep ends at its own time, and its effects happen before the next one ends. */
  advance(ms: number): Promise<void>
  /** The number of pending sleeps. */
  sleeping(): number
}

// Enough turns of the event loop for the promises from a source to a plan, to a dial and back.
const TURNS = 12

/** Creates a clock that starts at a fixed time. `random` returns the given values. */
export function createManualClock({ random = (): number => 1 } = {}): ManualClock {
  let now = 1_700_000_000_000
  const sleeps = new Set<{ at: number; end: () => void }>()

  return {
    now: () => now,
    random,
    sleeping: () => sleeps.size,

    sleep(ms, signal) {
      if (ms <= 0 || signal.aborted) return Promise.resolve()
      const { promise, resolve } = Promise.withResolvers<void>()
      const sleep = { at: now + ms, end }
      function end(): void {
        sleeps.delete(sleep)
        signal.removeEventListener('abort', end)
        resolve()
      }
      sleeps.add(sleep)
      signal.addEventListener('abort', end)
      return promise
    },

    async advance(ms) {
      const until = now + ms
      await settle()
      for (;;) {
        const next = Math.min(...[...sleeps].map(({ at }) => at))
        if (next > until) break
        now = Math.max(now, next)
        for (const sleep of sleeps) if (sleep.at <= now) sleep.end()
        await settle()
      }
      now = until
    },
  }
}

async function settle(): Promise<void> {
  for (let count = 0; count < TURNS; count++) await turn()
}
