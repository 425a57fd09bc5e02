%% @private Finds and repairs the faults of a `global' sync. Each function here waits, so it runs in a job.
%%
%% It uses undocumented parts of `global': the calls `get_known', `get_synced', `get_protocol_version' and `register',
%% and the tables `global_locks' and `global_names'.
%% `global:sync/0' would not say which peer it waits for, and would wait forever for a node that has no `global'.
-module(rollcall_global).

-export([takes_part/2, find_unsynced/0, restore_names/0, release_stale_lock/1, abandoned_grants/0]).
-include_lib("kernel/include/logger.hrl").

%% How long a running node may take to respond over an existing connection.
-define(RESPONSE, 2000).
%% An owner that releases the lock in order needs a few round trips.
-define(CONFIRM, 2000).

%% Whether a node responds, and its `global' syncs with its peers. A JavaScript node's does not.
-spec takes_part(rollcall_group:group(), node()) -> boolean().
takes_part(Group, Node) ->
    rollcall_group:call(Group, Node, {application, get_env, [kernel, connect_all]}, ?RESPONSE) =:= {ok, {ok, true}}.

%% Returns the peers that `global' has not synced with. With `blocked', a silent node may be the reason. If there
%% are none, it first restores the names that the sync has lost.
-spec find_unsynced() -> {unsynced | blocked, [node()]}.
find_unsynced() ->
    Own = rollcall_group:own(),
    %% With `global_groups', a peer in another group never syncs.
    SyncsWithAll = takes_part(Own, node()) andalso application:get_env(kernel, global_groups, []) =:= [],
    Pending = [Node || SyncsWithAll, Node <- pending()],
    [restore_names() || Pending =:= []],
    case Pending =/= [] andalso lists:any(fun has_silent_peer/1, [node(), hd(Pending)]) of
        true -> {blocked, Pending};
        false -> {unsynced, [Node || Node <- Pending, takes_part(Own, Node)]}
    end.

%% A name reaches only the known nodes, and a sync waits for all that are not synced.
pending() ->
    Peers = nodes(),
    Ask = fun(Request) -> gen_server:call(global_name_server, Request, infinity) end,
    Read = fun() -> lists:usort((Peers -- Ask(get_known)) ++ (Peers -- Ask(get_synced))) end,
    %% A `global' that does not respond syncs with nobody.
    rollcall_job:within(?RESPONSE, Read, lists:sort(Peers)).

%% A sync locks the peers of both nodes.
has_silent_peer(Node) ->
    Call = fun(Function) -> rollcall_group:call(rollcall_group:own(), Node, Function, ?RESPONSE) end,
    Replies = [Call({erpc, multicall, [Peers, erlang, node, []]}) || {ok, Peers} <- [Call({erlang, nodes, []})]],
    Replies =:= [{error, down}].

%% Call it after a sync. Agents do the same, in global-sync.ts.
%%
%% From OTP 27 on, `global' deletes a peer's names permanently if that peer's `init_connect_ack' arrives after they have
%% come through a third node. A name is also missing while it is being unregistered, so the names are read again under
%% this node's lock, which every change takes.
-spec restore_names() -> ok.
restore_names() ->
    InsertMissing = fun() -> maps:foreach(fun insert_name/2, missing_names()) end,
    [global:trans({global, self()}, InsertMissing, [node()]) || map_size(missing_names()) > 0],
    ok.

missing_names() ->
    Peers = gen_server:call(global_name_server, get_known, infinity),
    Owned = maps:from_list(lists:append(rollcall_job:map(fun names_on/1, Peers))),
    await_global(node()),
    maps:without(global:registered_names(), Owned).

%% The names of a peer's own processes. There are none if it has disconnected.
names_on(Peer) ->
    await_global(Peer),
    OwnNames = [{{'$1', '$2', '$3', '_'}, [{'=:=', {node, '$2'}, {node}}], [{{'$1', {{'$2', '$3'}}}}]}],
    Reply = rollcall_group:call(rollcall_group:own(), Peer, {ets, select, [global_names, OwnNames]}, infinity),
    [Entry || {ok, Entries} <- [Reply], Entry <- Entries].

%% Returns once that node's `global' has handled its earlier messages, and so has sent or handled the acknowledgement.
await_global(Node) ->
    Request = {gen_server, call, [global_name_server, get_protocol_version, infinity]},
    rollcall_group:call(rollcall_group:own(), Node, Request, infinity).

insert_name(Name, {Pid, Resolve}) ->
    gen_server:call(global_name_server, {register, Name, Pid, Resolve}, infinity).

%% Call it when a peer has disconnected, which must release that peer's locks.
%%
%% A node that resumes from a pause reads a peer's request for the lock and the end of that connection together.
%% `global' then grants the lock and monitors its owner, which connects the peer again. The owner has long given up, so
%% it never releases the lock, and this node can neither sync nor register a name. Only another disconnect ends that.
-spec release_stale_lock(node()) -> ok.
release_stale_lock(Peer) ->
    %% This call changes nothing, and returns once `global' has handled the last requests of that connection.
    global:del_lock({?MODULE, self()}, [node()]),
    release(Peer, grants_to(Peer), []).

%% A grant is stale if it is abandoned in two checks in a row.
release(_, [], _) ->
    ok;
release(Peer, Grants, Suspects) ->
    Abandoned = [Grant || Grant <- abandoned_grants(), lists:member(Grant, Grants)],
    case [Grant || Grant <- Abandoned, lists:member(Grant, Suspects)] of
        [] ->
            timer:sleep(?CONFIRM),
            release(Peer, [Grant || Grant <- grants_to(Peer), lists:member(Grant, Grants)], Abandoned);
        _ ->
            ?LOG_WARNING("rollcall: global holds a stale lock for ~ts, so this node disconnects and rejoins", [Peer]),
            global:disconnect(),
            ok
    end.

%% Returns the grants of this node's lock whose owners have given up. Sidecars have the same rule, in stale-lock.ts.
%%
%% A grant's age proves nothing, because a silent node holds up a rightful owner for as long as `net_ticktime'. Such an
%% owner runs, waits for the `global' of some node, or also holds the lock of its own node.
-spec abandoned_grants() -> [{Owner :: pid(), Monitor :: reference()}].
abandoned_grants() ->
    Grants = grants_in(ets:lookup(global_locks, global)),
    [Grant || {Owner, _} = Grant <- Grants, node(Owner) =/= node(), has_given_up(Owner)].

has_given_up(Owner) ->
    Call = fun(Function) -> rollcall_group:call(rollcall_group:own(), node(Owner), Function, ?RESPONSE) end,
    Process = Call({erlang, process_info, [Owner, [status, monitors]]}),
    case {Process, Call({ets, lookup, [global_locks, global]})} of
        {{ok, [{status, waiting}, {monitors, Monitors}]}, {ok, Locks}} ->
            Awaited = [Node || {process, {global_name_server, Node}} <- Monitors],
            Awaited =:= [] andalso not lists:keymember(Owner, 1, grants_in(Locks));
        _ ->
            false
    end.

grants_to(Peer) ->
    [Grant || {Owner, _} = Grant <- grants_in(ets:lookup(global_locks, global)), node(Owner) =:= Peer].

%% The monitor in a grant differs each time that a process takes the lock.
grants_in(Locks) ->
    [Grant || {_, _, Grants} <- Locks, Grant <- Grants].
