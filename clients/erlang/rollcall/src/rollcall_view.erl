%% @private This node's view of its cluster: the last plan, and what has happened to each peer since.
%%
%% It combines rollcall_peers, rollcall_intents, rollcall_absence and rollcall_disconnects. The connections and the time
%% are passed in as a `world()', so its tests need no nodes.
-module(rollcall_view).

-export([new/1, resume/2, plan_request/2, planned/4, plan_failed/3, rest/2, has_lasting_fault/3]).
-export([is_settled/2, has_drained/3, reconnects/1]).
-export([connected/2, disconnected/3, announced/3, stopping/2, restarted/2, remember/2, add_peers/2]).
-export([to_dial/3, to_redial/3, awaits_restart/2, dial_succeeded/2, dial_failed/4]).
-export([count_peers/2, confirm_formed/1, left/1, check_join/2, is_kept_out/2]).
-export([listed/1, members/1, outcomes/1, is_formed/1, is_uninformed/1, is_peer/2, is_missing/3, has_gone/3]).
-export([is_member/2, is_leaver/2, has_peer/2, missing/2, absent_leavers/2, health_report/2, delisted/2]).
-export([lacks_lease/1, status/1]).
-export_type([view/0, world/0]).

%% Atoms are never freed, and a node has room for a million.
-define(MAX_NAMES, 100000).
%% How long the sources may lag behind a deploy, until the first plan says so (core/health/lag.ts).
-define(LAG, 60000).

%% `connected' includes the hidden nodes, and `now' is a monotonic time in ms.
-type world() :: #{self := node(), connected := [node()], visible := [node()], now := integer()}.
-type leaver() :: {node(), rollcall_intents:notice()}.
-record(view, {
    peers :: rollcall_peers:peers(),
    intents = #{} :: rollcall_intents:intents(),
    absences :: rollcall_absence:absences(),
    disconnects = [] :: rollcall_disconnects:disconnects(),
    %% The function's state of this node, as JSON.
    state = none :: binary() | none,
    %% The members that the last plan knows to have left.
    left = [] :: [binary()],
    %% The peers that the last plan leaves to this node to redial.
    redials = [] :: [binary()],
    %% The peers whose connection has ended although they had not left, and that no plan has seen disconnected.
    lost = [] :: [binary()],
    %% The connected nodes that a plan has called delisted, and that none has wanted as a listed peer since.
    delisted = [] :: [binary()],
    %% Whether the last plan has complete sources, and no delisted node.
    lists_all = false :: boolean(),
    %% With `groupBy', the basenames of the other groups in the last plan.
    other_groups = [] :: [binary()],
    sources = #{} :: #{Id :: binary() => Outcome :: binary()},
    lag = ?LAG :: pos_integer(),
    is_formed = false :: boolean(),
    %% The dials that have ended since the last plan.
    ended = #{} :: #{node() => atom()},
    %% How many atoms the plans have created.
    names = 0 :: non_neg_integer()
}).
-opaque view() :: #view{}.

-spec new(world()) -> view().
new(#{connected := Connected, visible := Visible}) ->
    #view{peers = rollcall_peers:new(Visible), absences = rollcall_absence:new(Connected)}.

%% Continues after a restart of the client. A peer that has connected meanwhile could not announce that it stays.
-spec resume(world(), view()) -> view().
resume(#{connected := Connected} = World, #view{intents = Intents} = View) ->
    Stay = fun(Node, Next) -> Next#view{absences = rollcall_absence:announced(Node, stays, Next#view.absences)} end,
    Peers = [Node || Node <- Connected, is_peer(Node, View)],
    Staying = View#view{intents = maps:merge(Intents, maps:from_keys(Peers, stays))},
    count_peers(World, lists:foldl(Stay, Staying, Peers)).

%% Plans

-spec plan_request(world(), view()) -> {Request :: map(), view()}.
plan_request(#{self := Self, connected := Connected, now := Now}, View) ->
    Names = [atom_to_binary(Node) || Node <- Connected, not rollcall_handshake:is_alias(Node)],
    Request = #{
        self => Self,
        connected => lists:filter(fun rollcall_text:is_name/1, Names),
        ended => View#view.ended,
        farewells => rollcall_intents:leave_notices(Now, View#view.intents),
        state => View#view.state
    },
    {Request, View#view{ended = #{}}}.

-spec planned(Request :: map(), rollcall_text:plan(), world(), view()) -> view().
planned(#{connected := Judged}, Plan, #{connected := Connected} = World, View) ->
    #{state := State, sources := Sources, formed := IsFormed, delisted := Delisted, left := Left, lag := Lag} = Plan,
    Peers = rollcall_peers:update(Plan, Judged, View#view.peers),
    Absences = rollcall_absence:retain(rollcall_peers:listed(Peers), Connected, View#view.absences),
    Next = View#view{state = State, sources = Sources, is_formed = IsFormed, peers = Peers, absences = Absences},
    mark_unlisted(Plan, World, Next#view{
        left = Left,
        lag = Lag,
        other_groups = maps:get(other_groups, Plan),
        redials = [],
        lost = [Name || Name <- View#view.lost, lists:member(Name, Judged)],
        delisted = next_delisted(Delisted, Judged, Next),
        lists_all = Delisted =:= [] andalso outcomes(Next) =:= [<<"complete">>]
    }).

%% A plan no longer mentions a node once it has decided to remove it, although one with its own client stays connected.
next_delisted(Delisted, Judged, #view{delisted = Before} = View) ->
    Names = Delisted ++ (Before -- listed(View)),
    [Name || Name <- lists:usort(Names), lists:member(Name, Judged)].

mark_unlisted(Plan, #{connected := Connected} = World, #view{absences = Before} = View) ->
    Absences = rollcall_absence:mark_unlisted(Plan, Connected, Before),
    case rollcall_absence:retired(Before) -- rollcall_absence:retired(Absences) of
        [] -> View#view{absences = Absences};
        _MissingAgain -> count_peers(World, View#view{absences = Absences})
    end.

%% Takes over the redials of a plan, until the next one.
-spec rest(Plan :: map(), view()) -> view().
rest(#{redials := Names}, View) ->
    View#view{redials = lists:filter(fun rollcall_text:is_name/1, Names)}.

%% Whether a plan has complete sources, and redials only peers whose absence no deploy explains.
-spec has_lasting_fault(Plan :: map(), world(), view()) -> boolean().
has_lasting_fault(#{redials := [_ | _] = Names}, #{now := Now}, #view{absences = Absences} = View) ->
    IsLasting = fun(Name) -> rollcall_absence:is_lasting(Name, Now, View#view.lag, Absences) end,
    outcomes(View) =:= [<<"complete">>] andalso lists:all(IsLasting, Names);
has_lasting_fault(_, _, _) ->
    false.

-spec plan_failed(Request :: map(), Code :: atom() | binary(), view()) -> view().
plan_failed(#{ended := Sent}, Code, #view{ended = Ended} = View) ->
    Next = View#view{ended = maps:merge(Sent, Ended)},
    %% The function would refuse such a state again and again. Without a state it disconnects no node.
    case lists:member(Code, [<<"bad_state">>, <<"bad_body">>, <<"body_too_large">>]) of
        true -> Next#view{state = none};
        false -> Next
    end.

%% What peers do

-spec connected(node(), view()) -> view().
connected(Node, #view{absences = Absences, redials = Redials, lost = Lost} = View) ->
    Name = atom_to_binary(Node),
    Next = View#view{absences = rollcall_absence:connected(Node, Absences)},
    Next#view{redials = Redials -- [Name], lost = Lost -- [Name]}.

-spec disconnected(node(), Reason :: atom(), view()) -> view().
disconnected(Node, Reason, #view{disconnects = Disconnects, lost = Lost, peers = Peers} = View) ->
    Name = atom_to_binary(Node),
    Next = View#view{disconnects = rollcall_disconnects:add(Node, Reason, Disconnects)},
    case is_leaving(Name, View) of
        %% Its successor may have the same name.
        true -> Next#view{peers = rollcall_peers:forget_verdict(Name, Peers)};
        false -> Next#view{lost = [Name | Lost]}
    end.

is_leaving(Name, #view{left = Left}) ->
    lists:member(Name, Left).

-spec announced({node(), stays | leaves, Sender :: pid()}, world(), view()) -> view().
announced({Node, Intent, _} = Announcement, #{now := Now}, #view{intents = Intents, absences = Absences} = View) ->
    View#view{
        intents = rollcall_intents:record(Announcement, Now, Intents),
        absences = rollcall_absence:announced(Node, Intent, Absences)
    }.

-spec stopping(node(), view()) -> view().
stopping(Node, #view{absences = Absences} = View) ->
    View#view{absences = rollcall_absence:announced(Node, node_stopping, Absences)}.

%% Ends a leave notice, unless another has replaced it. A plan may not come, so the node becomes a peer to redial too.
-spec restarted(leaver(), view()) -> view().
restarted({Node, Notice}, #view{intents = Intents, peers = Peers} = View) when map_get(Node, Intents) =:= Notice ->
    View#view{intents = Intents#{Node := stays}, peers = rollcall_peers:add([Node], Peers)};
restarted(_, View) ->
    View.

%% Makes peers of the connected nodes that have a client or an agent, until a plan judges them. Otherwise two nodes
%% that restart in turn during an outage would each wait for the other's dial.
-spec remember(world(), view()) -> view().
remember(#{connected := Connected}, #view{intents = Intents} = View) ->
    add_peers([Node || Node <- Connected, maps:get(Node, Intents, none) =:= stays], View).

-spec add_peers([node()], view()) -> view().
add_peers(Nodes, #view{peers = Peers, state = State} = View) ->
    View#view{peers = rollcall_peers:remember(Nodes, State, Peers)}.

%% Dials

%% Turns a dial of a plan into its node.
-spec to_dial({Name :: binary(), Reason :: binary()}, world(), view()) ->
    {{ok, node()} | skip | {too_many_names, pos_integer()}, view()}.
to_dial({Name, Reason}, World, #view{names = Names} = View) ->
    try binary_to_existing_atom(Name) of
        Node -> to_dial(Node, Reason, World, View)
    catch
        error:badarg when Names >= ?MAX_NAMES -> {{too_many_names, Names}, View};
        error:badarg -> to_dial(binary_to_atom(Name), Reason, World, View#view{names = Names + 1})
    end.

to_dial(Self, _, #{self := Self}, View) ->
    {skip, View};
to_dial(Node, Reason, #{now := Now}, #view{intents = Intents, ended = Ended} = View) ->
    %% A node that a source lists again has the reason `new'.
    case rollcall_intents:has_left(Node, Now, Intents) andalso Reason =/= <<"new">> of
        %% The notice has arrived after the plan was requested. The function waits for the dial's result.
        true -> {skip, View#view{ended = Ended#{Node => leaving}}};
        false -> {{ok, Node}, View#view{intents = Intents#{Node => stays}}}
    end.

%% The dials that no plan will name: `all' while there is none. Otherwise they are this node's `own': those that the
%% last plan leaves to it, and those of the peers that it has lost since. Only a plan knows whether `hosts' allows a
%% remembered peer, so that is dialled only while no plan can tell.
-spec to_redial(all | own, world(), view()) -> [{Name :: binary(), Reason :: binary()}].
to_redial(Which, #{connected := Connected}, #view{peers = Peers, intents = Intents, redials = Redials} = View) ->
    Own =
        case is_uninformed(View) of
            true -> View#view.lost ++ rollcall_peers:remembered(Peers);
            false -> View#view.lost -- rollcall_peers:remembered(Peers)
        end,
    Lost = [
        Name
     || Which =:= all orelse Own =/= [],
        Name <- rollcall_peers:to_redial(Connected, Peers, Intents),
        Which =:= all orelse lists:member(Name, Own)
    ],
    Failed = Redials -- [atom_to_binary(Node) || Node <- Connected],
    [{Name, <<"lost">>} || Name <- Lost ++ (Failed -- Lost)].

%% Whether a node has announced its shutdown, and no plan has seen it go. It is redialled in case it restarts while the
%% function is down, but those dials are expected to fail.
-spec awaits_restart(node(), view()) -> boolean().
awaits_restart(Node, #view{lost = Lost, absences = Absences}) ->
    Name = atom_to_binary(Node),
    lists:member(Name, Lost) andalso rollcall_absence:has_shut_down(Name, Absences).

-spec dial_succeeded(node(), view()) -> view().
dial_succeeded(Node, #view{ended = Ended} = View) ->
    View#view{ended = Ended#{Node => ok}}.

%% Returns the log level of the failure too.
-spec dial_failed(node(), rollcall_mesh:failure(), world(), view()) -> {info | warning, view()}.
dial_failed(Node, {failed, Reach, Cause, {error, Code, _}}, World, #view{ended = Ended} = View) ->
    {Level, Absences} = rollcall_absence:dial_failed(Node, {Reach, Cause}, World, View#view.lag, View#view.absences),
    {Level, View#view{ended = Ended#{Node => Code}, absences = Absences}}.

%% Verdicts

%% Decides `formed' from the connections, in place of a plan.
-spec count_peers(world(), view()) -> view().
count_peers(#{connected := Connected}, #view{peers = Peers, intents = Intents} = View) ->
    confirm_formed(View#view{is_formed = rollcall_peers:is_formed(Connected, Peers, Intents)}).

%% The last node of a scale-down is formed before a plan says so.
-spec confirm_formed(view()) -> view().
confirm_formed(#view{is_formed = IsFormed, peers = Peers, intents = Intents, absences = Absences} = View) ->
    View#view{is_formed = IsFormed orelse rollcall_peers:is_last(Peers, Intents, Absences)}.

%% Whether this node is formed and has a peer, by the last plan and by its connections.
-spec is_settled(world(), view()) -> boolean().
is_settled(World, View) ->
    is_formed(View) andalso has_peer(World, View) andalso is_formed(count_peers(World, View)).

%% Whether a disconnected node was the last that the plan was draining, and leaves no removal or dial to time.
-spec has_drained(node(), world(), view()) -> boolean().
has_drained(Node, #{self := Self, connected := Connected} = World, View) ->
    IsLeaving = fun(Each) -> is_leaving(atom_to_binary(Each), View) end,
    View#view.lists_all andalso
        IsLeaving(Node) andalso
        not lists:any(IsLeaving, [Self | Connected]) andalso
        missing(World, View) =:= [].

%% A node that has left is not formed, even if the plan still counts its peers.
-spec left(view()) -> view().
left(View) ->
    View#view{is_formed = false}.

%% A rollout stops the old node of a name only when the new one has joined, so the old one must not keep it from that.
-spec check_join([node()], view()) -> joined | {unjoined, iodata()}.
check_join(Nodes, #view{peers = Peers, absences = Absences}) ->
    case Nodes =:= [] andalso rollcall_absence:has_duplicate(Absences) of
        true -> joined;
        false -> rollcall_peers:check_join(Nodes, Peers, Absences)
    end.

-spec is_kept_out(world(), view()) -> boolean().
is_kept_out(#{connected := Connected}, #view{peers = Peers, absences = Absences}) ->
    rollcall_peers:is_kept_out(Connected, Peers, Absences).

%% Queries

-spec listed(view()) -> [binary()].
listed(#view{peers = Peers}) ->
    rollcall_peers:listed(Peers).

%% The nodes that were dialled or have announced an intent.
-spec members(view()) -> [node()].
members(#view{intents = Intents}) ->
    maps:keys(Intents).

%% The distinct outcomes of the sources in the last plan.
-spec outcomes(view()) -> [binary()].
outcomes(#view{sources = Sources}) ->
    lists:usort(maps:values(Sources)).

-spec reconnects(view()) -> boolean().
reconnects(#view{peers = Peers}) ->
    rollcall_peers:reconnects(Peers).

%% Whether a registry is the only source, and did not have this node at the last plan.
-spec lacks_lease(view()) -> boolean().
lacks_lease(#view{peers = Peers}) ->
    rollcall_peers:lacks_lease(Peers).

-spec is_formed(view()) -> boolean().
is_formed(#view{is_formed = IsFormed}) ->
    IsFormed.

%% Whether there has been no plan yet, or every source has failed in the last one.
-spec is_uninformed(view()) -> boolean().
is_uninformed(#view{state = State} = View) ->
    State =:= none orelse outcomes(View) =:= [<<"failed">>].

%% A guest, such as a remote shell, is in no plan and announces no intent.
-spec is_peer(node(), view()) -> boolean().
is_peer(Node, #view{intents = Intents} = View) ->
    is_map_key(Node, Intents) orelse lists:member(atom_to_binary(Node), listed(View)).

%% Whether a connection to this node can change a plan. It may be one that is not wanted, as in a partial mesh.
-spec is_member(node(), view()) -> boolean().
is_member(Node, #view{state = State} = View) ->
    is_peer(Node, View) orelse rollcall_peers:is_known(atom_to_binary(Node), State).

-spec is_missing(node(), world(), view()) -> boolean().
is_missing(Node, #{connected := Connected}, #view{absences = Absences} = View) ->
    Name = atom_to_binary(Node),
    not lists:member(Node, Connected) andalso
        lists:member(Name, listed(View)) andalso
        not rollcall_absence:is_retired(Name, Absences).

%% Whether a peer's last intent was to leave, however long ago.
-spec is_leaver(node(), view()) -> boolean().
is_leaver(Node, #view{intents = Intents}) ->
    lists:keymember(Node, 1, rollcall_intents:leavers(Intents)).

%% Whether a peer is known to have left or stopped.
-spec has_gone(node(), world(), view()) -> boolean().
has_gone(Node, #{now := Now}, #view{intents = Intents, absences = Absences}) ->
    rollcall_intents:has_left(Node, Now, Intents) orelse rollcall_absence:is_stopped(atom_to_binary(Node), Absences).

-spec has_peer(world(), view()) -> boolean().
has_peer(#{connected := Connected}, View) ->
    lists:any(fun(Node) -> is_peer(Node, View) end, Connected).

-spec missing(world(), view()) -> [node()].
missing(#{connected := Connected}, #view{peers = Peers, intents = Intents, absences = Absences}) ->
    rollcall_peers:missing(Connected, Peers, Intents, Absences).

%% The members that have left, and would be wanted if they restarted.
-spec absent_leavers(world(), view()) -> [leaver()].
absent_leavers(#{connected := Connected}, #view{intents = Intents} = View) ->
    [
        Leaver
     || {Node, _} = Leaver <- rollcall_intents:leavers(Intents),
        not lists:member(Node, Connected),
        may_return(atom_to_binary(Node), View)
    ].

may_return(Name, #view{left = Left} = View) ->
    lists:member(Name, Left ++ listed(View)).

%% Without a plan the node does not know its peers, so it reports nothing.
-spec health_report(world(), view()) -> rollcall_health:report() | none.
health_report(_, #view{state = none}) ->
    none;
health_report(World, #view{peers = Peers, intents = Intents, absences = Absences} = View) ->
    #{connected := Connected, visible := Visible} = World,
    Expected = rollcall_peers:expected(Connected, Peers, Intents, Absences),
    Report = rollcall_health:report(Expected, Connected, Absences, View#view.disconnects),
    Report#{other_groups => rollcall_health:other_groups(View#view.other_groups, Visible)}.

%% The connected peers that the sources no longer list, although they have not announced a leave.
-spec delisted(world(), view()) -> [node()].
delisted(_, #view{delisted = []}) ->
    [];
delisted(#{connected := Connected}, #view{delisted = Names} = View) ->
    [Node || Node <- lists:sort(Connected), lists:member(atom_to_binary(Node), Names), not is_leaver(Node, View)].

%% This module's part of `rollcall:status/0'.
-spec status(view()) -> #{formed := boolean(), sources := map(), disconnects := rollcall_disconnects:disconnects()}.
status(#view{is_formed = IsFormed, sources = Sources, disconnects = Disconnects}) ->
    #{formed => IsFormed, sources => Sources, disconnects => Disconnects}.
