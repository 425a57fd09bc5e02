-module(rollcall_schedule_tests).
-include_lib("eunit/include/eunit.hrl").
-import(rollcall_schedule, [new/1, at/3, next/1, take_due/2, planned/2, changed/2, begin_redials/2, redialled/2]).

a_task_keeps_its_earliest_deadline_and_runs_once_test() ->
    Schedule = at(health, 30, at(plan, 20, at(plan, 10, at(plan, 40, new(0))))),
    ?assertEqual(10, next(Schedule)),
    ?assertMatch({[], _}, take_due(9, Schedule)),
    {[plan], Later} = take_due(10, Schedule),
    {[health], Empty} = take_due(50, Later),
    ?assertEqual(never, next(Empty)).

the_first_change_is_planned_at_once_test() ->
    ?assertEqual(0, next(changed(0, new(0)))).

the_pause_between_plans_doubles_up_to_5_s_while_changes_keep_coming_test() ->
    Pauses = delays(12, fun(Now, Schedule) -> changed(Now, planned(Now, Schedule)) end, 0, new(0)),
    ?assertEqual([10, 20, 40, 80, 160, 320, 640, 1280, 2560, 5000, 5000, 5000], Pauses).

redials_back_off_but_stay_within_the_default_join_timeout_test() ->
    [First | Later] = delays(20, fun(Now, Schedule) -> redialled(Now, Schedule) end, 0, new(0)),
    ?assert(First < lists:min(Later)),
    ?assert(lists:max(Later) < 3500).

further_events_do_not_reset_the_backoff_of_redials_test() ->
    Schedule = redialled(0, new(0)),
    ?assertEqual(next(Schedule), next(begin_redials(1, Schedule))).

restarts_back_off_until_the_process_has_run_for_a_while_test() ->
    ?assertEqual([10, 20, 3000], [rollcall_schedule:restart_delay(Previous, 5) || Previous <- [0, 10, 3000]]),
    ?assertEqual(10, rollcall_schedule:restart_delay(3000, 10000)).

a_lease_may_have_a_revision_and_must_be_whole_test() ->
    ?assertEqual({ok, 5, none}, rollcall_text:lease(<<"ttl 5\n">>)),
    ?assertEqual({ok, 5, <<"a">>}, rollcall_text:lease(<<"ttl 5\nlater\nrevision a\n">>)),
    [?assertEqual(error, rollcall_text:lease(Text)) || Text <- [<<"ttl 5">>, <<"ttl 5\nrevision a">>, <<"ttl 0\n">>]].

a_plan_cannot_set_a_delay_that_no_timer_takes_test() ->
    Text = <<"peers\npolicy - yes\nlag 60000\nrevision a\nrecheck 999999999999999999999999\nstate {}\n">>,
    ?assertMatch({ok, #{recheck := 86400000}}, rollcall_text:plan(Text)).

%% Repeats a step at each deadline, and returns the times between them.
delays(0, _, _, _) ->
    [];
delays(Count, Step, Now, Before) ->
    Schedule = Step(Now, Before),
    At = next(Schedule),
    {_, After} = take_due(At, Schedule),
    [At - Now | delays(Count - 1, Step, At, After)].
