%% @private Decides when this node leaves the cluster again, and when it removes another. rollcall_mesh does both.
-module(rollcall_leaving).

-export([new/0, reason/1, leave/3, rejoin/1, reconnected/2, acknowledged/1, again/3]).
-export([evictions/3, was_evicted/2, is_unwanted/2]).
-export_type([leaving/0, reason/0]).

%% A peer that missed the leave notice may reconnect. For this long the node leaves again at once, and after that with
%% backoff.
-define(LEAVING, 300000).
%% A node that disagrees with its removal, or that others connect again, is asked again after this time.
-define(EVICT_AGAIN, 60000).

%% With `omitted' the sources no longer list this node, and with `asked' its user wanted it to leave.
-type reason() :: omitted | asked.
-record(left, {
    reason :: reason(),
    since :: integer(),
    last_at :: integer(),
    %% The first connection that no plan has judged, and whether a peer has acknowledged the leave notice since.
    reconnected_at = none :: integer() | none,
    is_acked = false :: boolean()
}).
-record(leaving, {
    phase = member :: member | #left{},
    %% The nodes that the last plan disconnects, with the reasons.
    removals = #{} :: #{binary() => binary()},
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
leave(Reason, Now, #leaving{phase = member} = Leaving) ->
    Leaving#leaving{phase = #left{reason = Reason, since = Now, last_at = Now}};
leave(Reason, _, #leaving{phase = Left} = Leaving) ->
    Leaving#leaving{phase = Left#left{reason = Reason}}.

-spec rejoin(leaving()) -> leaving().
rejoin(Leaving) ->
    Leaving#leaving{phase = member}.

-spec reconnected(Now :: integer(), leaving()) -> leaving().
reconnected(Now, #leaving{phase = #left{reconnected_at = none} = Left} = Leaving) ->
    Leaving#leaving{phase = Left#left{reconnected_at = Now}};
reconnected(_, Leaving) ->
    Leaving.

%% A peer that has just acknowledged the leave notice will not reconnect soon.
-spec acknowledged(leaving()) -> leaving().
acknowledged(#leaving{phase = member} = Leaving) -> Leaving;
acknowledged(#leaving{phase = Left} = Leaving) -> Leaving#leaving{phase = Left#left{is_acked = true}}.

%% Whether a node that has left disconnects again, given the plan that says so, or `asked' after `rollcall:leave/0'.
%%
%% A peer that dials it may know that a source lists it again. Leaving while `global' connects it to the others can cost
%% them their connections too. So only a plan that was requested after that dial counts.
%%
%% After ?LEAVING, the peers' sources may really list this node. It then leaves only if all its own sources are
%% complete, and with backoff.
-spec again(asked | #{requested_at := integer(), is_complete := boolean()}, rollcall_view:world(), leaving()) ->
    {leave | stay, leaving()}.
again(_, _, #leaving{phase = member} = Leaving) ->
    {stay, Leaving};
again(#{requested_at := RequestedAt}, _, #leaving{phase = #left{reconnected_at = At}} = Leaving) when
    At =/= none, RequestedAt < At
->
    {stay, Leaving};
again(Plan, #{now := Now, visible := Visible}, #leaving{phase = Left} = Leaving) ->
    #left{since = Since, last_at = LastAt, is_acked = IsAcked} = Left,
    IsSure = Plan =:= asked orelse maps:get(is_complete, Plan),
    IsBackoffOver = IsAcked orelse Now - LastAt >= LastAt - Since,
    IsTime = Now - Since < ?LEAVING orelse (IsSure andalso IsBackoffOver),
    Judged = Left#left{reconnected_at = none, is_acked = false},
    case IsTime andalso (IsAcked orelse Visible =/= []) of
        true -> {leave, Leaving#leaving{phase = Judged#left{last_at = Now}}};
        false -> {stay, Leaving#leaving{phase = Judged}}
    end.

%% Records the disconnects of a plan, and returns those that are due.
-spec evictions([{binary(), binary()}], rollcall_view:world(), leaving()) -> {[{node(), binary()}], leaving()}.
evictions(Disconnects, #{now := Now, connected := Connected}, #leaving{evicted_at = Before} = Leaving) ->
    Removals = maps:from_list(Disconnects),
    Recent = maps:filter(fun(_, At) -> Now - At < ?EVICT_AGAIN end, Before),
    Nodes = [Node || Node <- Connected -- maps:keys(Recent), is_map_key(atom_to_binary(Node), Removals)],
    Due = [{Node, maps:get(atom_to_binary(Node), Removals)} || Node <- Nodes],
    EvictedAt = maps:merge(Recent, maps:from_keys(Nodes, Now)),
    {Due, Leaving#leaving{removals = Removals, evicted_at = EvictedAt}}.

-spec was_evicted(node(), leaving()) -> boolean().
was_evicted(Node, #leaving{evicted_at = EvictedAt}) ->
    is_map_key(Node, EvictedAt).

%% Whether the last plan disconnects a node.
-spec is_unwanted(node(), leaving()) -> boolean().
is_unwanted(Node, #leaving{removals = Removals}) ->
    is_map_key(atom_to_binary(Node), Removals).
