import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { CALLER } from '../../../functions/http/rate-limit.ts'
import { elapsedMs } from './figure.ts'

/**
 * Sends the same request `count` times over `connections` kept-alive connections, one at a time on each. Returns the responses per second.
 * Throws if a status is not `expected`. It uses plain sockets, because Node's HTTP client needs more time than the measured servers.
 */
export function requestsPerSecond(
  url: string,
  { count, expected, connections, ...parts }: LoadOptions,
): Promise<number> {
  const request = requestOf(url, parts)
  return sendAll(url, { requests: Array.from({ length: count }, () => request), expected, connections })
}

/** Waits until a token's rate limit allows so many more requests. A benchmark is faster than that limit. */
export function waitForRateLimit(count: number): Promise<void> {
  return sleep((count / CALLER.perSecond) * 1_000)
}

/** Sends a PUT to each path, with a body of its own, like `sendAll`. */
export async function putAll(
  url: string,
  { paths, body, connections }: { paths: readonly string[]; body: (path: string) => string; connections: number },
): Promise<void> {
  const requests = paths.map((path) => requestOf(`${url}${path}`, { method: 'PUT', body: body(path) }))
  await sendAll(url, { requests, expected: 200, connections })
}

/** Sends each request once, over kept-alive connections, one at a time on each. Returns the responses per second. */
export async function sendAll(
  url: string,
  { requests, expected, connections }: { requests: readonly Buffer[]; expected: number; connections: number },
): Promise<number> {
  const sockets = await openSockets(url, connections)
  const unsent = requests.values()
  try {
    const ms = await elapsedMs(() => Promise.all(sockets.map((socket) => converse(socket, unsent, expected))))
    return (requests.length / ms) * 1_000
  } finally {
    for (const socket of sockets) socket.destroy()
  }
}

export interface RequestParts {
  /** @default GET */
  readonly method?: string
  readonly headers?: Readonly<Record<string, string>>
  /** JSON, unless the headers name another type. */
  readonly body?: string | Buffer
}

export interface LoadOptions extends RequestParts {
  readonly expected: number
  readonly count: number
  readonly connections: number
}

/** The bytes of an HTTP request. */
export function requestOf(url: string, { method = 'GET', headers, body }: RequestParts): Buffer {
  const { host, pathname, search } = new URL(url)
  const content = body && { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) }
  const lines = Object.entries({ host, ...content, ...headers }).map(([name, value]) => `${name}: ${value}\r\n`)
  const head = `${method} ${pathname}${search} HTTP/1.1\r\n${lines.join('')}\r\n`
  return Buffer.concat([Buffer.from(head), Buffer.from(body ?? '')])
}

function openSockets(url: string, connections: number): Promise<Socket[]> {
  const { hostname, port } = new URL(url)
  return Promise.all(
    Array.from({ length: connections }, async () => {
      const socket = connect({ host: hostname, port: Number(port), noDelay: true })
      await once(socket, 'connect')
      return socket
    }),
  )
}

/** Sends the next request when a response is complete, until there is none left. Several sockets may share the requests. */
function converse(socket: Socket, requests: Iterator<Buffer>, expected: number): Promise<void> {
  return new Promise((resolve, reject) => {
    // Only the start of a response is kept: to join the chunks of a long one would cost more than to serve it.
    let start: Buffer = Buffer.alloc(0)
    let received = 0
    let end: number | undefined
    const lost = () => reject(new Error('expected the connection to be kept, got it closed'))
    socket.on('error', reject).on('close', lost).on('data', read)

    function read(chunk: Buffer): void {
      if (end === undefined) start = received === 0 ? chunk : Buffer.concat([start, chunk])
      received += chunk.length
      end ??= respondEnd(start)
      if (end === undefined || received < end) return
      const status = start.toString('latin1', 9, 12)
      if (status !== String(expected)) return reject(new Error(`expected status ${expected}, got ${status}`))
      sendNext()
    }

    function sendNext(): void {
      received = 0
      end = undefined
      const { done, value } = requests.next()
      if (!done) return void socket.write(value)
      socket.off('error', reject).off('close', lost).off('data', read)
      resolve()
    }
    sendNext()
  })
}

/** The end of the response, known once its headers have arrived. */
function respondEnd(bytes: Buffer): number | undefined {
  const head = bytes.indexOf('\r\n\r\n')
  if (head < 0) return undefined
  const [, length = '0'] = /\r\ncontent-length: (\d+)/i.exec(bytes.toString('latin1', 0, head)) ?? []
  return head + 4 + Number(length)
}
