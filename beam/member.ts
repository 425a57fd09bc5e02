// A JavaScript node (`mode: member` in the config): this process as a full peer of an Erlang cluster. `startMember` combines a listener, an epmd
// registration, the connection table (links.ts) and the local processes (node.ts).
import { once } from 'node:events'
import { createServer, isIP, isIPv6, type Server } from 'node:net'
import { describeError, RollcallError } from '../core/common/error.ts'
import { basenameOf, hostOf, type NodeName } from '../core/model/node-name.ts'
import { guardLog, requireClock } from '../runtime/guards.ts'
import type { Log } from '../runtime/log.ts'
import type { Clock } from '../runtime/clock.ts'
import { emitEvent } from '../runtime/emit-event.ts'
import type { CallOptions } from './request.ts'
import type { ConnectionOptions } from './connection.ts'
import { epmdPortIn } from './epmd/client.ts'
import { decode, encode } from './etf/codec.ts'
import { atom, isAtom, type Pid, type Term, tuple } from './etf/term.ts'
import type { ExposedFunction, Modules } from './rpc-server.ts'
import { callServer, type Handler, monitor, sendTo, serve, type Target } from './gen.ts'
import { flagsOf } from './handshake-message.ts'
import { askCreation } from './creation.ts'
import { type ConnectionChange, createLinks, type LinkOptions, type Links } from './links.ts'
import { createNode } from './node.ts'
import { type Channel, type LocalNode, type Mailbox } from './channel.ts'
import { type EpmdRegistration, register } from './epmd/registration.ts'
import { call } from './rpc.ts'
import { causeOf } from './socket.ts'
import type { TlsFiles } from './tls.ts'

export type { CallOptions, ExposedFunction, Handler, LinkOptions, Modules, Target, TlsFiles }

/** How to start a node in this process. Only `name` and `cookie` are required. */
export interface MemberOptions extends Pick<ConnectionOptions, 'tickTimeMs' | 'maxFrameBytes'> {
  /** The node's name, `basename@host`. Other nodes connect to this host. */
  readonly name: NodeName
  readonly cookie: string
  /**
   * Whether other nodes leave this node out of `nodes()`. This node does not implement `global`, so as a visible node it makes
   * `global:sync()` hang on the others.
   * @default true
   */
  readonly hidden?: boolean | undefined
  /**
   * The IP address to listen on.
   * @default the host in `name` if it is an IP address, else every interface
   */
  readonly listen?: string | undefined
  /**
   * The distribution port of this node and of every peer. If it is given, epmd is not used, as with OTP's `-erl_epmd_port`.
   * @default a free port, which epmd reports to the peers
   */
  readonly port?: number | undefined
  /**
   * The epmd of this machine. If none runs, this process serves one, on `addresses` and loopback.
   * @default `host`: loopback; `port`: ERL_EPMD_PORT, else 4369; `addresses`: ERL_EPMD_ADDRESS, else every interface
   */
  readonly epmd?: {
    readonly host?: string | undefined
    readonly port?: number | undefined
    readonly addresses?: readonly string[] | undefined
  }
  /**
   * Name patterns of the nodes that may connect to this one. It does not restrict outgoing connections.
   * @default every node with the cookie
   */
  readonly allow?: readonly string[] | undefined
  /**
   * Uses TLS for all connections, as `-proto_dist inet_tls`. Both sides present a certificate of the CA. The certificate of the
   * node that is dialled must contain its host.
   * @default plain TCP
   */
  readonly tls?: TlsFiles | undefined
  /** @default no log */
  readonly log?: Log | undefined
  /**
   * The environment with the ERL_EPMD variables.
   * @default `process.env`
   */
  readonly env?: Readonly<Record<string, string | undefined>> | undefined
  /** @default the system's clock */
  readonly clock?: Clock | undefined
  /**
   * Time limit in ms for each step of a connection setup.
   * @default 7000, as `net_setuptime`
   */
  readonly stepTimeoutMs?: number | undefined
}

/**
 * This process as a node of the cluster. In terms, a list is an array, a binary a `Uint8Array`, an integer a `number` or `bigint`;
 * `atom`, `tuple`, `binary` and `charlist` create the others. Sending to a node connects to it first if necessary.
 */
export interface MemberNode {
  readonly name: NodeName
  /** The distribution port. */
  readonly port: number
  /** The number that differs at each start of a node, as `erlang:system_info(creation)`. */
  readonly creation: number
  /** Whether this process currently serves the epmd of this machine. */
  readonly servesEpmd: boolean
  /** The nodes that this node is connected to. */
  nodes(): NodeName[]
  /** Connects to a node; does nothing if it is connected already. Rejects with the reason why there is no connection. */
  connect(node: NodeName, options?: LinkOptions): Promise<void>
  /** Ends the connection to a node; does nothing if there is none. */
  disconnect(node: NodeName): void
  /** Ends all connections, and refuses incoming ones until `stay`, or until this node connects to another one. */
  leave(): void
  /** Accepts connections again after `leave`. */
  stay(): void
  /** Whether a node replies, as `net_adm:ping/1`. */
  ping(node: NodeName, options?: CallOptions): Promise<boolean>
  /** Asks a node for its creation, without connecting. Undefined if it is down, refuses, or is connected already. */
  creationOf(node: NodeName, options?: Pick<LinkOptions, 'address'>): Promise<number | undefined>
  /** Sends a message. Resolves when the message is sent; it may still get lost. */
  send(target: Target, message: Term): Promise<void>
  /** `gen_server:call`, with a timeout of 5 s. Rejects with `call_failed`, `rpc_timeout`, or the reason why there is no connection. */
  call(target: Target, request: Term, options?: CallOptions): Promise<Term>
  /** `gen_server:cast`. */
  cast(target: Target, request: Term): Promise<void>
  /** `erpc:call`, with a timeout of 15 s. Rejects with `rpc_failed`, `rpc_timeout`, or the reason why there is no connection. */
  rpc(node: NodeName, module: string, name: string, args: readonly Term[], options?: CallOptions): Promise<Term>
  /**
   * Registers a name whose messages `handler` gets. Throws `name_taken`. Returns a function that unregisters the name; processes
   * that monitor it then receive the reason `normal`.
   */
  register(name: string, handler: Handler): () => void
  /** The process that is registered under a name at this node. Other nodes can send to it. */
  whereis(name: string): Pid | undefined
  /**
   * Lets other nodes call functions by `rpc` and `erpc`: `{ math: { add: (a, b) => … } }`. By default they can
   * call only `erlang:nodes(connected)`. Returns a function that removes the functions again.
   */
  expose(modules: Modules): () => void
  /**
   * Monitors a process. Calls `listener` once, with the exit reason: `noproc` if the process does not exist, `noconnection` if its
   * node cannot be reached or the connection ends. Returns a function that stops monitoring.
   */
  monitor(target: Target, listener: (reason: Term) => void): () => void
  /** Calls `listener` when a connection comes up or ends. Returns a function that removes the listener. */
  onLink(listener: (change: ConnectionChange) => void): () => void
  /** Unregisters the node from epmd, ends all connections and stops listening. */
  stop(): Promise<void>
}

/** The {@link MemberNode} that `startMember` returns. */
export type StartedMember = MemberNode

const SILENT: Log = { debug() {}, info() {}, warn() {}, error() {} }

/**
 * Starts a node in this process. Resolves when the node listens and is registered in epmd. Rejects with `listen_failed`,
 * `name_taken`, `epmd_unreachable` or `epmd_bind`. No socket stays open then.
 *
 * @example
 * const node = await startMember({ name: 'cart@127.0.0.1', cookie: 'secret' })
 * node.expose({ cart: { count: () => 3 } }) // rpc:call('cart@127.0.0.1', cart, count, [])
 * await node.call({ node: 'shop@127.0.0.1', name: 'stock' }, atom('count')) // gen_server:call({stock, 'shop@127.0.0.1'}, count)
 * await node.stop()
 */
export async function startMember(options: MemberOptions): Promise<MemberNode> {
  const { name, hidden = true, stepTimeoutMs } = options
  const log = guardLog(options.log ?? SILENT)
  const clock = requireClock(options.clock)
  const ending = new AbortController()
  const self = createNode(name, { hidden })
  const listeners = new Set<(change: ConnectionChange) => void>()
  const env = options.env ?? process.env
  const epmdPort = options.epmd?.port ?? epmdPortIn(env)
  const links = createLinks({
    ...options,
    self,
    epmd: { port: epmdPort },
    log,
    stepTimeoutMs,
    onChange: (change) => listeners.forEach((listener) => guarded(() => listener(change))),
  })
  const { server, port } = await listen(links, options)
  server.on('error', (error) =>
    emitEvent(log, { type: 'accept_failed', node: name }, `cannot accept a connection: ${error.message}`),
  )
  // As every node of the BEAM does, so that one agent can see the whole mesh.
  self.expose({ erlang: { nodes: (kind) => connectedTo(kind, links.list()) } })
  let registration: EpmdRegistration | undefined
  try {
    registration = await registerWithEpmd()
    log.info({ node: name, port, epmd: registration && epmdPort }, 'node started')
  } catch (error) {
    await close()
    throw error
  }
  // Every message has the pid of a sender. This mailbox provides it, and ignores what it receives.
  const sender = self.open(() => undefined)
  const loopback = createLoopback(self, ending.signal)

  /** Logs the error of a listener. It must not end the connection that the listener is called for. */
  function guarded(notify: () => void): void {
    try {
      notify()
    } catch (error) {
      log.error({ err: error }, 'event listener threw an error')
    }
  }

  async function registerWithEpmd(): Promise<EpmdRegistration | undefined> {
    if (options.port !== undefined) return undefined
    const family = isIPv6(hostOf(name)) ? 6 : 4
    const given = env.ERL_EPMD_ADDRESS?.split(/[ ,]+/).filter((address) => address !== '')
    const { host = family === 6 ? '::1' : '127.0.0.1', addresses = given } = options.epmd ?? {}
    const epmd = { host, port: epmdPort, addresses }
    return await register({ basename: basenameOf(name), port, hidden, family, epmd, signal: ending.signal, clock, log })
  }

  async function close(): Promise<void> {
    ending.abort(new RollcallError('stopped', `${name} has been stopped.`))
    await registration?.close()
    links.close(ending.signal.reason as RollcallError)
    server.close()
    await once(server, 'close')
  }

  /** Runs `action`, which sends something, with the connection to a node. Connects first if necessary. */
  async function withChannel<T>(
    node: NodeName,
    signal: AbortSignal | undefined,
    action: (channel: Channel) => T | Promise<T>,
  ): Promise<T> {
    ending.signal.throwIfAborted()
    if (node === name) return await action(loopback)
    const connection = links.get(node) ?? (await links.connect(node, { signal }))
    return await connection.whenReady(() => action(connection))
  }

  async function send(target: Target, message: Term): Promise<void> {
    await withChannel(target.node, undefined, (channel) => sendTo(channel, target, message, sender.pid))
  }

  let stopped: Promise<void> | undefined
  return {
    name,
    port,
    creation: self.creation,
    get servesEpmd() {
      return registration?.serving ?? false
    },
    nodes: () => links.list(),
    async connect(node, given) {
      await links.connect(node, given)
    },
    disconnect: (node) => links.get(node)?.close({ lingers: true }),
    leave: () => links.leave(),
    stay: () => links.stay(),
    async ping(node, given) {
      try {
        const request = tuple(atom('is_auth'), atom(name))
        await withChannel(node, given?.signal, (channel) =>
          callServer(channel, { node, name: 'net_kernel' }, request, given),
        )
        return true
      } catch (error) {
        given?.signal?.throwIfAborted()
        log.debug({ node, ...describeError(error) }, 'ping failed')
        return false
      }
    },
    creationOf: (node, given) =>
      askCreation(node, {
        self,
        port: options.port,
        epmd: { port: epmdPort },
        tls: options.tls,
        signal: ending.signal,
        ...given?.address,
      }),
    send,
    call: (target, request, given) =>
      withChannel(target.node, given?.signal, (channel) => callServer(channel, target, request, given)),
    cast: (target, request) => send(target, tuple(atom('$gen_cast'), request)),
    rpc: (node, module, called, args, given) =>
      withChannel(node, given?.signal, (channel) => call(channel, module, called, args, given)),
    register(given, handler) {
      const onError = (error: unknown) => log.error({ name: given, err: error }, 'registered process failed')
      const mailbox: Mailbox = self.open(serve(handler, () => mailbox, onError))
      try {
        self.register(given, mailbox)
      } catch (error) {
        mailbox.close()
        throw error
      }
      return () => mailbox.close()
    },
    whereis: self.whereis,
    expose: self.expose,
    monitor(target, listener) {
      let undo: (() => void) | undefined
      let over = false
      const begin = async () => {
        try {
          await withChannel(target.node, undefined, (channel) => {
            if (!over) undo = monitor(channel, target, (reason) => guarded(() => listener(reason)))
          })
        } catch {
          // As in the BEAM, a process on an unreachable node counts as ended.
          if (!over) guarded(() => listener(atom('noconnection')))
        }
      }
      void begin()
      return () => {
        over = true
        undo?.()
      }
    },
    onLink(listener) {
      listeners.add(listener)
      return () => listeners.delete(listener)
    },
    stop: () => (stopped ??= close()),
  }
}

function connectedTo(kind: Term | undefined, nodes: readonly NodeName[]): Term {
  if (isAtom(kind, 'connected')) return nodes.map(atom)
  throw new TypeError('a JavaScript node supports only erlang:nodes(connected)')
}

async function listen(links: Links, { name, listen: given, port: wanted = 0 }: MemberOptions) {
  const host = given ?? (isIP(hostOf(name)) === 0 ? undefined : hostOf(name))
  const server: Server = createServer((socket) => links.take(socket))
  try {
    server.listen({ port: wanted, ...(host !== undefined && { host }) })
    await once(server, 'listening')
  } catch (cause) {
    const where = `${host ?? 'every interface'}, ${wanted === 0 ? 'any port' : `port ${wanted}`}`
    const message = `Cannot listen as ${name} on ${where} (${causeOf(cause)}). Check that the port is free. If this machine does not have the address, set listen.`
    throw new RollcallError('listen_failed', message, { cause })
  }
  const address = server.address()
  if (address === null || typeof address === 'string') throw new TypeError('expected a TCP address')
  return { server, port: address.port }
}

/** The channel from a node to itself. Messages are encoded and decoded, as on a connection. */
function createLoopback(self: LocalNode, closed: AbortSignal): Channel {
  const channel: Channel = {
    peer: self.name,
    peerFlags: flagsOf(self),
    self,
    closed,
    send(control, payload = atom('undefined')) {
      const sent = decode(encode([tuple(...control), payload])) as [{ elements: readonly Term[] }, Term]
      queueMicrotask(() => closed.aborted || self.receive(sent[0].elements, sent[1], channel))
    },
    open: (receive) => self.open(receive, channel),
    onEnd(listener) {
      const notify = () => listener(closed.reason as RollcallError)
      closed.addEventListener('abort', notify)
      return () => closed.removeEventListener('abort', notify)
    },
  }
  return channel
}
