/** The clock of a run, in ms. Functions run in the order of their time; at the same time, in the order in which they were added. */
export interface VirtualTime {
  /** The time since the run began, in ms. */
  readonly now: () => number
  /** Calls `run` after `ms`, rounded up to a whole ms. Returns a function that cancels this. */
  readonly after: (ms: number, run: () => void) => () => void
  /** Advances the time to `until`. Awaits `settle` at each instant, so that everything that follows happens at that instant. */
  runUntil(until: number, settle?: () => Promise<void>): Promise<void>
}

interface Tick {
  readonly at: number
  readonly order: number
  run: (() => void) | undefined
}

/** Creates a clock that stands at 0. */
export function createVirtualTime(): VirtualTime {
  const heap: Tick[] = []
  let now = 0
  let made = 0

  /** Runs everything that is due at the next instant. */
  function step(): void {
    now = heap[0]?.at ?? now
    while (heap[0]?.at === now) pop(heap)?.run?.()
  }

  return {
    now: () => now,

    after(ms, run) {
      const tick: Tick = { at: now + Math.ceil(Math.max(0, ms)), order: made++, run }
      push(heap, tick)
      // Leave the cancelled entry in the heap: to remove it would take longer than to skip it later.
      return () => void (tick.run = undefined)
    },

    async runUntil(until, settle) {
      if (settle !== undefined) await settle()
      while ((heap[0]?.at ?? Infinity) <= until) {
        // Most timers are deadlines that were cancelled. Nothing follows from them.
        if (heap[0]?.run === undefined) {
          pop(heap)
          continue
        }
        step()
        if (settle !== undefined) await settle()
      }
      now = until
    },
  }
}

function isBefore(a: Tick, b: Tick): boolean {
  return a.at < b.at || (a.at === b.at && a.order < b.order)
}

function push(heap: Tick[], tick: Tick): void {
  let at = heap.length
  while (at > 0) {
    const above = (at - 1) >> 1
    const parent = heap[above]
    if (parent === undefined || !isBefore(tick, parent)) break
    heap[at] = parent
    at = above
  }
  heap[at] = tick
}

function pop(heap: Tick[]): Tick | undefined {
  const [first] = heap
  const last = heap.pop()
  if (last === undefined || last === first) return first
  let at = 0
  for (;;) {
    const [left, right] = [heap[2 * at + 1], heap[2 * at + 2]]
    const isRight = right !== undefined && left !== undefined && isBefore(right, left)
    const child = isRight ? right : left
    if (child === undefined || !isBefore(child, last)) break
    heap[at] = child
    at = isRight ? 2 * at + 2 : 2 * at + 1
  }
  heap[at] = last
  return first
}
