%% The application on each node. It prints what an application sees, so its record outlasts the node.
-module(recorder).

-export([start/0, poll/2]).

%% Prints the peers at the application's start, and then each change.
start() ->
    Caller = self(),
    spawn(fun() ->
        ok = net_kernel:monitor_nodes(true),
        [print(at_start, Node) || Node <- nodes()],
        Caller ! watching,
        watch()
    end),
    receive
        watching -> ok
    end.

watch() ->
    receive
        {Change, Node} -> print(Change, Node)
    end,
    watch().

print(Change, Node) ->
    io:format("recorder ~s ~s ~b~n", [Change, Node, os:system_time(millisecond)]).

%% The benchmark's baseline. Like dns_cluster, it dials each listed node every 5 s, and never disconnects one.
poll(Name, Server) ->
    {ok, Ip} = inet:parse_address(Server),
    Addresses = inet_res:lookup(Name, in, a, [{nameservers, [{Ip, 53}]}], 2000),
    Listed = [list_to_atom("app@" ++ inet:ntoa(Address)) || Address <- Addresses],
    [spawn(net_kernel, connect_node, [Node]) || Node <- Listed -- [node() | nodes()]],
    timer:sleep(5000),
    poll(Name, Server).
