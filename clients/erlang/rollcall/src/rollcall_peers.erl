%% @private The peers of the last plan, and what follows from them: the redials, `formed' and `joined'.
-module(rollcall_peers).

-export([new/1, update/3, add/2, remember/3, remembered/1, is_known/2, listed/1, to_redial/3, missing/4, expected/4]).
-export([forget_verdict/2, reconnects/1, lacks_lease/1, is_formed/3, is_last/3, check_join/3, is_kept_out/3]).
-export_type([peers/0]).

-record(peers, {
    listed = [] :: [binary()],
    %% Those of `listed' that no plan has named. They have connected since the last one, or while every source failed.
    remembered = [] :: [binary()],
    min_peers = none :: non_neg_integer() | none,
    reconnect = false :: boolean(),
    was_formed = false :: boolean(),
    %% Whether this node is outside the topology's `hosts'.
    is_outside = false :: boolean(),
    %% If a registry is the only source: whether it lacks this node, and those of `listed' that are Erlang nodes with a
    %% lease. A plan omits those while a peer is connected.
    lacks_lease = false :: boolean(),
    leased = [] :: [binary()],
    %% The distinct outcomes of the sources.
    outcomes = [] :: [binary()],
    %% The connections that the plan has judged.
    judged = [] :: [binary()]
}).
-opaque peers() :: #peers{}.
-type intents() :: rollcall_intents:intents().
-type absences() :: rollcall_absence:absences().

%% Peers may dial a node before its client has started. Until the first plan, the default policy applies.
-spec new([node()]) -> peers().
new(Connected) ->
    remember(Connected, none, #peers{reconnect = true}).

%% `Judged' has the connections in the plan's request.
-spec update(rollcall_text:plan(), Judged :: [binary()], peers()) -> peers().
update(Plan, Judged, Before) ->
    #{peers := Listed, policy := {MinPeers, Reconnect}, formed := Formed, sources := Sources, state := State} = Plan,
    Outcomes = lists:usort(maps:values(Sources)),
    Peers = #peers{
        listed = Listed,
        min_peers = MinPeers,
        reconnect = Reconnect,
        was_formed = Formed,
        is_outside = is_map_key(outside, Plan),
        lacks_lease = maps:get(lacks_lease, Plan),
        leased = maps:get(leased, Plan),
        outcomes = Outcomes,
        judged = Judged
    },
    case Outcomes of
        [<<"failed">>] -> remember_names(unknown(Before#peers.remembered, State), Peers);
        _ -> Peers
    end.

%% Adds peers until the next plan.
-spec add([node()], peers()) -> peers().
add(Nodes, #peers{listed = Listed} = Peers) ->
    Peers#peers{listed = Listed ++ (names(Nodes) -- Listed)}.

%% Adds peers until a source responds, except those that a plan did not want. A plan whose sources have all failed
%% still decides about the nodes in its state, such as those that are not neighbours in a partial mesh.
-spec remember([node()], State :: binary() | none, peers()) -> peers().
remember(Nodes, State, #peers{outcomes = [<<"failed">>], listed = Listed} = Peers) ->
    remember_names(unknown(names(Nodes) -- Listed, State), Peers);
remember(Nodes, _, #peers{judged = Judged} = Peers) ->
    remember_names(names(Nodes) -- Judged, Peers).

unknown(Names, State) ->
    [Name || Name <- Names, not is_known(Name, State)].

remember_names(Names, #peers{listed = Listed, remembered = Remembered} = Peers) ->
    New = Names -- Listed,
    Peers#peers{listed = Listed ++ New, remembered = Remembered ++ New}.

%% Lets a node be remembered when it connects again, although the last plan did not want it.
-spec forget_verdict(binary(), peers()) -> peers().
forget_verdict(Name, #peers{judged = Judged} = Peers) ->
    Peers#peers{judged = Judged -- [Name]}.

-spec reconnects(peers()) -> boolean().
reconnects(#peers{reconnect = Reconnect}) ->
    Reconnect.

-spec lacks_lease(peers()) -> boolean().
lacks_lease(#peers{lacks_lease = LacksLease}) ->
    LacksLease.

-spec remembered(peers()) -> [binary()].
remembered(#peers{remembered = Remembered}) ->
    Remembered.

%% Whether the function has not forgotten a node. A member that has left is in its state, but not among the peers.
-spec is_known(binary(), binary() | none) -> boolean().
is_known(_, none) ->
    false;
is_known(Name, State) ->
    binary:match(State, <<$", Name/binary, $">>) =/= nomatch.

-spec listed(peers()) -> [binary()].
listed(#peers{listed = Listed}) ->
    Listed.

-spec to_redial([node()], peers(), intents()) -> [binary()].
to_redial(_, #peers{reconnect = false}, _) ->
    [];
to_redial(Connected, Peers, Intents) ->
    lists:filter(fun rollcall_text:is_name/1, staying(Peers, Intents) -- names(Connected)).

%% The peers that should be connected and are not. A name that is not an atom yet has never been dialled.
-spec missing([node()], peers(), intents(), absences()) -> [node()].
missing(Connected, Peers, Intents, Absences) ->
    Names = to_redial(Connected, Peers, Intents) -- rollcall_absence:retired(Absences),
    [Node || Name <- Names, not rollcall_absence:has_shut_down(Name, Absences), Node <- existing_node(Name)].

%% The peers that should be connected, whether they are or not.
-spec expected([node()], peers(), intents(), absences()) -> [binary()].
expected(Connected, Peers, Intents, Absences) ->
    staying(Peers, Intents) -- (rollcall_absence:retired(Absences) -- names(Connected)).

existing_node(Name) ->
    try
        [binary_to_existing_atom(Name)]
    catch
        error:badarg -> []
    end.

%% Judges the connections without a new plan. A node with a client or an agent counts as a member too, because it may
%% have joined since the last plan. Only a new connection can improve on that plan's verdict.
-spec is_formed([node()], peers(), intents()) -> boolean().
is_formed(Connected, #peers{min_peers = MinPeers, was_formed = WasFormed, judged = Judged} = Peers, Intents) ->
    Wanted = staying(Peers, Intents),
    IsMember = fun(Node) ->
        maps:get(Node, Intents, none) =:= stays orelse lists:member(atom_to_binary(Node), Wanted)
    end,
    Members = names(lists:filter(IsMember, Connected)),
    Count = length(Members),
    HasGrown = Members -- Judged =/= [],
    case MinPeers of
        _ when not WasFormed, not HasGrown -> false;
        none -> Count > 0 orelse (WasFormed andalso Wanted =:= []);
        _ -> Count >= MinPeers
    end.

%% Whether this node lacks only retired peers. It is then formed, as it will be when the function has forgotten them.
-spec is_last(peers(), intents(), absences()) -> boolean().
is_last(#peers{min_peers = none, outcomes = Outcomes} = Peers, Intents, Absences) ->
    Retired = rollcall_absence:retired(Absences),
    Retired =/= [] andalso not lists:member(<<"failed">>, Outcomes) andalso staying(Peers, Intents) -- Retired =:= [];
is_last(_, _, _) ->
    false.

%% Whether a node whose dials are over has joined with these connections. A node is in epmd before it dials, so two that
%% start together cannot each find the other stopped. New nodes that share a wrong cookie connect to each other, so a
%% group must also outnumber the running nodes that it cannot connect.
-spec check_join([node()], peers(), absences()) -> joined | {unjoined, iodata()}.
check_join([], #peers{is_outside = true, listed = []}, _) ->
    {unjoined, "it is outside the topology's hosts"};
check_join(Connected, #peers{min_peers = MinPeers}, _) when is_integer(MinPeers), length(Connected) < MinPeers ->
    {unjoined, io_lib:format("minPeers is ~b, and it is connected to ~b", [MinPeers, length(Connected)])};
check_join([], #peers{listed = Listed, leased = Leased}, Absences) ->
    AreGone = lists:all(fun(Name) -> rollcall_absence:is_gone(Name, Absences) end, Listed),
    %% A firewall that rejects connections looks like a host without a node, but a stopped node loses its lease.
    case [Name || Name <- Leased, rollcall_absence:is_closed(Name, Absences)] of
        [Name | _] -> {unjoined, [Name, " has a lease, but its host refuses the connection. Check the firewall"]};
        [] when AreGone -> joined;
        [] -> {unjoined, "none of the listed nodes could be connected"}
    end;
check_join(Connected, #peers{listed = Listed}, Absences) ->
    case length([Name || Name <- Listed, rollcall_absence:is_refusing(Name, Absences)]) of
        Refusing when Refusing =< length(Connected) -> joined;
        Refusing -> {unjoined, io_lib:format("~b running nodes could not be connected", [Refusing])}
    end.

%% Whether a running peer cannot be connected, as with a wrong cookie or a held join, or `minPeers' is not met.
-spec is_kept_out([node()], peers(), absences()) -> boolean().
is_kept_out(Connected, #peers{listed = Listed, min_peers = MinPeers}, Absences) ->
    Absent = Listed -- names(Connected),
    LacksPeers = is_integer(MinPeers) andalso length(Listed) - length(Absent) < MinPeers,
    LacksPeers orelse lists:any(fun(Name) -> rollcall_absence:is_refusing(Name, Absences) end, Absent).

staying(#peers{listed = Listed}, Intents) ->
    Listed -- names([Node || {Node, _} <- rollcall_intents:leavers(Intents)]).

names(Nodes) ->
    [atom_to_binary(Node) || Node <- Nodes].
