import type { Watch } from '../../../agent/distributions/controller/watched-nodes.ts'
import type { WatchedNode } from '../../../agent/distributions/controller/watched-node.ts'
import { AnyCodeError, type RollcallError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Beam } from './beam.ts'
import type { HiddenLinks } from './hidden-links.ts'
import type { Machine } from './machine.ts'
import type { VirtualTime } from './virtual-time.ts'

export interface WatchOptions {
  time: VirtualTime
  beam: Beam
  hidden: HiddenLinks
  machine: (node: NodeName) => Machine | undefined
  /** Called when a controller has a node connect to a peer. */
  dialled: (node: NodeName, peer: NodeName) => void
  /** Called when a controller takes a node out of the mesh. */
  cut: (controller: NodeName, node: NodeName) => void
}

// As in watched-node.ts, rpc.ts and leave-mesh.ts.
const CONNECT_TIMEOUT_MS = 10_000
const RPC_TIMEOUT_MS = 15_000
const LEAVES = { times: 5, everyMs: 100 }

/** Returns what a controller has in the place of `watchNode`, over the simulated BEAM. */
export function watchFrom(controller: Machine, here: (run: () => void) => void, options: WatchOptions): Watch {
  const { time, beam, hidden, machine, dialled, cut } = options

  function leave(node: NodeName, times: number, done: () => void): void {
    if (times === 0 || beam.links(node).size === 0) return done()
    beam.leave(node)
    time.after(LEAVES.everyMs, () => leave(node, times - 1, done))
  }

  function watched(node: Machine, { onChange, onEnd }: { onChange: () => void; onEnd: () => void }): WatchedNode {
    const self = node.node
    const links = new Set(beam.links(self))
    function onReport(): void {
      links.clear()
      for (const peer of beam.links(self)) links.add(peer)
      onChange()
    }
    const link = hidden.open({ controller, node, here }, { onReport, onEnd })
    return {
      links,
      get isMine() {
        return link.isFirst()
      },
      cutsOthers: true,
      // Simulated nodes have no hidden connections to each other.
      hiddenLinks: new Set(),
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
      requireAnswer: (timeoutMs, signal) =>
        link.ask<void>({ timeoutMs, signal }, (reply) => reply()).catch(() => link.close()),
      close: () => link.close(),
    }
  }

  return (name, { signal, onChange, onEnd }) => {
    const { promise, resolve, reject } = Promise.withResolvers<WatchedNode>()
    const abort = () => reject(signal.reason)
    signal.addEventListener('abort', abort)
    beam.meet(controller.node, name, (error) =>
      here(() => {
        signal.removeEventListener('abort', abort)
        const node = machine(name)
        if (signal.aborted) return
        if (error === undefined && node !== undefined) resolve(watched(node, { onChange, onEnd }))
        else reject(dialError(name, error?.code, node?.paused))
      }),
    )
    return promise
  }
}

/** The error of `dial` in beam/dial.ts. The epmd of a node that hangs still answers. */
function dialError(node: NodeName, code: string | undefined, hangs = false): RollcallError {
  const shown = code === 'connect_refused' ? 'not_registered' : hangs ? 'handshake_timeout' : 'epmd_unreachable'
  return new AnyCodeError(shown, `expected a connection to ${node}, got ${shown}`)
}
