// The process that a controller runs in each node. It is interpreted by erl_eval, so no module is loaded, and it is linked to the controller, so it
// ends with the hidden connection. It reports the node's connections, each `nodeup` and `nodedown`, and the start of a shutdown. It also holds the code
// of a join's probes and sync, which is therefore sent once for each connection.
//
// It also settles ownership between several controllers. The watcher that registers `rollcall_controller` makes its controller the node's owner. The
// others monitor it, and one takes over when it ends. Each watcher stores in its process dictionary whether its controller's sources list the node,
// and a watcher reads the others' entries before a removal (removals.ts).
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Connection } from '../../../beam/connection.ts'
import { atom, isAtom, isKind, isTuple, type Pid, type Term } from '../../../beam/etf/term.ts'
import { sendTo } from '../../../beam/gen.ts'
import { evaluateLinked } from '../../../beam/rpc.ts'
import {
  ALL_LINKS,
  LINK_TYPE,
  type LinkType,
  readHiddenFlag,
  readLinks,
} from '../../distributions/erlang/link-types.ts'
import { readReason } from '../../distributions/erlang/drop-log.ts'
import { SYNC_FUN } from '../../distributions/erlang/global-sync.ts'
import { AGENT_PROCESS } from '../../distributions/erlang/leave-notices.ts'
import { PREFLIGHT_FUN, RULES_FUN } from '../../distributions/erlang/preflight.ts'
import { onShutdown } from '../../distributions/erlang/shutdown.ts'

/** What a watcher has reported about its node. It changes as reports arrive. */
interface ControllerWatcher {
  readonly pid: Pid
  readonly links: ReadonlyMap<NodeName, LinkType>
  /** Whether the node runs with `-hidden`. */
  readonly isHidden: boolean
  readonly preventsPartitions: boolean
  /** Whether the node had `rollcall_joined` when the watcher started. */
  readonly wasJoined: boolean
  readonly isOwned: () => boolean
  readonly isStopping: () => boolean
  /** Sends a message that needs no reply. */
  send(message: Term): void
}

/** The listeners for a watcher's reports. */
export interface WatcherListeners {
  /** Called when the connection to `peer` has changed, or without a peer when something else has. */
  readonly onChange: (peer?: NodeName, nodedownReason?: string) => void
  /** Called for each response to a `heartbeat` message. */
  readonly onHeartbeat: () => void
}

// Without a message for 10 s the watcher ends the connection, which frees the controller's name. It counts two waits instead of one long one, so a
// VM that was suspended does not take its own pause for silence.
const SILENCE = { waits: 2, eachMs: 5_000 }

// Runs in the target, or in one of its peers. There it makes sure that the connection is to the right incarnation, and opens none.
// global:sync/0 would also wait for a visible node without `global`, such as a JavaScript node. If either end has
// `connect_all false`, no sync returns, so the target asks its peers while `global` is syncing.
// A sync also returns when a peer disconnects, so it is repeated if a connection has ended. Their ids need OTP 25.1.
const SYNC_GLOBAL = `fun(Target, Creation, Members, Required) ->
    Call = fun(Module, Name, Arguments, Timeout) ->
      true = lists:member(Target, nodes([this, visible])),
      erpc:call(Target, Module, Name, Arguments, Timeout)
    end,
    Creation = Call(erlang, system_info, [creation], 1000),
    Connections = fun() ->
      try Call(erlang, nodes, [visible, #{connection_id => true}], infinity)
      catch error:{exception, undef, _} -> [{Node, none} || Node <- Call(erlang, nodes, [], infinity)]
      end
    end,
    HasGlobal = Call(application, get_env, [kernel, connect_all, true], infinity),
    SyncOnce = ${SYNC_FUN},
    WithGlobal = fun(Nodes) ->
      Replies = Call(erpc, multicall, [Nodes, application, get_env, [kernel, connect_all, true]], infinity),
      Skipped = [{ok, false}, {error, {erpc, noconnection}}],
      [Node || {Node, Reply} <- lists:zip(Nodes, Replies), not lists:member(Reply, Skipped)]
    end,
    Sync = fun Sync(Before) ->
      Wanted = [Connection || {Node, _} = Connection <- Before, lists:member(Node, Members)],
      Names = [Node || {Node, _} <- Wanted],
      HasGlobal andalso SyncOnce(Target, WithGlobal(Names)),
      After = Connections(),
      case Wanted -- After of [] -> Names; _ -> Sync(After) end
    end,
    Peers = Sync(Connections()),
    HasAll = lists:all(fun(Node) -> lists:member(Node, Peers) end, Required),
    Required =/= [] andalso HasAll andalso Call(persistent_term, put, [rollcall_joined, true], infinity),
    Peers
  end`

// It reports `stopping` before a lost connection, so the controller never sees the loss without its cause. Only a probe and a sync get a
// process of their own, which fails in a node whose process table is full.
const WATCHER = `
  Preflight = ${PREFLIGHT_FUN},
  Rules = ${RULES_FUN},
  SyncGlobal = ${SYNC_GLOBAL},
  ok = net_kernel:monitor_nodes(true, [{node_type, all}, nodedown_reason]),
  Is = fun(Key, Value) -> application:get_env(kernel, Key) =:= {ok, Value} end,
  PreventsPartitions = not Is(connect_all, false) andalso Is(prevent_overlapping_partitions, true),
  LinkType = ${LINK_TYPE},
  Claim = fun() ->
    case catch register(rollcall_controller, self()) of
      true -> Agent ! owned;
      _ -> monitor(process, rollcall_controller)
    end
  end,
  ReportStop = fun() -> element(1, init:get_status()) =:= stopping andalso (Agent ! stopping) end,
  ListsNode = fun(Other) ->
    case is_pid(Other) andalso node(Other) =:= node() andalso process_info(Other, dictionary) of
      {dictionary, Entries} -> lists:member({rollcall_listed, true}, Entries);
      _ -> false
    end
  end,
  Watchers = fun() ->
    Owner = whereis(rollcall_controller),
    case is_pid(Owner) andalso process_info(Owner, monitored_by) of
      {monitored_by, Others} -> [Owner | Others];
      _ -> []
    end
  end,
  Announce = fun(Intent) ->
    Send = fun(Peer, Term) -> erlang:send({${AGENT_PROCESS}, Peer}, Term, [noconnect, nosuspend]) end,
    [Send(Peer, {says, node(), Intent, self()}) || Peer <- nodes(connected)],
    [Send(Peer, removed) || Intent =:= leaves, Peer <- nodes(hidden)],
    true
  end,
  Handle = fun
    (ping) -> ReportStop();
    (joined) -> persistent_term:put(rollcall_joined, true);
    ({rules, Node}) -> Rules(Node);
    (is_listed_elsewhere) -> lists:any(ListsNode, Watchers() -- [self()]);
    ({announce, Intent}) -> whereis(${AGENT_PROCESS}) =:= undefined andalso Announce(Intent);
    ({disconnect_hidden, Node}) -> lists:member(Node, nodes(hidden)) andalso erlang:disconnect_node(Node)
  end,
  Start = fun(From, Job, Arguments) -> catch spawn_link(fun() -> gen:reply(From, catch apply(Job, Arguments)) end) end,
  Receive = fun
    ({nodeup, Node, Info}) -> Agent ! {up, Node, LinkType(Node, proplists:get_value(node_type, Info))};
    ({nodedown, Node, Info}) -> ReportStop(), Agent ! {down, Node, proplists:get_value(nodedown_reason, Info)};
    ({'DOWN', _, process, _, _}) -> Claim();
    ({'$gen_call', From, {preflight, Arguments}}) -> Start(From, Preflight, Arguments);
    ({'$gen_call', From, {sync_global, Arguments}}) -> Start(From, SyncGlobal, Arguments);
    ({'$gen_call', From, Request}) -> gen:reply(From, Handle(Request));
    ({listed, IsListed}) -> put(rollcall_listed, IsListed);
    (joined_at_boot) -> persistent_term:put(rollcall_joined_at_boot, true);
    (heartbeat) -> Agent ! heartbeat;
    (_) -> ok
  end,
  Watch = fun
    Watch(${SILENCE.waits}) -> erlang:disconnect_node(node(Agent));
    Watch(Waits) -> receive Message -> Receive(Message), Watch(0) after ${SILENCE.eachMs} -> Watch(Waits + 1) end
  end,
  Claim(),
  ReportStop(),
  IsJoined = persistent_term:get(rollcall_joined, false),
  Agent ! {started, self(), ${ALL_LINKS}, init:get_argument(hidden), PreventsPartitions, IsJoined},
  Watch(0).`

/** Starts the watcher in the connection's node. Resolves with its first report. If the watcher ends, it closes the connection. */
export async function startWatcher(
  connection: Connection,
  { onChange, onHeartbeat, signal }: WatcherListeners & { readonly signal: AbortSignal },
): Promise<ControllerWatcher> {
  const { promise: started, resolve, reject } = Promise.withResolvers<ControllerWatcher>()
  // The connection can end before the code below awaits this promise.
  started.catch(() => {})
  connection.onEnd(reject)
  let links = new Map<NodeName, LinkType>()
  const flags = new Set<string>()

  function receive(report: Term): void {
    if (isAtom(report, 'heartbeat')) return onHeartbeat()
    if (isAtom(report) && !flags.has(report.name)) {
      flags.add(report.name)
      return onChange()
    }
    const [kind, subject, third, hiddenFlag, preventsPartitions, isJoined] = isTuple(report) ? report.elements : []
    if (isAtom(kind, 'started') && isKind(subject, 'pid')) {
      links = readLinks(third)
      const from = connection.open(() => undefined).pid
      const isHidden = readHiddenFlag(hiddenFlag)
      resolve({
        pid: subject,
        links,
        isHidden,
        preventsPartitions: !isHidden && isAtom(preventsPartitions, 'true'),
        wasJoined: isAtom(isJoined, 'true'),
        isOwned: () => flags.has('owned'),
        isStopping: () => flags.has('stopping'),
        send: (message) => sendTo(connection, subject, message, from),
      })
    } else if (isAtom(subject)) {
      if (isAtom(kind, 'up') && isAtom(third)) links.set(subject.name, third.name as LinkType)
      else links.delete(subject.name)
      onChange(subject.name, isAtom(kind, 'down') ? readReason(third) : undefined)
    }
  }

  onShutdown(connection, () => receive(atom('stopping')))
  await evaluateLinked(
    connection,
    WATCHER,
    (received) => {
      if (received.type === 'exit') connection.close()
      if (received.type === 'message') receive(received.term)
    },
    { signal },
  )
  return await started
}
