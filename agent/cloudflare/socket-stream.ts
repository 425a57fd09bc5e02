// The socket of a Worker has two web streams. The protocol in beam/ expects one Node.js stream that behaves like a `net.Socket`.
import { Duplex } from 'node:stream'
import { causeOf } from '../../beam/socket.ts'
import { NETWORK, type WorkerSocket } from './network-binding.ts'

/** A connection that is being opened. */
export interface OpeningStream {
  /** Emits `connect` or `error`. It must not be read or written before `connect`. */
  readonly stream: Duplex
  /** Resolves when Cloudflare has stopped opening the connection. That can be long after the stream was destroyed. Never rejects. */
  readonly settled: Promise<void>
}

// A destroyed stream drops its buffer, but a closed socket sends its own. So a write counts as done at once, as with the send buffer of a kernel,
// until the socket holds this much.
const SEND_BUFFER_BYTES = 1024 * 1024

/** Calls `connect`, and wraps its socket. Destroying the stream closes the socket, also one that arrives later. */
export function streamOf(connect: () => Promise<WorkerSocket>): OpeningStream {
  const connecting = connect()
  const closed = Promise.withResolvers<void>()
  let reader: ReadableStreamDefaultReader<Uint8Array>
  let writer: WritableStreamDefaultWriter<Uint8Array>
  let unsent = 0
  const fail = (error: Error) => void stream.destroy(error)

  const stream: Duplex = new Duplex({
    allowHalfOpen: false,
    read: () => void receive().catch(fail),
    write: (chunk: Buffer, _encoding, done) => void send(chunk, done).catch(fail),
    final: (done) => void end(done).catch(fail),
    destroy(error, done) {
      void close()
      done(error)
    },
  })

  async function receive(): Promise<void> {
    const { done, value } = await reader.read()
    stream.push(done ? null : value)
  }

  async function send(chunk: Buffer, done: () => void): Promise<void> {
    unsent += chunk.length
    const isFull = unsent > SEND_BUFFER_BYTES
    const sending = writer.write(chunk)
    if (!isFull) done()
    await sending
    unsent -= chunk.length
    if (isFull) done()
  }

  async function end(done: () => void): Promise<void> {
    await writer.close()
    done()
  }

  async function close(): Promise<void> {
    // Only a socket that has failed cannot be closed. Whoever used the stream has that error already, or has given up.
    await Promise.allSettled([connecting.then((socket) => socket.close())])
    closed.resolve()
  }

  async function open(): Promise<void> {
    const socket = await connecting
    await socket.opened
    if (stream.destroyed) return
    reader = socket.readable.getReader()
    writer = socket.writable.getWriter()
    stream.emit('connect')
  }

  const opened = open().catch((cause: unknown) => fail(connectError(cause)))
  return { stream, settled: Promise.race([opened, closed.promise]) }
}

/** A refusal gets the code that it has on Node.js: https://developers.cloudflare.com/workers-vpc/reference/troubleshooting/ */
function connectError(cause: unknown): Error {
  const error = new Error(`${causeOf(cause)} (from the binding ${NETWORK})`, { cause })
  return /connection[_ ]refused/i.test(error.message) ? Object.assign(error, { code: 'ECONNREFUSED' }) : error
}
