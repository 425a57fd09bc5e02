// A sidecar's I/O for unreachable pairs: it probes a peer, and exchanges unreachability reports with the peer's agent through a relay, a third node
// that is connected to the peer. agent/run/pair-partition.ts explains the protocol and makes the decisions.
import type { BeamConfig } from '../../../core/config/config.ts'
import { describeError } from '../../../core/common/error.ts'
import { traitsOf } from '../../../core/model/dial-errors.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Connection } from '../../../beam/connection.ts'
import { atom, isAtom, isKind, isTuple, type Pid, type Term, tuple } from '../../../beam/etf/term.ts'
import { callServer } from '../../../beam/gen.ts'
import { evaluateLinked } from '../../../beam/rpc.ts'
import type { UnreachableReport, PairProbe } from '../driver.ts'
import type { Identity } from '../erlang/identity.ts'
import { AGENT_PROCESS } from '../erlang/leave-notices.ts'
import { namesOf } from '../erlang/peer-links.ts'
import {
  explainStep,
  type FailedStep,
  type HandshakeRules,
  readHandshakeRules,
  runPreflight,
} from '../erlang/preflight.ts'
import type { SidecarConnection } from './connection.ts'

interface PairProbeOptions {
  /** The BEAM node. */
  readonly self: NodeName
  /** The names of this agent. */
  readonly identity: Identity
  readonly epmdPort: number
  readonly sidecar: Pick<SidecarConnection, 'connection' | 'setReport' | 'onReport'>
  /** Rejects if a dial of the peer would hang. */
  readonly requireOpen: (peer: NodeName, signal: AbortSignal) => Promise<unknown>
}

interface Question {
  readonly request: Term
  /** The peers that the relay probes if they send no report. */
  readonly suspects: readonly NodeName[]
}

interface Relayed {
  readonly reports: UnreachableReport[]
  readonly stopped: NodeName[]
}

// A healthy node responds within milliseconds.
const RESPONSE_TIMEOUT_MS = 2_000
// One relay is usually enough. More would only cost time when this agent cannot reach any node.
const MAX_RELAYS = 3
const MAX_REMEMBERED = 1_000
/**
 * Runs on a relay. It forwards the report to the peers' agents, with `noconnect` so that it does not reconnect a peer that has just left. It retries
 * for a second, because a connection may last only 200 ms while `global` is disconnecting nodes.
 */
const ASK = `
  Ask = fun
    Ask(Peers, _, Tries) when Peers =:= []; Tries =:= 0 -> [];
    Ask(Peers, Report, Tries) ->
      [erlang:send({${AGENT_PROCESS}, Peer}, {complains, Report, self()}, [noconnect, nosuspend]) || Peer <- Peers],
      receive {Node, _, _} = Reply -> [Reply | Ask(Peers -- [Node], Report, Tries)]
      after 100 -> Ask(Peers, Report, Tries - 1)
      end
  end,
  Agent ! self(),
  receive {'$gen_call', From, {Asked, Own}} -> gen_server:reply(From, Ask(Asked, Own, 10)) after 5000 -> ok end.`

/** Reads `{Node, Apart, IsOut}`. Returns no report for any other term. */
function readReport(term: Term | undefined): UnreachableReport[] {
  const [node, apart, isOut] = isTuple(term, 3) ? term.elements : []
  if (!isAtom(node) || !Array.isArray(apart) || !apart.every((each) => isAtom(each))) return []
  return [{ node: node.name, apart: namesOf(apart), isOut: isAtom(isOut, 'true') }]
}

function withoutReport(peers: readonly NodeName[], reports: readonly UnreachableReport[]): NodeName[] {
  return peers.filter((peer) => reports.every((report) => report.node !== peer))
}

/** Whether a relay finds that nothing listens for a peer. A probe that times out shows nothing. */
async function hasStopped(relay: Connection, node: NodeName, signal: AbortSignal): Promise<boolean> {
  const limits = { timeoutMs: RESPONSE_TIMEOUT_MS, signal }
  const step = await runPreflight(relay, { node, rules: { hasAllowList: false } }, limits).catch(() => undefined)
  return step === 'epmd' || step === 'port'
}

/** Creates the pair probe of one node. It opens no connection that `global` notices. */
export function createPairProbe({ cookie, port, tls }: BeamConfig, options: PairProbeOptions): PairProbe {
  const { self, identity, epmdPort, sidecar, requireOpen } = options
  const dialOptions = { cookie, port, tls, epmd: { port: epmdPort }, stepTimeoutMs: RESPONSE_TIMEOUT_MS }
  /** The step at which the last check of each peer failed. */
  const failedSteps = new Map<NodeName, FailedStep>()

  /** Asks a peer what it requires in the handshake with this node. Rejects if the agent cannot reach it, or if it is not an Erlang node. */
  async function rulesOf(peer: NodeName, signal: AbortSignal): Promise<HandshakeRules> {
    const connection = await identity.dial(peer, { ...dialOptions, signal })
    try {
      return await readHandshakeRules(connection, self, { timeoutMs: RESPONSE_TIMEOUT_MS, signal })
    } finally {
      connection.close()
    }
  }

  async function findFailedStep(peer: NodeName, signal: AbortSignal): Promise<FailedStep | undefined> {
    try {
      await requireOpen(peer, signal)
      // Without the peer's rules the probe would miss a wrong cookie. Claiming an allow list makes the node try a hidden connection instead.
      const rules = await rulesOf(peer, signal).catch(() => ({ hasAllowList: true }))
      return await runPreflight(await sidecar.connection(), { node: peer, rules }, { signal })
    } catch (error) {
      signal.throwIfAborted()
      const { cause } = traitsOf(describeError(error).code)
      return cause === 'epmd' || cause === 'port' ? cause : 'dial'
    }
  }

  /** Asks all peers over one connection to a relay: a second one with the same name would replace it. */
  async function askThrough(relay: NodeName, { request, suspects }: Question, signal: AbortSignal): Promise<Relayed> {
    const connection = await identity.dial(relay, { ...dialOptions, signal })
    const end = () => connection.close()
    signal.addEventListener('abort', end, { once: true })
    try {
      const { promise: started, resolve, reject } = Promise.withResolvers<Pid>()
      started.catch(() => {})
      await evaluateLinked(connection, ASK, (received) => {
        if (received.type === 'message' && isKind(received.term, 'pid')) resolve(received.term)
        // A JavaScript node cannot evaluate Erlang.
        else if (received.type !== 'message') reject(new Error(`${relay} is not an Erlang node.`))
      })
      const result = await callServer(connection, await started, request, { timeoutMs: RESPONSE_TIMEOUT_MS, signal })
      const reports = Array.isArray(result) ? result.flatMap(readReport) : []
      const silent = withoutReport(suspects, reports)
      const verdicts = await Promise.all(silent.map((peer) => hasStopped(connection, peer, signal)))
      return { reports, stopped: silent.filter((_, index) => verdicts[index]) }
    } finally {
      signal.removeEventListener('abort', end)
      end()
    }
  }

  return {
    listen: (listener) => sidecar.onReport((term) => readReport(term).forEach(listener)),

    async exchange({ node, apart, isOut }, { peers, witnesses: relays, signal }) {
      const own = tuple(atom(node), apart.map(atom), atom(String(isOut)))
      await sidecar.setReport(own)
      const reports: UnreachableReport[] = []
      // The peers that this node is out for, and that no relay has found running.
      let suspects = isOut ? peers.filter((peer) => failedSteps.has(peer)) : []
      let stopped: NodeName[] = []
      for (const relay of relays.slice(0, MAX_RELAYS)) {
        const silent = withoutReport(peers, reports)
        if (silent.length === 0) break
        const request = tuple(silent.map(atom), own)
        const relayed = await askThrough(relay, { request, suspects }, signal).catch(() => undefined)
        signal.throwIfAborted()
        if (relayed === undefined) continue
        reports.push(...relayed.reports)
        stopped = relayed.stopped
        suspects = stopped
      }
      // A peer that has stopped cannot withdraw its own report.
      return [...reports, ...stopped.map((peer) => ({ node: peer, apart: [], isOut: false }))]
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
