import { createStream } from '../../../runtime/stream.ts'

/** A queue that keeps only the newest result and the newest failure after it, however slowly it is read. */
export interface LatestQueue<T> {
  /** Replaces everything in the queue with this result. `make` is called when the result is read. */
  publish(make: () => T): void
  fail(failure: T): void
  /** Gives the entries until the signal. */
  read(): AsyncGenerator<T>
}

/** Creates an empty queue. */
export function createLatestQueue<T>(signal: AbortSignal): LatestQueue<T> {
  let waiting: { readonly isResult: boolean; readonly make: () => T }[] = []
  const { wake, read } = createStream(() => waiting.shift()?.make(), signal)
  return {
    publish(make) {
      waiting = [{ isResult: true, make }]
      wake()
    },
    fail(failure) {
      waiting = [...waiting.filter(({ isResult }) => isResult), { isResult: false, make: () => failure }]
      wake()
    },
    read,
  }
}
