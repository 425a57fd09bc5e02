import { RollcallError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Connection } from '../../../beam/connection.ts'
import { atom, isAtom, isKind, type Term, tuple } from '../../../beam/etf/term.ts'
import { callServer } from '../../../beam/gen.ts'
import { call, evaluate } from '../../../beam/rpc.ts'
import { adoptTickTime } from '../../../beam/tick-time.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { SPEAKER } from '../erlang/leave-notices.ts'
import { leaveMesh } from '../erlang/leave-mesh.ts'
import { namesOf } from '../erlang/peer-links.ts'
import { type FailedStep, type HandshakeRules, readHandshakeRules, runPreflight } from '../erlang/preflight.ts'
import { startHeartbeat } from './heartbeat.ts'
import type { JoinView } from './plan-joins.ts'
import { startWatcher } from './watcher.ts'

/** A node to which the controller has a hidden connection. */
export interface WatchedNode extends JoinView {
  /** Whether this controller decides about the node. The controller that reached it first does, until its connection ends. */
  readonly isOwned: boolean
  /** Whether the node runs with `-hidden`. */
  readonly isHidden: boolean
  /** Differs for each incarnation of the node. */
  readonly creation: number
  /** Has the node connect to a peer. Resolves with false if it could not. */
  connect(peer: NodeName, signal: AbortSignal): Promise<boolean>
  /** What the node requires in the handshake with a peer. */
  handshakeRules(peer: NodeName, signal: AbortSignal): Promise<HandshakeRules>
  /** Has the node check that it can connect to a peer, which has these rules for it. Resolves with the step that fails, if one does. */
  preflight(peer: { node: NodeName; rules: HandshakeRules }, signal: AbortSignal): Promise<FailedStep | undefined>
  /** Has the node end its connection to a peer, if that connection is hidden. */
  disconnectHidden(peer: NodeName, signal: AbortSignal): Promise<void>
  /** Has the node end its connections to all `members`. Rejects with `disputed` if it has an agent of its own, which decides for itself. */
  leave(members: readonly NodeName[], signal: AbortSignal, syncMs?: number): Promise<void>
  /** Resolves when all earlier reports of the node have arrived. Rejects if the node does not answer within `timeoutMs`. */
  refresh(timeoutMs: number): Promise<void>
  /** As `refresh`, but ends the hidden connection if the node or its `net_kernel` hangs. Never rejects. */
  requireAnswer(signal: AbortSignal): Promise<void>
  /** Tells other controllers whether the sources of this one list the node. */
  setListed(isListed: boolean): void
  /** Whether the sources of another controller list the node. Only the owner gets a true answer. */
  isListedElsewhere(signal: AbortSignal): Promise<boolean>
  /** Waits until the node has exchanged its `global` names with those of `members` that it is connected to. Resolves with them. */
  syncGlobal(members: readonly NodeName[], signal: AbortSignal): Promise<ReadonlySet<NodeName>>
  /** Sets the persistent term `rollcall_joined` in the node. If that fails, the next call tries again. Never rejects. */
  markJoined(): Promise<void>
  /** Ends the hidden connection. The node keeps all others. */
  close(): void
}

/** What the controller hears from a node. */
export interface WatchListeners {
  /** Called when the node's connection to `peer` has changed, or without a peer when anything else may have. */
  readonly onChange: (peer?: NodeName) => void
  /** Called when the hidden connection has ended. */
  readonly onEnd: () => void
}

/** What {@link watchNode} needs. */
export interface WatchOptions extends WatchListeners {
  readonly clock: Clock
  readonly signal: AbortSignal
  /** Whether the node's host is up and knows the node. Never rejects. */
  readonly isRegistered: () => Promise<boolean>
}

// net_kernel:connect_node/1 gives up after 7 s.
const CONNECT_TIMEOUT_MS = 10_000
// A healthy node answers within milliseconds. One that hangs would keep newcomers out.
const ANSWER_MS = 2_000

// global:sync/0 would also wait for a visible node without `global`, such as a JavaScript node. With `connect_all false`, neither function returns.
const SYNC_GLOBAL = `
  Peers = [Node || Node <- nodes(), lists:member(Node, Members)],
  application:get_env(kernel, connect_all, true) andalso global:sync(Peers),
  Peers`

/**
 * Starts the watcher in the node of a new connection. Resolves when the node has listed its connections. Rejects with `rpc_failed` if it is not an
 * Erlang node, and closes the connection then.
 */
export async function watchNode(connection: Connection, options: WatchOptions): Promise<WatchedNode> {
  const { clock, signal, onChange, onEnd, isRegistered } = options
  const node = connection.peer
  let noteHeartbeat = (): void => undefined
  const watcher = await adoptTickTime(connection, { signal })
    .catch((cause: unknown) => explainFirstCall(node, cause))
    .then(() => startWatcher(connection, { signal, onChange, onHeartbeat: () => noteHeartbeat() }))
    .catch((error: unknown) => {
      connection.close()
      throw error
    })
  connection.closed.throwIfAborted()
  connection.onEnd(onEnd)
  noteHeartbeat = startHeartbeat(connection, { send: () => watcher.send(atom('heartbeat')), isRegistered })

  const limitsOf = (own: AbortSignal) => ({ timeoutMs: CONNECT_TIMEOUT_MS, signal: own })
  const ask = (request: Term, timeoutMs: number, own?: AbortSignal) =>
    callServer(connection, watcher.pid, request, { timeoutMs, signal: own })
  let isListed = false
  let marking: Promise<void> | undefined

  return {
    links: watcher.links,
    isHidden: watcher.isHidden,
    creation: connection.creation,
    preventsPartitions: watcher.preventsPartitions,
    get isOwned() {
      return watcher.isOwned()
    },
    get isStopping() {
      return watcher.isStopping()
    },
    async connect(peer, own) {
      return isAtom(await call(connection, 'net_kernel', 'connect_node', [atom(peer)], limitsOf(own)), 'true')
    },
    handshakeRules: (peer, own) => readHandshakeRules(connection, peer, limitsOf(own)),
    preflight: (peer, own) => runPreflight(connection, peer, limitsOf(own)),
    async disconnectHidden(peer, own) {
      await ask(tuple(atom('disconnect_hidden'), atom(peer)), CONNECT_TIMEOUT_MS, own)
    },
    async leave(members, own, syncMs) {
      const agent = await call(connection, 'erlang', 'whereis', [atom(SPEAKER)], { signal: own })
      if (isKind(agent, 'pid')) {
        const message = `[mesh] ${node} has an agent of its own, which disconnects it when its own sources stop listing it.`
        throw new RollcallError('disputed', message)
      }
      await leaveMesh(connection, { members, clock, signal: own, syncMs })
    },
    refresh: async (timeoutMs) => void (await ask(atom('ping'), timeoutMs)),
    async requireAnswer(own) {
      // The request of net_adm:ping/1. A node whose net_kernel is blocked accepts no connection.
      const ping = tuple(atom('is_auth'), atom(connection.self.name))
      const kernel = callServer(connection, { node, name: 'net_kernel' }, ping, { timeoutMs: ANSWER_MS, signal: own })
      await Promise.all([kernel, ask(atom('ping'), ANSWER_MS, own)]).catch(() => connection.close())
    },
    setListed(next) {
      if (next !== isListed) watcher.send(tuple(atom('listed'), atom(String(next))))
      isListed = next
    },
    isListedElsewhere: async (own) => isAtom(await ask(atom('is_listed_elsewhere'), CONNECT_TIMEOUT_MS, own), 'true'),
    async syncGlobal(members, own) {
      const limits = { timeoutMs: Infinity, signal: own }
      return new Set(namesOf(await evaluate(connection, SYNC_GLOBAL, { Members: members.map(atom) }, limits)))
    },
    markJoined: () =>
      (marking ??= ask(atom('joined'), ANSWER_MS).then(
        () => undefined,
        () => (marking = undefined),
      )),
    close: () => connection.close(),
  }
}

/** The first call to a node is the one that fails at a JavaScript node. */
function explainFirstCall(node: NodeName, cause: unknown): never {
  if (!(cause instanceof RollcallError) || cause.code !== 'rpc_failed') throw cause
  const message = `[mesh] ${node} is not an Erlang node. A JavaScript node connects to the others by itself, and this one has not yet. Check its agent's log.`
  throw new RollcallError('rpc_failed', message, { cause })
}
