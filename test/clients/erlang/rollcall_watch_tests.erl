-module(rollcall_watch_tests).
-include_lib("eunit/include/eunit.hrl").
-import(rollcall_watch, [request/2, done/3]).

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

at(Revision) ->
    rollcall_watch:planned([{"rollcall-revision", Revision}], rollcall_watch:new()).
