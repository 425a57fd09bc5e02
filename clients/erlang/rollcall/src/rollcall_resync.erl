%% @private Decides whether `global' is stuck after this node has regained a lost peer. It reads no clock.
%%
%% OTP has races that can leave two connected nodes unsynchronized until one restarts. So the client checks
%% (rollcall_global) from the peer's return until all peers are synced, and never at rest. A node that has yet to join
%% learns the same from rollcall_start.
-module(rollcall_resync).

-export([new/0, lost/2, connected/2, next_check/1, checked/3, stuck/1]).
-export_type([resync/0]).

-define(INTERVAL, 2000).
%% For how long a sync must make no progress, as in core/health/unsynced.ts.
-define(OVERDUE, 10000).
%% Most lost peers never return, so only the latest are remembered.
-define(MAX_LOST, 1000).

-record(resync, {
    lost = [] :: [node()],
    %% With `waiting', these peers have been unsynced since that time, and no node was silent.
    phase = idle :: idle | due | {waiting, [node()], Since :: integer()},
    stuck = [] :: [node()]
}).
-opaque resync() :: #resync{}.

-spec new() -> resync().
new() ->
    #resync{}.

%% Records a peer that has disconnected without a notice.
-spec lost(node(), resync()) -> resync().
lost(Node, #resync{lost = Lost} = Resync) ->
    Resync#resync{lost = lists:sublist([Node | Lost -- [Node]], ?MAX_LOST)}.

-spec connected(node(), resync()) -> resync().
connected(Node, #resync{lost = Lost} = Resync) ->
    case lists:member(Node, Lost) of
        true -> Resync#resync{lost = Lost -- [Node], phase = due};
        false -> Resync
    end.

-spec next_check(resync()) -> pos_integer() | never.
next_check(#resync{phase = idle}) -> never;
next_check(_) -> ?INTERVAL.

%% Records the result of rollcall_global:find_unsynced/0. A silent node delays a verdict, but does not end one.
-spec checked({unsynced | blocked, [node()]}, Now :: integer(), resync()) -> resync().
%% A peer may have returned during the check, so it takes two to end them.
checked({unsynced, []}, _, #resync{phase = {waiting, [], _}} = Resync) ->
    Resync#resync{phase = idle};
checked({unsynced, Nodes}, Now, #resync{phase = {waiting, Nodes, Since}} = Resync) when Now - Since >= ?OVERDUE ->
    Resync#resync{stuck = Nodes};
checked({unsynced, Nodes}, _, #resync{phase = {waiting, Nodes, _}} = Resync) ->
    Resync;
checked({_, Nodes}, Now, #resync{stuck = Stuck} = Resync) ->
    Resync#resync{phase = {waiting, Nodes, Now}, stuck = [Node || Node <- Stuck, lists:member(Node, Nodes)]}.

%% The peers that `global' has failed to sync with.
-spec stuck(resync()) -> [node()].
stuck(#resync{stuck = Stuck}) ->
    Stuck.
