%% @private What outlives a crash of the client's processes: a table that belongs to rollcall_root.
%%
%% Each key has one writer. Any process can read it, also while the writer is busy or down.
-module(rollcall_store).

-export([open/0, put/2, get/2]).

-type key() :: client | lease | is_starting | crashes | has_dropped_events.

-spec open() -> ok.
open() ->
    ets:new(?MODULE, [named_table, public]),
    ok.

-spec put(key(), term()) -> ok.
put(Key, Value) ->
    ets:insert(?MODULE, {Key, Value}),
    ok.

%% Returns the default also if no client is running.
-spec get(key(), Default :: term()) -> term().
get(Key, Default) ->
    try
        ets:lookup_element(?MODULE, Key, 2)
    catch
        error:badarg -> Default
    end.
