// An epmd inside this process, for machines without Erlang. This file handles the sockets and their limits, and names.ts the requests.
import { once } from 'node:events'
import { createServer, isIP, type Server, type Socket } from 'node:net'
import { RollcallError } from '../../core/common/error.ts'
import { isLoopback } from '../../core/model/node-name.ts'
import type { Log } from '../../runtime/log.ts'
import { type Clock, systemClock } from '../../runtime/clock.ts'
import { emitEvent } from '../../runtime/emit-event.ts'
import { createEpmdNames, MAX_REQUEST_BYTES } from './names.ts'
import { causeOf } from '../socket.ts'

/** Where an epmd in this process listens. */
export interface ServeEpmdOptions {
  /** The port; 0 selects a free one. */
  readonly port: number
  /**
   * The IP addresses to listen on besides loopback, as in ERL_EPMD_ADDRESS.
   * @default every interface
   */
  readonly addresses?: readonly string[] | undefined
  readonly log: Log
  /** @default systemClock */
  readonly clock?: Clock
}

/** An epmd in this process. */
export interface EpmdServer {
  readonly port: number
  /** Stops the epmd and closes all its connections. So the registered nodes notice it. */
  close(): Promise<void>
}

// epmd itself waits 60 s for a request. 10 s are enough: clients send it at once, and OTP's client waits 10 s for the reply.
const REQUEST_TIMEOUT_MS = 10_000
// More nodes than start at the same time on one machine. They take a few MB at most.
const MAX_WAITING = 1_024
// As long as the kernel allows, as in epmd.
const BACKLOG = 4_096
// The errors on a machine without IPv6 or without IPv4.
const MISSING_FAMILY = new Set<unknown>(['EAFNOSUPPORT', 'EADDRNOTAVAIL', 'EPROTONOSUPPORT'])

/**
 * Serves an epmd in this process. It must be able to listen on the first address; if another address fails, it only logs a warning.
 * Rejects with `epmd_taken` if another process listens on the port, else with `epmd_bind`.
 */
export async function serveEpmd({ port, addresses, log, clock = systemClock }: ServeEpmdOptions): Promise<EpmdServer> {
  const invalid = addresses?.find((address) => isIP(address) === 0)
  if (invalid !== undefined) throw failure(invalid, port, new Error('not an IP address'))
  const names = createEpmdNames(log)
  const servers: Server[] = []
  const sockets = new Set<Socket>()
  // The connections without a registered name, the oldest first.
  const waiting = new Set<Socket>()

  function accept(socket: Socket): void {
    const settled = new AbortController()
    let received = Buffer.alloc(0)
    let release = () => {}

    function drop(): void {
      waiting.delete(socket)
      socket.destroy()
    }

    function read(chunk: Buffer): void {
      received = Buffer.concat([received, chunk])
      if (received.length < 2) return
      const length = received.readUInt16BE(0)
      // A client of epmd sends one request and nothing after it. Any other connection is closed, and its name is unregistered.
      if (length === 0 || length > MAX_REQUEST_BYTES || received.length > 2 + length) return drop()
      if (received.length < 2 + length) return
      const isLocal = isLoopback((socket.remoteAddress ?? '').replace(/^::ffff:/, ''))
      const handled = names.handle(received.subarray(2), { isLocal, epmdPort: socket.localPort ?? port })
      if (handled === undefined) return drop()
      if (handled.release !== undefined) {
        release = handled.release
        waiting.delete(socket)
        settled.abort()
      }
      if (handled.release !== undefined || handled.stays) socket.write(handled.reply)
      else socket.end(handled.reply)
    }

    sockets.add(socket)
    waiting.add(socket)
    const [oldest] = waiting
    if (oldest !== undefined && waiting.size > MAX_WAITING) {
      waiting.delete(oldest)
      oldest.destroy()
    }
    socket.on('data', read)
    // After an error the socket emits `close`, which does the rest.
    socket.on('error', () => undefined)
    socket.once('close', () => {
      sockets.delete(socket)
      waiting.delete(socket)
      settled.abort()
      release()
    })
    void clock.sleep(REQUEST_TIMEOUT_MS, settled.signal).then(() => settled.signal.aborted || drop())
  }

  const implied = addresses === undefined ? ['0.0.0.0', '::'] : ['127.0.0.1', '::1']
  let bound = port
  for (const host of new Set([...implied, ...(addresses ?? [])])) {
    // Without ipv6Only, `::` would occupy the IPv4 port too. Without exclusive, the workers of node:cluster would share the port.
    const options = { host, port: bound, ipv6Only: true, exclusive: true, backlog: BACKLOG }
    try {
      const server = createServer({ noDelay: true }, accept)
      server.listen(options)
      await once(server, 'listening')
      // For example, there is no free file descriptor. The next connection may succeed.
      server.on('error', (error) =>
        emitEvent(log, { type: 'accept_failed', port: bound }, `epmd cannot accept a connection: ${error.message}`),
      )
      servers.push(server)
      const address = server.address()
      if (typeof address === 'object' && address !== null) bound = address.port
    } catch (cause) {
      const { code } = cause as { code?: unknown }
      const isMissing = implied.includes(host) && MISSING_FAMILY.has(code)
      if (servers.length === 0 && !isMissing) throw failure(host, port, cause)
      const note = { address: host, port: bound, error: causeOf(cause) }
      if (isMissing) log.debug(note, 'epmd skipped an unavailable address')
      else emitEvent(log, { type: 'epmd_limited', ...note }, `epmd cannot listen on ${host}: ${note.error}`)
    }
  }
  if (servers.length === 0) throw failure(implied.join(' and '), port, new Error('neither IPv4 nor IPv6 is available'))

  return {
    port: bound,
    async close() {
      const open = servers.filter((server) => server.listening)
      for (const server of open) server.close()
      for (const socket of sockets) socket.destroy()
      await Promise.all(open.map((server) => once(server, 'close')))
    },
  }
}

function failure(host: string, port: number, cause: unknown): RollcallError {
  const isTaken = (cause as { code?: unknown }).code === 'EADDRINUSE'
  const hint = isTaken
    ? 'Another epmd or program is using the port.'
    : 'Check that this process may use the port, and that this machine has the address.'
  const message = `Cannot serve epmd on port ${port} of ${host} (${causeOf(cause)}). ${hint}`
  return new RollcallError(isTaken ? 'epmd_taken' : 'epmd_bind', message, { cause })
}
