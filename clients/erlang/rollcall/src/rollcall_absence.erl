%% @private Why each peer is not connected. That decides what is reported, and never what is dialled or removed.
%%
%% Sources lag behind a deploy, so dials fail although nothing is wrong. A failed dial deserves a warning only if the
%% node is running or misnamed, if it has gone without a notice, or if it stays listed and away.
%%
%% A *retired* node has gone, so it counts in no verdict. Either it is delisted and known to have stopped, or the
%% sources have dropped it (core/plan/dropped.ts) and it is silent. Plans still dial it while the source is suspect,
%% which it is after a scale-down to one node.
%%
%% Invariant: silence alone changes nothing that is known about a node.
-module(rollcall_absence).

-export([new/1, connected/2, announced/3, dial_failed/5, retain/3, mark_unlisted/3]).
-export([retired/1, is_retired/2, is_stopped/2, is_closed/2, is_gone/2, is_refusing/2, is_lasting/4, explain/2]).
-export([has_shut_down/2, has_duplicate/1]).
-export_type([absences/0]).

-record(absence, {
    reach = unknown :: running | stopped | unknown,
    %% Whether only a refused connection shows that it has stopped.
    is_closed = false :: boolean(),
    %% Whether the last dial showed nothing, so that `reach' may be outdated.
    is_silent = false :: boolean(),
    %% Whether the node has a client or an agent, and has not announced that it leaves or stops.
    is_staying = false :: boolean(),
    %% Whether a dial has failed while it was staying.
    is_lost = false :: boolean(),
    %% Why the last dial failed.
    cause = none :: rollcall_mesh:cause(),
    %% The first failed dial since the node was connected or delisted.
    failing_since = none :: none | integer(),
    %% With `delisted', the list may be wrong.
    listing = listed :: listed | delisted | dropped
}).
-opaque absences() :: #{Name :: binary() => #absence{}}.

%% The nodes that are already connected have announced their intent before the client could receive it.
-spec new([node()]) -> absences().
new(Connected) ->
    maps:from_keys(names(Connected), #absence{is_staying = true}).

-spec connected(node(), absences()) -> absences().
connected(Node, Absences) ->
    maps:remove(atom_to_binary(Node), Absences).

-spec announced(node(), stays | leaves | node_stopping, absences()) -> absences().
announced(Node, node_stopping, Absences) ->
    Absences#{atom_to_binary(Node) => #absence{reach = stopped}};
announced(Node, Intent, Absences) ->
    Absences#{atom_to_binary(Node) => #absence{is_staying = Intent =:= stays}}.

%% Records a failed dial, and returns its log level. A listed node may be away for `Lag' ms without a warning.
-spec dial_failed(node(), Failure, rollcall_view:world(), integer(), absences()) -> {info | warning, absences()} when
    Failure :: {rollcall_handshake:reach(), rollcall_mesh:cause()}.
dial_failed(Node, {Reach, Cause}, #{now := Now, connected := Connected}, Lag, Absences) ->
    Name = atom_to_binary(Node),
    #absence{reach = Known, is_staying = IsLost} = Before = find(Name, Absences),
    Since = failing_since(Before, Now),
    IsOverdue = is_overdue(Since, Now, Lag),
    Absence = Before#absence{
        reach = next_reach(Known, Reach),
        is_closed = Reach =:= closed,
        is_silent = Reach =:= unknown,
        is_staying = false,
        is_lost = IsLost orelse Before#absence.is_lost,
        cause = Cause,
        failing_since = Since
    },
    IsMisnamed = is_misnamed(Absence),
    case lists:member(Node, Connected) of
        true -> {info, Absences};
        false when Reach =:= running; IsLost; IsOverdue; IsMisnamed -> {warning, Absences#{Name => Absence}};
        false -> {info, Absences#{Name => Absence}}
    end.

next_reach(Known, unknown) -> Known;
next_reach(_, closed) -> stopped;
next_reach(_, Reach) -> Reach.

%% A new node can get the address of a delisted one.
is_misnamed(#absence{cause = Cause, listing = Listing}) ->
    Listing =:= listed andalso lists:member(Cause, [wrong_node, name_kind_mismatch]).

failing_since(#absence{listing = listed, failing_since = none}, Now) -> Now;
failing_since(#absence{listing = listed, failing_since = Since}, _) -> Since;
failing_since(_, _) -> none.

%% Forgets the nodes that are neither connected nor among the peers of a plan.
-spec retain([binary()], [node()], absences()) -> absences().
retain(Peers, Connected, Absences) ->
    maps:with(Peers ++ names(Connected), Absences).

%% Records which of the absent nodes a plan calls delisted or dropped. All others count as listed.
-spec mark_unlisted(rollcall_text:plan(), Connected :: [node()], absences()) -> absences().
mark_unlisted(Plan, Connected, Absences) ->
    Mark = fun(Name, Absence) -> Absence#absence{listing = listing(Name, Plan)} end,
    Absent = maps:without(names(Connected), Absences),
    maps:merge(Absences, maps:map(Mark, Absent)).

listing(Name, #{delisted := Delisted, dropped := Dropped}) ->
    case {lists:member(Name, Dropped), lists:member(Name, Delisted)} of
        {true, _} -> dropped;
        {false, true} -> delisted;
        {false, false} -> listed
    end.

-spec retired(absences()) -> [binary()].
retired(Absences) ->
    [Name || Name <- maps:keys(Absences), is_retired(Name, Absences)].

-spec is_retired(binary(), absences()) -> boolean().
is_retired(Name, Absences) ->
    #absence{reach = Reach, listing = Listing, is_silent = IsSilent} = find(Name, Absences),
    (Reach =:= stopped andalso Listing =/= listed) orelse (IsSilent andalso Listing =:= dropped).

%% Whether the node has announced its shutdown, or its host has said that it does not run.
-spec is_stopped(binary(), absences()) -> boolean().
is_stopped(Name, Absences) ->
    (find(Name, Absences))#absence.reach =:= stopped.

%% Whether the node's host has refused the last dial, without a word about the node.
-spec is_closed(binary(), absences()) -> boolean().
is_closed(Name, Absences) ->
    (find(Name, Absences))#absence.is_closed.

%% Whether the node has announced its shutdown, and no failed dial has been recorded since.
-spec has_shut_down(binary(), absences()) -> boolean().
has_shut_down(Name, Absences) ->
    is_stopped(Name, Absences) andalso (find(Name, Absences))#absence.cause =:= none.

%% Whether a new node need not wait for this one. A dropped node counts even if it is silent: a node that started a
%% moment later would not know of it.
-spec is_gone(binary(), absences()) -> boolean().
is_gone(Name, Absences) ->
    case find(Name, Absences) of
        #absence{reach = running, is_silent = false} -> false;
        #absence{reach = stopped, is_silent = false} -> true;
        #absence{listing = Listing} -> Listing =:= dropped
    end.

%% Whether the node runs and cannot be connected, as with another cookie.
-spec is_refusing(binary(), absences()) -> boolean().
is_refusing(Name, Absences) ->
    (find(Name, Absences))#absence.reach =:= running andalso not is_retired(Name, Absences).

%% Whether the node refuses connections, is misnamed, or has been listed and away for longer than a deploy explains.
-spec is_lasting(binary(), Now :: integer(), Lag :: integer(), absences()) -> boolean().
is_lasting(Name, Now, Lag, Absences) ->
    Absence = find(Name, Absences),
    is_refusing(Name, Absences) orelse is_misnamed(Absence) orelse is_overdue(Absence#absence.failing_since, Now, Lag).

is_overdue(Since, Now, Lag) ->
    Since =/= none andalso Now - Since >= Lag.

%% Why the last dial of a missing peer failed, and whether no deploy can explain that it is missing.
-spec explain(binary(), absences()) -> {rollcall_mesh:cause(), IsUnexpected :: boolean()}.
explain(Name, Absences) ->
    #absence{cause = Cause, reach = Reach, is_staying = IsStaying, is_lost = IsLost} = Absence = find(Name, Absences),
    {Cause, Reach =:= running orelse IsStaying orelse IsLost orelse is_misnamed(Absence)}.

%% Whether this node stays out because another has its name.
-spec has_duplicate(absences()) -> boolean().
has_duplicate(Absences) ->
    lists:keymember(duplicate_name, #absence.cause, maps:values(Absences)).

find(Name, Absences) ->
    maps:get(Name, Absences, #absence{}).

names(Nodes) ->
    [atom_to_binary(Node) || Node <- Nodes].
