%% @private Leave notices: nodes tell each other their intent, which is to stay in the cluster or to leave it.
%%
%% The process registered as `rollcall_agent' sends `{says, Node, Intent, Pid}' to each node that connects, and to all
%% nodes when the intent changes. The receiver of `leaves' acknowledges with `heard', and stops dialling that node.
%% Agents use the same messages. A C node gets none: erl_call, with which a rebar3 release runs its commands, takes any
%% message for its reply.
%%
%% A notice ends when its node restarts. The new node may have no client, or get no plan, so its peers ask it for its
%% creation, the number that differs at each start.
%%
%% A node that shuts down sends `{node_stopping, Pid}', which clients acknowledge too. That only tells the shutdown from
%% a crash. The node keeps its connections for the applications that stop later.
-module(rollcall_intents).

-export([note_connected/1, announce/2, announce_leave/0, acknowledge/1]).
-export([is_stopping/0, announce_shutdown/0, start_placeholder/0]).
-export([record/3, has_left/3, leave_notices/2, leavers/1, has_restarted/1]).
-export_type([intents/0, notice/0]).

-type notice() :: {leaves, At :: integer(), Sender :: pid()}.
-type intents() :: #{node() => stays | notice()}.

%% After this time a node that has left is dialled again, because its agent may be gone.
-define(LEAVING, 300000).
%% A node without a client or an agent never acknowledges a notice.
-define(ACK_TIMEOUT, 100).

%% Remembers whether a node that has just connected is a C node.
-spec note_connected(node()) -> ok.
note_connected(Node) ->
    Hidden = nodes(hidden),
    Others = [Other || Other <- rollcall_store:get(c_nodes, []), Other =/= Node, lists:member(Other, Hidden)],
    rollcall_store:put(c_nodes, [Node || lists:member(Node, Hidden), is_c_node(Node)] ++ Others).

%% Only a C node lacks the flag for spawn requests, so this node refuses the request itself, at once. Another node runs
%% a function without effect. A full send buffer would block the request, so it is made only on a new connection.
is_c_node(Node) ->
    Request = spawn_request(Node, erlang, is_alive, [], [{reply, error_only}]),
    receive
        {spawn_reply, Request, error, Reason} -> Reason =:= notsup
    after 0 ->
        spawn_request_abandon(Request),
        false
    end.

recipients(Nodes) ->
    Nodes -- rollcall_store:get(c_nodes, []).

%% Tells these nodes whether this one `stays' or `leaves'. Their acknowledgements go to the caller.
announce(Intent, Nodes) ->
    [send({rollcall_agent, Node}, {says, node(), Intent, self()}) || Node <- recipients(Nodes)],
    ok.

%% Tells all connected nodes that this one leaves, and waits for their acknowledgements. A disconnect discards messages that are
%% still queued, and a peer that misses the notice dials this node again.
announce_leave() ->
    Nodes = recipients(nodes(connected)),
    announce(leaves, Nodes),
    await_acks(Nodes).

%% Whether the node is shutting down. It is not if only the client stops, or if a crashed application halts the node.
-spec is_stopping() -> boolean().
is_stopping() ->
    element(1, init:get_status()) =:= stopping.

-spec announce_shutdown() -> ok.
announce_shutdown() ->
    Nodes = [Node || is_stopping(), Node <- recipients(nodes(connected))],
    [send({rollcall_agent, Node}, {node_stopping, self()}) || Node <- Nodes],
    await_acks(Nodes).

%% Takes over the client's name until the node ends, to announce the shutdown to each peer that connects later.
-spec start_placeholder() -> term().
start_placeholder() ->
    Pid = proc_lib:spawn(fun placeholder/0),
    %% An application that has stopped kills the processes that have its group leader.
    group_leader(whereis(init), Pid),
    register(rollcall_agent, Pid).

placeholder() ->
    receive
        {says, _, _, Sender} when is_pid(Sender) -> send(Sender, {node_stopping, self()});
        _ -> ok
    end,
    placeholder().

-spec acknowledge(pid()) -> term().
acknowledge(Sender) ->
    send(Sender, heard).

await_acks([]) ->
    ok;
await_acks([_ | Others]) ->
    receive
        heard -> await_acks(Others)
    after ?ACK_TIMEOUT -> ok
    end.

%% Records the intent of a node.
-spec record({node(), atom(), pid()}, Now :: integer(), intents()) -> intents().
record({Node, leaves, Sender}, Now, Intents) -> Intents#{Node => {leaves, Now, Sender}};
record({Node, stays, _}, _, Intents) -> Intents#{Node => stays};
record(_, _, Intents) -> Intents.

-spec has_left(node(), Now :: integer(), intents()) -> boolean().
has_left(Node, Now, Intents) ->
    leave_notices(Now, maps:with([Node], Intents)) =/= [].

%% Returns the age of each current leave notice, in ms.
-spec leave_notices(Now :: integer(), intents()) -> [{node(), integer()}].
leave_notices(Now, Intents) ->
    [{Node, Now - At} || {Node, {leaves, At, _}} <- maps:to_list(Intents), Now - At < ?LEAVING].

%% The nodes whose last intent was to leave, however long ago.
-spec leavers(intents()) -> [{node(), notice()}].
leavers(Intents) ->
    [Leaver || {_, {leaves, _, _}} = Leaver <- maps:to_list(Intents)].

%% Asks the node, which takes up to `net_setuptime'. The caller's exit closes the socket.
-spec has_restarted(notice()) -> boolean().
has_restarted({leaves, _, Sender}) ->
    Node = node(Sender),
    case rollcall_handshake:is_supported(Node) andalso rollcall_handshake:greet(Node, "probe") of
        {ok, #{creation := Creation}} -> Creation =/= creation_of(Sender);
        _ -> false
    end.

%% The creation is the last field of NEW_PID_EXT in the external term format.
creation_of(Pid) ->
    Encoded = term_to_binary(Pid),
    binary:decode_unsigned(binary:part(Encoded, byte_size(Encoded), -4)).

%% Neither connects to a node nor waits for one that is stuck.
send(To, Message) ->
    erlang:send(To, Message, [noconnect, nosuspend]).
