%% @private Notices that a removal does not last, so that it is not repeated without end.
%%
%% Any message to a node reconnects it, so it cannot be kept out of an application that still talks to it. Once it has
%% been reconnected within a minute, twice in a row, it stays. A new peer restarts the count: it has dialled because it
%% had no leave notice, and brings the others with it.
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
connected(_, Now, #reconnects{is_out = true, disconnected_at = At}) when Now - At > ?WINDOW ->
    new();
connected(Node, _, #reconnects{count = Count, peers = Peers, is_out = IsOut} = Reconnects) ->
    case lists:member(Node, Peers) of
        false -> Reconnects#reconnects{count = 0, is_out = false};
        true when IsOut -> Reconnects#reconnects{count = Count + 1, is_out = false};
        true -> Reconnects
    end.

-spec must_stay(reconnects()) -> boolean().
must_stay(#reconnects{count = Count}) ->
    Count >= ?MAX_RECONNECTS.
