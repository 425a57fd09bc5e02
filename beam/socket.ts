// Socket helpers for the whole protocol: reading length-prefixed frames, and waiting for a connection with a timeout.
import { once } from 'node:events'
import type { Duplex } from 'node:stream'
import { RollcallError } from '../core/common/error.ts'
import { withTimeout } from '../runtime/with-timeout.ts'

/** Default time limit in ms for each step of a connection setup, as Erlang's `net_setuptime`. */
export const STEP_TIMEOUT_MS = 7_000

/** Reads length-prefixed frames from a socket, one for each call, because the size of the prefix changes after the handshake. */
export interface FrameReader {
  /** The body of the next frame, or undefined if the peer closed the connection. Rejects with the socket's error or `frame_too_large`. */
  next(headerBytes: 2 | 4, maxBytes: number): Promise<Buffer | undefined>
  /** The number of bytes received so far, including those of an incomplete frame. */
  received(): number
}

/** Creates the reader of a socket. Nothing else may read from this socket. */
export function createFrameReader(socket: Duplex): FrameReader {
  const incoming: AsyncIterator<Buffer> = socket[Symbol.asyncIterator]()
  let chunks: Buffer[] = []
  let buffered = 0
  let received = 0

  function join(): Buffer {
    const [first = Buffer.alloc(0), ...more] = chunks
    const joined = more.length === 0 ? first : Buffer.concat(chunks)
    chunks = [joined]
    return joined
  }

  function take(headerBytes: 2 | 4, maxBytes: number): Buffer | undefined {
    if (buffered < headerBytes) return undefined
    const [first] = chunks
    const start = first === undefined || first.length < headerBytes ? join() : first
    const length = start.readUIntBE(0, headerBytes)
    if (length > maxBytes) {
      throw new RollcallError('frame_too_large', `Received a frame of ${length} bytes, above the limit of ${maxBytes}.`)
    }
    // The chunks are joined once, when the frame is complete. Joining them at each chunk made a frame of 50 MB take 16 s.
    if (buffered < headerBytes + length) return undefined
    const whole = join()
    const rest = whole.subarray(headerBytes + length)
    chunks = rest.length === 0 ? [] : [rest]
    buffered = rest.length
    return whole.subarray(headerBytes, headerBytes + length)
  }

  return {
    received: () => received,
    async next(headerBytes, maxBytes) {
      for (;;) {
        const frame = take(headerBytes, maxBytes)
        if (frame !== undefined) return frame
        const chunk = await incoming.next()
        if (chunk.done === true) return undefined
        chunks.push(chunk.value)
        buffered += chunk.value.length
        received += chunk.value.length
      }
    },
  }
}

/** How long to wait for a socket, and which error to report if it fails. */
export interface SocketWait {
  readonly signal?: AbortSignal | undefined
  readonly timeoutMs: number
  readonly failure: (cause: unknown) => RollcallError
}

/**
 * Waits until `socket` emits `event`. On an error or a timeout it destroys the socket and rejects with `failure(cause)`. If
 * `signal` aborts, it rejects with the signal's reason.
 */
export async function established(
  socket: Duplex,
  event: 'connect' | 'secureConnect',
  { signal, timeoutMs, failure }: SocketWait,
): Promise<void> {
  // The reader of the socket sees later errors. Without this listener such an error would end the process.
  socket.on('error', () => {})
  await withTimeout({ ms: timeoutMs, signal }, async (limit) => {
    try {
      await once(socket, event, { signal: limit })
    } catch (cause) {
      socket.destroy()
      signal?.throwIfAborted()
      throw failure(limit.aborted ? timedOut(timeoutMs) : cause)
    }
  })
}

/** The cause of an error after a wait of `ms`. Callers tell it from a quick failure by its code. */
export function timedOut(ms: number): Error {
  return Object.assign(new Error(`no response within ${ms} ms`), { code: 'ETIMEDOUT' })
}

/** The message of any thrown value. For an AggregateError, as after a dial to several addresses, the messages of all its errors. */
export function causeOf(error: unknown): string {
  if (error instanceof AggregateError) return error.errors.map(causeOf).join(', ')
  return error instanceof Error ? error.message : String(error)
}

/** What to do if {@link isUnresolved}. */
export const RESOLUTION_ADVICE = 'In the node name, use an IP address or a host that this machine can resolve.'

/** Whether a socket has failed because its host does not resolve. */
export function isUnresolved(cause: unknown): boolean {
  return /\b(ENOTFOUND|EAI_AGAIN)\b/.test(causeOf(cause))
}
