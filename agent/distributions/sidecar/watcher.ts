// The Erlang process that a sidecar runs in its node. It reports the node's connections, sends and receives leave notices (erlang/leave-notices.ts),
// and replies to unreachability reports (agent/run/pair-partition.ts). It is interpreted by erl_eval, so no module is loaded, and it ends with the
// sidecar's connection.
import { RollcallError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Signal } from '../../../beam/channel.ts'
import type { Connection } from '../../../beam/connection.ts'
import { atom, isAtom, isKind, isTuple, type Pid, type Term, tuple } from '../../../beam/etf/term.ts'
import { callServer } from '../../../beam/gen.ts'
import { evaluateLinked, showTerm } from '../../../beam/rpc.ts'
import type { LinkChange } from '../distribution.ts'
import { AGENT_PROCESS, type Intent } from '../erlang/leave-notices.ts'
import { namesOf } from '../erlang/peer-links.ts'

/** The sidecar's handle on its watcher process. */
export type NodeWatcher = Awaited<ReturnType<typeof startWatcher>>

/** A watcher's initial intent, and the listeners for what it reports. */
export interface WatcherOptions {
  /** Whether the node stays or leaves. */
  readonly intent: Intent
  /** The connected nodes, at the start. */
  readonly onLinks: (nodes: NodeName[]) => void
  /** A node was connected, or disconnected for a reason. */
  readonly onChange: (change: LinkChange, reason?: Term) => void
  /** A peer has announced its intent. */
  readonly onIntent: (sender: Pid, intent: Intent) => void
  /** The node has left, and should disconnect again. */
  readonly onReconnected: () => void
  /** A peer has reported through a relay that it cannot connect to the node. */
  readonly onReport: (report: Term | undefined) => void
}

/**
 * The Erlang code of the watcher. `Agent` is the pid of the sidecar's mailbox.
 *
 * If a peer reconnects a node that has left, the node disconnects again as soon as the peer acknowledges its notice:
 * 200 ms later, `global` would connect it to all others. On a slow network `global` wins that race, and each of its
 * dials reconnects the node. So `Leave` keeps asking the sidecar (own-disconnects.ts) for a few seconds, with
 * exponential backoff. A peer that gets the notice for the first time starts a new `Leave`, so that it need not wait
 * for that backoff. Messages are sent with `nosuspend`, because a peer that hangs must not block the watcher.
 *
 * A C node that connects gets no notice: erl_call, with which a rebar3 release runs its commands, takes any message for
 * its reply. Only a C node lacks the flag for spawn requests, so the watcher's own node refuses one at once.
 */
const codeOf = (intent: Intent) => `
  case whereis(${AGENT_PROCESS}) of
    undefined -> ok;
    Other ->
      Ended = monitor(process, Other),
      receive {'DOWN', Ended, _, _, _} -> ok after 2000 -> exit(taken) end
  end,
  ok = net_kernel:monitor_nodes(true, [{node_type, all}, nodedown_reason]),
  Watcher = self(),
  Send = fun(To, Message) -> erlang:send(To, Message, [noconnect, nosuspend]) end,
  Announce = fun(Intent, Nodes) ->
    [Send({${AGENT_PROCESS}, Node}, {says, node(), Intent, Watcher}) || Node <- Nodes, Node =/= node(Agent)]
  end,
  IsCNode = fun(Node) ->
    Request = spawn_request(Node, erlang, is_alive, [], [{reply, error_only}]),
    receive {spawn_reply, Request, error, Reason} -> Reason =:= notsup after 0 -> false end
  end,
  AwaitAcks = fun AwaitAcks([]) -> ok; AwaitAcks([_ | Others]) -> receive heard -> AwaitAcks(Others) after 100 -> ok end end,
  SetIntent = fun(Intent) ->
    put(intent, Intent),
    put(notified, nodes(connected)),
    case {Intent, whereis(${AGENT_PROCESS})} of
      {leaves, Watcher} -> unregister(${AGENT_PROCESS});
      {stays, undefined} -> register(${AGENT_PROCESS}, Watcher);
      _ -> ok
    end,
    Notified = Announce(Intent, nodes(connected)),
    Intent =:= leaves andalso AwaitAcks(Notified)
  end,
  Leave = fun Leave(Wait) ->
    IsOver = Wait > 4000 orelse whereis(${AGENT_PROCESS}) =/= undefined,
    IsOver orelse begin nodes() =:= [] orelse (Agent ! {reconnected}), timer:sleep(Wait), Leave(2 * Wait) end
  end,
  put(report, {node(), [], false}),
  CanLeave = erlang:function_exported(global, disconnect, 0),
  SetIntent(${intent}),
  Agent ! {links, nodes(connected), Watcher},
  Watch = fun Watch() ->
    receive
      {'$gen_call', From, {complain, Own}} ->
        put(report, Own),
        gen_server:reply(From, ok);
      {complains, Report, Relay} when is_pid(Relay) ->
        Agent ! {complains, Report},
        Send(Relay, get(report));
      {'$gen_call', From, register} ->
        whereis(${AGENT_PROCESS}) =:= undefined andalso register(${AGENT_PROCESS}, Watcher),
        gen_server:reply(From, ok);
      {'$gen_call', From, Next} ->
        SetIntent(Next),
        gen_server:reply(From, ok);
      {says, Node, PeerIntent, Sender} when node(Sender) =:= Node ->
        Agent ! {says, Sender, PeerIntent},
        PeerIntent =:= leaves andalso Send(Sender, heard);
      heard ->
        IsWaiting = is_pid(get(leaver)) andalso is_process_alive(get(leaver)),
        CanLeaveAgain = get(intent) =:= leaves andalso CanLeave andalso not IsWaiting,
        CanLeaveAgain andalso put(leaver, spawn(fun() -> Leave(100) end));
      {nodeup, Node, _} ->
        (lists:member(Node, nodes(hidden)) andalso IsCNode(Node)) orelse Announce(get(intent), [Node]),
        IsFirst = get(intent) =:= leaves andalso not lists:member(Node, get(notified)),
        IsFirst andalso begin put(notified, [Node | get(notified)]), erase(leaver) end,
        Agent ! {up, Node};
      {nodedown, Node, Info} -> Agent ! {down, Node, proplists:get_value(nodedown_reason, Info)};
      _ -> ok
    end,
    Watch()
  end,
  Watch().`

/** Starts a watcher in the connection's node. Rejects with `agent_already_running` or `watcher_ended`. If it ends later, it closes the connection. */
export async function startWatcher(connection: Connection, options: WatcherOptions) {
  const { peer, self } = connection
  const { promise: started, resolve, reject } = Promise.withResolvers<Pid>()
  // The watcher can end before the code below awaits this promise. Without a handler, the rejection would end the process.
  started.catch(() => {})
  await evaluateLinked(connection, codeOf(options.intent), (signal: Signal) => {
    if (signal.type === 'closed') reject(signal.error)
    if (signal.type === 'exit') {
      reject(watcherEnded(peer, signal.term))
      connection.close()
    }
    if (signal.type !== 'message' || !isTuple(signal.term)) return
    const [kind, subject, third] = signal.term.elements
    if (isAtom(kind, 'links') && isKind(third, 'pid')) {
      options.onLinks(namesOf(subject).filter((node) => node !== self.name))
      resolve(third)
    } else if (isAtom(kind, 'says') && isKind(subject, 'pid')) {
      if (isAtom(third, 'stays') || isAtom(third, 'leaves')) options.onIntent(subject, third.name as Intent)
    } else if (isAtom(kind, 'reconnected')) {
      options.onReconnected()
    } else if (isAtom(kind, 'complains')) {
      options.onReport(subject)
    } else if (isAtom(subject)) {
      options.onChange({ node: subject.name, up: isAtom(kind, 'up') }, third)
    }
  })
  const pid = await started
  return {
    /**
     * Sends the node's intent to all connected nodes, and to each node that connects later. Resolves when those that can acknowledge it have done
     * so. While the intent is `leaves`, the watcher is not registered, so other agents may disconnect the node.
     */
    async announce(intent: Intent): Promise<void> {
      await callServer(connection, pid, atom(intent))
    },
    /** Registers the watcher without a change of the intent. */
    async register(): Promise<void> {
      await callServer(connection, pid, atom('register'))
    },
    /** Stores the node's unreachability report, as the reply to its peers' reports. */
    async setReport(report: Term): Promise<void> {
      await callServer(connection, pid, tuple(atom('complain'), report))
    },
  }
}

function watcherEnded(self: NodeName, reason: Term): RollcallError {
  if (isAtom(reason, 'taken')) {
    const message = `${self} already has another agent (a process is registered as ${AGENT_PROCESS}). Stop one of the two agents.`
    return new RollcallError('agent_already_running', message)
  }
  return new RollcallError('watcher_ended', `The watcher process on ${self} exited with ${showTerm(reason)}.`)
}
