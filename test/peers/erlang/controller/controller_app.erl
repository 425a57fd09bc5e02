%% An application as users write them: each node has a process in a `pg` group and a global name, and sends a numbered message to the whole group
%% every 50 ms. It counts what it notices of the others.
-module(controller_app).
-export([start/0, full_mesh/1, seen/0]).

start() ->
    Caller = self(),
    {_, Ended} = spawn_monitor(fun() -> init(Caller) end),
    receive started -> ok; {'DOWN', Ended, _, _, Reason} -> error(Reason) end.

init(Caller) ->
    register(?MODULE, self()),
    ok = net_kernel:monitor_nodes(true),
    {ok, _} = pg:start_link(controller_groups),
    ok = pg:join(controller_groups, all, self()),
    yes = global:register_name({?MODULE, node()}, self()),
    {ok, _} = timer:send_interval(50, tick),
    Caller ! started,
    loop(#{up => 0, down => 0, lost => 0}, #{}, 0).

count(Key, By, Counts) -> maps:update_with(Key, fun(Count) -> Count + By end, Counts).

loop(Counts, Heard, Next) ->
    receive
        tick ->
            % An ordinary send would dial a node that has just been removed, and the tests count the connections that the controller makes.
            Others = pg:get_members(controller_groups, all) -- [self()],
            [erlang:send(Pid, {number, self(), Next}, [noconnect]) || Pid <- Others],
            loop(Counts, Heard, Next + 1);
        {number, From, Number} ->
            Missed = Number - maps:get(From, Heard, Number - 1) - 1,
            loop(count(lost, Missed, Counts), Heard#{From => Number}, Next);
        {nodeup, _} -> loop(count(up, 1, Counts), Heard, Next);
        % The messages of the time without a connection are not lost by mistake.
        {nodedown, Node} ->
            loop(count(down, 1, Counts), maps:filter(fun(From, _) -> node(From) =/= Node end, Heard), Next);
        {seen, To} -> To ! Counts, loop(#{up => 0, down => 0, lost => 0}, Heard, Next)
    end.

%% How often this node was connected and disconnected since the last call, and how many messages it missed: {Ups, Downs, Lost}.
seen() ->
    ?MODULE ! {seen, self()},
    receive #{up := Ups, down := Downs, lost := Lost} -> {Ups, Downs, Lost} end.

%% Whether this node is connected to exactly these nodes, itself included, and knows the groups and names of all. Else what it has instead.
full_mesh(Names) ->
    Nodes = lists:sort(Names),
    Groups = lists:sort([node(Pid) || Pid <- pg:get_members(controller_groups, all)]),
    Named = [Node || Node <- Nodes, is_pid(global:whereis_name({?MODULE, Node}))],
    case {lists:sort([node() | nodes()]), Groups, Named} of
        {Nodes, Nodes, Nodes} -> full_mesh;
        Other -> Other
    end.
