%% @private Decides when this node leaves the cluster again, and when it removes another. rollcall_mesh does both.
-module(rollcall_leaving).

-export([new/0, reason/1, leave/3, rejoin/1, closed/3, connected/3, disconnected/3, again/3]).
-export([evictions/3, due_evictions/2, must_stay/2, was_evicted/2, is_unwanted/2]).
-export_type([leaving/0, reason/0]).

%% For this long, a peer that reconnects this node may just have missed its leave notice.
-define(LEAVING, 300000).
%% A join connects all members within this time. If this node left earlier, the remaining dials would reconnect it.
-define(SETTLE, 1000).
%% A node that disagrees with its removal, or that others connect again, is asked again after this time.
-define(EVICT_AGAIN, 60000).

%% With `omitted' the sources no longer list this node, and with `asked' its user wanted it to leave.
-type reason() :: omitted | asked.
-record(left, {
    reason :: reason(),
    since :: integer(),
    %% The first connection that no plan has judged.
    reconnected_at = none :: integer() | none,
    is_staying = false :: boolean(),
    reconnects = rollcall_reconnects:new() :: rollcall_reconnects:reconnects()
}).
-record(leaving, {
    phase = member :: member | #left{},
    %% The nodes that the last plan disconnects, with the reasons.
    removals = #{} :: #{binary() => binary()},
    %% Once a plan has removed a node, its evictions by other peers count too. Before that, this one may redial it.
    departing = #{} :: #{binary() => rollcall_reconnects:reconnects()},
    evicted_at = #{} :: #{node() => integer()}
}).
-opaque leaving() :: #leaving{}.

-spec new() -> leaving().
new() ->
    #leaving{}.

%% Why this node has left.
-spec reason(leaving()) -> reason() | none.
reason(#leaving{phase = member}) -> none;
reason(#leaving{phase = #left{reason = Reason}}) -> Reason.

-spec leave(reason(), Now :: integer(), leaving()) -> leaving().
leave(Reason, Now, Leaving) ->
    Leaving#leaving{phase = #left{reason = Reason, since = Now}}.

-spec rejoin(leaving()) -> leaving().
rejoin(Leaving) ->
    Leaving#leaving{phase = member}.

%% Records that this node has closed its connections to these peers. Some may be back already.
-spec closed([node()], rollcall_view:world(), leaving()) -> leaving().
closed([_ | _] = Peers, #{now := Now, connected := Connected}, #leaving{phase = #left{} = Left} = Leaving) ->
    Out = rollcall_reconnects:disconnected(Peers, Now, Left#left.reconnects),
    Back = [Node || Node <- Peers, lists:member(Node, Connected)],
    Reconnects = lists:foldl(fun(Node, Next) -> rollcall_reconnects:connected(Node, Now, Next) end, Out, Back),
    Leaving#leaving{phase = Left#left{reconnects = Reconnects}};
closed(_, _, Leaving) ->
    Leaving.

-spec connected(node(), Now :: integer(), leaving()) -> leaving().
connected(Node, Now, #leaving{phase = member} = Leaving) ->
    update_departing(Node, fun(Before) -> rollcall_reconnects:connected(Node, Now, Before) end, Leaving);
connected(Node, Now, #leaving{phase = #left{reconnected_at = none} = Left} = Leaving) ->
    connected(Node, Now, Leaving#leaving{phase = Left#left{reconnected_at = Now}});
connected(Node, Now, #leaving{phase = Left} = Leaving) ->
    Leaving#leaving{phase = Left#left{reconnects = rollcall_reconnects:connected(Node, Now, Left#left.reconnects)}}.

-spec disconnected(node(), Now :: integer(), leaving()) -> leaving().
disconnected(Node, Now, Leaving) ->
    update_departing(Node, fun(Before) -> rollcall_reconnects:disconnected([Node], Now, Before) end, Leaving).

update_departing(Node, Update, #leaving{departing = Departing} = Leaving) ->
    Name = atom_to_binary(Node),
    case Departing of
        #{Name := Before} -> Leaving#leaving{departing = Departing#{Name := Update(Before)}};
        _ -> Leaving
    end.

%% Whether a node that has left disconnects again, given the plan that says so, or `asked' after
%% `rollcall:leave/0'.
%%
%% A peer that dials it may know that a source lists it again. Leaving while `global' connects it to the others can cost
%% them their connections too. So only a plan that was requested ?SETTLE after that dial counts.
%%
%% After ?LEAVING, the peers' sources may really list this node. It then leaves only if all its own sources are
%% complete.
-spec again(asked | #{requested_at := integer(), is_complete := boolean()}, Now :: integer(), leaving()) ->
    {leave | stay | {wait, pos_integer() | never}, leaving()}.
again(_, _, #leaving{phase = #left{is_staying = true}} = Leaving) ->
    {stay, Leaving};
again(asked, Now, Leaving) ->
    again(#{requested_at => Now, is_complete => true}, Now, Leaving);
again(#{requested_at := RequestedAt}, _, #leaving{phase = #left{reconnected_at = At}} = Leaving) when
    At =/= none, RequestedAt < At + ?SETTLE
->
    {{wait, ?SETTLE}, Leaving};
again(#{is_complete := IsComplete}, Now, #leaving{phase = #left{since = Since} = Left} = Leaving) ->
    MustStay = rollcall_reconnects:must_stay(Left#left.reconnects),
    Judged = Leaving#leaving{phase = Left#left{reconnected_at = none, is_staying = MustStay}},
    case MustStay of
        true -> {stay, Judged};
        false when IsComplete; Now - Since < ?LEAVING -> {leave, Judged};
        false -> {{wait, never}, Judged}
    end.

%% Records the disconnects of a plan, and returns those that are due.
-spec evictions(rollcall_text:plan(), rollcall_view:world(), leaving()) -> {[{node(), binary()}], leaving()}.
evictions(#{disconnect := Disconnects} = Plan, World, Leaving) ->
    due_evictions(World, Leaving#leaving{removals = maps:from_list(Disconnects), departing = departing(Plan, Leaving)}).

%% The disconnects of the last plan that are due, for the first time or again.
-spec due_evictions(rollcall_view:world(), leaving()) -> {[{node(), binary()}], leaving()}.
due_evictions(#{now := Now, connected := Connected}, #leaving{removals = Removals} = Leaving) ->
    Recent = maps:filter(fun(_, At) -> Now - At < ?EVICT_AGAIN end, Leaving#leaving.evicted_at),
    Nodes = [Node || Node <- Connected -- maps:keys(Recent), is_map_key(atom_to_binary(Node), Removals)],
    Due = [{Node, maps:get(atom_to_binary(Node), Removals)} || Node <- Nodes],
    EvictedAt = maps:merge(Recent, maps:from_keys(Nodes, Now)),
    {Due, Leaving#leaving{evicted_at = EvictedAt}}.

departing(#{disconnect := Disconnects, left := Left}, #leaving{departing = Before}) ->
    Removed = [Name || {Name, Reason} <- Disconnects, Reason =/= <<"not_chosen">>],
    %% A node that is listed as leaving is among the disconnects only while it is connected.
    Kept = maps:with(Removed ++ Left, Before),
    maps:merge(maps:from_keys(Removed, rollcall_reconnects:new()), Kept).

%% Whether another node has been reconnected too often to be evicted again.
-spec must_stay(node(), leaving()) -> boolean().
must_stay(Node, #leaving{departing = Departing}) ->
    rollcall_reconnects:must_stay(maps:get(atom_to_binary(Node), Departing, rollcall_reconnects:new())).

-spec was_evicted(node(), leaving()) -> boolean().
was_evicted(Node, #leaving{evicted_at = EvictedAt}) ->
    is_map_key(Node, EvictedAt).

%% Whether the last plan disconnects a node.
-spec is_unwanted(node(), leaving()) -> boolean().
is_unwanted(Node, #leaving{removals = Removals}) ->
    is_map_key(atom_to_binary(Node), Removals).
