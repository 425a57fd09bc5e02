import type { Connector } from '../../../agent/controller/connections/connector.ts'
import type { LinkType } from '../../../agent/distributions/erlang/link-types.ts'
import { hashOfCookie } from '../../../agent/distributions/erlang/preflight.ts'
import type { GlobalSync, NodeHandle } from '../../../agent/controller/node-handle.ts'
import type { WatchListeners } from '../../../agent/controller/connections/remote-calls.ts'
import { AnyCodeError, type RollcallError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Beam } from './beam.ts'
import type { HiddenLinks } from './hidden-links.ts'
import { answers, type Machine } from './machine.ts'
import type { Network } from './network.ts'
import type { VirtualTime } from './virtual-time.ts'
import type { AgentView } from './world.ts'

export interface WatchOptions {
  time: VirtualTime
  beam: Beam
  network: Network
  hidden: HiddenLinks
  machine: (node: NodeName) => Machine | undefined
  /** Called when a controller has a node connect to a peer. */
  dialled: (node: NodeName, peer: NodeName) => void
  /** Called when a controller sets `rollcall_joined` in a node for the first time. */
  marked: (controller: AgentView, node: Machine) => void
  /** Called when a controller takes a node out of the mesh. */
  cut: (controller: NodeName, node: NodeName) => void
}

// As in remote-calls.ts, connector.ts, rpc.ts and leave-mesh.ts.
const CONNECT_TIMEOUT_MS = 10_000
const ANSWER_MS = 2_000
const EPMD_MS = 1_500
const RPC_TIMEOUT_MS = 15_000
const LEAVES = { times: 5, everyMs: 100 }
// The fixed wait in the locker of `global`.
const SYNC_MS = 200
const NEVER = new AbortController().signal

/** The number in a machine's id. */
export function creationOf({ id }: Machine): number {
  return Number(/\d+/.exec(id)[0])
}

/** Returns the connector of a controller, over the simulated BEAM. */
export function connectorOf(agent: AgentView, options: WatchOptions): Connector {
  const { machine: controller, host } = agent
  const { here } = host
  const { time, beam, network, hidden, machine, dialled, marked, cut } = options
  /** The nodes that this process has watched. As in connector.ts, it replaces only a connection of its own. */
  const own = new WeakSet<Machine>()

  function leave(node: NodeName, times: number, done: () => void): void {
    if (times === 0 || beam.links(node).size === 0) return done()
    beam.leave(node)
    time.after(LEAVES.everyMs, () => leave(node, times - 1, done))
  }

  function mark(node: Machine): void {
    if (node.joinedAt === undefined) marked(agent, node)
    node.joinedAt ??= time.now()
  }

  /**
   * As `SYNC_GLOBAL` in watcher-process.ts. `global` waits for each connected node that does not respond. Replies with
   * undefined if it fails.
   */
  function sync(via: Machine, { caller, members, required }: GlobalSync, reply: (peers?: Set<NodeName>) => void): void {
    const target = machine(caller.name)
    const isThere = () => target.power === 'up' && (target === via || beam.links(via.node).has(caller.name))
    if (creationOf(target) !== caller.creation || !isThere()) return reply()
    const peers = new Set(members.filter((member) => beam.links(caller.name).has(member)))
    function finish(): void {
      if (!isThere()) return reply()
      const isBlocked = (node: NodeName) =>
        [...beam.links(node)].some((peer) => !answers(machine(peer)) || !network.isReachable(node, peer))
      if ([...peers].some(isBlocked) || isBlocked(caller.name)) return void time.after(5 * SYNC_MS, finish)
      target.synced = peers
      if (required.length > 0 && required.every((node) => peers.has(node))) mark(target)
      reply(peers)
    }
    time.after(SYNC_MS, finish)
  }

  /**
   * Replies with the peers that respond over their existing connections. There is no stale connection to reset: a
   * simulated one ends at both nodes at once.
   */
  function pingPeers(
    self: NodeName,
    { peers, timeoutMs }: { peers: readonly NodeName[]; timeoutMs: number },
    reply: (responding: ReadonlySet<NodeName>) => void,
  ): void {
    const roundTripMs = 2 * network.latencyMs()
    const connected = peers.filter((peer) => beam.links(self).has(peer))
    const responds = (peer: NodeName) => answers(machine(peer)) && network.isReachable(self, peer)
    const responding = new Set(roundTripMs > timeoutMs ? [] : connected.filter(responds))
    const waitMs = responding.size < connected.length ? timeoutMs : roundTripMs
    time.after(waitMs, () => reply(responding))
  }

  function watched(node: Machine, { onChange, onHeartbeat, onEnd }: WatchListeners): NodeHandle {
    const self = node.node
    // Simulated nodes have no hidden connections to each other.
    const links = new Map<NodeName, LinkType>(Array.from(beam.links(self), (peer) => [peer, 'visible']))
    let { isStopping = false } = node
    function onReport(): void {
      isStopping = node.isStopping === true
      links.clear()
      for (const peer of beam.links(self)) links.set(peer, 'visible')
      onChange()
    }
    const link = hidden.open({ controller, node, here }, { onReport, onEnd })
    async function ping(timeoutMs: number, signal: AbortSignal): Promise<void> {
      isStopping = await link.ask({ timeoutMs, signal }, (reply) => reply(node.isStopping === true))
    }
    return {
      links,
      get isOwned() {
        return link.isFirst()
      },
      get isStopping() {
        return isStopping
      },
      isHidden: false,
      preventsPartitions: true,
      disconnectHidden: async () => undefined,
      connect: (peer, signal) =>
        link.ask({ timeoutMs: CONNECT_TIMEOUT_MS, signal }, (reply) => {
          dialled(self, peer)
          beam.dial(self, peer, (error) => reply(error === undefined))
        }),
      // Simulated nodes allow every peer.
      handshakeRules: async () => ({ cookieHash: hashOfCookie(node.cookie), hasAllowList: false }),
      cookieHash: (signal) =>
        link.ask({ timeoutMs: CONNECT_TIMEOUT_MS, signal }, (reply) => reply(hashOfCookie(node.cookie))),
      preflight: ({ node: peer, rules: { cookieHash } }, signal) =>
        link.ask({ timeoutMs: CONNECT_TIMEOUT_MS, signal }, (reply) => {
          if (beam.links(self).has(peer)) reply(undefined)
          else if (cookieHash !== undefined && cookieHash !== hashOfCookie(node.cookie)) reply('cookie')
          else beam.meet(self, peer, (error) => reply(error === undefined ? undefined : 'port'))
        }),
      leave: (_members, signal) =>
        link.ask<void>({ timeoutMs: RPC_TIMEOUT_MS, signal }, (reply) => {
          cut(controller.node, self)
          leave(self, LEAVES.times, reply)
        }),
      refresh: (timeoutMs) => ping(timeoutMs, NEVER),
      pingPeers: (peers, timeoutMs, signal) =>
        link.ask({ timeoutMs: timeoutMs + ANSWER_MS, signal }, (reply) => pingPeers(self, { peers, timeoutMs }, reply)),
      // A simulated connection ends at both nodes at once, so none is stale.
      closeStale: async () => undefined,
      closeStaleIn: async () => undefined,
      askPeers: () => Promise.reject(new Error('The simulator makes no survey.')),
      requireResponse: (signal) => ping(ANSWER_MS, signal).catch(() => link.close()),
      setListed: link.setListed,
      isListedElsewhere: (signal) =>
        link.ask({ timeoutMs: CONNECT_TIMEOUT_MS, signal }, (reply) => reply(link.isListedElsewhere())),
      creation: creationOf(node),
      wasJoined: node.joinedAt !== undefined,
      async syncGlobal(request, signal) {
        const peers = await link.ask({ timeoutMs: Infinity, signal }, (reply) => sync(node, request, reply))
        if (peers === undefined) throw new AnyCodeError('rpc_failed', 'global:sync has failed')
        return peers
      },
      findStuck: async () => [self],
      markJoined: () => link.ask({ timeoutMs: ANSWER_MS, signal: NEVER }, (reply) => reply(mark(node))),
      noteBootJoin() {},
      // Without an event of its own: the heartbeats would be most of a run.
      sendHeartbeat: () => void (link.passes() && onHeartbeat()),
      isRegistered() {
        // The epmd of a node that hangs still responds.
        const isUp = node.power === 'up' && network.isReachable(controller.node, self)
        return new Promise((resolve) =>
          time.after(isUp ? 4 * network.latencyMs() : EPMD_MS, () => here(() => resolve(isUp))),
        )
      },
      close: () => link.close(),
    }
  }

  const watch: Connector['watch'] = (record, { signal, stepTimeoutMs, onHandshake, ...listeners }) => {
    const name = record.node
    if (host.dialled.get(name)?.record !== record) host.dialled.set(name, { record })
    if (record.forgotten.aborted && !signal.aborted) throw new Error(`${name} is dialled after it was forgotten`)
    const { promise, resolve, reject } = Promise.withResolvers<NodeHandle>()
    const abort = () => reject(signal.reason)
    signal.addEventListener('abort', abort)
    const injected = answers(machine(name)) ? network.dialError(controller.node, name) : undefined
    let isOver = false
    function end(error): void {
      if (isOver) return
      isOver = true
      signal.removeEventListener('abort', abort)
      const node = machine(name)
      if (signal.aborted) return
      if (injected !== undefined && error?.code === injected) return reject(new AnyCodeError(injected, error.message))
      const hangs = node?.paused && network.isReachable(controller.node, name)
      if (error !== undefined || node === undefined) return reject(dialError(name, error?.code, hangs))
      if (hidden.hasName(controller.node, node) && !own.has(node))
        return reject(new AnyCodeError('name_in_use', `${name} has a connection to ${controller.node}`))
      if (!host.cookies.all().includes(node.cookie))
        return reject(new AnyCodeError('cookie_rejected', `${name} has another cookie`))
      own.add(node)
      host.dialled.set(name, { record, watched: node })
      onHandshake({ creation: creationOf(node), cookie: node.cookie })
      resolve(watched(node, listeners))
    }
    beam.meet(controller.node, name, (error) => here(() => end(error)))
    // A redial gives each step less time than `net_setuptime`.
    const isSilent = machine(name)?.power !== 'down' && !answers(machine(name))
    if (stepTimeoutMs !== undefined && (isSilent || !network.isReachable(controller.node, name)))
      time.after(stepTimeoutMs, () => here(() => end({ code: 'connect_timeout' })))
    return promise
  }

  return { watch }
}

/** The error of `dial` in beam/dial.ts. The epmd of a node that hangs still answers. */
function dialError(node: NodeName, code: string | undefined, hangs = false): RollcallError {
  const shown = code === 'connect_refused' ? 'not_registered' : hangs ? 'handshake_timeout' : 'epmd_unreachable'
  return new AnyCodeError(shown, `expected a connection to ${node}, got ${shown}`)
}
