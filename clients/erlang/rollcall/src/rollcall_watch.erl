%% @private Decides how the client learns of a change at the function.
%%
%% It uses the first of these modes that works:
%%
%% - `renewals': each renewal of the lease returns the current revision. That costs no request, and a serverless
%%   function sleeps in between. A new node does not wait for it, because it dials the members itself.
%% - `long_polls': the function holds a request open until its members change.
%% - `plans': only the next plan shows a change.
-module(rollcall_watch).

-export([new/0, mode/1, defer/1, renewed/2, plan_requested/1, planned/3, plan_failed/1, is_behind/1]).
-export([request/2, done/3]).
-export_type([watch/0, renewal/0]).

%% The revision in the last renewal. With `pending' the first one is still to come, and with `none' there will be none.
-type renewal() :: binary() | pending | none.
-type request() :: {wait, Revision :: string(), IsLong :: boolean()}.
-record(watch, {
    %% The revision of the members in the last plan.
    revision = none :: string() | none,
    %% The revision that renewals are compared with. It also covers the policy.
    plan_revision = none :: binary() | none,
    renewal = none :: renewal(),
    %% Whether the last renewal calls for a plan, and whether that has been requested.
    change = none :: none | heard | requested,
    %% Whether the connections have changed since the last plan, so that the next renewal calls for one in any case.
    is_deferred = false :: boolean(),
    %% Whether the last plan lacks the change for which it was requested.
    is_behind = false :: boolean(),
    %% A host without long polling says so with each plan.
    long_polls = offered :: offered | declined,
    %% How many long polls in a row have failed, while plans have not.
    failures = 0 :: non_neg_integer()
}).
-opaque watch() :: #watch{}.

-spec new() -> watch().
new() ->
    #watch{}.

-spec mode(watch()) -> renewals | long_polls | plans.
mode(#watch{plan_revision = Revision, renewal = Renewal}) when Revision =/= none, Renewal =/= none -> renewals;
mode(#watch{revision = Revision, long_polls = LongPolls}) when Revision =/= none, LongPolls =/= declined -> long_polls;
mode(_) -> plans.

%% Puts a plan off until the next renewal.
-spec defer(watch()) -> watch().
defer(Watch) ->
    Watch#watch{is_deferred = true}.

%% Records a renewal, and returns whether the last plan is out of date. It is if it relied on renewals that have ended.
-spec renewed(renewal(), watch()) -> {changed | confirmed | unchanged, watch()}.
renewed(Renewal, #watch{plan_revision = Revision} = Watch) ->
    Next = Watch#watch{renewal = Renewal},
    case {Renewal, mode(Watch)} of
        {none, renewals} -> {changed, Next};
        _ when is_binary(Renewal), Renewal =/= Revision -> {changed, Next#watch{change = heard}};
        _ when Watch#watch.is_deferred -> {changed, Next};
        {Revision, renewals} -> {confirmed, Next};
        _ -> {unchanged, Next}
    end.

-spec plan_requested(watch()) -> watch().
plan_requested(#watch{change = heard} = Watch) -> Watch#watch{change = requested, is_deferred = false};
plan_requested(Watch) -> Watch#watch{change = none, is_deferred = false}.

-spec planned(rollcall_text:plan(), Headers :: list(), watch()) -> watch().
planned(#{revision := Revision}, Headers, #watch{change = Change, renewal = Renewal} = Watch) ->
    LongPolls =
        case is_declined(Headers) of
            true -> declined;
            false -> offered
        end,
    Watch#watch{
        revision = proplists:get_value("rollcall-revision", Headers, none),
        plan_revision = Revision,
        is_behind = Change =:= requested andalso Revision =/= Renewal,
        long_polls = LongPolls
    }.

%% Another host may respond after an outage.
-spec plan_failed(watch()) -> watch().
plan_failed(Watch) ->
    Watch#watch{failures = 0, long_polls = offered}.

-spec is_behind(watch()) -> boolean().
is_behind(#watch{is_behind = IsBehind}) ->
    IsBehind.

%% Long polls

%% After a failure the request is a short one, which shows a repair at once. If only long polls fail, as behind a proxy
%% with a short timeout, that would hide the error.
-spec request(IsFailing :: boolean(), watch()) -> request().
request(IsFailing, #watch{revision = Revision, failures = Failures}) ->
    {wait, Revision, Failures > 1 orelse not IsFailing}.

%% A server that is stopping responds at once, with `declined'. The next plan finds any change, and its successor is
%% then asked again.
-spec done(request(), rollcall_http:result(), watch()) -> {changed | unchanged | declined | failed, watch()}.
done({wait, Asked, IsLong}, Result, #watch{revision = Current, failures = Failures} = Watch) ->
    case outcome(Result, Asked, Current) of
        Outcome when not IsLong -> {Outcome, Watch};
        failed -> {failed, Watch#watch{failures = Failures + 1}};
        declined -> {declined, Watch};
        Outcome -> {Outcome, Watch#watch{failures = 0, long_polls = offered}}
    end.

outcome({ok, Headers, _}, Asked, Current) ->
    case rollcall_http:revision(Headers) of
        %% A plan in the meantime has seen the change.
        Current when Current =/= none, Current =/= Asked -> unchanged;
        _ -> changed
    end;
outcome({unchanged, Headers}, _, _) ->
    case is_declined(Headers) of
        true -> declined;
        false -> unchanged
    end;
outcome(_, _, _) ->
    failed.

is_declined(Headers) ->
    proplists:is_defined("rollcall-wait", Headers).
