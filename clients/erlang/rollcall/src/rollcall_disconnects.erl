%% @private The connections to peers that have ended since the client started, by OTP's `nodedown_reason'.
-module(rollcall_disconnects).

-export([reason/1, add/3, log/3]).
-export_type([disconnects/0]).
-include_lib("kernel/include/logger.hrl").

%% The latest reason comes first. `node' is the last peer that was disconnected for it.
-type disconnects() :: [#{reason := atom(), count := pos_integer(), node := node()}].

%% The function reads no more of a report. One of them is kept for `other'.
-define(MAX_REASONS, 10).
%% A reason becomes the label of a metric, and a connection can end with any term.
-define(SHORT_ATOM, "^[a-z][a-z0-9_]{0,39}$").

%% Reads the reason from the info of a `nodedown' message.
-spec reason([{atom(), term()}]) -> atom().
reason(Info) ->
    Reason = proplists:get_value(nodedown_reason, Info, unknown),
    case is_atom(Reason) andalso re:run(atom_to_binary(Reason), ?SHORT_ATOM, [dollar_endonly]) of
        {match, _} -> Reason;
        _ -> other
    end.

-spec add(node(), atom(), disconnects()) -> disconnects().
add(Node, Reason, Disconnects) ->
    case lists:partition(fun(#{reason := Known}) -> Known =:= Reason end, Disconnects) of
        {[#{count := Count}], Others} -> [#{reason => Reason, count => Count + 1, node => Node} | Others];
        {[], _} when Reason =/= other, length(Disconnects) >= ?MAX_REASONS - 1 -> add(Node, other, Disconnects);
        {[], _} -> [#{reason => Reason, count => 1, node => Node} | Disconnects]
    end.

-spec log(node(), atom(), IsExpected :: boolean()) -> ok.
log(Node, Reason, IsExpected) ->
    Level = level(Reason, IsExpected),
    ?LOG(Level, "rollcall: disconnected from ~ts (~ts)", [Node, Reason]).

level(_, true) -> info;
level(net_tick_timeout, false) -> warning;
%% This can be a deploy: not every node announces its shutdown, and `global' may close other connections after one.
level(_, false) -> notice.
