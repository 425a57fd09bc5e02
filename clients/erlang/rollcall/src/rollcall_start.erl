%% @private Watches a node until it has joined.
%%
%% The client gets `{Pid, {settled, Peers}}' whenever the dials are over and `global' is synced. It stops this job
%% once those peers are enough (`rollcall_peers:check_join/3'). A dead node cannot be told from a slow one, so each wait
%% is a share of `join_timeout'.
%%
%% `global' cannot sync until a silent node has timed out, which takes `net_ticktime'. Meanwhile the client gets
%% `{Pid, {silent, Nodes, Peers}}', with `incomplete' for the peers while this node lacks a running member. It gets
%% `{Pid, {sync, {hangs, SilentNodes}}}' while a sync is overdue, and `ended' after that.
%%
%% `global' never syncs with a node that has `-connect_all false' or is not an Erlang node. Such a node counts as a
%% hidden one does: it is a peer only if it is listed.
-module(rollcall_start).

-export([start_link/1, planned/3]).

%% How often the dials are looked at while the application waits, and afterwards.
-define(TICK, 100).
-define(LATE_TICK, 1000).
%% The longest wait for one node that may be dead, however long `join_timeout' is.
-define(MAX_WAIT, 5000).
%% The shortest time after which a node counts as silent, however short `join_timeout' is.
-define(MIN_SILENCE, 1000).
%% When a sync is taken to hang, as in core/health/unsynced.ts.
-define(SYNC_OVERDUE, 10000).

-record(start, {
    client :: pid(),
    timeout :: pos_integer(),
    began_at :: integer(),
    %% When the plan last changed, a connection came up, or a slow sync ended.
    changed_at :: integer(),
    plan = none :: none | {Listed :: [binary()], IsComplete :: boolean()},
    %% The connections that have turned out to be to a node without `global'.
    without_global = [] :: [{node(), map()}]
}).

-spec start_link(pos_integer()) -> pid().
start_link(Timeout) ->
    Start = #start{client = self(), timeout = Timeout, began_at = now_ms(), changed_at = now_ms()},
    rollcall_job:start(fun() ->
        monitor(process, Start#start.client),
        ok = net_kernel:monitor_nodes(true),
        watch(Start)
    end).

%% Passes on a plan whose dials have begun. If it is not complete, other nodes may run although it lists none.
-spec planned(pid(), [binary()], boolean()) -> ok.
planned(Pid, Listed, IsComplete) ->
    Pid ! {plan, {Listed, IsComplete}},
    ok.

watch(#start{client = Client} = Start) ->
    Peers = peers(Start),
    [Client ! {self(), {settled, Peers}} || is_settled(Peers, Start)],
    receive
        synced -> wait(Start#start{changed_at = now_ms()})
    after 0 -> wait(Start)
    end.

wait(#start{timeout = Timeout, began_at = BeganAt, plan = Previous} = Start) ->
    Tick =
        case now_ms() < BeganAt + Timeout of
            true -> ?TICK;
            false -> ?LATE_TICK
        end,
    receive
        {plan, Previous} -> watch(Start);
        {plan, Plan} -> watch(Start#start{plan = Plan, changed_at = now_ms()});
        {nodeup, _} -> watch(Start#start{changed_at = now_ms()});
        {nodedown, _} -> watch(Start);
        {without_global, New} -> watch(Start#start{without_global = New ++ Start#start.without_global});
        {'DOWN', _, _, _, _} -> ok
    after Tick -> watch(Start)
    end.

is_settled([], #start{plan = {_, true}} = Start) ->
    are_dials_over([], Start);
is_settled([], _) ->
    false;
is_settled(Peers, Start) ->
    Connections = connections(),
    are_dials_over(Peers, Start) andalso
        sync(to_sync(Start), Start) andalso
        peers(Start) =:= Peers andalso
        connections() =:= Connections andalso
        are_dials_over(Peers, Start).

%% `global:sync/0' also returns when the peer that it waits for disconnects. That peer may be back at once, unsynced.
connections() ->
    lists:sort(nodes(visible, #{connection_id => true})).

to_sync(#start{without_global = WithoutGlobal}) ->
    connections() -- WithoutGlobal.

peers(Start) ->
    lists:usort([Node || {Node, _} <- to_sync(Start)] ++ [Node || Node <- nodes(connected), is_listed(Node, Start)]).

is_listed(_, #start{plan = none}) -> false;
is_listed(Node, #start{plan = {Listed, _}}) -> lists:member(atom_to_binary(Node), Listed).

are_dials_over(Peers, #start{timeout = Timeout, changed_at = ChangedAt, plan = Plan}) ->
    Quiet = now_ms() - ChangedAt,
    case rollcall_join:progress() of
        joining -> false;
        _ when Plan =:= none -> Quiet >= Timeout div 5;
        0 -> true;
        %% The remaining nodes are too few to be the cluster.
        Outside when Outside =< length(Peers) -> Quiet >= min(Timeout div 20, ?MAX_WAIT);
        _ -> Quiet >= Timeout div 2
    end.

%% Waits for the global names. Returns `false' if the peers may still change.
sync([], _) ->
    true;
sync([{Peer, _} | _] = Connections, Start) ->
    case application:get_env(kernel, connect_all, true) of
        true ->
            Results = await_sync(Connections, Start),
            case [Connection || {without_global, Connection} <- Results] of
                [] ->
                    has_peers_of(Peer, lists:member(slow, Results), Start);
                WithoutGlobal ->
                    self() ! {without_global, WithoutGlobal},
                    false
            end;
        false ->
            true
    end.

%% Whether this node has all peers of a peer too, which a plan may not list yet. It waits only briefly for those,
%% because `global' never connects a guest with `-connect_all false'.
has_peers_of(Peer, WasSyncSlow, #start{changed_at = ChangedAt} = Start) ->
    %% `global' dials those only after the sync, so the wait begins again after a slow one.
    [self() ! synced || WasSyncSlow],
    Missing = peers_of(Peer, Start) -- nodes([this, connected]),
    Missing =:= [] orelse (not WasSyncSlow andalso now_ms() - ChangedAt >= response_time(Start)).

await_sync(Connections, #start{client = Client} = Start) ->
    Watcher = self(),
    OverdueAt = now_ms() + ?SYNC_OVERDUE,
    Job = rollcall_job:start(fun() ->
        timer:sleep(response_time(Start) div 2),
        watch_sync(fun(Progress) -> Client ! {Watcher, Progress} end, OverdueAt, Start)
    end),
    Results = rollcall_job:map(fun sync_with/1, Connections),
    rollcall_global:restore_names(),
    rollcall_job:stop(Job),
    [Client ! {Watcher, {sync, ended}} || now_ms() >= OverdueAt],
    Results.

%% `global' syncs meanwhile, in several round trips, so the question delays no join. It has no timeout, because the sync
%% would wait for a silent node too.
sync_with({Node, _} = Connection) ->
    Question = {application, get_env, [kernel, connect_all, true]},
    case rollcall_group:call(rollcall_group:own(), Node, Question, infinity) of
        {ok, false} -> {without_global, Connection};
        {error, exception} -> {without_global, Connection};
        _ -> time_sync(Node)
    end.

%% A sync would dial a node that has disconnected. With a node of another global group, it returns at once.
time_sync(Node) ->
    BeganAt = now_ms(),
    [global:sync([Node]) || lists:member(Node, nodes())],
    case now_ms() - BeganAt > ?TICK of
        true -> slow;
        false -> prompt
    end.

%% Runs until the sync ends, because a member can die at any time.
watch_sync(Tell, OverdueAt, Start) ->
    {Silent, Peers} = survey(Start),
    [Tell({silent, Silent, Peers}) || Silent =/= []],
    [Tell({sync, {hangs, Silent}}) || now_ms() >= OverdueAt],
    timer:sleep(?LATE_TICK),
    watch_sync(Tell, OverdueAt, Start).

%% Finds the nodes that respond neither to this node nor to a peer. Only the peer can tell them from a firewall.
survey(Start) ->
    Nodes = [Node || {Node, _} <- to_sync(Start)],
    case [Node || {Node, {ok, _}} <- ping(node(), Nodes, Start)] of
        [] -> {[], incomplete};
        Responding -> survey(Responding, Start)
    end.

survey([Peer | _] = Responding, Start) ->
    Replies = ping(Peer, peers_of(Peer, Start) -- [node() | Responding], Start),
    %% The peer itself must still respond, and a node that has just stopped is not connected to it any more.
    Connected = peers_of(Peer, Start),
    Silent = lists:sort([Node || {Node, {error, down}} <- Replies, lists:member(Node, Connected)]),
    Guests = [Node || {Node, {ok, undefined}} <- Replies, is_guest(Node, Peer, Start)],
    Peers = peers(Start) -- Silent,
    Missing = Connected -- [node() | Peers ++ Silent ++ Guests],
    case Missing =:= [] andalso are_dials_over(Peers, Start) of
        true -> {Silent, Peers};
        false -> {Silent, incomplete}
    end.

%% For a node without a client or agent, which this node reaches through `Peer'.
is_guest(Node, Peer, Start) ->
    Call = fun({Module, Name, Arguments}) -> call(Peer, {erpc, call, [Node, Module, Name, Arguments]}, Start) end,
    not is_listed(Node, Start) andalso not rollcall_guest:runs_this_app(Node, Call).

%% Makes `From' ask each node for its client. The time is limited here, because `From' blocks beyond any timeout of its
%% own once an application has filled the buffer of its connection to a dead node.
ping(From, Nodes, Start) ->
    Timeout = max(response_time(Start), ?MIN_SILENCE),
    Ping = fun(Node) ->
        Call = {erpc, call, [Node, erlang, whereis, [rollcall_agent], 2 * Timeout]},
        {Node, rollcall_group:call(rollcall_group:own(), From, Call, Timeout)}
    end,
    rollcall_job:map(Ping, Nodes).

peers_of(Peer, Start) ->
    [Node || {ok, Nodes} <- [call(Peer, {erlang, nodes, []}, Start)], Node <- Nodes].

call(Peer, Function, Start) ->
    rollcall_group:call(rollcall_group:own(), Peer, Function, 2 * response_time(Start)).

response_time(#start{timeout = Timeout}) ->
    min(Timeout div 5, ?MAX_WAIT).

now_ms() ->
    erlang:monotonic_time(millisecond).
