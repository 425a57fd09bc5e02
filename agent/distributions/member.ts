// The driver of a JavaScript node (`mode: member`). The agent and the node share one process, so the agent calls the
// node directly.
import type { BeamConfig } from '../../core/config/config.ts'
import { hostOf, type NodeName } from '../../core/model/node-name.ts'
import type { Log } from '../../runtime/log.ts'
import { createStream } from '../../runtime/stream.ts'
import { type MemberNode, startMember } from '../../beam/member.ts'
import { atom, tuple } from '../../beam/etf/term.ts'
import { describeError } from '../../core/common/error.ts'
import { withCookieOrigin } from '../config/cookie-origin.ts'
import type { Distribution, LinkChange } from './distribution.ts'
import { NO_CLUSTER_FINDINGS, type NodeDriver } from './driver.ts'
import { createDropLog } from './erlang/drop-log.ts'
import { AGENT_PROCESS, type Intent, readNotice } from './erlang/leave-notices.ts'
import { namesOf, notConnectedError, type PeerLinks } from './erlang/peer-links.ts'
import { createCheckedNotices } from './erlang/restarts.ts'

/** Its `leave` needs no arguments, so it is a `Distribution` too. */
interface MemberDriver extends NodeDriver {
  leave(): Promise<void>
}

/** Starts a JavaScript node and returns its driver. `close` stops the node. Rejects as `startMember` does. */
export async function openMemberDriver(
  config: BeamConfig,
  { self, log }: { self: NodeName; log: Log },
): Promise<NodeDriver> {
  const { cookie, port, listen, hidden, tls, allow, epmd = {} } = config
  const node = await startMember({ name: self, cookie, port, listen, hidden, tls, allow, epmd, log })
  const driver = createMemberDriver(node)
  const connect: NodeDriver['connect'] = (peer, options) =>
    driver.connect(peer, options).catch((error: unknown) => {
      throw withCookieOrigin(error, config)
    })
  return { ...driver, connect, isNode: true, close: () => node.stop() }
}

/**
 * Returns the distribution of a running JavaScript node, so that an agent can manage its connections. The node keeps running when the agent stops.
 *
 * @example
 * import { createAgent, distributionOf } from 'rollcall/agent'
 * import { startMember } from 'rollcall/beam'
 * import { parseConfig } from 'rollcall/core'
 *
 * const node = await startMember({ name: 'cart@127.0.0.1', cookie: 'secret' })
 * const sources = [{ static: { nodes: ['cart@127.0.0.1', 'stock@127.0.0.1'] } }]
 * const config = parseConfig({ topologies: { shop: { sources } } }, { file: 'shop', env: process.env })
 * const agent = createAgent(config, { distribution: distributionOf(node) })
 * await agent.start()
 */
export function distributionOf(node: MemberNode): Distribution {
  return createMemberDriver(node)
}

function createMemberDriver(node: MemberNode): MemberDriver {
  const leaveNotices = createCheckedNotices(Date.now, (peer, address) => node.creationOf(peer, { address }))
  const drops = createDropLog()
  let intent: Intent = 'stays'

  /** Sends this node's intent to peers. erlang/leave-notices.ts explains the protocol. */
  function announce(peers: readonly NodeName[]): void {
    const sender = node.whereis(AGENT_PROCESS)
    if (sender === undefined) return
    for (const peer of peers) {
      // The connection may have ended meanwhile. The notice is best effort.
      node
        .send({ node: peer, name: AGENT_PROCESS }, tuple(atom('says'), atom(node.name), atom(intent), sender))
        .catch(() => {})
    }
  }

  /** Registers the agent process, which sends and receives leave notices. If the node has two agents, only the first one does this. */
  function startAgentProcess(): () => void {
    if (node.whereis(AGENT_PROCESS) !== undefined) return () => undefined
    const unregister = node.register(AGENT_PROCESS, {
      info(message, peer) {
        const notice = readNotice(message, peer)
        // The sender must be a process on that peer: an acknowledgement to another node would connect to it.
        if (notice === undefined || notice.sender.node !== peer) return
        leaveNotices.note(notice.sender, notice.intent)
        if (notice.intent === 'leaves') node.send(notice.sender, atom('heard')).catch(() => {})
      },
    })
    announce(node.nodes())
    return unregister
  }

  async function linksOf(peer: NodeName, limits: { timeoutMs: number; signal: AbortSignal }): Promise<PeerLinks> {
    if (peer === node.name) return node.nodes()
    // A call would connect to a node that is not connected.
    if (!node.nodes().includes(peer)) return notConnectedError(node.name, peer)
    try {
      return namesOf(await node.rpc(peer, 'erlang', 'nodes', [atom('connected')], limits))
    } catch (error) {
      const { code, message } = describeError(error)
      return { code, message }
    }
  }

  return {
    kind: 'node',
    self: node.name,
    names: 'erlang',
    // A peer that knows this address does not have to ask epmd for the port.
    address: { host: hostOf(node.name), port: node.port },
    // The node has no `global`, so a peer that it cannot reach costs the others nothing.
    pairs: undefined,
    list: async () => node.nodes(),
    async report() {
      const connected = node.nodes()
      return {
        ...NO_CLUSTER_FINDINGS,
        connected,
        drops: drops.take(connected),
        incarnation: node.creation,
        leaveNotices: leaveNotices.ages(),
      }
    },
    async connect(peer, { address, signal }) {
      intent = 'stays'
      leaveNotices.noteDial(peer)
      await node.connect(peer, { address, signal })
    },
    // Closing one connection is safe here: `global` ignores hidden nodes, so it does not disconnect others because of this.
    disconnect: async (peer) => node.disconnect(peer),
    async leave() {
      intent = 'leaves'
      announce(node.nodes())
      node.leave()
    },
    async stay() {
      intent = 'stays'
      node.stay()
    },
    track: leaveNotices.check,
    incarnation: () => node.creation,
    linksOf: (peers, options) => Promise.all(peers.map((peer) => linksOf(peer, options))),

    async *changes(signal) {
      const queue: LinkChange[] = []
      const { wake, read } = createStream(() => queue.shift(), signal)
      const unregister = startAgentProcess()
      const off = node.onLink((change) => {
        if (change.reason !== undefined) drops.noteDown(change.node, change.reason)
        if (change.up) {
          drops.noteUp(change.node)
          announce([change.node])
        }
        queue.push(change)
        wake()
      })
      try {
        yield* read()
      } finally {
        off()
        unregister()
      }
    },

    close: async () => undefined,
  }
}
