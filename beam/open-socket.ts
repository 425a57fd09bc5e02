// The one place where this node opens an outgoing connection, to epmd or to a peer. The rest of the protocol needs only a stream of bytes, so a
// host without `node:net` access to the nodes passes its own `OpenSocket`.
import { connect } from 'node:net'
import type { Duplex } from 'node:stream'
import type { HostPort } from '../core/common/host-port.ts'
import { established, type SocketWait } from './socket.ts'

/** Where a node or an epmd listens. */
export interface Endpoint extends Readonly<HostPort> {
  /** Connects only to the host's addresses of this IP version. @default both */
  readonly family?: 4 | 6 | undefined
}

/**
 * Opens a TCP connection. Rejects with `wait.failure(cause)` or with the signal's reason, and no socket stays open then. If the host refused the
 * connection, the cause has the code `ECONNREFUSED`.
 */
export type OpenSocket = (endpoint: Endpoint, wait: SocketWait) => Promise<Duplex>

/** The option of everything that opens connections. */
export interface SocketSeam {
  /** @default {@link openTcp} */
  readonly openSocket?: OpenSocket | undefined
}

/** Opens a connection with `node:net`. */
export async function openTcp(endpoint: Endpoint, wait: SocketWait): Promise<Duplex> {
  const socket = connect({ ...endpoint, noDelay: true })
  await established(socket, 'connect', wait)
  return socket
}
