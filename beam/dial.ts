import { connect as connectTcp, type Socket } from 'node:net'
import { RollcallError } from '../core/common/error.ts'
import { basenameOf, hostOf, type NodeName } from '../core/model/node-name.ts'
import { type Connection, type ConnectionOptions, runConnection } from './connection.ts'
import { lookUpPort } from './epmd/client.ts'
import { type IdentifyOptions, identify, initiate } from './handshake.ts'
import { flagsOf, type Introduction } from './handshake-message.ts'
import { causeOf, createFrameReader, established, STEP_TIMEOUT_MS } from './socket.ts'
import type { TlsFiles } from './tls.ts'
import { certificateRefused } from './tls-refusal.ts'

/** How to reach a peer, and what this node presents to it. */
export interface DialOptions extends Pick<ConnectionOptions, 'self' | 'tickTimeMs' | 'maxFrameBytes'> {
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
  readonly signal?: AbortSignal
  /** Called just before this node sends its name to the peer, over this socket. */
  readonly onHandshake?: (socket: Socket) => void
  /**
   * Time limit in ms for the epmd query, for the connection and for each step of the handshake.
   * @default 7000, as `net_setuptime`
   */
  readonly stepTimeoutMs?: number
}

/**
 * Connects to `peer`: queries its epmd unless the port is given, opens TCP or TLS, and does the handshake. Rejects with the
 * signal's reason, an error of `lookUpPort` or `initiate`, `port_unreachable`, `tls_failed` or `tls_file`. No socket stays open then.
 */
export async function dial(peer: NodeName, options: DialOptions): Promise<Connection> {
  const { self, cookie, signal, stepTimeoutMs = STEP_TIMEOUT_MS, tls, host = hostOf(peer) } = options
  const wait = { ...(signal && { signal }), timeoutMs: stepTimeoutMs }
  const port =
    options.port ??
    (await lookUpPort(basenameOf(peer), {
      host: options.epmd?.host ?? host,
      ...(options.epmd?.port !== undefined && { port: options.epmd.port }),
      ...wait,
    }))
  const socket = await openSocket({ host, port }, { peer, tls, certifiedHost: hostOf(peer), wait })
  const reader = createFrameReader(socket)
  try {
    options.onHandshake?.(socket)
    const { peer: remote, replaced } = await initiate(socket, reader, {
      self: { flags: flagsOf(self), creation: self.creation, name: self.name },
      peer,
      cookie,
      headerBytes: tls === undefined ? 2 : 4,
      stepTimeoutMs,
      challenges: options.challenges,
      replaces: options.replaces,
      ...(signal && { signal }),
    })
    return runConnection(socket, reader, { ...options, peer, creation: remote.creation, replaced })
  } catch (error) {
    socket.destroy()
    throw error
  }
}

/** Where a node listens. */
export interface Endpoint {
  readonly host: string
  readonly port: number
}

/**
 * Asks the node that listens on a port who it is. With TLS its certificate must be signed by the CA, but may be for any host, because its name is
 * not known yet. Rejects with `port_unreachable`, `tls_failed`, `tls_file`, or an error of `identify`.
 */
export async function identifyAt(
  endpoint: Endpoint,
  options: Pick<DialOptions, 'self' | 'tls'> & Omit<IdentifyOptions, 'self' | 'headerBytes'>,
): Promise<Introduction> {
  const { self, tls, signal, stepTimeoutMs = STEP_TIMEOUT_MS } = options
  const peer = `the node at ${endpoint.host}`
  const socket = await openSocket(endpoint, {
    peer,
    tls,
    wait: { ...(signal && { signal }), timeoutMs: stepTimeoutMs },
  })
  try {
    return await identify(socket, createFrameReader(socket), {
      ...options,
      self: { flags: flagsOf(self), creation: self.creation, name: self.name },
      peer,
      headerBytes: tls === undefined ? 2 : 4,
    })
  } finally {
    socket.destroy()
  }
}

interface SocketOptions {
  readonly peer: string
  readonly tls: TlsFiles | undefined
  /** The host that the peer's certificate must contain. */
  readonly certifiedHost?: string
  readonly wait: { readonly signal?: AbortSignal; readonly timeoutMs: number }
}

async function openSocket(
  { host, port }: Endpoint,
  { peer, tls, certifiedHost, wait }: SocketOptions,
): Promise<Socket> {
  // Loading node:tls takes a tenth of an agent's start, so it is loaded only when needed. It must be loaded before the socket exists:
  // the socket has no error listener yet, and an error during the import would end the process.
  const secure = tls && { files: tls, start: (await import('./tls.ts')).startTls }
  const tcp = connectTcp({ host, port, noDelay: true })
  await established(tcp, 'connect', { ...wait, failure: (cause) => portUnreachable(peer, port, cause) })
  if (secure === undefined) return tcp
  const socket = await secure.start(tcp, certifiedHost, secure.files)
  const untrusted = (cause: unknown) => certificateRefused(peer, cause) ?? failure('tls_failed', peer, port, cause)
  await established(socket, 'secureConnect', { ...wait, failure: untrusted })
  return socket
}

/** The error for a port of a peer that does not answer. */
export function portUnreachable(peer: NodeName, port: number, cause: unknown): RollcallError {
  return failure('port_unreachable', peer, port, cause)
}

function failure(code: 'port_unreachable' | 'tls_failed', peer: NodeName, port: number, cause: unknown): RollcallError {
  const check =
    code === 'tls_failed'
      ? 'does it use TLS, is its certificate signed by the configured ca, and does the certificate contain the host?'
      : 'does the node listen there, and does a firewall allow the connection?'
  const message = `[beam] expected ${peer} to answer on port ${port}, got ${causeOf(cause)}: ${check}`
  return new RollcallError(code, message, { cause })
}
