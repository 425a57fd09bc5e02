%% @private Notices that a removal does not last, so that it is not repeated without end.
%%
%% Any message to a node reconnects it, so it cannot be kept out of an application that still talks to it. Once it has
%% been reconnected within a minute, twice in a row, it stays. Only the connections that the removal closed count: any
%% other peer may be a remote shell, or may have dialled because it had no leave notice yet.
%%
%% agent/state/reconnects.ts has the same rule.
-module(rollcall_reconnects).

-export([new/0, disconnected/3, connected/3, must_stay/1]).
-export_type([reconnects/0]).

-define(WINDOW, 60000).
-define(MAX_RECONNECTS, 2).

-record(reconnects, {
    count = 0 :: non_neg_integer(),
    peers = [] :: [node()],
    disconnected_at = 0 :: integer(),
    %% Whether none of the peers has reconnected since. The others follow the first, and count with it.
    is_out = false :: boolean()
}).
-opaque reconnects() :: #reconnects{}.

-spec new() -> reconnects().
new() ->
    #reconnects{}.

-spec disconnected([node()], Now :: integer(), reconnects()) -> reconnects().
disconnected(Nodes, Now, #reconnects{peers = Peers} = Reconnects) ->
    Reconnects#reconnects{peers = lists:usort(Nodes ++ Peers), disconnected_at = Now, is_out = true}.

-spec connected(node(), Now :: integer(), reconnects()) -> reconnects().
connected(_, _, #reconnects{is_out = false} = Reconnects) ->
    Reconnects;
connected(_, Now, #reconnects{disconnected_at = At}) when Now - At > ?WINDOW ->
    new();
connected(Node, _, #reconnects{count = Count, peers = Peers} = Reconnects) ->
    case lists:member(Node, Peers) of
        true -> Reconnects#reconnects{count = Count + 1, is_out = false};
        false -> Reconnects
    end.

-spec must_stay(reconnects()) -> boolean().
must_stay(#reconnects{count = Count}) ->
    Count >= ?MAX_RECONNECTS.
