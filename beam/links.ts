// The connection table of a JavaScript node, the counterpart of `net_kernel`.
//
// Invariant: there is at most one connection per peer. If two nodes dial each other at once, the dial from the greater name wins, as in OTP, and
// callers on both sides get that connection. A new connection replaces an existing one only after the peer has proven the cookie.
import type { Socket } from 'node:net'
import { setTimeout } from 'node:timers/promises'
import { describeError, RollcallError } from '../core/common/error.ts'
import type { NodeName } from '../core/model/node-name.ts'
import { matches } from '../core/common/glob.ts'
import type { Log } from '../runtime/log.ts'
import { untilAborted } from '../runtime/with-timeout.ts'
import { createAcceptor, type Incoming } from './acceptor.ts'
import { type Connection, type ConnectionOptions, runConnection } from './connection.ts'
import { type DialOptions, dial } from './dial.ts'
import { accept, type Status } from './handshake.ts'
import { introductionOf, type Introduction } from './handshake-message.ts'
import type { LocalNode } from './channel.ts'
import { STEP_TIMEOUT_MS } from './socket.ts'
import { adoptTickTime } from './tick-time.ts'
import type { TlsFiles } from './tls.ts'
import { reasonFor } from './nodedown-reason.ts'

/** A connection has come up or ended. */
export interface ConnectionChange {
  readonly node: NodeName
  readonly up: boolean
  /** Why it has ended, as OTP's `nodedown_reason`, such as `connection_closed`. Absent if it has come up. */
  readonly reason?: string
}

/** How a member connects to its peers, and which peers it accepts. */
export interface LinksOptions extends Pick<ConnectionOptions, 'tickTimeMs' | 'maxFrameBytes'> {
  readonly self: LocalNode
  readonly cookie: string
  readonly epmd: { readonly port: number }
  /** The distribution port of every peer. If it is given, epmd is not queried. */
  readonly port?: number | undefined
  /** @default plain TCP */
  readonly tls?: TlsFiles | undefined
  /**
   * Name patterns of the nodes that may connect to this one. It does not restrict outgoing connections.
   * @default every node with the cookie
   */
  readonly allow?: readonly string[] | undefined
  readonly log: Log
  /**
   * Time limit in ms for each step of a connection setup.
   * @default 7000, as `net_setuptime`
   */
  readonly stepTimeoutMs?: number | undefined
  /** Called when a connection to a peer comes up or ends. */
  readonly onChange: (change: ConnectionChange) => void
}

/** How to connect to one peer. */
export interface LinkOptions {
  /** Where to dial the peer, if its name is not enough. Without a port, the epmd of this host is queried. */
  readonly address?: { readonly host: string; readonly port?: number } | undefined
  /** Ends the wait for the connection, but not the dial, because other callers may wait for it too. */
  readonly signal?: AbortSignal | undefined
}

/** The connections of a member: at most one for each peer, whichever side dialled. */
export interface Links {
  get(peer: NodeName): Connection | undefined
  list(): NodeName[]
  /**
   * Connects to a peer. If both nodes dial each other at the same time, one connection remains, and both sides get that one.
   * Rejects with the errors of `dial`.
   */
  connect(peer: NodeName, options?: LinkOptions): Promise<Connection>
  /** Does the handshake on an accepted socket. Never throws: if the handshake fails, only this socket is closed. */
  take(socket: Socket): void
  /** Ends all connections and dials, and refuses new ones until `stay` or the next `connect`. Otherwise peers would connect again at once. */
  leave(): void
  /** Accepts connections again after `leave`. */
  stay(): void
  /** Ends all connections, dials and handshakes permanently. */
  close(reason: RollcallError): void
}

interface Dial {
  readonly promise: Promise<Connection>
  /** Resolves the dial: a connection came up, whichever side dialled. */
  readonly arrive: (connection: Connection) => void
  readonly end: (reason: unknown) => void
  /** Whether this node has sent its name. Only then can the peer see that both nodes dial each other. */
  introduced: boolean
}

// The peer may have closed our dial in favour of its own, which may still be on its way.
const SIMULTANEOUS_DIAL_MS = 500
// Ends a dial when the peer's own dial was faster. All dials share it, because creating an error is expensive.
const SETTLED = new RollcallError('aborted', 'The dial was cancelled, because the peer is already connected.')

/** Creates the connections of a member. There are none at first. */
export function createLinks(options: LinksOptions): Links {
  const { self, log, onChange, tls, allow, stepTimeoutMs = STEP_TIMEOUT_MS } = options
  const up = new Map<NodeName, Connection>()
  const dials = new Map<NodeName, Dial>()
  const challenges = new Set<number>()
  const acceptor = createAcceptor({
    tls,
    stepTimeoutMs,
    handshake,
    onFailure: (error, from) => log.debug({ from, ...describeError(error) }, 'incoming connection failed'),
  })
  let closed: RollcallError | undefined
  let hasLeft = false

  function bringUp(connection: Connection): Connection {
    const { peer } = connection
    const before = up.get(peer)
    if (closed !== undefined || hasLeft) connection.close()
    if (connection.closed.aborted) throw connection.closed.reason
    up.set(peer, connection)
    if (before !== undefined) {
      log.info({ node: peer }, 'connection replaced: the peer has restarted or is running twice')
      before.close()
      onChange({ node: peer, up: false, reason: 'wait_pending' })
    }
    onChange({ node: peer, up: true })
    // A JavaScript peer cannot report its tick time. It replies to each tick, so any tick time works for it.
    adoptTickTime(connection).catch((error: unknown) => {
      log.debug({ node: peer, ...describeError(error) }, 'cannot read the tick time of the peer')
    })
    connection.onEnd((error) => {
      log.debug({ node: peer, ...describeError(error) }, 'connection ended')
      if (up.get(peer) !== connection) return
      up.delete(peer)
      onChange({ node: peer, up: false, reason: reasonFor(error) })
    })
    dials.get(peer)?.arrive(connection)
    return connection
  }

  function startDial(peer: NodeName, address: LinkOptions['address']): Dial {
    const ending = new AbortController()
    const dialOptions: DialOptions = {
      ...options,
      ...address,
      signal: ending.signal,
      stepTimeoutMs,
      challenges,
      onHandshake: () => (started.introduced = true),
    }
    const { promise: arrived, resolve: arrive } = Promise.withResolvers<Connection>()
    async function run(): Promise<Connection> {
      try {
        return await Promise.race([arrived, dialOut()])
      } finally {
        dials.delete(peer)
        ending.abort(SETTLED)
      }
    }
    async function dialOut(): Promise<Connection> {
      try {
        return bringUp(await dial(peer, dialOptions))
      } catch (error) {
        started.introduced = false
        // If the peer's own dial succeeds, it ends this wait.
        await setTimeout(waitAfter(error), undefined, { signal: ending.signal }).catch(() => undefined)
        throw error
      }
    }
    const promise = Promise.resolve().then(run)
    const started: Dial = { promise, arrive, end: (reason) => ending.abort(reason), introduced: false }
    dials.set(peer, started)
    return started
  }

  /** How long to wait for the peer's own dial after this one failed, in ms. The peer answers `nok` or only closes if it dials us itself. */
  function waitAfter(error: unknown): number {
    const { code } = describeError(error)
    if (code === 'handshake_nok') return stepTimeoutMs
    return code === 'handshake_closed' || code === 'cookie_rejected' ? SIMULTANEOUS_DIAL_MS : 0
  }

  /** The status for a peer that dials us. If both nodes dial, the dial of the greater name wins, as in OTP. */
  function statusFor({ name }: Introduction): Status {
    if (hasLeft || name === self.name) return 'not_allowed'
    if (allow !== undefined && !allow.some((pattern) => matches(pattern, name))) return 'not_allowed'
    if (up.has(name)) return 'alive'
    if (dials.get(name)?.introduced !== true) return 'ok'
    return name < self.name ? 'nok' : 'ok_simultaneous'
  }

  function admit({ name, creation }: Introduction, status: Status): boolean {
    if (closed !== undefined || hasLeft) return false
    if (dials.get(name)?.introduced === true && self.name > name) return false
    // Another connection may have come up during this handshake. Only a restarted peer, with a new creation, may replace it.
    return status === 'alive' || up.get(name)?.creation !== creation
  }

  async function handshake({ socket, reader, ...limits }: Incoming): Promise<void> {
    const { peer, replaced } = await accept(socket, reader, {
      ...limits,
      self: introductionOf(self),
      cookie: options.cookie,
      stepTimeoutMs,
      challenges,
      statusFor,
      admit,
    })
    const { name, flags, creation } = peer
    bringUp(runConnection(socket, reader, { ...options, peer: name, peerFlags: flags, creation, replaced }))
  }

  return {
    get: (peer) => up.get(peer),
    list: () => [...up.keys()],

    async connect(peer, { address, signal } = {}) {
      if (closed !== undefined) throw closed
      if (peer === self.name) throw new RollcallError('own_name', `${peer} cannot connect to itself.`)
      signal?.throwIfAborted()
      hasLeft = false
      const present = up.get(peer)
      if (present !== undefined) return present
      const { promise } = dials.get(peer) ?? startDial(peer, address)
      return await (signal === undefined ? promise : untilAborted(promise, signal))
    },

    take(socket) {
      if (closed === undefined) acceptor.take(socket)
      else socket.destroy()
    },

    leave() {
      hasLeft = true
      const reason = new RollcallError('aborted', `The dial was cancelled, because ${self.name} has left the cluster.`)
      for (const { end } of dials.values()) end(reason)
      // The last message is the leave notice.
      for (const connection of up.values()) connection.close({ lingers: true })
    },

    stay() {
      hasLeft = false
    },

    close(reason) {
      closed ??= reason
      for (const { end } of dials.values()) end(reason)
      acceptor.dropAll(reason)
      for (const connection of up.values()) connection.close({ lingers: true })
    },
  }
}
