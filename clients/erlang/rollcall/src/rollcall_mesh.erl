%% @private Changes the connections of this node.
-module(rollcall_mesh).

-export([connect/1, evict/2, leave/1]).

%% The name that shows other clients and agents that a node has one of its own.
-define(MARK, rollcall_agent).
-define(TIMEOUT, 5000).

%% Connects to a node. Gives the cause as {error, Code, Sentence}.
connect(Node) ->
    case net_kernel:connect_node(Node) of
        true -> ok;
        false -> diagnose(Node, net_kernel:epmd_module());
        ignored -> {error, not_alive, "expected a distributed node, got one that stops its distribution"}
    end.

diagnose(Node, erl_epmd) ->
    [Name, Host] = string:split(atom_to_list(Node), "@"),
    case erl_epmd:port_please(Name, Host, ?TIMEOUT) of
        {port, Port, _} ->
            no_connection(Node, io_lib:format("its port ~b is open", [Port]));
        _ ->
            {error, not_registered,
                io_lib:format(
                    "expected ~s at ~s, got no such node from epmd: does it run, and can this machine reach its epmd?",
                    [Name, Host]
                )}
    end;
%% A module of `-epmd_module' has only the functions that OTP needs for its dial, and they differ. So it is not asked again.
diagnose(Node, Module) ->
    no_connection(Node, io_lib:format("~s (-epmd_module) finds its address and port", [Module])).

no_connection(Node, Check) ->
    {error, connect_failed,
        io_lib:format(
            "expected a connection to ~s, got none: compare the cookies, and check that the node runs and that ~s",
            [Node, Check]
        )}.

%% Takes another node out of the mesh. A node with a client or an agent of its own takes itself out. If this node
%% disconnected it instead, `global' would also disconnect others: a mesh of three would lose all connections.
%% With `not_chosen' the other node stays in the mesh, and only this connection ends.
evict(Node, <<"not_chosen">>) ->
    case application:get_env(kernel, connect_all) of
        {ok, false} ->
            erlang:disconnect_node(Node),
            ok;
        _ ->
            {error, full_mesh_node, [
                "expected a node that leaves its connections to rollcall, because the mesh is not full, got one that "
                "connects to all others: start it with -connect_all false, or remove mesh from the function's config"
            ]}
    end;
evict(Node, _) ->
    case is_connected(Node) of
        true ->
            ask_to_leave(Node);
        false ->
            %% It is hidden, which `global' ignores, or it has left since the plan. Then a call would connect it again.
            [erlang:disconnect_node(Node) || lists:member(Node, nodes(hidden))],
            ok
    end.

ask_to_leave(Node) ->
    try erpc:call(Node, erlang, whereis, [?MARK], ?TIMEOUT) of
        undefined ->
            disconnect(Node);
        _ ->
            {error, disputed,
                io_lib:format("expected ~s to have no client, got one: it leaves by itself when its own sources omit it", [Node])}
    catch
        _:Why ->
            case is_connected(Node) of
                true -> {error, peer_not_asked, io_lib:format("expected ~s to leave the mesh, got an error (~0P)", [Node, Why, 8])};
                false -> ok
            end
    end.

%% The other node ends all its connections, this one too. So no answer can come back: the end of the connection is the answer.
%% Another client may have taken the node out since. Then a call to it, or monitor_node, would connect it again.
disconnect(Node) ->
    ok = net_kernel:monitor_nodes(true),
    [erpc:cast(Node, global, disconnect, []) || is_connected(Node)],
    wait_for_end(Node, is_connected(Node)).

wait_for_end(_, false) ->
    ok;
wait_for_end(Node, true) ->
    receive
        {nodedown, Node} -> ok
    after ?TIMEOUT ->
        {error, still_connected,
            io_lib:format("expected ~s to leave the mesh, got no end of its connection: has it Erlang/OTP 25.1 or later?", [Node])}
    end.

is_connected(Node) ->
    lists:member(Node, nodes()).

%% Takes this node out of the mesh. OTP has this function since 25.1. It does not end connections to hidden nodes: some are no members.
leave(Members) ->
    global:disconnect(),
    [erlang:disconnect_node(Node) || Node <- nodes(hidden), lists:member(Node, Members)],
    ok.
