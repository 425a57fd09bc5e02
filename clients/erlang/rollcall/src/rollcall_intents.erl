%% @private Leave notices: nodes tell each other their intent, which is to stay in the cluster or to leave it.
%%
%% The process registered as `rollcall_agent' sends `{says, Node, Intent, Pid}' to each node that connects, and to all nodes when the intent
%% changes. The receiver of `leaves' acknowledges with `heard', and stops dialling that node. Agents use the same messages. Older clients and
%% agents ignore them.
-module(rollcall_intents).

-export([announce/2, announce_leave/0, record/2, has_left/2, leave_notices/1]).

%% After this time a node that has left is dialled again, because its agent may be gone.
-define(LEAVING, 300000).
%% A node without a client or an agent never acknowledges a notice.
-define(ACK_TIMEOUT, 100).

%% Tells these nodes whether this one `stays' or `leaves'. Their acknowledgements go to the caller.
announce(Intent, Nodes) ->
    [send({rollcall_agent, Node}, {says, node(), Intent, self()}) || Node <- Nodes],
    ok.

%% Tells all connected nodes that this one leaves, and waits for their acknowledgements. A disconnect discards messages that are
%% still queued, and a peer that misses the notice dials this node again.
announce_leave() ->
    Nodes = nodes(connected),
    announce(leaves, Nodes),
    await_acks(Nodes).

await_acks([]) ->
    ok;
await_acks([_ | Others]) ->
    receive
        heard -> await_acks(Others)
    after ?ACK_TIMEOUT -> ok
    end.

%% Records the intent of a node. It counts only if it comes from a process on that node.
record({Node, leaves, Sender}, Intents) when node(Sender) =:= Node ->
    send(Sender, heard),
    Intents#{Node => {leaves, now_ms()}};
record({Node, stays, Sender}, Intents) when node(Sender) =:= Node ->
    Intents#{Node => stays};
record(_, Intents) ->
    Intents.

has_left(Node, Intents) ->
    leave_notices(maps:with([Node], Intents)) =/= [].

%% Returns the age of each current leave notice, in ms.
leave_notices(Intents) ->
    Now = now_ms(),
    [{Node, Now - At} || {Node, {leaves, At}} <- maps:to_list(Intents), Now - At < ?LEAVING].

%% Neither connects to a node nor waits for one that is stuck.
send(To, Message) ->
    erlang:send(To, Message, [noconnect, nosuspend]).

now_ms() ->
    erlang:monotonic_time(millisecond).
