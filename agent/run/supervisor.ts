// Restarts a stream that fails, as an OTP supervisor restarts a process, but with backoff and without a restart limit. A broken source must neither
// stop the agent nor affect the other sources.
import { RollcallError } from '../../core/common/error.ts'
import { type Clock, yieldToLoop } from '../../runtime/clock.ts'
import { backoffMs } from '../../core/common/backoff.ts'
import { withDeadline } from '../../runtime/with-timeout.ts'

/** What the supervision of a stream needs. */
export interface SuperviseOptions<T> {
  /** The name of the stream in messages. */
  name: string
  signal: AbortSignal
  clock: Clock
  /** A stream without an item for this long counts as dead and is opened again. Infinity if silence is normal. */
  silenceMs: number
  /** How much longer the stream may be silent after this item, in ms. @default 0 */
  extraSilenceMs?: (item: T) => number
  /** Receives each item. The next item is read only after this has resolved, so that a fast stream has to wait. */
  onItem: (item: T) => void | Promise<void>
  /** Called with the cause each time the stream ends. */
  onEnd: (error: unknown) => void
}

const BASE_MS = 1_000
// The default polling interval, so that a repaired stream works again as soon as a polled source would.
const MAX_MS = 5_000

/** Reads a stream until `signal` aborts. If the stream throws, ends or falls silent, it is opened again with backoff, without limit. */
export async function supervise<T>(
  open: (signal: AbortSignal) => AsyncIterable<T>,
  options: SuperviseOptions<T>,
): Promise<void> {
  const { signal, clock, onEnd } = options
  let failures = 0
  while (!signal.aborted) {
    const openedAt = clock.now()
    const error = await readToEnd(open, options)
    if (signal.aborted) return
    onEnd(error)
    // Only a long-lived stream resets the backoff. One that yields an item and then fails each time must back off too.
    failures = clock.now() - openedAt > MAX_MS ? 0 : failures + 1
    await clock.sleep(backoffMs(failures, { baseMs: BASE_MS, maxMs: MAX_MS, clock }), signal)
  }
}

async function readToEnd<T>(
  open: (signal: AbortSignal) => AsyncIterable<T>,
  { name, signal, clock, silenceMs, extraSilenceMs = () => 0, onItem }: SuperviseOptions<T>,
): Promise<unknown> {
  const child = new AbortController()
  const abort = () => child.abort()
  signal.addEventListener('abort', abort, { once: true })
  let iterator: AsyncIterator<T> | undefined
  try {
    const items = (iterator = open(child.signal)[Symbol.asyncIterator]())
    const deadline = { signal, clock, expected: `the next update from ${name}` }
    for (let ms = silenceMs; ;) {
      const item = await withDeadline(() => items.next(), { ...deadline, ms })
      if (item.done) return new RollcallError('watch_ended', `The update stream of ${name} ended unexpectedly.`)
      await onItem(item.value)
      ms = silenceMs + extraSilenceMs(item.value)
      // An iterator that always has an item ready would otherwise block the event loop.
      await yieldToLoop()
    }
  } catch (error) {
    return error
  } finally {
    child.abort()
    signal.removeEventListener('abort', abort)
    void closeIterator(iterator)
  }
}

async function closeIterator(iterator: AsyncIterator<unknown> | undefined): Promise<void> {
  try {
    await iterator?.return?.()
  } catch {
    // The stream is being closed anyway, so an error from closing it changes nothing.
  }
}
