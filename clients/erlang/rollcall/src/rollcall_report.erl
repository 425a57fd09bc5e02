%% @private What the client tells its user: the current errors, the log and the events.
-module(rollcall_report).

-export([new/1, troubles/1, is_failing/2, failed/3, succeeded/2, retain/2, emit/4]).
-export_type([report/0]).
-include_lib("kernel/include/logger.hrl").

-type subject() :: plan | register | wait | {dial | evict, node()}.
-record(report, {
    on_event :: none | fun(([atom()], map(), map()) -> term()),
    errors = #{} :: #{subject() => {Code :: atom() | binary(), Message :: binary(), At :: integer()}}
}).
-opaque report() :: #report{}.

%% A held join is reported again within this time.
-define(HELD, 15000).

-spec new(none | fun(([atom()], map(), map()) -> term())) -> report().
new(OnEvent) ->
    #report{on_event = OnEvent}.

-spec troubles(report()) -> #{atom() => binary()}.
troubles(#report{errors = Errors}) ->
    maps:from_list([{key(Subject), Message} || {Subject, {_, Message, _}} <- maps:to_list(Errors)]).

key({_, Node}) -> Node;
key(Call) -> Call.

-spec is_failing(subject(), report()) -> boolean().
is_failing(Subject, #report{errors = Errors}) ->
    is_map_key(Subject, Errors).

%% Records an error, and logs it if it is new.
-spec failed(subject(), {error, atom() | binary(), unicode:chardata()}, report()) -> report().
failed(Subject, {error, Code, Text}, #report{errors = Errors} = Report) ->
    Message = unicode:characters_to_binary(Text),
    Now = erlang:monotonic_time(millisecond),
    Next = Report#report{errors = Errors#{Subject => {Code, Message, Now}}},
    case Errors of
        #{Subject := {Code, _, _}} ->
            Next;
        %% On a node of the broken pair its own dial fails too, with an error that explains less.
        #{Subject := {pair_apart, _, At}} when Now - At < ?HELD ->
            Report;
        _ ->
            [?LOG_WARNING("rollcall: ~ts", [Message]) || not lists:keymember(Message, 2, maps:values(Errors))],
            [emit([Subject, error], #{}, #{reason => Code}, Report) || is_atom(Subject)],
            Next
    end.

-spec succeeded(subject(), report()) -> report().
succeeded(Call, #report{errors = Errors} = Report) when is_atom(Call), is_map_key(Call, Errors) ->
    ?LOG_NOTICE("rollcall: calls to the function succeed again (~ts)", [Call]),
    emit([Call, ok], #{}, #{}, Report),
    Report#report{errors = maps:remove(Call, Errors)};
succeeded(Subject, #report{errors = Errors} = Report) ->
    Report#report{errors = maps:remove(Subject, Errors)}.

%% Drops the errors of all operations that are no longer wanted.
-spec retain(fun((subject()) -> boolean()), report()) -> report().
retain(IsWanted, #report{errors = Errors} = Report) ->
    Report#report{errors = maps:filter(fun(Subject, _) -> IsWanted(Subject) end, Errors)}.

-spec emit([atom()], map(), map(), report()) -> term().
emit(_, _, _, #report{on_event = none}) ->
    ok;
emit(Event, Measurements, Metadata, #report{on_event = OnEvent}) ->
    try
        OnEvent([rollcall | Event], Measurements, Metadata)
    catch
        Class:Reason:Stack -> ?LOG_ERROR("rollcall: on_event failed with ~p:~p at ~p", [Class, Reason, Stack])
    end.
