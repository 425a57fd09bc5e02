%% @private Closes the half-open connections between two groups before they join.
%%
%% The ends of a silent connection give it up at different times, as much as `net_ticktime' apart. If the groups join
%% through other nodes in between, `global' on one end still knows the other, and on the other end it starts a new sync.
%% Neither ever finishes. Waiting is not enough: after the repair, TCP's backoff can delay the reset by a minute.
%%
%% Invariant: a connection is closed only if it has carried no reply, and its other end says that it has none.
-module(rollcall_half_open).

-export([close/1]).

%% A live connection carries a reply within this time, also across an ocean.
-define(REPLY, 1000).

%% Takes the connections across the groups, each as one end has reported it. Returns whether any was half-open.
-spec close([{Holder :: rollcall_group:endpoint(), Peer :: rollcall_group:endpoint()}]) -> boolean().
close(Connections) ->
    ByPeer = maps:groups_from_list(fun({_, Peer}) -> Peer end, fun({Holder, _}) -> Holder end, Connections),
    lists:member(true, rollcall_job:map(fun close_to/1, maps:to_list(ByPeer))).

close_to({{Node, _} = Peer, Holders}) ->
    %% One end of a new connection has it a moment before the other, and two running nodes can have the same name.
    Replies = rollcall_job:map(fun(Holder) -> {Holder, ping(Holder, Node)} end, unknown_to(Peer, Holders)),
    HalfOpen = unknown_to(Peer, [Holder || {Holder, Reply} <- Replies, Reply =/= {ok, Node}]),
    rollcall_job:map(fun(Holder) -> call(Holder, {erlang, disconnect_node, [Node]}) end, HalfOpen),
    HalfOpen =/= [].

unknown_to(_, []) ->
    [];
unknown_to(Peer, Holders) ->
    case call(Peer, {erlang, nodes, []}) of
        {ok, Nodes} -> [Holder || {Node, _} = Holder <- Holders, not lists:member(Node, Nodes)];
        {error, _} -> []
    end.

ping(Holder, Node) ->
    call(Holder, {erpc, call, [Node, erlang, node, [], 2 * ?REPLY]}).

call({Node, Group}, Call) ->
    rollcall_group:call(Group, Node, Call, ?REPLY).
