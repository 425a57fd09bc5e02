// The client side of the epmd protocol. epmd, Erlang's port mapper, runs on each machine and maps the part of a node name before the `@` to the node's
// distribution port. Each request uses a new connection, and a registration lasts as long as its connection stays open.
import { addAbortSignal, type Duplex } from 'node:stream'
import { RollcallError } from '../../core/common/error.ts'
import { excerpt, listNames } from '../../core/common/excerpt.ts'
import { withTimeout } from '../../runtime/with-timeout.ts'
import { openTcp, type SocketSeam } from '../open-socket.ts'
import { causeOf, isUnresolved, RESOLUTION_ADVICE, STEP_TIMEOUT_MS, timedOut } from '../socket.ts'

/** The default port of epmd, registered with IANA. */
export const EPMD_PORT = 4369

/** Returns the port of epmd in ERL_EPMD_PORT, as `erl` reads it, else 4369. Throws `config` if the variable holds no port. */
export function epmdPortIn(env: Readonly<Record<string, string | undefined>>): number {
  const written = env['ERL_EPMD_PORT']
  if (!written) return EPMD_PORT
  const port = Number(written)
  if (Number.isInteger(port) && port > 0) return requirePort(port)
  throw new RollcallError('config', `ERL_EPMD_PORT: expected a port number, got ${excerpt(written)}`)
}

function requirePort(port: number): number {
  if (port <= 65_535) return port
  throw new RollcallError('config', `The epmd port ${port} is above 65535. Check ERL_EPMD_PORT.`)
}

/** Where an epmd listens, and how long to wait for it. */
export interface EpmdOptions extends SocketSeam {
  host: string
  /** @default 4369 */
  port?: number | undefined
  /**
   * Connects only to the host's addresses of this IP version.
   * @default both
   */
  family?: 4 | 6
  /** Ends the call with the signal's reason. */
  signal?: AbortSignal | undefined
  /**
   * Time limit in ms for the connection, and again for the reply.
   * @default 7000
   */
  timeoutMs?: number
}

// The first byte of each request and reply: https://www.erlang.org/doc/apps/erts/erl_dist_protocol.html
/** Request: register a node. */
export const ALIVE2_REQ = 120
/** Reply to a registration, with a creation of 16 bits. */
export const ALIVE2_RESP = 121
/** Reply to the registration of a node with version 6 of the distribution protocol. The creation has 32 bits. */
export const ALIVE2_X_RESP = 118
/** Request: the port of a node. */
export const PORT_PLEASE2_REQ = 122
/** Reply with the port of a node. */
export const PORT2_RESP = 119
/** Request: all registered names. */
export const NAMES_REQ = 110

// The versions of the distribution protocol. This node uses 6; it registers 5 as the lowest, as OTP 25 to 29 do.
const HIGHEST_VERSION = 6
const LOWEST_VERSION = 5
const VISIBLE_NODE = 77
const HIDDEN_NODE = 72
// OTP registers this value for IPv6 and TLS too.
const TCP_IPV4 = 0
// The format allows a name and extra data of 64 KiB each. Real replies have about 20 bytes.
const MAX_PORT_REPLY_BYTES = 1_024
// Enough for about 10,000 names.
const MAX_NAMES_REPLY_BYTES = 1_048_576
const NEWLINE = 10

/**
 * Queries the distribution port of a node. `basename` is the part of its name before the `@`. Rejects with `epmd_unreachable`,
 * `not_registered` or `epmd_garbled`.
 */
export async function lookUpPort(basename: string, options: EpmdOptions): Promise<number> {
  const reply = await query(PORT_PLEASE2_REQ, basename, options, MAX_PORT_REPLY_BYTES)
  if (reply.length < 2 || reply[0] !== PORT2_RESP) throw garbled(options, 'a port reply', reply)
  if (reply[1] !== 0) {
    // The other names show whether the node may run under one of them. The error is the same if this query fails.
    const known = await registeredNames(options).catch(() => undefined)
    options.signal?.throwIfAborted()
    const names = known?.length === 0 ? 'none' : known && listNames(known.map(({ name }) => name).toSorted())
    const others = names === undefined ? '' : ` (registered: ${names})`
    const error = new RollcallError(
      'not_registered',
      `Node "${basename}" is not registered with epmd at ${at(options)}${others}. Check that it is running and that it uses this epmd.`,
    )
    throw Object.defineProperty(error, 'epmdNames', { value: known?.map(({ name }) => name) ?? 'unknown' })
  }
  if (reply.length < 4) throw garbled(options, 'a port', reply)
  return reply.readUInt16BE(2)
}

/** Queries all names that are registered in an epmd, with their ports. Rejects with `epmd_unreachable` or `epmd_garbled`. */
export async function registeredNames(options: EpmdOptions): Promise<{ name: string; port: number }[]> {
  const reply = await query(NAMES_REQ, '', options, MAX_NAMES_REPLY_BYTES)
  // The reply has no length: it ends with the connection. A truncated reply must not count as a shorter list of names.
  const isWhole = reply.length === 4 || (reply.length > 4 && reply.at(-1) === NEWLINE)
  if (!isWhole) throw garbled(options, 'one name per line', reply)
  const lines = reply.toString('latin1', 4).split('\n').slice(0, -1)
  return lines.map((line) => {
    const [, name, port] = /^name (.+) at port (\d+)$/.exec(line) ?? []
    if (name === undefined) throw garbled(options, 'one name per line', reply)
    return { name, port: Number(port) }
  })
}

/** The data that a node registers in epmd. */
export interface Announcement {
  readonly basename: string
  /** The node's distribution port. */
  readonly port: number
  readonly hidden: boolean
}

/**
 * Registers a node. The registration lasts as long as the returned socket is open; the caller must not write to it. Rejects with
 * `name_taken`, `epmd_unreachable`, `epmd_closed` or `epmd_garbled`. No socket stays open then.
 */
export async function announce({ basename, port, hidden }: Announcement, options: EpmdOptions): Promise<Duplex> {
  const { signal, timeoutMs = STEP_TIMEOUT_MS } = options
  const name = Buffer.from(basename, 'latin1')
  const request = Buffer.alloc(15 + name.length)
  request.writeUInt16BE(13 + name.length)
  request.set([ALIVE2_REQ], 2)
  request.writeUInt16BE(port, 3)
  request.set([hidden ? HIDDEN_NODE : VISIBLE_NODE, TCP_IPV4, 0, HIGHEST_VERSION, 0, LOWEST_VERSION], 5)
  request.writeUInt16BE(name.length, 11)
  request.set(name, 13)

  const socket = await open(options)
  await withTimeout({ ms: timeoutMs, signal }, async (limit) => {
    // addAbortSignal would stay in force after the registration, and end it later.
    const giveUp = () => socket.destroy(limit.reason)
    limit.addEventListener('abort', giveUp)
    let reply = Buffer.alloc(0)
    try {
      socket.write(request)
      for await (const chunk of socket.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
        reply = Buffer.concat([reply, chunk])
        // The creation in the following bytes is ignored. OTP too uses only that of its first registration.
        if (reply.length >= 2) break
      }
      if (reply.length === 0) throw closedWithoutReply(options)
      if ((reply[0] !== ALIVE2_X_RESP && reply[0] !== ALIVE2_RESP) || reply.length < 2) {
        throw garbled(options, 'a registration reply', reply)
      }
      if (reply[1] !== 0) throw taken(basename, options)
    } catch (error) {
      socket.destroy()
      signal?.throwIfAborted()
      if (error instanceof RollcallError) throw error
      throw limit.aborted ? unreachable(options, timedOut(timeoutMs)) : closedWithoutReply(options, error)
    } finally {
      limit.removeEventListener('abort', giveUp)
    }
  })
  // Unread data would hide the end of the connection.
  return socket.resume()
}

/** Sends a request and resolves with the reply. epmd closes the connection after each reply. */
async function query(request: number, body: string, options: EpmdOptions, maxBytes: number): Promise<Buffer> {
  const { signal, timeoutMs = STEP_TIMEOUT_MS } = options
  const socket = await open(options)
  const head = Buffer.from([0, 0, request])
  head.writeUInt16BE(1 + body.length)
  const chunks: Buffer[] = []
  let size = 0
  await withTimeout({ ms: timeoutMs, signal }, async (limit) => {
    addAbortSignal(limit, socket)
    try {
      socket.write(Buffer.concat([head, Buffer.from(body, 'latin1')]))
      for await (const chunk of socket as AsyncIterable<Buffer>) {
        size += chunk.length
        if (size > maxBytes) throw garbled(options, `at most ${maxBytes} bytes`, chunk)
        chunks.push(chunk)
      }
    } catch (error) {
      signal?.throwIfAborted()
      if (error instanceof RollcallError) throw error
      throw unreachable(options, limit.aborted ? timedOut(timeoutMs) : error)
    } finally {
      socket.destroy()
    }
  })
  return Buffer.concat(chunks)
}

function open(options: EpmdOptions): Promise<Duplex> {
  const { host, port = EPMD_PORT, family, signal, timeoutMs = STEP_TIMEOUT_MS, openSocket = openTcp } = options
  const failure = (cause: unknown) => unreachable(options, cause)
  return openSocket({ host, port: requirePort(port), family }, { signal, timeoutMs, failure })
}

function at({ host, port = EPMD_PORT }: EpmdOptions): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

function unreachable(options: EpmdOptions, cause: unknown): RollcallError {
  const { port = EPMD_PORT } = options
  // Node's message is `connect ECONNREFUSED 10.0.0.5:4369`. Keep the address only if it differs, as it does for a host name.
  const reason = causeOf(cause).replace(/^connect (\w+) (\S+)$/, (all, code: string, address: string) =>
    address === `${options.host}:${port}` ? code : all,
  )
  const message = isUnresolved(cause)
    ? `Cannot resolve the host ${options.host} (${reason}). ${RESOLUTION_ADVICE}`
    : `Cannot reach epmd at ${at(options)} (${reason}). Check that the node is running and that TCP ${port} is open.`
  return new RollcallError('epmd_unreachable', message, { cause })
}

function closedWithoutReply(options: EpmdOptions, cause?: unknown): RollcallError {
  const reason = cause === undefined ? '' : ` (${causeOf(cause)})`
  return new RollcallError(
    'epmd_closed',
    `epmd at ${at(options)} closed the connection without a reply${reason}. It accepts registrations only from its own machine, so check that it runs on this one.`,
    { cause },
  )
}

function taken(basename: string, options: EpmdOptions): RollcallError {
  return new RollcallError(
    'name_taken',
    `The name "${basename}" is already registered with epmd at ${at(options)}. Stop the node that uses it on this machine, or give this node another name.`,
  )
}

function garbled(options: EpmdOptions, expected: string, got: Buffer): RollcallError {
  const bytes = got.subarray(0, 16).toString('hex') || 'nothing'
  const mesh = got.length === 0 ? ' If nothing does, a service mesh may accept each connection and close it.' : ''
  return new RollcallError(
    'epmd_garbled',
    `Invalid reply from epmd at ${at(options)}: expected ${expected}, got ${bytes}. Check that epmd listens there.${mesh}`,
  )
}
