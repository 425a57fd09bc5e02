// Opens the connections of one invocation through a VPC Network binding, which is how a Worker reaches a private network.
//
// Cloudflare lets an invocation open six connections at once, and silently queues the others. Six offline hosts would keep a healthy node in that
// queue until its time limit, and it would count as down in every round. So the queue is kept here. Invariant: the time limit of a connection starts
// when Cloudflare has room for it.
import { Duplex } from 'node:stream'
import { RollcallError } from '../../core/common/error.ts'
import { formatHostPort } from '../../core/common/host-port.ts'
import type { OpenSocket } from '../../beam/open-socket.ts'
import { causeOf, established } from '../../beam/socket.ts'

/** The parts of a Worker's socket that are used here: https://developers.cloudflare.com/workers/runtime-apis/tcp-sockets/#socket */
export interface WorkerSocket {
  readonly readable: ReadableStream<Uint8Array>
  readonly writable: WritableStream<Uint8Array>
  /** Rejects if the connection cannot be established. */
  readonly opened: Promise<unknown>
  /** Sends the data that was written, and closes both directions. */
  close(): Promise<void>
}

/** A VPC Network binding: https://developers.cloudflare.com/workers-vpc/api/ */
export interface NetworkBinding {
  /** Opens plain TCP to `host:port`. The binding is documented to return a promise, and other bindings of workerd return the socket itself. */
  connect(address: string): WorkerSocket | Promise<WorkerSocket>
}

/** A connection that is being opened. */
interface OpeningStream {
  /** Emits `connect` or `error`. It must not be read or written before `connect`. */
  readonly stream: Duplex
  /** Resolves when Cloudflare has stopped opening the connection. That can be long after the stream was destroyed. Never rejects. */
  readonly settled: Promise<void>
}

/** The name of the binding in wrangler.toml. */
const NETWORK = 'NETWORK'
// https://developers.cloudflare.com/workers/platform/limits/#simultaneous-open-connections
const MAX_OPENING = 6
// A destroyed stream drops its buffer, but a closed socket sends its own. So a write counts as done at once, as with the send buffer of a kernel,
// until the socket holds this much.
const SEND_BUFFER_BYTES = 1024 * 1024

/** Finds the Worker's VPC Network binding. Throws `config` if it is missing, and names the bindings that may have been meant. */
export function networkOf(env: Readonly<Record<string, unknown>>): NetworkBinding {
  const binding = env[NETWORK]
  if (canConnect(binding)) return binding
  const others = Object.keys(env).filter((name) => canConnect(env[name]))
  const problem =
    binding === undefined ? `The Worker has no binding ${NETWORK}.` : `${NETWORK} is not a VPC Network binding.`
  const found = others.length === 0 ? '' : ` Bindings with connect(): ${others.join(', ')}.`
  const advice = `Write binding = "${NETWORK}" under [[vpc_networks]] in wrangler.toml.`
  throw new RollcallError('config', `${problem}${found} ${advice}`)
}

function canConnect(value: unknown): value is NetworkBinding {
  return typeof (value as Partial<NetworkBinding> | null | undefined)?.connect === 'function'
}

/** Creates the function that opens sockets through `network`. Each invocation needs its own. */
export function createSocketOpener(network: NetworkBinding): OpenSocket {
  /** Starts each waiting connection, the oldest first. */
  const queue = new Set<() => void>()
  let opening = 0

  function startNext(): void {
    const [start] = queue
    if (start === undefined || opening >= MAX_OPENING) return
    queue.delete(start)
    opening++
    start()
  }

  function release(): void {
    opening--
    startNext()
  }

  return (endpoint, wait) => {
    const { signal } = wait
    return new Promise((resolve, reject) => {
      function start(): void {
        signal?.removeEventListener('abort', cancel)
        const { stream, settled } = streamOf(async () => await network.connect(formatHostPort(endpoint)))
        void settled.then(release)
        established(stream, 'connect', wait).then(() => resolve(stream), reject)
      }

      function cancel(): void {
        queue.delete(start)
        reject(signal?.reason)
      }

      signal?.throwIfAborted()
      signal?.addEventListener('abort', cancel, { once: true })
      queue.add(start)
      startNext()
    })
  }
}

/**
 * Calls `connect`, and wraps its socket: that has two web streams, and the protocol in beam/ expects one Node.js stream that behaves like a
 * `net.Socket`. Destroying the stream closes the socket, also one that arrives later.
 */
function streamOf(connect: () => Promise<WorkerSocket>): OpeningStream {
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

/**
 * A refusal gets the code that it has on Node.js, if the error names it as Cloudflare documents for `fetch`:
 * https://developers.cloudflare.com/workers-vpc/reference/troubleshooting/
 * workerd has one text for every failed `connect`. That cannot count as a refusal, or a broken tunnel would look fine.
 */
function connectError(cause: unknown): Error {
  const error = new Error(`${causeOf(cause)} (from the binding ${NETWORK})`, { cause })
  return /connection[_ ]refused/i.test(error.message) ? Object.assign(error, { code: 'ECONNREFUSED' }) : error
}
