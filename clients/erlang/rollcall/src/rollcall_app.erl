%% @private The application's only task is to notice that the node shuts down.
%%
%% The client normally learns that from its supervisor. But OTP stops only the supervisors of applications, and a Gleam
%% program starts its own in `main'. Such a client would be killed without notifying its peers, so a
%% deploy would look like a crash.
-module(rollcall_app).
-behaviour(application).
-behaviour(supervisor).

-export([start/2, stop/1, init/1]).

start(_, _) ->
    supervisor:start_link(?MODULE, []).

%% The user's applications have stopped by now, and `ssl' is still running.
stop(_) ->
    case rollcall_intents:is_stopping() of
        true -> rollcall_root:shut_down();
        false -> ok
    end.

init([]) ->
    {ok, {#{}, []}}.
