%% @private Decides the long polls, with which the client learns that the members have changed since its last plan.
-module(rollcall_watch).

-export([new/0, planned/2, plan_failed/1, revision/1, request/2, done/3]).
-export_type([watch/0]).

-type request() :: {wait, Revision :: string(), IsLong :: boolean()}.
-record(watch, {
    revision = none :: string() | none,
    %% How many long polls in a row have failed, while plans have not.
    failures = 0 :: non_neg_integer()
}).
-opaque watch() :: #watch{}.

-spec new() -> watch().
new() ->
    #watch{}.

-spec planned(Headers :: list(), watch()) -> watch().
planned(Headers, Watch) ->
    Watch#watch{revision = proplists:get_value("rollcall-revision", Headers, none)}.

-spec plan_failed(watch()) -> watch().
plan_failed(Watch) ->
    Watch#watch{failures = 0}.

%% The revision of the members in the last plan.
-spec revision(watch()) -> string() | none.
revision(#watch{revision = Revision}) ->
    Revision.

%% After a failure the request is a short one, which shows a repair at once. If only long polls fail, as behind a proxy
%% with a short timeout, that would hide the error.
-spec request(IsFailing :: boolean(), watch()) -> request().
request(IsFailing, #watch{revision = Revision, failures = Failures}) ->
    {wait, Revision, Failures > 1 orelse not IsFailing}.

%% A host without long polling responds at once, with `declined'. Then the next plan finds the change.
-spec done(request(), rollcall_http:result(), watch()) -> {changed | unchanged | declined | failed, watch()}.
done({wait, Asked, IsLong}, Result, #watch{revision = Current, failures = Failures} = Watch) ->
    case outcome(Result, Asked, Current) of
        Outcome when not IsLong -> {Outcome, Watch};
        failed -> {failed, Watch#watch{failures = Failures + 1}};
        Outcome -> {Outcome, Watch#watch{failures = 0}}
    end.

outcome({ok, Headers, _}, Asked, Current) ->
    case rollcall_http:revision(Headers) of
        %% A plan in the meantime has seen the change.
        Current when Current =/= none, Current =/= Asked -> unchanged;
        _ -> changed
    end;
outcome({unchanged, Headers}, _, _) ->
    case proplists:is_defined("rollcall-wait", Headers) of
        true -> declined;
        false -> unchanged
    end;
outcome(_, _, _) ->
    failed.
