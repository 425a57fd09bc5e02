import type { BeamConfig } from '../../../core/config/config.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { LocalNode } from '../../../beam/channel.ts'
import { dial } from '../../../beam/dial.ts'
import { atom, isAtom, isKind, isTuple, type Pid, type Term, tuple } from '../../../beam/etf/term.ts'
import { callServer } from '../../../beam/gen.ts'
import { evaluateLinked } from '../../../beam/rpc.ts'
import type { Complaint, PairInquiry } from '../distribution.ts'
import { SPEAKER } from '../erlang/leave-notices.ts'
import { namesOf } from '../erlang/peer-links.ts'
import type { SidecarConnection } from './connection.ts'

/** What the pairs of one node need. */
export interface PairsOptions {
  /** The node of this agent. */
  readonly local: LocalNode
  readonly epmdPort: number
  /** Calls a function at the node. */
  readonly run: (mfa: readonly string[], args: readonly Term[], signal?: AbortSignal) => Promise<Term>
  readonly sidecar: Pick<SidecarConnection, 'complain' | 'onComplaint'>
  /** Rejects if a dial of the peer would hang. */
  readonly requireOpen: (peer: NodeName, signal: AbortSignal) => Promise<void>
}

// A healthy node answers within milliseconds.
const ANSWER_MS = 2_000
// One of them is mostly enough. More would only cost time where this agent reaches nobody.
const MAX_WITNESSES = 3
/**
 * Runs at a witness. It asks the agents of the peers without connecting to one that has just left. It tries for a second: while `global` disconnects
 * nodes, a connection may last for 200 ms only.
 */
const ASK = `
  Ask = fun
    Ask(Peers, _, Tries) when Peers =:= []; Tries =:= 0 -> [];
    Ask(Peers, Complaint, Tries) ->
      [erlang:send({${SPEAKER}, Peer}, {complains, Complaint, self()}, [noconnect, nosuspend]) || Peer <- Peers],
      receive {Node, _, _} = Answer -> [Answer | Ask(Peers -- [Node], Complaint, Tries)]
      after 100 -> Ask(Peers, Complaint, Tries - 1)
      end
  end,
  Agent ! self(),
  receive {'$gen_call', From, {Asked, Own}} -> gen_server:reply(From, Ask(Asked, Own, 10)) after 5000 -> ok end.`

/** Reads `{Node, Apart, IsOut}`. Any other term is no complaint. */
function complaintsIn(term: Term | undefined): Complaint[] {
  const [node, apart, isOut] = isTuple(term, 3) ? term.elements : []
  if (!isAtom(node) || !Array.isArray(apart) || !apart.every((each) => isAtom(each))) return []
  return [{ node: node.name, apart: namesOf(apart), isOut: isAtom(isOut, 'true') }]
}

/** What a node can find out about a peer that it cannot connect to. It makes no connection that `global` notices. */
export function createPairs({ cookie, port, tls }: BeamConfig, options: PairsOptions): PairInquiry {
  const { local, epmdPort, run, sidecar, requireOpen } = options

  /** Asks all peers over one connection to a witness: a second one with the same name would replace it. */
  async function askOne(witness: NodeName, question: Term, signal: AbortSignal) {
    const epmd = { port: epmdPort }
    const connection = await dial(witness, { self: local, cookie, port, tls, epmd, signal, stepTimeoutMs: ANSWER_MS })
    const end = () => connection.close()
    signal.addEventListener('abort', end, { once: true })
    try {
      const { promise: started, resolve, reject } = Promise.withResolvers<Pid>()
      started.catch(() => {})
      await evaluateLinked(connection, ASK, (received) => {
        if (received.type === 'message' && isKind(received.term, 'pid')) resolve(received.term)
        // A member in JavaScript runs no Erlang.
        else if (received.type !== 'message') reject(new Error(`${witness} runs no Erlang`))
      })
      const answer = await callServer(connection, await started, question, { timeoutMs: ANSWER_MS, signal })
      return Array.isArray(answer) ? answer.flatMap(complaintsIn) : []
    } finally {
      signal.removeEventListener('abort', end)
      end()
    }
  }

  return {
    listen: (hear) => sidecar.onComplaint((term) => complaintsIn(term).forEach(hear)),

    async exchange({ node, apart, isOut }, { peers, witnesses, signal }) {
      const own = tuple(atom(node), apart.map(atom), atom(String(isOut)))
      await sidecar.complain(own)
      const answers: Complaint[] = []
      for (const witness of witnesses.slice(0, MAX_WITNESSES)) {
        const silent = peers.filter((peer) => answers.every((answer) => answer.node !== peer))
        if (silent.length === 0) break
        answers.push(...(await askOne(witness, tuple(silent.map(atom), own), signal).catch(() => [])))
        signal.throwIfAborted()
      }
      return answers
    },

    async canMeet(peer, signal) {
      try {
        await requireOpen(peer, signal)
        const isConnected = async (kind: string) =>
          namesOf(await run(['erlang', 'nodes', kind], [], signal)).includes(peer)
        if (await isConnected('connected')) return true
        const isMet = isAtom(await run(['net_kernel', 'hidden_connect_node'], [atom(peer)], signal), 'true')
        if (isMet && (await isConnected('hidden'))) await run(['erlang', 'disconnect_node'], [atom(peer)], signal)
        return isMet
      } catch {
        signal.throwIfAborted()
        return false
      }
    },
  }
}
