%% @private What nodes tell each other: whether they stay in the mesh or leave it.
%%
%% The process that is registered as `rollcall_agent' at a node speaks for it. It tells each node that it meets, and all of them when its
%% word changes. Who hears `leaves' sends `heard' back. Older clients and agents ignore these messages.
-module(rollcall_words).

-export([say/2, announce_leave/0, hear/2, has_left/2, farewells/1]).

%% After this time a node that has left is dialled again, because its agent may be gone.
-define(LEAVING, 300000).
%% A node without a client or an agent never acknowledges a notice.
-define(ACK_TIMEOUT, 100).

%% Tells these nodes whether this one `stays' or `leaves'. Their answers go to the caller.
say(Word, Nodes) ->
    [tell({rollcall_agent, Node}, {says, node(), Word, self()}) || Node <- Nodes],
    ok.

%% Tells all connected nodes that this one leaves, and waits for their acknowledgements. A disconnect discards messages that are
%% still queued, and a peer that misses the notice dials this node again.
announce_leave() ->
    Nodes = nodes(connected),
    say(leaves, Nodes),
    await_acks(Nodes).

await_acks([]) ->
    ok;
await_acks([_ | Others]) ->
    receive
        heard -> await_acks(Others)
    after ?ACK_TIMEOUT -> ok
    end.

%% Adds what a node says to the last words of all nodes. A node can speak only for itself.
hear({Node, leaves, Speaker}, Words) when node(Speaker) =:= Node ->
    tell(Speaker, heard),
    Words#{Node => {leaves, now_ms()}};
hear({Node, stays, Speaker}, Words) when node(Speaker) =:= Node ->
    Words#{Node => stays};
hear(_, Words) ->
    Words.

has_left(Node, Words) ->
    farewells(maps:with([Node], Words)) =/= [].

%% Gives how many ms ago each node that leaves said so.
farewells(Words) ->
    Now = now_ms(),
    [{Node, Now - At} || {Node, {leaves, At}} <- maps:to_list(Words), Now - At < ?LEAVING].

%% Neither connects to a node nor waits for one that is stuck.
tell(To, Message) ->
    erlang:send(To, Message, [noconnect, nosuspend]).

now_ms() ->
    erlang:monotonic_time(millisecond).
