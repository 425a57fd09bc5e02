/** Items that arrive at any time, as a stream. */
export interface Stream<T> {
  /** Call it when there may be new items. */
  readonly wake: () => void
  /** Gives the items until the signal aborts. */
  readonly read: () => AsyncGenerator<T>
}

/** Creates a stream that pulls its items from `next`. When `next` returns undefined, the stream waits for `wake`. */
export function createStream<T>(next: () => T | undefined, signal: AbortSignal): Stream<T> {
  let woken = Promise.withResolvers<void>()
  const wake = () => woken.resolve()

  async function* read(): AsyncGenerator<T> {
    signal.addEventListener('abort', wake, { once: true })
    try {
      while (!signal.aborted) {
        const item = next()
        if (item !== undefined) {
          yield item
          continue
        }
        await woken.promise
        woken = Promise.withResolvers()
      }
    } finally {
      signal.removeEventListener('abort', wake)
    }
  }

  return { wake, read }
}
