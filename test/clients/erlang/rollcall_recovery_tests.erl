%% Guarantee 1 on the client's schedule. In the worst case a fault ends just after an attempt has begun: that attempt
%% runs into its timeout, and the longest backoff follows. `npm run bench -- recovery --check' times real nodes.
-module(rollcall_recovery_tests).
-include_lib("eunit/include/eunit.hrl").

%% The guarantee's 15 s, less a second for the plan and the dial that succeed.
-define(LIMIT, 14000).
%% OTP's default `net_setuptime'.
-define(DIAL_TIMEOUT, 7000).
%% The function's defaults: the `ttl' of a lease, the polling interval, and the longest redial delay in a plan.
-define(TTL, 30000).
-define(INTERVAL, 5000).
-define(PLANNED_REDIAL, 5000).
%% Enough for each backoff and its jitter to reach their maximum.
-define(ROUNDS, 1000).

a_function_that_returns_is_called_in_time_test() ->
    [
        assert_in_time([rollcall_schedule:response_timeout(), retry_delay(IsStarting)])
     || IsStarting <- [true, false]
    ].

a_failed_renewal_is_repeated_in_time_test() ->
    Delay = fun(Remaining) -> rollcall_requests:renewal_retry_delay(retry_delay(false), 0, {?TTL, Remaining}) end,
    [assert_in_time([rollcall_schedule:response_timeout(), Delay(Remaining)]) || Remaining <- [?TTL, 1, 0]].

a_renewal_tells_of_a_change_in_time_test() ->
    Delay = fun(CacheAge) -> longest(fun() -> rollcall_requests:renewal_delay(?TTL, CacheAge) end) end,
    [assert_in_time([CacheAge, Delay(CacheAge)]) || CacheAge <- lists:seq(99, ?INTERVAL, 100)].

a_peer_that_returns_is_redialled_in_time_test() ->
    [assert_in_time([?DIAL_TIMEOUT, redial_delay(Max)]) || Max <- [default, ?PLANNED_REDIAL]].

a_corrected_cookie_is_tried_in_time_test() ->
    assert_in_time([rollcall_schedule:refusal_delay(), redial_delay(?PLANNED_REDIAL)]).

a_held_join_is_checked_again_in_time_test() ->
    assert_in_time([?DIAL_TIMEOUT, rollcall_schedule:hold_delay()]).

the_join_check_of_a_silent_node_expires_in_time_test() ->
    assert_in_time([rollcall_schedule:announcement_ttl()]).

a_change_in_a_busy_cluster_is_planned_in_time_test() ->
    assert_in_time([?INTERVAL, plan_pause()]),
    [assert_in_time([?INTERVAL, change_delay(connected, IsSettled)]) || IsSettled <- [true, false]],
    [assert_in_time([?INTERVAL, change_delay(Change, true)]) || Change <- [disconnected, long_poll]],
    Planned = rollcall_schedule:planned(0, rollcall_schedule:new(0)),
    ?assertNot(rollcall_schedule:has_just_planned(?LIMIT - ?INTERVAL, Planned)).

a_member_that_left_and_restarted_is_noticed_in_time_test() ->
    assert_in_time([?DIAL_TIMEOUT, longest(fun rollcall_schedule:restart_check_delay/0)]).

a_client_that_kept_crashing_runs_again_in_time_test() ->
    Crash = fun(_, Previous) -> rollcall_schedule:restart_delay(Previous, 0) end,
    assert_in_time([lists:foldl(Crash, 0, lists:seq(1, ?ROUNDS))]).

assert_in_time(Waits) ->
    ?assertMatch({Sum, _} when Sum =< ?LIMIT, {lists:sum(Waits), Waits}).

retry_delay(IsStarting) ->
    longest(fun() -> rollcall_requests:retry_delay(IsStarting) end).

change_delay(Change, IsSettled) ->
    Situation = #{mode => long_polls, is_settled => IsSettled, peers => 10000},
    longest(fun() -> element(2, rollcall_requests:after_change(Change, Situation)) end).

redial_delay(Max) ->
    Schedule = rollcall_schedule:limit_redials(Max, rollcall_schedule:new(0)),
    longest_gap(fun rollcall_schedule:redialled/2, rollcall_schedule:begin_redials(0, Schedule)).

plan_pause() ->
    Step = fun(Now, Schedule) -> rollcall_schedule:changed(Now, rollcall_schedule:planned(Now, Schedule)) end,
    longest_gap(Step, Step(0, rollcall_schedule:new(0))).

longest(Delay) ->
    lists:max([Delay() || _ <- lists:seq(1, ?ROUNDS)]).

%% Repeats a step at each deadline, and returns the longest time between two.
longest_gap(Step, First) ->
    Next = fun(_, {Now, Schedule}) ->
        At = rollcall_schedule:next(Schedule),
        {_, Rest} = rollcall_schedule:take_due(At, Schedule),
        {At - Now, {At, Step(At, Rest)}}
    end,
    {Gaps, _} = lists:mapfoldl(Next, {0, First}, lists:seq(1, ?ROUNDS)),
    lists:max(Gaps).
