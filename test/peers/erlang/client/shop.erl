%% An application with the order of children that the README advises. Its cache comes before the client, and sends its
%% state to each node that comes up. It drains in a shutdown, after the client has stopped, until the test ends.
-module(shop).

-export([boot/1, start/2, stop/1, init/1, start_cache/0]).

boot(Options) ->
    ok = application:load({application, ?MODULE, [{mod, {?MODULE, Options}}]}),
    ok = application:start(?MODULE).

start(_, Options) ->
    supervisor:start_link(?MODULE, Options).

stop(_) ->
    ok.

init(Options) ->
    Cache = #{id => cache, start => {?MODULE, start_cache, []}, shutdown => infinity},
    {ok, {#{}, [Cache, rollcall:child_spec(Options)]}}.

start_cache() ->
    Init = fun() ->
        process_flag(trap_exit, true),
        register(cache, self()),
        ok = net_kernel:monitor_nodes(true),
        proc_lib:init_ack({ok, self()}),
        cache()
    end,
    proc_lib:start_link(erlang, apply, [Init, []]).

cache() ->
    receive
        {nodeup, Node} -> {cache, Node} ! {state, node()};
        {nodedown, _} -> ok;
        {state, Node} -> io:format("state from ~s~n", [Node]);
        {'EXIT', _, _} -> io:format("draining~n")
    end,
    cache().
