// Opens an outgoing connection in the same steps as `net_kernel`: look up the port in epmd, connect over TCP or TLS, and do the handshake. Each step
// has its own timeout and its own error code, so a failed dial says where it stopped.
import type { Duplex } from 'node:stream'
import { RollcallError } from '../core/common/error.ts'
import { factOf } from '../core/common/excerpt.ts'
import { traitsOf } from '../core/model/dial-errors.ts'
import { basenameOf, hostOf, type NodeName } from '../core/model/node-name.ts'
import { type Connection, type ConnectionOptions, runConnection } from './connection.ts'
import { lookUpPort } from './epmd/client.ts'
import { type HandshakeOptions, type IdentifyOptions, identify, initiate } from './handshake.ts'
import { type Introduction, introductionOf } from './handshake-message.ts'
import { type Endpoint, openTcp, type SocketSeam } from './open-socket.ts'
import { causeOf, createFrameReader, established, isUnresolved, RESOLUTION_ADVICE, STEP_TIMEOUT_MS } from './socket.ts'
import type { TlsFiles } from './tls.ts'
import { certificateRefused } from './tls-refusal.ts'

/** How to reach a peer, and what this node presents to it. */
export interface DialOptions extends Pick<ConnectionOptions, 'self' | 'tickTimeMs' | 'maxFrameBytes'>, SocketSeam {
  readonly cookie: string
  /**
   * The epmd that knows the peer's port.
   * @default the peer's host, port 4369
   */
  readonly epmd?: { readonly host?: string | undefined; readonly port?: number | undefined } | undefined
  /**
   * The address to connect to.
   * @default the host in the peer's name
   */
  readonly host?: string | undefined
  /**
   * The peer's distribution port. If it is given, epmd is not queried.
   * @default the port that the peer's epmd reports
   */
  readonly port?: number | undefined
  /**
   * Connects over TLS only, as `-proto_dist inet_tls`. The peer's certificate must contain its host.
   * @default plain TCP
   */
  readonly tls?: TlsFiles | undefined
  /** The open challenges of this node, if it also accepts connections. See `HandshakeOptions`. */
  readonly challenges?: Set<number> | undefined
  /**
   * Whether to replace a connection that the peer already has under this node's name. If not, the dial fails with `name_in_use`.
   * @default true
   */
  readonly replaces?: boolean | undefined
  /** Ends the dial with the signal's reason. */
  readonly signal?: AbortSignal | undefined
  /** Called just before this node sends its name to the peer, over this socket. */
  readonly onHandshake?: (socket: Duplex) => void
  /**
   * Time limit in ms for the epmd query, for the connection and for each step of the handshake.
   * @default 7000, as `net_setuptime`
   */
  readonly stepTimeoutMs?: number
}

type TransportOptions = Pick<DialOptions, 'tls' | 'signal' | 'stepTimeoutMs' | 'openSocket'>

/**
 * Connects to `peer`: queries its epmd unless the port is given, opens TCP or TLS, and does the handshake. Rejects with the
 * signal's reason, an error of `lookUpPort` or `initiate`, `port_unreachable`, `tls_failed` or `tls_file`. No socket stays open then.
 */
export async function dial(peer: NodeName, options: DialOptions): Promise<Connection> {
  const { signal, stepTimeoutMs = STEP_TIMEOUT_MS, epmd, openSocket, host = hostOf(peer) } = options
  const port =
    options.port ??
    (await lookUpPort(basenameOf(peer), {
      host: epmd?.host ?? host,
      port: epmd?.port,
      signal,
      timeoutMs: stepTimeoutMs,
      openSocket,
    }))
  const socket = await connectTo({ host, port }, { peer, certifiedHost: hostOf(peer) }, options).catch(
    (error: unknown) => {
      throw options.port === undefined ? markRegistered(error) : error
    },
  )
  const reader = createFrameReader(socket)
  try {
    options.onHandshake?.(socket)
    const { peer: remote, replaced } = await initiate(socket, reader, handshakeWith(peer, options))
    return runConnection(socket, reader, {
      ...options,
      peer,
      peerFlags: remote.flags,
      creation: remote.creation,
      replaced,
    })
  } catch (error) {
    socket.destroy()
    const isOtherNode = error instanceof RollcallError && traitsOf(error.code).cause === 'other_node'
    // With the port, the caller can ask again who answers there.
    throw isOtherNode ? Object.assign(error, { answeredOn: port }) : error
  }
}

/**
 * Asks the node that listens on a port who it is. With TLS its certificate must be signed by the CA, but may be for any host, because its name is
 * not known yet. Rejects with `port_unreachable`, `tls_failed`, `tls_file`, or an error of `identify`.
 */
export async function identifyAt(
  endpoint: Endpoint,
  options: Pick<DialOptions, 'self' | 'tls' | 'openSocket' | 'replaces'> &
    Omit<IdentifyOptions, 'self' | 'headerBytes'>,
): Promise<Introduction> {
  const peer = `the node at ${endpoint.host}`
  const socket = await connectTo(endpoint, { peer }, options)
  try {
    return await identify(socket, createFrameReader(socket), handshakeWith(peer, options))
  } finally {
    socket.destroy()
  }
}

/** Builds the handshake's options from the caller's. */
function handshakeWith<Options extends Pick<DialOptions, 'self' | 'tls'>>(
  peer: string,
  options: Options,
): Omit<Options, 'self'> & Pick<HandshakeOptions, 'self' | 'headerBytes'> & { peer: string } {
  return { ...options, peer, self: introductionOf(options.self), headerBytes: options.tls === undefined ? 2 : 4 }
}

/** Opens TCP, and TLS over it if the options have `tls`. The peer's certificate must contain `certifiedHost`, if one is given. */
async function connectTo(
  endpoint: Endpoint,
  { peer, certifiedHost }: { peer: string; certifiedHost?: string },
  { tls, signal, stepTimeoutMs: timeoutMs = STEP_TIMEOUT_MS, openSocket = openTcp }: TransportOptions,
): Promise<Duplex> {
  const { port } = endpoint
  // Loading node:tls takes a tenth of an agent's start, so it is loaded only when needed. It must be loaded before the socket exists:
  // the socket has no error listener yet, and an error during the import would end the process.
  const secure = tls && { files: tls, start: (await import('./tls.ts')).startTls }
  const tcp = await openSocket(endpoint, { signal, timeoutMs, failure: (cause) => portUnreachable(peer, port, cause) })
  if (secure === undefined) return tcp
  const socket = await secure.start(tcp, certifiedHost, secure.files)
  const untrusted = (cause: unknown) => certificateRefused(peer, cause) ?? failure('tls_failed', peer, port, cause)
  await established(socket, 'secureConnect', { signal, timeoutMs, failure: untrusted })
  return socket
}

/** The error for a peer whose distribution port cannot be reached. */
export function portUnreachable(peer: NodeName, port: number, cause: unknown): RollcallError {
  return failure('port_unreachable', peer, port, cause)
}

/**
 * Notes in a `port_unreachable` error that the peer's epmd lists it. The peer is running then, which a closed or silent port alone does not show.
 * Returns any other error unchanged.
 */
export function markRegistered(error: unknown): unknown {
  if (!(error instanceof RollcallError) || error.code !== 'port_unreachable') return error
  // epmd listens on both IP versions, and a node on only one.
  const { code, address } = (error.cause ?? {}) as { code?: string; address?: string }
  const mayLackIPv6 = code === 'ECONNREFUSED' && address?.includes(':')
  const problem = mayLackIPv6 ? `${factOf(error.message)}, so it may lack -proto_dist inet6_tcp.` : error.message
  const message = `${problem} Its epmd lists it, so it is running.`
  return Object.assign(new RollcallError('port_unreachable', message, { cause: error.cause }), { isRegistered: true })
}

function failure(code: 'port_unreachable' | 'tls_failed', peer: NodeName, port: number, cause: unknown): RollcallError {
  const where = `${peer} on port ${port} (${causeOf(cause)})`
  const advice = isUnresolved(cause)
    ? RESOLUTION_ADVICE
    : 'Check that the node listens there and that the firewall allows the connection.'
  const message =
    code === 'tls_failed'
      ? `Cannot establish TLS with ${where}. Check that it uses TLS, and that its certificate is signed by the configured ca and contains the host.`
      : `Cannot reach ${where}. ${advice}`
  return new RollcallError(code, message, { cause })
}
