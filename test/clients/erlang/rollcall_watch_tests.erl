-module(rollcall_watch_tests).
-include_lib("eunit/include/eunit.hrl").
-import(rollcall_watch, [request/2, done/3, mode/1, renewed/2, planned/3]).

-define(PLAN, #{revision => <<"a">>}).
-define(HEADERS, [{"rollcall-revision", "1"}]).

only_a_revision_that_no_plan_has_seen_is_a_change_test() ->
    Response = {ok, [{"etag", "W/\"2\""}], <<>>},
    ?assertMatch({changed, _}, done({wait, "1", true}, Response, at("1"))),
    ?assertMatch({unchanged, _}, done({wait, "1", true}, Response, at("2"))).

a_host_can_decline_a_long_poll_test() ->
    ?assertMatch({unchanged, _}, done({wait, "1", true}, {unchanged, []}, at("1"))),
    ?assertMatch({declined, _}, done({wait, "1", true}, {unchanged, [{"rollcall-wait", "0"}]}, at("1"))).

a_short_request_follows_a_failure_unless_only_long_polls_fail_test() ->
    Error = {error, <<"http_504">>, ""},
    {failed, Once} = done({wait, "1", true}, Error, at("1")),
    {failed, Twice} = done({wait, "1", true}, Error, Once),
    ?assertEqual({wait, "1", false}, request(true, Once)),
    ?assertEqual({wait, "1", true}, request(true, Twice)),
    ?assertEqual({wait, "1", false}, request(true, rollcall_watch:plan_failed(Twice))).

each_plan_says_whether_its_host_has_long_polling_test() ->
    Declined = planned(?PLAN, [{"rollcall-wait", "no"} | ?HEADERS], at("1")),
    ?assertEqual(plans, mode(Declined)),
    ?assertEqual(long_polls, mode(planned(?PLAN, ?HEADERS, Declined))).

a_long_poll_that_a_stopping_server_declines_does_not_end_long_polling_test() ->
    {declined, Watch} = done({wait, "1", true}, {unchanged, [{"rollcall-wait", "no"}]}, at("1")),
    ?assertEqual(long_polls, mode(Watch)).

renewals_replace_long_polls_while_they_have_a_revision_test() ->
    ?assertEqual(renewals, mode(with_lease())),
    {changed, Failed} = renewed(none, with_lease()),
    ?assertEqual(long_polls, mode(Failed)),
    ?assertMatch({unchanged, _}, renewed(none, Failed)).

a_plan_from_an_instance_that_lags_is_repeated_once_test() ->
    ?assertMatch({confirmed, _}, renewed(<<"a">>, with_lease())),
    {changed, Heard} = renewed(<<"b">>, with_lease()),
    Plan = fun(Watch) -> planned(?PLAN, ?HEADERS, rollcall_watch:plan_requested(Watch)) end,
    ?assert(rollcall_watch:is_behind(Plan(Heard))),
    ?assertNot(rollcall_watch:is_behind(Plan(Plan(Heard)))).

a_deferred_plan_is_due_at_the_next_renewal_unless_another_came_first_test() ->
    Deferred = rollcall_watch:defer(with_lease()),
    ?assertMatch({changed, _}, renewed(<<"a">>, Deferred)),
    ?assertMatch({confirmed, _}, renewed(<<"a">>, rollcall_watch:plan_requested(Deferred))).

with_lease() ->
    {unchanged, Watch} = renewed(pending, rollcall_watch:new()),
    planned(?PLAN, ?HEADERS, Watch).

at(Revision) ->
    rollcall_watch:planned(?PLAN, [{"rollcall-revision", Revision}], rollcall_watch:new()).
