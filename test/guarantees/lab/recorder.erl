%% The application on each node. It prints what an application sees, so its record outlasts the node.
-module(recorder).

-export([start/0, talk/0, hold_shutdown/0, poll/2]).
-export([start/2, stop/1]).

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

%% Keeps sending to every peer that it has seen, at the interval of Horde's replicas. Each change restarts the interval:
%% a reconnect that overtakes global's reports of the disconnect would make OTP close further connections by chance.
talk() ->
    spawn(fun() ->
        ok = net_kernel:monitor_nodes(true),
        talk(nodes())
    end).

talk(Seen) ->
    receive
        {_, Node} -> talk(lists:usort([Node | Seen]))
    after 300 ->
        [erlang:send({replica, Node}, sync, [nosuspend]) || Node <- Seen],
        talk(Seen)
    end.

%% Starts an application that drains in a shutdown, until the process `draining' gets `done'.
hold_shutdown() ->
    ok = application:load({application, ?MODULE, [{mod, {?MODULE, []}}]}),
    ok = application:start(?MODULE).

start(_, _) ->
    gen_event:start_link().

stop(_) ->
    register(draining, self()),
    receive
        done -> ok
    end.

%% Like dns_cluster, it dials each listed node every 5 s, and never disconnects one.
poll(Name, Server) ->
    {ok, Ip} = inet:parse_address(Server),
    Addresses = inet_res:lookup(Name, in, a, [{nameservers, [{Ip, 53}]}], 2000),
    Listed = [list_to_atom("app@" ++ inet:ntoa(Address)) || Address <- Addresses],
    [spawn(net_kernel, connect_node, [Node]) || Node <- Listed -- [node() | nodes()]],
    timer:sleep(5000),
    poll(Name, Server).
