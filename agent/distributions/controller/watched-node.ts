import { RollcallError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import { atom, isAtom, isKind, isTuple, type Term, tuple } from '../../../beam/etf/term.ts'
import { type DialOptions, dial } from '../../../beam/dial.ts'
import { call, evaluateLinked } from '../../../beam/rpc.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Log } from '../../../runtime/log.ts'
import { SPEAKER } from '../erlang/leave-notices.ts'
import { leaveMesh } from '../erlang/leave-mesh.ts'
import { namesOf } from '../erlang/peer-links.ts'
import { type FailedStep, type HandshakeRules, readHandshakeRules, runPreflight } from '../erlang/preflight.ts'

/** A node to which the controller has a hidden connection. */
export interface WatchedNode {
  /** The nodes that it is connected to, as it says itself. */
  readonly links: ReadonlySet<NodeName>
  /** The `links` that are hidden although this node would connect to that peer visibly. */
  readonly hiddenLinks: ReadonlySet<NodeName>
  /** Whether this controller decides about the node. Another agent that has reached it earlier decides until its connection ends. */
  readonly isMine: boolean
  /** Whether its `global` disconnects nodes that are connected to a part of the mesh. */
  readonly cutsOthers: boolean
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
  /** Ends the hidden connection if the node does not answer within `timeoutMs`. Never rejects. */
  requireAnswer(timeoutMs: number, signal: AbortSignal): Promise<void>
  /** Ends the hidden connection. The node keeps all others. */
  close(): void
}

/** What the controller hears from a node. */
export interface WatchOptions extends DialOptions {
  readonly clock: Clock
  readonly log: Log
  /** Called after each change of {@link WatchedNode.links} or `isMine`. */
  readonly onChange: () => void
  /** Called when the hidden connection has ended. */
  readonly onEnd: () => void
}

// net_kernel:connect_node/1 gives up after 7 s.
const CONNECT_TIMEOUT_MS = 10_000

/**
 * The watcher reports the connections of its node. It ends with the connection of this controller. The controller whose watcher has the name
 * rollcall_controller decides about the node. The watchers of others wait for its end, and one of them takes over at once.
 */
const WATCHER = `
  ok = net_kernel:monitor_nodes(true, [{node_type, all}]),
  Is = fun(Key, Value) -> application:get_env(kernel, Key) =:= {ok, Value} end,
  All = not Is(connect_all, false) andalso init:get_argument(hidden) =:= error,
  Claim = fun() ->
    case catch register(rollcall_controller, self()) of
      true -> Agent ! mine;
      _ -> monitor(process, rollcall_controller)
    end
  end,
  IsPublished = fun(Node) -> (catch net_kernel:publish_on_node(Node)) =:= true end,
  Claim(),
  Hidden = lists:filter(IsPublished, nodes(hidden)),
  Agent ! {links, nodes(connected), Hidden, self(), All andalso Is(prevent_overlapping_partitions, true)},
  Watch = fun Watch() ->
    receive
      {nodeup, Node, Info} -> Agent ! {up, Node, lists:member({node_type, hidden}, Info) andalso IsPublished(Node)};
      {nodedown, Node, _} -> Agent ! {down, Node};
      {'DOWN', _, process, _, _} -> Claim();
      {rollcall, From, {disconnect_hidden, Node}} ->
        gen:reply(From, lists:member(Node, nodes(hidden)) andalso erlang:disconnect_node(Node));
      _ -> ok
    end,
    Watch()
  end,
  Watch().`

/**
 * Connects to a node and starts the watcher there. Resolves when the node has listed its connections. Rejects with the errors of `dial`, and with
 * `rpc_failed` if it is no BEAM.
 */
export async function watchNode(node: NodeName, options: WatchOptions): Promise<WatchedNode> {
  const { signal = new AbortController().signal, clock, log, onChange, onEnd } = options
  const connection = await dial(node, options)
  if (connection.replaced) {
    const advice = 'replaced the connection of another agent with the same name: give each controller a name of its own'
    log.warn({ type: 'agent_replaced', node, as: connection.self.name }, advice)
  }
  const links = new Set<NodeName>()
  const hiddenLinks = new Set<NodeName>()
  let isMine = false
  let cutsOthers = false
  let watcher: Term = atom('rollcall_controller')
  const { promise: listed, resolve, reject } = Promise.withResolvers<void>()
  listed.catch(() => {})
  connection.onEnd(reject)
  try {
    const tickTime = await call(connection, 'net_kernel', 'get_net_ticktime', [], { signal }).catch(
      (cause: unknown) => {
        if (!(cause instanceof RollcallError) || cause.code !== 'rpc_failed') throw cause
        const message = `[mesh] expected an Erlang node at ${node}, got another program: a member in JavaScript connects to the others by itself, and it has not yet. Its own agent says why`
        throw new RollcallError('rpc_failed', message, { cause })
      },
    )
    // While the tick time changes, OTP returns {ongoing_change_to, Seconds}.
    const seconds = isTuple(tickTime, 2) ? tickTime.elements[1] : tickTime
    if (typeof seconds === 'number') connection.setTickTime(seconds * 1_000)
    await evaluateLinked(connection, WATCHER, (received) => {
      if (received.type === 'exit') connection.close()
      if (received.type !== 'message') return
      const [kind, subject, hidden, pid, cuts] = isTuple(received.term) ? received.term.elements : [received.term]
      if (isAtom(kind, 'mine')) isMine = true
      if (isAtom(kind, 'up') && isAtom(subject)) {
        links.add(subject.name)
        if (isAtom(hidden, 'true')) hiddenLinks.add(subject.name)
      }
      if (isAtom(kind, 'down') && isAtom(subject)) {
        links.delete(subject.name)
        hiddenLinks.delete(subject.name)
      }
      if (isAtom(kind, 'links')) {
        for (const other of namesOf(subject)) links.add(other)
        for (const other of namesOf(hidden)) hiddenLinks.add(other)
        watcher = pid ?? watcher
        cutsOthers = isAtom(cuts, 'true')
        resolve()
      }
      onChange()
    })
    await listed
  } catch (error) {
    connection.close()
    throw error
  }
  connection.onEnd(onEnd)

  const limitsOf = (own: AbortSignal) => ({ timeoutMs: CONNECT_TIMEOUT_MS, signal: own })

  return {
    links,
    hiddenLinks,
    get isMine() {
      return isMine
    },
    cutsOthers,
    async connect(peer, own) {
      return isAtom(await call(connection, 'net_kernel', 'connect_node', [atom(peer)], limitsOf(own)), 'true')
    },
    handshakeRules: (peer, own) => readHandshakeRules(connection, peer, limitsOf(own)),
    preflight: (peer, own) => runPreflight(connection, peer, limitsOf(own)),
    async disconnectHidden(peer, own) {
      const args = [watcher, atom('rollcall'), tuple(atom('disconnect_hidden'), atom(peer)), CONNECT_TIMEOUT_MS]
      await call(connection, 'gen', 'call', args, limitsOf(own))
    },
    async leave(members, own, syncMs) {
      const agent = await call(connection, 'erlang', 'whereis', [atom(SPEAKER)], { signal: own })
      if (isKind(agent, 'pid')) {
        const message = `[mesh] expected ${node} to have no agent, got one: it takes its node out itself when its own sources omit it`
        throw new RollcallError('disputed', message)
      }
      await leaveMesh(connection, { members, clock, signal: own, syncMs })
    },
    async requireAnswer(timeoutMs, own) {
      await call(connection, 'erlang', 'node', [], { timeoutMs, signal: own }).catch(() => connection.close())
    },
    close: () => connection.close(),
  }
}
