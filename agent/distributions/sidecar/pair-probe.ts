import type { BeamConfig } from '../../../core/config/config.ts'
import { describeError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import { atom, isAtom, isKind, isTuple, type Pid, type Term, tuple } from '../../../beam/etf/term.ts'
import { callServer } from '../../../beam/gen.ts'
import { evaluateLinked } from '../../../beam/rpc.ts'
import type { UnreachableReport, PairProbe } from '../distribution.ts'
import type { Identity } from '../erlang/identity.ts'
import { SPEAKER } from '../erlang/leave-notices.ts'
import { namesOf } from '../erlang/peer-links.ts'
import {
  explainStep,
  type FailedStep,
  type HandshakeRules,
  readHandshakeRules,
  runPreflight,
} from '../erlang/preflight.ts'
import type { SidecarConnection } from './connection.ts'

/** What the pairs of one node need. */
export interface PairsOptions {
  /** The BEAM node. */
  readonly self: NodeName
  /** The names of this agent. */
  readonly identity: Identity
  readonly epmdPort: number
  readonly sidecar: Pick<SidecarConnection, 'connection' | 'complain' | 'onComplaint'>
  /** Rejects if a dial of the peer would hang. */
  readonly requireOpen: (peer: NodeName, signal: AbortSignal) => Promise<void>
}

// A healthy node answers within milliseconds.
const ANSWER_MS = 2_000
// One of them is mostly enough. More would only cost time where this agent reaches nobody.
const MAX_WITNESSES = 3
const MAX_REMEMBERED = 1_000
/** The step for each error of `requireOpen`. */
const SILENT_STEPS: Readonly<Record<string, FailedStep>> = { epmd_unreachable: 'epmd', port_unreachable: 'port' }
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
function complaintsIn(term: Term | undefined): UnreachableReport[] {
  const [node, apart, isOut] = isTuple(term, 3) ? term.elements : []
  if (!isAtom(node) || !Array.isArray(apart) || !apart.every((each) => isAtom(each))) return []
  return [{ node: node.name, apart: namesOf(apart), isOut: isAtom(isOut, 'true') }]
}

/** What a node can find out about a peer that it cannot connect to. It makes no connection that `global` notices. */
export function createPairs({ cookie, port, tls }: BeamConfig, options: PairsOptions): PairProbe {
  const { self, identity, epmdPort, sidecar, requireOpen } = options
  const dialOptions = { cookie, port, tls, epmd: { port: epmdPort }, stepTimeoutMs: ANSWER_MS }
  /** The step at which the last check of each peer failed. */
  const failedSteps = new Map<NodeName, FailedStep>()

  /** Asks a peer what it requires in the handshake with this node. Rejects if the agent cannot reach it, or if it runs no Erlang. */
  async function rulesOf(peer: NodeName, signal: AbortSignal): Promise<HandshakeRules> {
    const connection = await identity.dial(peer, { ...dialOptions, signal })
    try {
      return await readHandshakeRules(connection, self, { timeoutMs: ANSWER_MS, signal })
    } finally {
      connection.close()
    }
  }

  async function findFailedStep(peer: NodeName, signal: AbortSignal): Promise<FailedStep | undefined> {
    try {
      await requireOpen(peer, signal)
      // Without the peer's rules the probe would miss a wrong cookie. An allow list makes the node try a hidden connection instead.
      const rules = await rulesOf(peer, signal).catch(() => ({ hasAllowList: true }))
      return await runPreflight(await sidecar.connection(), { node: peer, rules }, { signal })
    } catch (error) {
      signal.throwIfAborted()
      return SILENT_STEPS[describeError(error).code] ?? 'dial'
    }
  }

  /** Asks all peers over one connection to a witness: a second one with the same name would replace it. */
  async function askOne(witness: NodeName, question: Term, signal: AbortSignal) {
    const connection = await identity.dial(witness, { ...dialOptions, signal })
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
      const answers: UnreachableReport[] = []
      for (const witness of witnesses.slice(0, MAX_WITNESSES)) {
        const silent = peers.filter((peer) => answers.every((answer) => answer.node !== peer))
        if (silent.length === 0) break
        answers.push(...(await askOne(witness, tuple(silent.map(atom), own), signal).catch(() => [])))
        signal.throwIfAborted()
      }
      return answers
    },

    async canMeet(peer, signal) {
      const step = await findFailedStep(peer, signal)
      failedSteps.delete(peer)
      const [oldest] = failedSteps.keys()
      if (failedSteps.size >= MAX_REMEMBERED && oldest !== undefined) failedSteps.delete(oldest)
      if (step !== undefined) failedSteps.set(peer, step)
      return step === undefined
    },

    causeOf(peer) {
      const step = failedSteps.get(peer)
      return step && explainStep(step, self, peer)
    },
  }
}
