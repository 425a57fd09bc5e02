%% @private What the client tells its user: the current errors, the log and the events.
-module(rollcall_report).

-export([new/0, troubles/2, is_failing/2, is_shared/1, call_failed/4, planned/2, succeeded/2, retain/2]).
-export([dialled/3, dial_failed/4, evicted/4, leave_undone/1, undone_error/1, duplicate/2, sync/2, check_listing/2]).
-export([log_arrivals/3, disconnected/2, resync/2, alone/2, remarks/1]).
-export_type([report/0]).
-include_lib("kernel/include/logger.hrl").

-type subject() ::
    plan | register | wait | {dial | evict | leave | duplicate | outside | alone | sync | resync, node()}.
-type level() :: info | notice | warning.
-record(report, {
    errors = #{} :: #{subject() => {Code :: atom() | binary(), Message :: binary(), At :: integer(), level()}},
    %% The error code of each failing source of the function.
    failures = #{} :: #{binary() => binary()},
    %% How many entries of the sources the last plan skipped.
    skipped = 0 :: non_neg_integer(),
    %% The connected peers whose arrival has been logged.
    arrived = [] :: [node()],
    is_listed = true :: boolean()
}).
-opaque report() :: #report{}.

%% A held join is reported again within this time.
-define(HELD, 15000).
%% The usual delay after a failed call.
-define(BRIEF, 5000).

-spec new() -> report().
new() ->
    #report{}.

%% A dial can take seconds to fail, so the `Missing' peers count before it has.
-spec troubles(Missing :: [node()], report()) -> #{atom() => binary()}.
troubles(Missing, #report{errors = Errors}) ->
    Pending = [{Node, <<(atom_to_binary(Node))/binary, " is not connected.">>} || Node <- Missing],
    maps:from_list(Pending ++ [{key(Subject), Message} || {Subject, {_, Message, _, _}} <- maps:to_list(Errors)]).

key({_, Node}) -> Node;
key(Call) -> Call.

%% What is no error, but may need an operator.
-spec remarks(Delisted :: [node()]) -> #{node() => binary()}.
remarks(Delisted) ->
    Format =
        "Still connected, but no longer listed: ~ts. If that lasts, stop the node or list it again. rollcall "
        "disconnects it only with policy.disconnect: absent.",
    maps:from_list([{Node, unicode:characters_to_binary(io_lib:format(Format, [Node]))} || Node <- Delisted]).

-spec is_failing(subject(), report()) -> boolean().
is_failing(Subject, #report{errors = Errors}) ->
    is_map_key(Subject, Errors).

%% Whether plans and renewals fail for the same reason.
-spec is_shared(report()) -> boolean().
is_shared(#report{errors = #{plan := {_, Message, _, _}, register := {_, Message, _, _}}}) -> true;
is_shared(_) -> false.

%% A deploy of the function can fail one call. So an outage becomes a warning when the retry fails too, or is far away.
-spec call_failed(plan | register | wait, rollcall_http:error(), RetryAfter :: integer(), report()) -> report().
call_failed(Call, {outage, _, _} = Error, RetryAfter, #report{errors = Errors} = Report) when
    RetryAfter =< ?BRIEF, not is_map_key(Call, Errors)
->
    failed(Call, Error, info, Report);
call_failed(Call, Error, _, Report) ->
    failed(Call, Error, warning, Report).

%% Records an error, and logs it if it is new or has become a warning.
-spec failed(subject(), rollcall_http:error(), level(), report()) -> report().
failed(Subject, {_, Code, Text}, Level, #report{errors = Errors} = Report) ->
    Message = unicode:characters_to_binary(Text),
    Now = erlang:monotonic_time(millisecond),
    case Errors of
        #{Subject := {Code, _, _, Logged}} when Logged =:= Level; Logged =:= warning ->
            Report#report{errors = Errors#{Subject := {Code, Message, Now, Logged}}};
        %% On a node of the broken pair its own dial fails too, with an error that explains less.
        #{Subject := {pair_apart, _, At, warning}} when Now - At < ?HELD ->
            Report;
        _ ->
            Warnings = [Warning || {_, Warning, _, warning} <- maps:values(Errors)],
            [?LOG(Level, "rollcall: ~ts", [Message]) || not lists:member(Message, Warnings)],
            IsRepeat = is_map_key(Subject, Errors) andalso element(1, map_get(Subject, Errors)) =:= Code,
            [rollcall_events:emit([Subject, error], #{}, #{reason => Code}) || is_atom(Subject), not IsRepeat],
            Report#report{errors = Errors#{Subject => {Code, Message, Now, Level}}}
    end.

%% Logs each connection to a peer once. A node that has dialled this one may turn out to be a peer only later.
-spec log_arrivals(Connected :: [node()], rollcall_view:view(), report()) -> report().
log_arrivals(Connected, View, #report{arrived = Arrived} = Report) ->
    New = [Node || Node <- Connected -- Arrived, rollcall_view:is_peer(Node, View)],
    [?LOG_INFO("rollcall: connected to ~ts", [Node]) || Node <- New],
    Report#report{arrived = New ++ Arrived}.

-spec disconnected(node(), report()) -> report().
disconnected(Node, #report{arrived = Arrived} = Report) ->
    Report#report{arrived = Arrived -- [Node]}.

%% Emits the event of a dial that has ended.
-spec dialled(node(), Duration :: integer(), ok | rollcall_mesh:failure()) -> ok.
dialled(Node, Duration, ok) ->
    rollcall_events:emit([connect_node, ok], #{duration => Duration}, #{node => Node});
dialled(Node, _, {failed, _, _, {error, Code, _}}) ->
    rollcall_events:emit([connect_node, error], #{}, #{node => Node, reason => Code}).

%% Several causes share one public code, so each new message gets its own line in the log.
-spec dial_failed(node(), rollcall_mesh:failure(), level(), report()) -> report().
dial_failed(Node, {failed, _, {pair_apart, _}, Error}, Level, Report) ->
    failed({dial, Node}, Error, Level, Report);
dial_failed(Node, {failed, _, _, {error, _, Message}}, Level, Report) ->
    failed({dial, Node}, {error, unicode:characters_to_binary(Message), Message}, Level, Report).

%% Records whether another running node has this node's name.
-spec duplicate(none | recent | lasting, report()) -> report().
duplicate(none, Report) -> succeeded({duplicate, node()}, Report);
duplicate(recent, Report) -> failed({duplicate, node()}, duplicate_error(), notice, Report);
duplicate(lasting, Report) -> failed({duplicate, node()}, duplicate_error(), warning, Report).

duplicate_error() ->
    Format =
        "More than one running node is named ~ts. The name may have a loopback address or a shared host name, an old "
        "node may still run, or one node may register twice. Give each node its own name.",
    {error, duplicate_name, io_lib:format(Format, [node()])}.

%% Records why this node stays unready without a peer.
-spec alone(rollcall_readiness:lone_cause() | none, report()) -> report().
alone(none, Report) -> succeeded({alone, node()}, Report);
alone(Cause, Report) -> failed({alone, node()}, {error, Cause, describe_alone(Cause)}, warning, Report).

describe_alone(outage) ->
    "This node has no peer and discovery is down, so it is not ready: its cluster may be running without it. "
    "If it may serve alone, as the only replica or after a scale to zero, set the ready_alone_after option.";
describe_alone(unregistered) ->
    "This node has no peer and does not register, so it is not ready: the topology's only source is a registry, "
    "where no other node can find it. Set the register option to true.".

%% Records whether `global:sync/0' hangs.
-spec sync({hangs, Silent :: [node()]} | ended, report()) -> report().
sync({hangs, [Node | _]}, Report) ->
    Format = "~ts does not respond, so global:sync waits until its peers drop it, after net_ticktime. Check its host.",
    failed({sync, node()}, {error, node_silent, io_lib:format(Format, [Node])}, warning, Report);
sync({hangs, []}, Report) ->
    Message =
        "This node is connected, but has not joined, because global:sync has not ended. Check whether a member is "
        "dead or hangs. If none is, restart this node.",
    failed({sync, node()}, {error, not_joined, Message}, warning, Report);
sync(ended, Report) ->
    [?LOG_NOTICE("rollcall: global:sync has ended") || is_failing({sync, node()}, Report)],
    succeeded({sync, node()}, Report).

%% Records the peers that `global' has failed to sync with since a lost peer returned.
-spec resync(Stuck :: [node()], report()) -> report().
resync([], Report) ->
    [?LOG_NOTICE("rollcall: global is synced again") || is_failing({resync, node()}, Report)],
    succeeded({resync, node()}, Report);
resync([Peer | Others], Report) ->
    Format =
        "global has not synced with ~ts~ts since a lost peer returned, so global names may be missing or duplicated. "
        "Restart the node that the cluster's health names, or else this node.",
    More = [io_lib:format(" and ~b more", [length(Others)]) || Others =/= []],
    failed({resync, node()}, {error, not_synced, io_lib:format(Format, [Peer, More])}, warning, Report).

%% Logs that no source lists this node. That is normal in a deploy, and may be intended.
-spec check_listing(rollcall_text:plan(), report()) -> report().
check_listing(#{delisted := Delisted, peers := Peers}, #report{is_listed = WasListed} = Report) ->
    IsListed = not lists:member(atom_to_binary(node()), Delisted),
    [log_unlisted(Peers -- Delisted) || WasListed, not IsListed],
    Report#report{is_listed = IsListed}.

log_unlisted(Listed) ->
    ?LOG_NOTICE(
        "rollcall: this node, ~ts, is not listed by any source. Unless it is starting or stopping, check its name~ts",
        [node(), [[" against the listed ones, such as ", Name] || Name <- lists:sublist(Listed, 1)]]
    ).

-spec evicted({node(), Reason :: binary()}, ok | stopping | rollcall_http:error(), level(), report()) -> report().
evicted({Node, _}, stopping, _, Report) ->
    succeeded({evict, Node}, Report);
evicted({Node, Reason}, ok, _, Report) ->
    ?LOG_WARNING("rollcall: removed ~ts from the cluster (~ts)", [Node, Reason]),
    rollcall_events:emit([disconnect_node, ok], #{}, #{node => Node, reason => Reason}),
    succeeded({evict, Node}, Report);
evicted({Node, _}, {error, Code, _} = Error, Level, Report) ->
    rollcall_events:emit([disconnect_node, error], #{}, #{node => Node, reason => Code}),
    failed({evict, Node}, Error, Level, Report).

%% Records that this node stays connected, although it has left.
-spec leave_undone(report()) -> report().
leave_undone(Report) ->
    failed({leave, node()}, undone_error(node()), warning, Report).

-spec undone_error(node()) -> rollcall_http:error().
undone_error(Node) ->
    Format =
        "Something reconnects ~ts each time it leaves the cluster, so it stays connected. An application may still "
        "send messages to it or from it. Stop the node.",
    {error, eviction_undone, io_lib:format(Format, [Node])}.

%% Logs what has changed about the function's sources and its `hosts' since the last plan.
-spec planned(map(), report()) -> report().
planned(#{sources := Sources, failures := Codes, skipped := Skipped} = Plan, #report{failures = Before} = Report) ->
    [log_skipped(Skipped) || Skipped > 0, Skipped =/= Report#report.skipped],
    %% A function that has just started may still wait for its first lookup.
    Failures = maps:filter(fun(_, Code) -> Code =/= <<"no_answer_yet">> end, Codes),
    [log_source_failure(Id, Code) || {Id, Code} <- maps:to_list(Failures) -- maps:to_list(Before)],
    Recovered = [Id || {Id, Outcome} <- maps:to_list(Sources), Outcome =/= <<"failed">>, is_map_key(Id, Before)],
    [?LOG_NOTICE("rollcall: the function's ~ts source responds again", [Id]) || Id <- Recovered],
    Failing = maps:with(maps:keys(Sources) -- Recovered, maps:merge(Before, Failures)),
    check_host(Plan, Report#report{failures = Failing, skipped = Skipped}).

check_host(#{outside := _} = Plan, Report) ->
    Fact = io_lib:format("This node, ~ts, is outside the topology's hosts, and will not be dialled.", [node()]),
    failed({outside, node()}, {error, outside_hosts, [Fact | hosts_advice(Plan)]}, warning, Report);
check_host(_, Report) ->
    succeeded({outside, node()}, Report).

hosts_advice(#{container := true}) ->
    " A node that is named after its container gets a new host at each deploy. Name it after its address, with the "
    "naming script: docs/guides/node-names.md.";
hosts_advice(#{wildcard := Pattern}) ->
    [" In the function's config, add this line under hosts: - \"", Pattern, $"];
%% The function names the host only if an entry could allow it.
hosts_advice(#{outside := []}) ->
    [];
hosts_advice(_) ->
    " In the function's config, add your subnet's range under hosts, or for a host name, a wildcard in a domain of "
    "your own.".

log_skipped(Count) ->
    ?LOG_WARNING(
        "rollcall: skipped ~b of the listed nodes: not an Erlang node name (for example with a port), "
        "or outside hosts. Check the members of the topology",
        [Count]
    ).

log_source_failure(Id, Code) ->
    ?LOG_WARNING(
        "rollcall: the function's ~ts source failed (~ts), so new nodes may be missed. See the function's log",
        [Id, Code]
    ).

-spec succeeded(subject(), report()) -> report().
succeeded(Call, #report{errors = Errors} = Report) when is_atom(Call), is_map_key(Call, Errors) ->
    ?LOG_NOTICE("rollcall: calls to the function succeed again (~ts)", [Call]),
    rollcall_events:emit([Call, ok], #{}, #{}),
    Report#report{errors = maps:remove(Call, Errors)};
succeeded(Subject, #report{errors = Errors} = Report) ->
    Report#report{errors = maps:remove(Subject, Errors)}.

%% Drops the errors of all operations that are no longer wanted.
-spec retain(fun((subject()) -> boolean()), report()) -> report().
retain(IsWanted, #report{errors = Errors} = Report) ->
    Report#report{errors = maps:filter(fun(Subject, _) -> IsWanted(Subject) end, Errors)}.
