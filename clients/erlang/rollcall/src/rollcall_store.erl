%% @private What outlives a crash of the client's processes: a table that belongs to rollcall_root.
%%
%% Each key has one writer. Any process can read it, also while the writer is busy or down.
-module(rollcall_store).

-export([open/0, put/2, get/2, is_first/1]).

-type key() :: client | c_nodes | lease | is_starting | crashes.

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

%% Returns `true' only once, for something that is not to be repeated.
-spec is_first(dropped_event | unchecked_join | resync | stale_lock | {refused, Call :: atom()}) -> boolean().
is_first(Occurrence) ->
    ets:insert_new(?MODULE, {Occurrence}).
