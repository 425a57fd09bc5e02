// The port that nodes call while they boot. With `sync_nodes_optional`, OTP's kernel dials a node and waits for the result before it starts any
// application. This listener checks the caller's cookie, holds back the last message of the handshake, and closes the socket when the node may go on.
//
// Invariant: no connection ever comes up. So no process in the node sees a `nodeup`, and the node's own `net_setuptime` ends the wait even if this
// process freezes. A ping on an established connection would have no such limit.
import { once } from 'node:events'
import { type AddressInfo, createServer, isIP, isIPv6, type Server, type Socket } from 'node:net'
import { RollcallError } from '../core/common/error.ts'
import { basenameOf, hostOf, type NodeName } from '../core/model/node-name.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Log } from '../runtime/log.ts'
import { emitEvent } from '../runtime/emit-event.ts'
import { createAcceptor, type Incoming } from './acceptor.ts'
import { register } from './epmd/registration.ts'
import { authenticate } from './handshake.ts'
import { introductionOf, type Introduction, isVisible } from './handshake-message.ts'
import { createNode } from './node.ts'
import { causeOf, STEP_TIMEOUT_MS } from './socket.ts'
import type { TlsFiles } from './tls.ts'

/** A booting node, the cookie that it has proven, and the address from which it calls. */
export interface BootCaller extends Introduction {
  readonly cookie: string
  readonly address: string | undefined
}

/** The name that nodes call, and what happens while they wait. */
export interface BootCallOptions {
  readonly name: NodeName
  /** A caller must know one of these cookies. */
  readonly cookies: () => readonly string[]
  /** @default plain TCP */
  readonly tls?: TlsFiles | undefined
  /** The open challenges of this process, which its dials share. See `HandshakeOptions`. */
  readonly challenges: Set<number>
  /** Called for each visible node that has the cookie. The node waits until this settles. `gone` aborts when it has stopped waiting. */
  readonly hold: (caller: BootCaller, gone: AbortSignal) => Promise<void>
  /** Called for each connection that fails before it has proven the cookie. */
  readonly onFailure: (error: unknown, address: string | undefined) => void
  /** Closes the listener, and releases all callers. */
  readonly signal: AbortSignal
}

/** Where {@link listenForBootCalls} listens. */
export interface BootListenerOptions extends BootCallOptions {
  /** The distribution port of all nodes. If it is given, epmd is not used. */
  readonly port?: number | undefined
  /** The epmd of this machine, and whether this process may serve it. */
  readonly epmd: { readonly port: number; readonly serve: boolean }
  readonly clock: Clock
  readonly log: Log
}

/** Returns the function that handles the boot call on an accepted socket. */
export function handleBootCalls(options: BootCallOptions): (socket: Socket) => void {
  const { name, cookies, tls, challenges, hold, onFailure, signal } = options
  const self = introductionOf(createNode(name))
  const held = new Set<Socket>()

  async function handshake(incoming: Incoming): Promise<void> {
    const { socket, reader, ...limits } = incoming
    const caller = await authenticate(socket, reader, { ...limits, self, cookies: cookies(), challenges })
    // A remote shell or `rpc` can inherit the flags of its release. Both are hidden.
    if (isVisible(caller.flags)) void holdCaller(caller, incoming)
    else socket.destroy()
  }

  async function holdCaller(
    caller: Omit<BootCaller, 'address'>,
    { socket, reader, headerBytes }: Incoming,
  ): Promise<void> {
    const gone = new AbortController()
    // A waiting node sends nothing, so this read ends only when it returns up.
    const giveUp = () => gone.abort()
    reader.next(headerBytes, 0).then(giveUp, giveUp)
    held.add(socket)
    try {
      await hold({ ...caller, address: socket.remoteAddress?.replace(/^::ffff:(?=\d+\.)/, '') }, gone.signal)
    } finally {
      held.delete(socket)
      socket.destroy()
    }
  }

  const acceptor = createAcceptor({ tls, stepTimeoutMs: STEP_TIMEOUT_MS, handshake, onFailure })
  signal.addEventListener('abort', () => {
    acceptor.dropAll(signal.reason)
    for (const socket of held) socket.destroy()
  })
  return (socket) => acceptor.take(socket)
}

/**
 * Listens under a node name until the signal aborts, and resolves with the port. Rejects with `listen_failed`. If it cannot register in epmd, it logs
 * a warning and keeps trying: on a machine with nodes, the first of them starts epmd.
 */
export async function listenForBootCalls(options: BootListenerOptions): Promise<number> {
  const { name, signal, clock, log } = options
  const server = createServer(handleBootCalls(options))
  const port = await listen(server, options)
  server.on('error', (error) =>
    emitEvent(log, { type: 'accept_failed', node: name }, `cannot accept a boot call: ${error.message}`),
  )
  if (signal.aborted) server.close()
  else signal.addEventListener('abort', () => server.close())
  if (options.port !== undefined) return port
  const family = isIPv6(hostOf(name)) ? 6 : 4
  const epmd = { ...options.epmd, host: family === 6 ? '::1' : '127.0.0.1' }
  await register({ basename: basenameOf(name), port, hidden: true, family, epmd, isOptional: true, signal, clock, log })
  return port
}

/** With epmd, the port is the one after epmd's, so that a firewall rule can name it. If that is taken, any free port. */
async function listen(server: Server, { name, port, epmd }: BootListenerOptions): Promise<number> {
  const ports = port === undefined ? [epmd.port + 1, 0] : [port]
  // An address in the name can be that of a proxy or a NAT gateway, which this machine does not have.
  const hosts = isIP(hostOf(name)) === 0 ? [undefined] : [hostOf(name), undefined]
  let cause: unknown
  for (const host of hosts) {
    for (const each of ports) {
      try {
        await once(server.listen({ host, port: each }), 'listening')
        return (server.address() as AddressInfo).port
      } catch (error) {
        cause = error
      }
    }
    if ((cause as NodeJS.ErrnoException).code !== 'EADDRNOTAVAIL') break
  }
  const advice = 'Without epmd, the controller needs an address on which no node listens.'
  throw new RollcallError('listen_failed', `Cannot listen for boot calls as ${name} (${causeOf(cause)}). ${advice}`, {
    cause,
  })
}
