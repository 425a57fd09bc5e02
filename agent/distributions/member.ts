import type { BeamConfig } from '../../core/config/config.ts'
import { hostOf, type NodeName } from '../../core/model/node-name.ts'
import type { Log } from '../../runtime/log.ts'
import { createStream } from '../../runtime/stream.ts'
import { type MemberNode, type StartedMember, startMember } from '../../beam/member.ts'
import { atom, isAtom, isKind, isTuple, tuple } from '../../beam/etf/term.ts'
import { describeError } from '../../core/common/error.ts'
import type { Distribution } from './distribution.ts'
import { createLeaveNotices, SPEAKER, type Intent } from './erlang/leave-notices.ts'
import { namesOf, notLinked, type PeerLinks } from './erlang/peer-links.ts'

/** A program's own node may lack these. Without `whereis`, it sends no leave notices. */
type Optional = 'stay' | 'whereis'

/** Starts a member node and returns its distribution. `close` stops the node. Rejects with the errors of `startMember`. */
export async function openMemberDistribution(
  { cookie, port, listen, hidden, tls, allow, epmd = {} }: BeamConfig,
  { self, log }: { self: NodeName; log: Log },
): Promise<Distribution> {
  const node = await startMember({ name: self, cookie, port, listen, hidden, tls, allow, epmd, log })
  return { ...distributionOf(node), isNode: true, close: () => node.stop() }
}

/**
 * The distribution of a member node that runs already, for an agent: `createAgent(config, { distribution: distributionOf(node) })`.
 * The node continues when the agent stops.
 */
export function distributionOf(given: MemberNode): Distribution {
  const node: Omit<MemberNode, Optional> & Partial<Pick<StartedMember, Optional>> = given
  const farewells = createLeaveNotices(Date.now)
  let word: Intent = 'stays'

  /** Tells peers whether this node stays or leaves. */
  function tell(peers: readonly NodeName[]): void {
    const speaker = node.whereis?.(SPEAKER)
    if (speaker === undefined) return
    for (const peer of peers) {
      // The connection may have ended since. Then nobody has to know.
      node
        .send({ node: peer, name: SPEAKER }, tuple(atom('says'), atom(node.name), atom(word), speaker))
        .catch(() => {})
    }
  }

  /** Starts the process that speaks for this node, and hears the others. A second agent at the same node leaves this to the first one. */
  function speak(): () => void {
    if (node.whereis === undefined || node.whereis(SPEAKER) !== undefined) return () => undefined
    const unregister = node.register(SPEAKER, {
      info(message, peer) {
        const [says, about, said, speaker] = isTuple(message, 4) ? message.elements : []
        // A node can speak only for itself. Its process is there too: a message to another node would connect to that one.
        if (!isAtom(says, 'says') || !isAtom(about, peer) || !isKind(speaker, 'pid') || speaker.node !== peer) return
        if (isAtom(said, 'stays')) farewells.note(peer, 'stays')
        if (!isAtom(said, 'leaves')) return
        farewells.note(peer, 'leaves')
        node.send(speaker, atom('heard')).catch(() => {})
      },
    })
    tell(node.nodes())
    return unregister
  }

  async function linksOf(peer: NodeName, limits: { timeoutMs: number; signal: AbortSignal }): Promise<PeerLinks> {
    // A call would connect to a node that is not connected.
    if (!node.nodes().includes(peer)) return notLinked(node.name, peer)
    try {
      return namesOf(await node.rpc(peer, 'erlang', 'nodes', [atom('connected')], limits))
    } catch (error) {
      const { code, message } = describeError(error)
      return { code, message }
    }
  }

  return {
    self: node.name,
    names: 'erlang',
    // A peer that knows this address does not have to ask epmd for the port.
    address: { host: hostOf(node.name), port: node.port },
    list: async () => node.nodes(),
    async connect(peer, { address, signal }) {
      word = 'stays'
      await node.connect(peer, { address, signal })
    },
    // Closing one connection is safe here: `global` ignores hidden nodes, so it does not disconnect others because of this.
    disconnect: async (peer) => node.disconnect(peer),
    async leave() {
      word = 'leaves'
      tell(node.nodes())
      node.leave()
    },
    async stay() {
      word = 'stays'
      node.stay?.()
    },
    farewells: farewells.ages,
    linksOf: (peers, options) => Promise.all(peers.map((peer) => linksOf(peer, options))),

    async *changes(signal) {
      const queue: { node: NodeName; up: boolean }[] = []
      const { wake, read } = createStream(() => queue.shift(), signal)
      const end = speak()
      const off = node.onLink((change) => {
        if (change.up) tell([change.node])
        queue.push(change)
        wake()
      })
      try {
        yield* read()
      } finally {
        off()
        end()
      }
    },

    close: async () => undefined,
  }
}
