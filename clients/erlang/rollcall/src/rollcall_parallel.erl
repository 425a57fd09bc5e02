%% @private Runs funs concurrently. Their processes are linked to the caller, so they end if it is killed.
-module(rollcall_parallel).

-export([map/2, race/3, within/3]).

%% As `lists:map/2', with one process for each item.
-spec map(fun((Item) -> Result), [Item]) -> [Result].
map(Fun, Items) ->
    Pids = [start(fun() -> Fun(Item) end) || Item <- Items],
    [await(Pid) || Pid <- Pids].

%% Runs `First', and also `Second' if that fails or takes longer than `HeadStart' ms. Returns the earliest `{ok, _}',
%% or else both results.
-spec race(fun(() -> term()), fun(() -> term()), timeout()) -> {ok, term()} | {failed, term(), term()}.
race(First, Second, HeadStart) ->
    Pid = start(First),
    receive
        {Pid, {ok, _} = Success} -> Success;
        {Pid, Failure} -> either(Failure, Second())
    after HeadStart -> await_either(Pid, start(Second))
    end.

await_either(First, Second) ->
    receive
        {Pid, {ok, _} = Success} when Pid =:= First; Pid =:= Second ->
            stop(First),
            stop(Second),
            Success;
        {First, Failure} ->
            either(Failure, await(Second))
    end.

either(_, {ok, _} = Success) -> Success;
either(First, Second) -> {failed, First, Second}.

%% Returns the result of `Fun', or `Default' after `Timeout' ms.
-spec within(timeout(), fun(() -> Result), Default) -> Result | Default.
within(Timeout, Fun, Default) ->
    Pid = start(Fun),
    receive
        {Pid, Result} -> Result
    after Timeout ->
        stop(Pid),
        Default
    end.

start(Fun) ->
    Caller = self(),
    spawn_link(fun() -> Caller ! {self(), Fun()} end).

await(Pid) ->
    receive
        {Pid, Result} -> Result
    end.

stop(Pid) ->
    unlink(Pid),
    exit(Pid, kill).
