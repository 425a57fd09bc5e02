import { createStream } from '../../../runtime/stream.ts'

/** A queue that keeps only the newest answer and the newest failure after it, however slowly it is read. */
export interface LatestQueue<T> {
  /** Replaces everything in the queue by this answer. `make` is called when the answer is read. */
  answer(make: () => T): void
  fail(failure: T): void
  /** Gives the entries until the signal. */
  read(): AsyncGenerator<T>
}

/** Makes an empty queue. */
export function createLatestQueue<T>(signal: AbortSignal): LatestQueue<T> {
  let waiting: { readonly isAnswer: boolean; readonly make: () => T }[] = []
  const { wake, read } = createStream(() => waiting.shift()?.make(), signal)
  return {
    answer(make) {
      waiting = [{ isAnswer: true, make }]
      wake()
    },
    fail(failure) {
      waiting = [...waiting.filter(({ isAnswer }) => isAnswer), { isAnswer: false, make: () => failure }]
      wake()
    },
    read,
  }
}
