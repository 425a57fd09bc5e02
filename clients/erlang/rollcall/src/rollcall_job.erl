%% @private The client's one way to run a fun in another process.
%%
%% A job is linked to its owner, and sends it `{job, Pid, Result}'. It then stays until it is stopped or its owner has
%% ended, and so do the sockets and jobs that it has opened. A server starts and stops its jobs itself, and traps exits
%% to learn of their crashes. The other functions here wait for the result.
-module(rollcall_job).

-export([start/1, stop/1, map/2, race/3, within/3, isolate/2, cause/1]).

-spec start(fun(() -> term())) -> pid().
start(Work) ->
    Owner = self(),
    spawn_link(fun() ->
        Owner ! {job, self(), run(Work)},
        Monitor = monitor(process, Owner),
        receive
            {'DOWN', Monitor, _, _, _} -> exit(shutdown)
        end
    end).

%% The runtime would log an exception with its values, which may include the token.
run(Work) ->
    try
        Work()
    catch
        _:Reason:Stack -> exit({crashed, cause({Reason, Stack})})
    end.

-spec stop(pid()) -> ok.
stop(Pid) ->
    unlink(Pid),
    exit(Pid, kill),
    ok.

%% As `lists:map/2', with one job for each item.
-spec map(fun((Item) -> Result), [Item]) -> [Result].
map(Fun, Items) ->
    Pids = [start(fun() -> Fun(Item) end) || Item <- Items],
    [await(Pid) || Pid <- Pids].

%% Runs `First', and also `Second' if that fails or takes longer than `HeadStart' ms. Returns the earliest `{ok, _}',
%% or else both results.
-spec race(fun(() -> term()), fun(() -> term()), timeout()) -> {ok, term()} | {failed, term(), term()}.
race(First, Second, HeadStart) ->
    Pid = start(First),
    Result =
        receive
            {job, Pid, {ok, _} = Success} -> Success;
            {job, Pid, Failure} -> either(Failure, Second())
        after HeadStart -> await_either(Pid, start(Second))
        end,
    stop(Pid),
    Result.

await_either(First, Second) ->
    receive
        {job, Pid, {ok, _} = Success} when Pid =:= First; Pid =:= Second ->
            stop(Second),
            Success;
        {job, First, Failure} ->
            either(Failure, await(Second))
    end.

either(_, {ok, _} = Success) -> Success;
either(First, Second) -> {failed, First, Second}.

%% Returns the result of `Work', or `Default' after `Timeout' ms.
-spec within(timeout(), fun(() -> Result), Default) -> Result | Default.
within(Timeout, Work, Default) ->
    await(start(Work), Timeout, Default).

%% As `within/3', but neither a crash of `Work' nor one of a process that it has linked reaches the caller.
-spec isolate(timeout(), fun(() -> Result)) -> {ok, Result} | {error, timeout | binary()}.
isolate(Timeout, Work) ->
    Guard = fun() ->
        process_flag(trap_exit, true),
        Pid = start(Work),
        receive
            {job, Pid, Result} -> {ok, Result};
            {'EXIT', _, Reason} -> {error, cause(Reason)}
        end
    end,
    within(Timeout, Guard, {error, timeout}).

await(Pid) ->
    await(Pid, infinity, none).

await(Pid, Timeout, Default) ->
    Result =
        receive
            {job, Pid, Value} -> Value
        after Timeout -> Default
        end,
    stop(Pid),
    Result.

%% Describes an exit reason by its kind and its place, without any value: `badmatch in m:f/1'.
-spec cause(term()) -> binary().
cause({crashed, Cause}) when is_binary(Cause) ->
    Cause;
cause({Reason, [{Module, Function, Arguments, Location} | _]}) when length(Arguments) >= 0 ->
    cause({Reason, [{Module, Function, length(Arguments), Location}]});
cause({Reason, [{Module, Function, Arity, _} | _]}) when is_atom(Module), is_atom(Function), is_integer(Arity) ->
    unicode:characters_to_binary(io_lib:format("~ts in ~ts:~ts/~b", [cause(Reason), Module, Function, Arity]));
cause(#{'__struct__' := ElixirException}) ->
    cause(ElixirException);
cause(Reason) when tuple_size(Reason) > 0 ->
    cause(element(1, Reason));
cause(Reason) when is_atom(Reason) ->
    atom_to_binary(Reason);
cause(_) ->
    <<"exception">>.
