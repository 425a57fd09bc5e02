-module(rollcall_leaving_tests).
-include_lib("eunit/include/eunit.hrl").
-import(rollcall_leaving, [new/0, leave/3, again/3, evictions/3]).

-define(COMPLETE, #{requested_at => 1, is_complete => true}).
-define(PARTIAL, #{requested_at => 1, is_complete => false}).

only_a_node_that_has_left_and_is_connected_leaves_again_test() ->
    Left = leave(omitted, 0, new()),
    ?assertMatch({leave, _}, again(?PARTIAL, world(1, [b@h]), Left)),
    ?assertMatch({stay, _}, again(?COMPLETE, world(1, []), Left)),
    ?assertMatch({stay, _}, again(?COMPLETE, world(1, [b@h]), rollcall_leaving:rejoin(Left))).

a_plan_from_before_the_reconnect_does_not_make_it_leave_again_test() ->
    Reconnected = rollcall_leaving:acknowledged(rollcall_leaving:reconnected(2, leave(omitted, 0, new()))),
    {stay, Waiting} = again(?COMPLETE, world(3, [b@h]), Reconnected),
    ?assertMatch({leave, _}, again(#{requested_at => 3, is_complete => true}, world(4, [b@h]), Waiting)).

after_5_minutes_it_leaves_again_only_if_it_is_sure_and_with_backoff_test() ->
    Left = leave(omitted, 0, new()),
    ?assertMatch({stay, _}, again(?PARTIAL, world(300000, [b@h]), Left)),
    ?assertMatch({leave, _}, again(asked, world(300000, [b@h]), leave(asked, 1, Left))),
    {leave, Again} = again(?COMPLETE, world(300000, [b@h]), Left),
    ?assertMatch({stay, _}, again(?COMPLETE, world(599999, [b@h]), Again)),
    ?assertMatch({leave, _}, again(?COMPLETE, world(600000, [b@h]), Again)).

a_connected_node_is_evicted_once_a_minute_test() ->
    Plan = [{<<"b@h">>, <<"absent">>}, {<<"c@h">>, <<"absent">>}],
    {Due, Evicted} = evictions(Plan, world(0, [b@h, d@h]), new()),
    ?assertEqual([{b@h, <<"absent">>}], Due),
    ?assertMatch({[], _}, evictions(Plan, world(59999, [b@h]), Evicted)),
    ?assertMatch({Due, _}, evictions(Plan, world(60000, [b@h]), Evicted)).

world(Now, Nodes) ->
    #{self => a@h, connected => Nodes, visible => Nodes, now => Now}.
