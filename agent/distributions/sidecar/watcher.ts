import { RollcallError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Signal } from '../../../beam/channel.ts'
import type { Connection } from '../../../beam/connection.ts'
import { atom, isAtom, isKind, isTuple, type Pid, type Term, tuple } from '../../../beam/etf/term.ts'
import { callServer } from '../../../beam/gen.ts'
import { evaluateLinked, showTerm } from '../../../beam/rpc.ts'
import { SPEAKER, type Intent } from '../erlang/leave-notices.ts'
import { namesOf } from '../erlang/peer-links.ts'

/** A process at a BEAM node that reports the node's connections, and speaks for the node. It ends with the connection of this agent. */
export interface NodeWatcher {
  /**
   * Tells all connected nodes whether the node stays or leaves, and each node that connects later. Resolves when those that can answer have
   * heard it. While the node leaves, the watcher is not registered, so others may disconnect the node.
   */
  say(word: Intent): Promise<void>
  /** Keeps the complaint of the node, as the answer to those of its peers. */
  complain(own: Term): Promise<void>
}

/** What a watcher reports. */
export interface WatcherOptions {
  /** Whether the node stays or leaves. */
  readonly word: Intent
  /** The connected nodes, at the start. */
  readonly onLinks: (nodes: NodeName[]) => void
  /** A node was connected, or disconnected for a reason. */
  readonly onChange: (change: { node: NodeName; up: boolean }, reason?: Term) => void
  /** A node has said whether it stays or leaves. */
  readonly onWord: (node: NodeName, word: Intent) => void
  /** A peer has said over a witness that it cannot connect to the node. */
  readonly onComplaint: (complaint: Term | undefined) => void
}

/**
 * The Erlang code of the watcher. The pid of the mailbox at this agent is `Agent`.
 *
 * Whoever has heard that a node leaves answers `heard`. If a node has left, and another one that did not know it connects, the node leaves
 * again at once: 200 ms later `global` would connect it to all others. In a slow network `global` is faster, and each of its dials connects the
 * node again. So the node looks again for some seconds, each time after twice the wait. A peer that hears it for the first time does not wait for
 * that. `nosuspend`, because a peer that hangs must not stop the watcher.
 */
const codeOf = (word: Intent) => `
  case whereis(${SPEAKER}) of
    undefined -> ok;
    Other ->
      Ended = monitor(process, Other),
      receive {'DOWN', Ended, _, _, _} -> ok after 2000 -> exit(taken) end
  end,
  ok = net_kernel:monitor_nodes(true, [{node_type, all}, nodedown_reason]),
  Watcher = self(),
  Send = fun(To, Message) -> erlang:send(To, Message, [noconnect, nosuspend]) end,
  Say = fun(Word, Nodes) ->
    [Send({${SPEAKER}, Node}, {says, node(), Word, Watcher}) || Node <- Nodes, Node =/= node(Agent)]
  end,
  Hear = fun Hear([]) -> ok; Hear([_ | Others]) -> receive heard -> Hear(Others) after 100 -> ok end end,
  Become = fun(Word) ->
    put(word, Word),
    put(told, nodes(connected)),
    case {Word, whereis(${SPEAKER})} of
      {leaves, Watcher} -> unregister(${SPEAKER});
      {stays, undefined} -> register(${SPEAKER}, Watcher);
      _ -> ok
    end,
    Told = Say(Word, nodes(connected)),
    Word =:= leaves andalso Hear(Told)
  end,
  Leave = fun Leave(Wait) ->
    IsOver = Wait > 4000 orelse whereis(${SPEAKER}) =/= undefined,
    IsOver orelse begin nodes() =:= [] orelse global:disconnect(), timer:sleep(Wait), Leave(2 * Wait) end
  end,
  put(complaint, {node(), [], false}),
  CanLeave = erlang:function_exported(global, disconnect, 0),
  Become(${word}),
  Agent ! {links, nodes(connected), Watcher},
  Watch = fun Watch() ->
    receive
      {'$gen_call', From, {complain, Own}} ->
        put(complaint, Own),
        gen_server:reply(From, ok);
      {complains, Complaint, Witness} when is_pid(Witness) ->
        Agent ! {complains, Complaint},
        Send(Witness, get(complaint));
      {'$gen_call', From, Next} ->
        Become(Next),
        gen_server:reply(From, ok);
      {says, Node, Said, Speaker} when node(Speaker) =:= Node ->
        Agent ! {says, Node, Said},
        Said =:= leaves andalso Send(Speaker, heard);
      heard ->
        IsWaiting = is_pid(get(leaver)) andalso is_process_alive(get(leaver)),
        CanAgain = get(word) =:= leaves andalso CanLeave andalso not IsWaiting,
        CanAgain andalso put(leaver, spawn(fun() -> Leave(100) end));
      {nodeup, Node, _} ->
        Say(get(word), [Node]),
        IsFirst = get(word) =:= leaves andalso not lists:member(Node, get(told)),
        IsFirst andalso begin put(told, [Node | get(told)]), erase(leaver) end,
        Agent ! {up, Node};
      {nodedown, Node, Info} -> Agent ! {down, Node, proplists:get_value(nodedown_reason, Info)};
      _ -> ok
    end,
    Watch()
  end,
  Watch().`

/** Starts a watcher at the node of a connection. Rejects with `agent_already_running` or `watcher_ended`. If it ends later, it closes the connection. */
export async function startWatcher(connection: Connection, options: WatcherOptions): Promise<NodeWatcher> {
  const { peer, self } = connection
  const { promise: started, resolve, reject } = Promise.withResolvers<Pid>()
  // The watcher can end before the code below awaits this promise. Without a handler, the rejection would end the process.
  started.catch(() => {})
  await evaluateLinked(connection, codeOf(options.word), (signal: Signal) => {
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
    } else if (isAtom(kind, 'says') && isAtom(subject)) {
      if (isAtom(third, 'stays') || isAtom(third, 'leaves')) options.onWord(subject.name, third.name as Intent)
    } else if (isAtom(kind, 'complains')) {
      options.onComplaint(subject)
    } else if (isAtom(subject)) {
      options.onChange({ node: subject.name, up: isAtom(kind, 'up') }, third)
    }
  })
  const pid = await started
  return {
    async say(word) {
      await callServer(connection, pid, atom(word))
    },
    async complain(own) {
      await callServer(connection, pid, tuple(atom('complain'), own))
    },
  }
}

function watcherEnded(self: NodeName, reason: Term): RollcallError {
  if (isAtom(reason, 'taken')) {
    const message = `[beam] expected no other agent at ${self}, got a process registered as ${SPEAKER}: stop one of the two`
    return new RollcallError('agent_already_running', message)
  }
  return new RollcallError('watcher_ended', `[beam] expected the watcher at ${self} to run, got ${showTerm(reason)}`)
}
