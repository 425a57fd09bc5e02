%% @private The child of the user's supervisor. It starts the client's processes, and restarts them with a backoff.
%%
%% An OTP supervisor restarts at once and then gives up, which would stop the user's application. This process never
%% gives up. It also holds the callers of `start_link/1' and `leave/0', so that they do not notice a restart.
%%
%% Invariant: after `init/1' it calls no user code, reads no response and uses no OTP internal, so none can crash it.
-module(rollcall_root).
-behaviour(gen_server).

-export([start_link/1, leave/0, shut_down/0, troubles/0]).
-export([is_starting/0, end_start/1, end_leave/0]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2, terminate/2]).
-export_type([config/0]).
-include_lib("kernel/include/logger.hrl").

-define(CHILDREN, [rollcall_events, rollcall_lease, rollcall_client]).
%% The limits of a shutdown, which takes less than 2 s: for the notices and the deregistration, and for each child.
-define(SHUTDOWN, 1400).
-define(CHILD_SHUTDOWN, 100).
-define(LEAVE_TIMEOUT, 30000).
%% How often a node without a name checks whether it has got one.
-define(NAME_CHECK, 500).

%% The checked options, and the prepared calls to the function.
-type config() :: #{http := rollcall_http:http(), atom() => term()}.
-record(child, {
    module :: module(),
    process :: pid() | {crashed, Cause :: binary()},
    started_at :: integer(),
    %% The delay before this start.
    delay :: non_neg_integer()
}).
-record(root, {
    config :: config(),
    children = [] :: [#child{}],
    start :: {waiting, [gen_server:from()]} | over,
    %% With `out', the peers and the function have been told that this node leaves or shuts down.
    phase = member :: member | {leaving, [gen_server:from()]} | out
}).

-spec start_link(term()) -> gen_server:start_ret().
start_link(Options) ->
    case gen_server:start_link({local, ?MODULE}, ?MODULE, Options, [{hibernate_after, 1000}]) of
        {ok, Pid} ->
            gen_server:receive_response(gen_server:send_request(Pid, await_join), infinity),
            {ok, Pid};
        NotStarted ->
            NotStarted
    end.

-spec leave() -> ok.
leave() ->
    rollcall_readiness:set_ready(false),
    case {whereis(?MODULE), nodes()} of
        %% In development there is no client, and nothing to leave.
        {undefined, []} -> ok;
        {undefined, _} -> exit({noproc, {rollcall, leave, []}});
        {Pid, _} -> gen_server:call(Pid, leave, ?LEAVE_TIMEOUT)
    end.

%% Announces the node's shutdown, unless a supervisor has already stopped the client. This process stays, without its
%% children: its supervisor would restart it.
-spec shut_down() -> ok.
shut_down() ->
    case whereis(?MODULE) of
        undefined -> ok;
        Pid -> gen_server:call(Pid, shut_down)
    end.

%% The processes that are waiting for their restart, under the keys of `rollcall:status/0'.
-spec troubles() -> #{plan | register => binary()}.
troubles() ->
    rollcall_store:get(crashes, #{}).

%% Whether the application is waiting in `start_link/1'.
-spec is_starting() -> boolean().
is_starting() ->
    rollcall_store:get(is_starting, false).

%% Lets `start_link/1' return.
-spec end_start(joined | left | {unjoined, Reason :: iodata()}) -> ok.
end_start(Result) ->
    gen_server:cast(?MODULE, {end_start, Result}).

%% Lets `leave/0' return.
-spec end_leave() -> ok.
end_leave() ->
    gen_server:cast(?MODULE, end_leave).

%% Only this value turns clustering off. A missing url, or `nil' from a missing config, can be a mistake.
init(ignore) ->
    rollcall_readiness:set_standalone(true),
    ?LOG_NOTICE("rollcall: the options are ignore, so this node does not join a cluster"),
    ignore;
init(Given) ->
    Checked = rollcall_options:check(Given),
    rollcall_readiness:set_standalone(Checked =:= none andalso not is_alive()),
    case Checked of
        {ok, Options} ->
            open(Options);
        none ->
            ?LOG_NOTICE("rollcall: the url option is not set, so this node does not join a cluster"),
            ignore;
        {error, Message} ->
            refuse(Message)
    end.

open(#{join_timeout := Timeout} = Options) ->
    process_flag(trap_exit, true),
    lists:foreach(fun stop_orphan/1, [rollcall_events, rollcall_lease, rollcall_agent]),
    rollcall_store:open(),
    Start = begin_start(Timeout),
    case {rollcall_http:open(Options), whereis(rollcall_agent)} of
        {{ok, Http}, undefined} ->
            {ok, start_children(#root{config = Options#{http => Http}, start = Start})};
        {{ok, _}, Sidecar} ->
            {stop, {already_started, Sidecar}};
        {{error, Message}, _} ->
            refuse(Message)
    end.

%% Elixir and Gleam print only a binary as a string.
refuse(Message) ->
    {stop, {rollcall, unicode:characters_to_binary(Message)}}.

handle_call(await_join, From, #root{start = {waiting, Callers}} = Root) ->
    {noreply, Root#root{start = {waiting, [From | Callers]}}};
handle_call(await_join, _, Root) ->
    {reply, ok, Root};
handle_call(leave, From, #root{phase = {leaving, Callers}} = Root) ->
    {noreply, Root#root{phase = {leaving, [From | Callers]}}};
handle_call(leave, _, #root{children = []} = Root) ->
    {reply, ok, Root#root{phase = out}};
handle_call(leave, From, Root) ->
    Next = stop_child(rollcall_lease, Root),
    rollcall_client:notify(leave),
    {noreply, Next#root{phase = {leaving, [From]}}};
handle_call(shut_down, _, Root) ->
    {reply, ok, shut_down(Root)};
handle_call(_, _, Root) ->
    {reply, {error, unknown_request}, Root}.

handle_cast({end_start, {unjoined, Reason}}, #root{start = {waiting, _}} = Root) ->
    ?LOG_NOTICE("rollcall: starting before this node has joined: ~ts", [Reason]),
    {noreply, release_start(Root)};
handle_cast({end_start, _}, #root{start = {waiting, _}} = Root) ->
    {noreply, release_start(Root)};
handle_cast(end_leave, #root{phase = {leaving, Callers}} = Root) ->
    reply_all(Callers),
    {noreply, Root#root{phase = out}};
handle_cast(_, Root) ->
    {noreply, Root}.

handle_info(join_timeout, #root{start = {waiting, _}, config = #{join_timeout := Timeout}} = Root) ->
    %% A node with peers may only be waiting for addresses that a deploy has left in the source.
    Level =
        case nodes() of
            [] -> warning;
            _ -> notice
        end,
    ?LOG(Level, "rollcall: this node has not joined within join_timeout (~b ms), and keeps trying", [Timeout]),
    {noreply, release_start(Root)};
handle_info(check_name, #root{phase = member} = Root) ->
    {noreply, start_children(Root)};
handle_info({'EXIT', Pid, Reason}, #root{children = Children} = Root) ->
    case lists:keyfind(Pid, #child.process, Children) of
        false -> {noreply, Root};
        Child -> {noreply, crashed(Child, Reason, Root)}
    end;
handle_info({restart, Module, Delay}, #root{children = Children} = Root) ->
    case lists:keymember(Module, #child.module, Children) of
        true -> {noreply, resume_leave(Module, start_child(Module, Delay, Root))};
        false -> {noreply, Root}
    end;
handle_info(_, Root) ->
    {noreply, Root}.

terminate(_, Root) ->
    shut_down(Root).

%% The callers that wait

begin_start(_) when node() =:= nonode@nohost ->
    ?LOG_NOTICE("rollcall: this node is not distributed (-name or -sname), so it joins a cluster only once it is"),
    over;
begin_start(0) ->
    over;
begin_start(Timeout) ->
    erlang:send_after(Timeout, self(), join_timeout),
    rollcall_store:put(is_starting, true),
    {waiting, []}.

release_start(#root{start = {waiting, Callers}} = Root) ->
    rollcall_store:put(is_starting, false),
    reply_all(Callers),
    Root#root{start = over}.

resume_leave(rollcall_client, #root{phase = {leaving, _}} = Root) ->
    rollcall_client:notify(leave),
    Root;
resume_leave(_, Root) ->
    Root.

reply_all(Callers) ->
    lists:foreach(fun(From) -> gen_server:reply(From, ok) end, Callers).

%% Children

%% A device may start its distribution only once it has an address.
start_children(Root) when node() =:= nonode@nohost ->
    erlang:send_after(?NAME_CHECK, self(), check_name),
    Root;
start_children(Root) ->
    lists:foldl(fun(Module, Next) -> start_child(Module, 0, Next) end, Root, ?CHILDREN).

start_child(Module, Delay, #root{config = Config} = Root) ->
    Child = #child{module = Module, process = {crashed, <<>>}, started_at = now_ms(), delay = Delay},
    try Module:start_link(Config) of
        {ok, Pid} -> put_child(Child#child{process = Pid}, Root);
        ignore -> Root;
        {error, Reason} -> crashed(Child, Reason, Root)
    catch
        _:Reason:Stack -> crashed(Child, {Reason, Stack}, Root)
    end.

crashed(#child{module = Module, started_at = StartedAt, delay = Previous} = Child, Reason, Root) ->
    Cause = rollcall_job:cause(Reason),
    Delay = rollcall_schedule:restart_delay(Previous, now_ms() - StartedAt),
    ?LOG_ERROR("rollcall: ~ts crashed (~ts), and restarts in ~b ms. Connections stay up", [Module, Cause, Delay]),
    erlang:send_after(Delay, self(), {restart, Module, Delay}),
    put_child(Child#child{process = {crashed, Cause}}, Root).

put_child(#child{module = Module} = Child, #root{children = Children} = Root) ->
    set_children(lists:keystore(Module, #child.module, Children, Child), Root).

set_children(Children, Root) ->
    Keys = #{rollcall_client => plan, rollcall_lease => register},
    Crashes = [
        {maps:get(Module, Keys), <<"The client crashed (", Cause/binary, "), and is about to restart.">>}
     || #child{module = Module, process = {crashed, Cause}} <- Children, is_map_key(Module, Keys)
    ],
    rollcall_store:put(crashes, maps:from_list(Crashes)),
    Root#root{children = Children}.

stop_child(Module, #root{children = Children} = Root) ->
    case lists:keyfind(Module, #child.module, Children) of
        #child{process = Pid} when is_pid(Pid) -> stop(Pid, shutdown);
        _ -> ok
    end,
    set_children(lists:keydelete(Module, #child.module, Children), Root).

%% A child or the placeholder of an earlier root may still have its name. A sidecar's process has one of them too.
stop_orphan(Name) ->
    Pid = whereis(Name),
    Modules = [rollcall_intents | ?CHILDREN],
    case is_pid(Pid) andalso lists:member(element(1, proc_lib:translate_initial_call(Pid)), Modules) of
        true -> stop(Pid, kill);
        false -> ok
    end.

stop(Pid, Reason) ->
    Monitor = monitor(process, Pid),
    exit(Pid, Reason),
    receive
        {'DOWN', Monitor, _, _, _} -> ok
    after ?CHILD_SHUTDOWN -> stop(Pid, kill)
    end.

%% Shutdown

shut_down(#root{config = #{http := Http}, phase = Phase} = Root) ->
    Stopped = stop_child(rollcall_client, stop_child(rollcall_lease, Root)),
    case rollcall_intents:is_stopping() andalso whereis(rollcall_agent) of
        undefined -> rollcall_intents:start_placeholder();
        _ -> ok
    end,
    case rollcall_job:isolate(?SHUTDOWN, fun() -> finish(Phase, Http) end) of
        {ok, ok} -> ok;
        {error, Cause} -> ?LOG_NOTICE("rollcall: stopping before the function or on_event has responded (~ts)", [Cause])
    end,
    stop_child(rollcall_events, Stopped#root{phase = out}).

finish(out, _) ->
    rollcall_events:flush();
finish(_, Http) ->
    rollcall_intents:announce_shutdown(),
    rollcall_lease:deregister(Http),
    rollcall_events:flush().

now_ms() ->
    erlang:monotonic_time(millisecond).
