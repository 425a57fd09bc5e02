%% @private The process that keeps this node in its mesh.
%%
%% It asks the function for a plan, and applies it. It asks again when the members change (a call that waits for
%% that), when a connection comes or goes, and when the plan says so. Each call and each dial is a job: a linked
%% process whose exit reason is its result.
-module(rollcall_client).
-behaviour(gen_server).

-export([start_link/1, call/1]).
-export([init/1, handle_continue/2, handle_call/3, handle_cast/2, handle_info/2, terminate/2, format_status/1]).
-include_lib("kernel/include/logger.hrl").

%% Other clients and agents look for this name before they take a node out of the mesh.
-define(NAME, rollcall_agent).
%% The name after this node has left. Then others may end their connections to it. They answer `heard' to the pid, whatever its name is.
-define(NAME_OUT, rollcall_agent_out).
%% After a failed call, and the longest pause between plans that follow each other.
-define(RETRY, 5000).
-define(PAUSE, 10).
%% Above the longest job, a call that waits for a change and is made twice. Each job has shorter limits of its own.
-define(JOB_TIMEOUT, 70000).
%% Atoms are never freed, and a node has room for a million.
-define(MAX_NAMES, 100000).
%% A peer that has not heard that this node left may connect anew. For so long this node leaves again at once, and then less and less often.
-define(LEAVING, 300000).
%% How long a node that was omitted waits for a plan, when a peer connects it.
-define(LISTED, 100).
%% A node that disagrees with its removal, or that others connect again, is asked again after this time.
-define(EVICT_AGAIN, 60000).

%% A node that refuses is dialled every 5 min.
-define(FORGET, 900000).

-record(client, {
    http,
    id,
    register,
    on_event,
    %% The function's state of this node, as JSON.
    state = none,
    revision = none,
    formed = false,
    sources = #{},
    %% How many entries of the sources the last plan skipped.
    skipped = 0,
    %% Since when this node has left, and whether its user wanted that.
    left = no :: no | {omitted | asked, integer()},
    %% When it left the last time.
    left_at = 0 :: integer(),
    %% Whether each other member stays or leaves.
    words = #{} :: #{node() => stays | {leaves, integer()}},
    troubles = #{},
    jobs = #{},
    %% The dials that ended since the last plan.
    ended = [],
    evicted = #{},
    names = 0,
    %% The next plan: its timer, and when it is due.
    next = none :: none | {reference(), integer()},
    planned_at,
    pause = ?PAUSE
}).

start_link(Options) ->
    %% The heap of a busy minute is not kept in a quiet one.
    gen_server:start_link({local, ?NAME}, ?MODULE, Options, [{hibernate_after, 1000}]).

call(Request) ->
    Server = case whereis(?NAME_OUT) of undefined -> ?NAME; Pid -> Pid end,
    gen_server:call(Server, Request, 30000).

init(Options) ->
    case rollcall_options:check(Options) of
        {ok, _} when node() =:= nonode@nohost ->
            ?LOG_NOTICE("rollcall: this node is not distributed (-name or -sname), so it joins no mesh"),
            ignore;
        {ok, Checked} ->
            open(Checked);
        none ->
            ?LOG_NOTICE("rollcall: there is no url of a function, so this node joins no mesh"),
            ignore;
        {error, Sentence} ->
            {stop, {rollcall, Sentence}}
    end.

open(#{register := Register, on_event := OnEvent} = Options) ->
    process_flag(trap_exit, true),
    case rollcall_http:open(Options) of
        {ok, Http} ->
            ok = net_kernel:monitor_nodes(true, [{node_type, all}]),
            Client = #client{http = Http, register = Register, on_event = OnEvent, planned_at = now_ms() - ?RETRY},
            {ok, Client#client{id = new_id()}, {continue, start}};
        {error, Sentence} ->
            {stop, {rollcall, lists:flatten(Sentence)}}
    end.

handle_continue(start, Client) ->
    {noreply, start_plan(start_register(speak(Client)))}.

handle_call(status, _, #client{formed = Formed, left = Left, sources = Sources, troubles = Troubles} = Client) ->
    Sentences = maps:map(fun(_, {_, Sentence, _}) -> unicode:characters_to_binary(Sentence) end, Troubles),
    {reply, #{formed => Formed, left => Left =/= no, sources => Sources, troubles => Sentences}, Client};
handle_call(leave, From, #client{http = Http, id = Id, register = Register, words = Words} = Client) ->
    Leave = fun() ->
        rollcall_words:announce_leave(),
        %% The lease ends before the connections: a peer that still finds this node in a source would dial it again.
        [rollcall_http:call(Http, {deregister, Id}) || Register =/= false],
        rollcall_mesh:leave(maps:keys(Words))
    end,
    {noreply, start(leave, From, Leave, move_out(asked, Client))}.

handle_cast(_, Client) ->
    {noreply, Client}.

handle_info(plan, Client) ->
    {noreply, start_plan(Client#client{next = none})};
handle_info(register, Client) ->
    {noreply, start_register(Client)};
handle_info({nodedown, _, _}, Client) ->
    {noreply, plan_soon(Client)};
%% Nothing is urgent after a new connection. One plan for many of them leaves the next change of the members its turn.
handle_info({nodeup, Node, _}, Client) ->
    {noreply, plan_in(20 * ?PAUSE, speak([Node], Client))};
handle_info({says, Node, Word, Speaker}, #client{words = Words} = Client) ->
    {noreply, Client#client{words = rollcall_words:hear({Node, Word, Speaker}, Words)}};
%% A peer has connected this node again. In 200 ms `global' would connect it to all others.
handle_info(heard, #client{left = {omitted, _}} = Client) ->
    %% The peer may know already that a source lists this node anew: a plan says so.
    erlang:send_after(?LISTED, self(), out),
    {noreply, plan_in(0, Client)};
handle_info(heard, Client) ->
    handle_info(out, Client);
handle_info(out, #client{left = {_, _}} = Client) ->
    {noreply, leave_again(true, Client)};
handle_info({overdue, Pid}, #client{jobs = Jobs} = Client) ->
    [exit(Pid, kill) || is_map_key(Pid, Jobs)],
    {noreply, Client};
handle_info({'EXIT', Pid, Reason}, #client{jobs = Jobs} = Client) ->
    case maps:take(Pid, Jobs) of
        {{Kind, About}, Rest} -> {noreply, ended(Kind, About, result(Reason), Client#client{jobs = Rest})};
        error -> {stop, Reason, Client}
    end;
handle_info(_, Client) ->
    {noreply, Client}.

terminate(_, #client{register = false}) -> ok;
terminate(_, #client{left = {asked, _}}) -> ok;
terminate(_, #client{http = Http, id = Id}) -> rollcall_http:call(Http, {deregister, Id}).

%% A crash report shows the state, but not the token in it.
format_status(#{state := #client{} = Client} = Status) -> Status#{state := Client#client{http = hidden}};
format_status(Status) -> Status.

%% Jobs

start(Kind, About, Work, #client{jobs = Jobs} = Client) ->
    Pid = spawn_link(fun() -> exit({result, Work()}) end),
    erlang:send_after(?JOB_TIMEOUT, self(), {overdue, Pid}),
    Client#client{jobs = Jobs#{Pid => {Kind, About}}}.

result({result, Result}) -> Result;
result(killed) -> {error, timeout, "expected an answer, got none in time"};
%% The reason itself may contain the token.
result(_) -> {error, crashed, "expected an answer, got a crash"}.

is_under_way(Kind, #client{jobs = Jobs}) ->
    lists:keymember(Kind, 1, maps:values(Jobs)).

is_under_way(Kind, Node, #client{jobs = Jobs}) ->
    lists:any(fun({Each, About}) -> Each =:= Kind andalso element(1, About) =:= Node end, maps:values(Jobs)).

start_register(#client{register = Register, left = Left} = Client) when Register =:= false; Left =/= no ->
    Client;
start_register(#client{http = Http, id = Id, register = Register} = Client) ->
    start(register, Id, fun() -> rollcall_http:call(Http, {register, Id, Register}) end, Client).

start_plan(#client{left = {asked, _}} = Client) ->
    leave_again(false, Client);
start_plan(#client{http = Http, state = State, ended = Ended, words = Words} = Client) ->
    case is_under_way(plan, Client) of
        true ->
            plan_in(10 * ?PAUSE, Client);
        false ->
            Names = [atom_to_binary(Node) || Node <- nodes(connected)],
            Connected = lists:filter(fun rollcall_text:is_name/1, Names),
            Farewells = rollcall_words:farewells(Words),
            Request = #{self => node(), connected => Connected, ended => Ended, farewells => Farewells, state => State},
            Ask = fun() -> rollcall_http:call(Http, {plan, Request}) end,
            start(plan, Ended, Ask, Client#client{ended = [], planned_at = now_ms()})
    end.

%% Waits for a change of the members since the last plan.
start_wait(#client{revision = Revision, left = Left, http = Http} = Client) ->
    case Revision =:= none orelse Left =/= no orelse is_under_way(wait, Client) of
        true -> Client;
        false -> start(wait, Revision, fun() -> rollcall_http:call(Http, {wait, Revision}) end, Client)
    end.

%% When to plan

%% The earlier of two plans that are due stands.
plan_in(Ms, #client{next = Next} = Client) ->
    Due = now_ms() + Ms,
    case Next of
        {_, Earlier} when Earlier =< Due ->
            Client;
        _ ->
            [erlang:cancel_timer(Timer) || {Timer, _} <- [Next]],
            Client#client{next = {erlang:send_after(Ms, self(), plan), Due}}
    end.

%% Plans after a change. The pause doubles while changes follow each other. Else a large mesh that forms, or two
%% instances of the function that see different members, would need a plan every few ms.
plan_soon(#client{planned_at = PlannedAt, pause = Pause, next = Next} = Client) ->
    Now = now_ms(),
    case PlannedAt + Pause of
        Due when Due =< Now -> plan_in(0, Client#client{pause = ?PAUSE});
        Due when is_tuple(Next), element(2, Next) =< Due -> Client;
        Due -> plan_in(Due - Now, Client#client{pause = min(2 * Pause, ?RETRY)})
    end.

%% What the result of a job changes

ended(plan, Sent, {ok, Headers, Text}, Client) ->
    case rollcall_text:plan(Text) of
        {ok, Plan} -> apply_plan(Plan, Headers, works(plan, Client));
        error -> ended(plan, Sent, {error, no_plan, "expected a plan, got a part of one or another text"}, Client)
    end;
ended(plan, Sent, {error, Code, _} = Error, #client{state = State, ended = Ended} = Client) ->
    %% The function would refuse such a state again and again. Without a state it disconnects no node.
    IsRefused = Code =:= <<"bad_state">> orelse Code =:= <<"body_too_large">>,
    Next = Client#client{state = if IsRefused -> none; true -> State end, ended = Ended ++ Sent},
    plan_in(later(?RETRY), fails(plan, Error, Next));
ended(wait, Revision, {Result, Headers, _}, #client{revision = Current} = Client) when Result =:= ok ->
    %% A plan in the meantime may have seen the change.
    case proplists:get_value("etag", Headers) =:= "W/\"" ++ Current ++ "\"" of
        true when Revision =/= Current -> start_wait(works(wait, Client));
        _ -> plan_soon(works(wait, Client))
    end;
ended(wait, _, {unchanged, Headers}, Client) ->
    %% A host that cannot wait answers at once. Then the next plan finds the change.
    case proplists:is_defined("rollcall-wait", Headers) of
        true -> works(wait, Client);
        false -> start_wait(works(wait, Client))
    end;
ended(wait, _, Error, Client) ->
    plan_in(later(?RETRY), fails(wait, Error, Client));
ended(register, Id, {ok, _, Text}, Client) ->
    case rollcall_text:lease(Text) of
        {ok, Ttl} ->
            erlang:send_after(later(Ttl div 3), self(), register),
            works(register, Client);
        error ->
            ended(register, Id, {error, no_lease, "expected the length of a lease, got another text"}, Client)
    end;
ended(register, _, {error, <<"left">>, _}, Client) ->
    start_register(Client#client{id = new_id()});
ended(register, _, Error, Client) ->
    erlang:send_after(later(?RETRY), self(), register),
    fails(register, Error, Client);
ended(dial, {Node, StartedAt}, ok, #client{ended = Ended} = Client) ->
    ?LOG_INFO("rollcall: connected to ~ts", [Node]),
    tell([connect_node, ok], #{duration => erlang:monotonic_time() - StartedAt}, #{node => Node}, Client),
    works(Node, Client#client{ended = [{Node, ok} | Ended]});
ended(dial, {Node, _}, {error, Code, _} = Error, #client{ended = Ended} = Client) ->
    tell([connect_node, error], #{}, #{node => Node, reason => Code}, Client),
    fails(Node, Error, Client#client{ended = [{Node, Code} | Ended]});
ended(evict, {Node, Reason}, ok, Client) ->
    ?LOG_WARNING("rollcall: took ~ts out of the mesh, because it is ~ts in the sources", [Node, Reason]),
    tell([disconnect_node, ok], #{}, #{node => Node, reason => Reason}, Client),
    works(Node, Client);
ended(evict, {Node, _}, {error, Code, _} = Error, Client) ->
    tell([disconnect_node, error], #{}, #{node => Node, reason => Code}, Client),
    fails(Node, Error, Client);
ended(leave, From, _, Client) ->
    [gen_server:reply(From, ok) || From =/= none],
    Client.

apply_plan(#{state := State, recheck := Recheck, formed := Formed, sources := Sources, skipped := Skipped} = Plan, Headers, Client) ->
    %% A node that is still wanted would have failed again since.
    Old = now_ms() - ?FORGET,
    Troubles = maps:filter(fun(_, {_, _, At}) -> At > Old end, Client#client.troubles),
    [tell([formed], #{}, #{formed => Formed}, Client) || Formed =/= Client#client.formed],
    [
        ?LOG_WARNING(
            "rollcall: skipped ~b of the listed nodes: not an Erlang node name (for example with a port), or outside hosts. "
            "Check the members of the topology",
            [Skipped]
        )
     || Skipped > 0, Skipped =/= Client#client.skipped
    ],
    Revision = proplists:get_value("rollcall-revision", Headers, none),
    Next = Client#client{
        state = State, revision = Revision, formed = Formed, sources = Sources, skipped = Skipped, troubles = Troubles
    },
    start_wait(plan_in(later(Recheck), change_connections(Plan, Next))).

change_connections(_, #client{left = {asked, _}} = Client) ->
    Client;
change_connections(#{leave := true}, #client{left = no, words = Words} = Client) ->
    ?LOG_WARNING("rollcall: the sources omit this node, so it leaves the mesh"),
    Leave = fun() ->
        rollcall_words:announce_leave(),
        rollcall_mesh:leave(maps:keys(Words))
    end,
    start(leave, none, Leave, move_out(omitted, Client));
change_connections(#{leave := true}, Client) ->
    leave_again(false, Client);
change_connections(#{connect := Connect, disconnect := Disconnect}, Client) ->
    evict(Disconnect, lists:foldl(fun dial/2, move_in(Client), Connect)).

dial({Name, Reason}, #client{names = Names, words = Words, ended = Ended} = Client) ->
    {Node, Count} = to_node(Name, Names),
    HasLeft = rollcall_words:has_left(Node, Words),
    case Node =:= node() orelse Node =:= none orelse is_under_way(dial, Node, Client) of
        true ->
            Client;
        %% Only an older function orders this. A node that a source lists anew is `new'. A dial that is not made has failed.
        false when HasLeft, Reason =/= <<"new">> ->
            Client#client{ended = [{Node, leaving} | Ended]};
        false ->
            Connect = fun() -> rollcall_mesh:connect(Node) end,
            Next = Client#client{names = Count, words = Words#{Node => stays}},
            start(dial, {Node, erlang:monotonic_time()}, Connect, Next)
    end.

to_node(Name, Names) ->
    try
        {binary_to_existing_atom(Name), Names}
    catch
        error:badarg when Names < ?MAX_NAMES ->
            {binary_to_atom(Name), Names + 1};
        error:badarg ->
            ?LOG_ERROR("rollcall: the function has listed ~b different nodes. No further one is dialled", [Names]),
            {none, Names}
    end.

%% A node that disagrees, or that others connect again, is not asked again at once.
evict(Orders, #client{evicted = Evicted} = Client) ->
    Reasons = maps:from_list(Orders),
    Connected = [{Node, maps:get(atom_to_binary(Node), Reasons, none)} || Node <- nodes(connected), Orders =/= []],
    Now = now_ms(),
    Recent = maps:filter(fun(_, At) -> Now - At < ?EVICT_AGAIN end, Evicted),
    Due = [Order || {Node, Reason} = Order <- Connected, Reason =/= none, not is_map_key(Node, Recent)],
    lists:foldl(
        fun({Node, Reason} = Order, #client{evicted = Before} = Next) ->
            start(evict, Order, fun() -> rollcall_mesh:evict(Node, Reason) end, Next#client{evicted = Before#{Node => Now}})
        end,
        Client#client{evicted = Recent},
        Due
    ).

%% This node out of the mesh, and in it again

move_out(Why, #client{left = no} = Client) ->
    rename(?NAME, ?NAME_OUT),
    tell([left], #{}, #{reason => Why}, Client),
    Now = now_ms(),
    Client#client{left = {Why, Now}, left_at = Now, formed = false};
move_out(Why, #client{left = {_, Since}} = Client) ->
    Client#client{left = {Why, Since}}.

move_in(#client{left = no} = Client) ->
    Client;
move_in(Client) ->
    rename(?NAME_OUT, ?NAME),
    start_register(speak(Client#client{left = no})).

rename(From, To) ->
    unregister(From),
    register(To, self()).

speak(Client) ->
    speak(nodes(connected), Client).

speak(Nodes, #client{left = Left} = Client) ->
    rollcall_words:say(if Left =:= no -> stays; true -> leaves end, Nodes),
    Client.

%% Peers that have not heard of it yet connect again. `IsHeard': now one has, and it will not do so soon.
leave_again(IsHeard, #client{left = {Why, Since}, left_at = Last, sources = Sources, words = Words} = Client) ->
    Now = now_ms(),
    %% After that, the sources of the peers may really list this node. So its own ones must answer, and each wait is twice as long.
    IsSure = Why =:= asked orelse lists:all(fun(Outcome) -> Outcome =:= <<"complete">> end, maps:values(Sources)),
    IsTime = Now - Since < ?LEAVING orelse (IsSure andalso (IsHeard orelse Now - Last >= Last - Since)),
    case (IsHeard orelse nodes() =/= []) andalso IsTime andalso not is_under_way(leave, Client) of
        true -> start(leave, none, fun() -> rollcall_mesh:leave(maps:keys(Words)) end, Client#client{left_at = Now});
        false -> Client
    end.

%% What the user sees

fails(About, {error, Code, Sentence}, #client{troubles = Troubles} = Client) ->
    case Troubles of
        #{About := {Code, _, _}} ->
            ok;
        _ ->
            ?LOG_WARNING("rollcall: ~ts", [Sentence]),
            [tell([About, error], #{}, #{reason => Code}, Client) || is_call(About)]
    end,
    Client#client{troubles = Troubles#{About => {Code, Sentence, now_ms()}}}.

works(About, #client{troubles = Troubles} = Client) when is_map_key(About, Troubles) ->
    [?LOG_NOTICE("rollcall: the function answers again (~ts)", [About]) || is_call(About)],
    [tell([About, ok], #{}, #{}, Client) || is_call(About)],
    Client#client{troubles = maps:remove(About, Troubles)};
works(_, Client) ->
    Client.

%% The others are names of nodes.
is_call(About) ->
    lists:member(About, [plan, register, wait]).

tell(_, _, _, #client{on_event = none}) ->
    ok;
tell(Event, Measurements, Metadata, #client{on_event = OnEvent}) ->
    try
        OnEvent([rollcall | Event], Measurements, Metadata)
    catch
        Class:Reason:Stack -> ?LOG_ERROR("rollcall: on_event failed with ~p:~p at ~p", [Class, Reason, Stack])
    end.

%% Up to a tenth later, so that the nodes of a mesh do not all call at once.
later(Ms) ->
    Ms + rand:uniform(Ms div 10 + 1).

now_ms() ->
    erlang:monotonic_time(millisecond).

%% Each start of a node needs an id of its own.
new_id() ->
    Seed = {node(), self(), make_ref(), os:system_time(), os:getpid()},
    binary_to_list(binary:encode_hex(erlang:md5(term_to_binary(Seed)))).
