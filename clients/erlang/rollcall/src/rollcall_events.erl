%% @private The process that calls the user's `on_event', with one event at a time and in order.
%%
%% Nothing waits for it, so a handler may be slow, fail, or call the client.
-module(rollcall_events).
-behaviour(gen_server).

-export([start_link/1, emit/3, flush/0]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2]).
-include_lib("kernel/include/logger.hrl").

%% A handler that hangs must not use up the node's memory.
-define(MAX_QUEUE, 10000).

-spec start_link(rollcall_root:config()) -> gen_server:start_ret().
start_link(#{on_event := none}) ->
    ignore;
start_link(#{on_event := Handler}) ->
    gen_server:start_link({local, ?MODULE}, ?MODULE, Handler, [{hibernate_after, 1000}]).

%% Adds a `count' to the measurements, because a counter of Telemetry.Metrics needs one.
-spec emit([atom()], map(), map()) -> ok.
emit(Event, Given, Metadata) ->
    Measurements = Given#{count => 1},
    Pid = whereis(?MODULE),
    case is_pid(Pid) andalso process_info(Pid, message_queue_len) of
        {_, Length} when Length < ?MAX_QUEUE -> gen_server:cast(Pid, {[rollcall | Event], Measurements, Metadata});
        {_, _} -> log_drop(rollcall_store:is_first(dropped_event));
        _NoHandler -> ok
    end.

log_drop(true) ->
    ?LOG_WARNING("rollcall: on_event is ~b events behind, so events are dropped. Check why it hangs", [?MAX_QUEUE]);
log_drop(false) ->
    ok.

%% Waits until the handler has had all events so far, or has ended.
-spec flush() -> ok.
flush() ->
    gen_server:receive_response(gen_server:send_request(?MODULE, flush), infinity),
    ok.

init(Handler) ->
    process_flag(trap_exit, true),
    {ok, Handler}.

handle_call(flush, _, Handler) ->
    {reply, ok, Handler}.

handle_cast({Event, Measurements, Metadata}, Handler) ->
    try
        Handler(Event, Measurements, Metadata)
    catch
        Class:Reason:Stack -> ?LOG_ERROR("rollcall: on_event failed with ~p:~p at ~p", [Class, Reason, Stack])
    end,
    {noreply, Handler}.

handle_info({'EXIT', _, Reason}, Handler) when Reason =/= normal, Reason =/= shutdown ->
    ?LOG_ERROR("rollcall: a process that on_event started has failed with ~p", [Reason]),
    {noreply, Handler};
handle_info(_, Handler) ->
    {noreply, Handler}.
