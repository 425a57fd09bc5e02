import type { Connector } from '../../../agent/distributions/controller/connector.ts'
import type { LinkType } from '../../../agent/distributions/erlang/link-types.ts'
import type { WatchedNode, WatchListeners } from '../../../agent/distributions/controller/watched-node.ts'
import { AnyCodeError, type RollcallError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Beam } from './beam.ts'
import type { HiddenLinks } from './hidden-links.ts'
import type { Machine } from './machine.ts'
import type { Network } from './network.ts'
import type { VirtualTime } from './virtual-time.ts'

export interface WatchOptions {
  time: VirtualTime
  beam: Beam
  network: Network
  hidden: HiddenLinks
  machine: (node: NodeName) => Machine | undefined
  /** Called when a controller has a node connect to a peer. */
  dialled: (node: NodeName, peer: NodeName) => void
  /** Called when a controller takes a node out of the mesh. */
  cut: (controller: NodeName, node: NodeName) => void
}

// As in watched-node.ts, connector.ts, rpc.ts and leave-mesh.ts.
const CONNECT_TIMEOUT_MS = 10_000
const ANSWER_MS = 2_000
const EPMD_MS = 1_500
const RPC_TIMEOUT_MS = 15_000
const LEAVES = { times: 5, everyMs: 100 }
const NEVER = new AbortController().signal

/** Returns the connector of a controller, over the simulated BEAM. */
export function connectorOf(controller: Machine, here: (run: () => void) => void, options: WatchOptions): Connector {
  const { time, beam, network, hidden, machine, dialled, cut } = options
  /** The nodes that this process has watched. As in connector.ts, it replaces only a connection of its own. */
  const own = new WeakSet<Machine>()

  function leave(node: NodeName, times: number, done: () => void): void {
    if (times === 0 || beam.links(node).size === 0) return done()
    beam.leave(node)
    time.after(LEAVES.everyMs, () => leave(node, times - 1, done))
  }

  function watched(node: Machine, { onChange, onHeartbeat, onEnd }: WatchListeners): WatchedNode {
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
      // Simulated nodes share one cookie, and allow every peer.
      handshakeRules: async () => ({ cookieHash: 0, hasAllowList: false }),
      preflight: ({ node: peer }, signal) =>
        link.ask({ timeoutMs: CONNECT_TIMEOUT_MS, signal }, (reply) => {
          if (beam.links(self).has(peer)) reply(undefined)
          else beam.meet(self, peer, (error) => reply(error === undefined ? undefined : 'port'))
        }),
      leave: (_members, signal) =>
        link.ask<void>({ timeoutMs: RPC_TIMEOUT_MS, signal }, (reply) => {
          cut(controller.node, self)
          leave(self, LEAVES.times, reply)
        }),
      refresh: (timeoutMs) => ping(timeoutMs, NEVER),
      askPeers: () => Promise.reject(new Error('The simulator makes no survey.')),
      requireResponse: (signal) => ping(ANSWER_MS, signal).catch(() => link.close()),
      setListed: link.setListed,
      isListedElsewhere: (signal) =>
        link.ask({ timeoutMs: CONNECT_TIMEOUT_MS, signal }, (reply) => reply(link.isListedElsewhere())),
      // Simulated nodes make no boot calls, and no application waits for the term.
      creation: 0,
      syncGlobal: () => Promise.reject(new Error('The simulator has no boot calls.')),
      markJoined: async () => undefined,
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

  const watch: Connector['watch'] = ({ node: name }, { signal, ...listeners }) => {
    const { promise, resolve, reject } = Promise.withResolvers<WatchedNode>()
    const abort = () => reject(signal.reason)
    signal.addEventListener('abort', abort)
    beam.meet(controller.node, name, (error) =>
      here(() => {
        signal.removeEventListener('abort', abort)
        const node = machine(name)
        if (signal.aborted) return
        if (error !== undefined || node === undefined) return reject(dialError(name, error?.code, node?.paused))
        if (hidden.hasName(controller.node, node) && !own.has(node))
          return reject(new AnyCodeError('name_in_use', `${name} has a connection to ${controller.node}`))
        own.add(node)
        resolve(watched(node, listeners))
      }),
    )
    return promise
  }

  return { watch }
}

/** The error of `dial` in beam/dial.ts. The epmd of a node that hangs still answers. */
function dialError(node: NodeName, code: string | undefined, hangs = false): RollcallError {
  const shown = code === 'connect_refused' ? 'not_registered' : hangs ? 'handshake_timeout' : 'epmd_unreachable'
  return new AnyCodeError(shown, `expected a connection to ${node}, got ${shown}`)
}
