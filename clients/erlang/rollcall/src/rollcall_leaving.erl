%% @private Decides when this node leaves the cluster again, and when it removes another. rollcall_mesh does both.
-module(rollcall_leaving).

-export([new/0, reason/1, leave/3, rejoin/1, again/3]).
-export([evictions/3, was_evicted/2, is_unwanted/2]).
-export_type([leaving/0, reason/0]).

%% A peer that missed the leave notice may reconnect. For this long the node leaves again at once, and after that with
%% backoff.
-define(LEAVING, 300000).
%% A node that disagrees with its removal, or that others connect again, is asked again after this time.
-define(EVICT_AGAIN, 60000).

%% With `omitted' the sources no longer list this node, and with `asked' its user wanted it to leave.
-type reason() :: omitted | asked.
-record(left, {reason :: reason(), since :: integer(), last_at :: integer()}).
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

%% Whether a node that has left disconnects again. A peer that has just acknowledged the notice will not reconnect soon.
%%
%% After ?LEAVING, the peers' sources may really list this node. It then leaves only if all its own sources are
%% complete, and with backoff.
-spec again(#{is_acked := boolean(), is_complete := boolean()}, rollcall_view:world(), leaving()) ->
    {leave | stay, leaving()}.
again(_, _, #leaving{phase = member} = Leaving) ->
    {stay, Leaving};
again(#{is_acked := IsAcked, is_complete := IsComplete}, #{now := Now, visible := Visible}, Leaving) ->
    #left{reason = Reason, since = Since, last_at = LastAt} = Left = Leaving#leaving.phase,
    IsSure = Reason =:= asked orelse IsComplete,
    IsBackoffOver = IsAcked orelse Now - LastAt >= LastAt - Since,
    IsTime = Now - Since < ?LEAVING orelse (IsSure andalso IsBackoffOver),
    case IsTime andalso (IsAcked orelse Visible =/= []) of
        true -> {leave, Leaving#leaving{phase = Left#left{last_at = Now}}};
        false -> {stay, Leaving}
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
