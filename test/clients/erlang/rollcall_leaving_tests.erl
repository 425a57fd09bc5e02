-module(rollcall_leaving_tests).
-include_lib("eunit/include/eunit.hrl").
-import(rollcall_leaving, [new/0, leave/3, closed/3, connected/3, disconnected/3, again/3, evictions/3]).

-define(COMPLETE, #{requested_at => 1, is_complete => true}).
-define(PARTIAL, #{requested_at => 1, is_complete => false}).

a_plan_from_before_the_reconnect_has_settled_does_not_make_it_leave_again_test() ->
    {{wait, 1000}, Waiting} = again(?COMPLETE, 3, connected(b@h, 2, leave(omitted, 0, new()))),
    ?assertMatch({{wait, 1000}, _}, again(asked, 1001, Waiting)),
    ?assertMatch({leave, _}, again(#{requested_at => 1002, is_complete => true}, 1003, Waiting)).

after_5_minutes_it_leaves_again_only_if_it_is_sure_test() ->
    Left = leave(omitted, 0, new()),
    ?assertMatch({leave, _}, again(?PARTIAL, 299999, Left)),
    ?assertMatch({{wait, never}, _}, again(?PARTIAL, 300000, Left)),
    ?assertMatch({leave, _}, again(?COMPLETE, 300000, Left)),
    ?assertMatch({leave, _}, again(asked, 300000, leave(asked, 0, Left))).

a_node_stays_as_the_table_says_test_() ->
    {ok, Table} = file:read_file("reconnects.txt"),
    {match, Rows} = re:run(Table, "^(leave|stay) +([^#]+)", [global, multiline, {capture, all_but_first, list}]),
    [{Steps, ?_assertEqual(list_to_atom(Expected), verdict(Steps))} || [Expected, Steps] <- Rows].

verdict(Steps) ->
    Leaving = lists:foldl(fun step/2, leave(asked, 0, new()), string:lexemes(Steps, " ")),
    element(1, again(asked, 3600000, Leaving)).

step(Step, Leaving) ->
    case string:to_integer(Step) of
        {Seconds, "-" ++ Peers} -> closed([list_to_atom([Peer]) || Peer <- Peers], world(1000 * Seconds, []), Leaving);
        {Seconds, "+" ++ Peer} -> connected(list_to_atom(Peer), 1000 * Seconds, Leaving)
    end.

peers_that_are_back_at_once_count_and_no_new_one_ends_the_stay_test() ->
    Close = fun(Leaving) -> closed([b@h], world(0, [b@h]), Leaving) end,
    {stay, Staying} = again(asked, 0, Close(Close(leave(asked, 0, new())))),
    ?assertMatch({stay, _}, again(asked, 9000, connected(c@h, 1, Staying))).

a_connected_node_is_evicted_once_a_minute_test() ->
    Plan = #{disconnect => [{<<"b@h">>, <<"absent">>}, {<<"c@h">>, <<"absent">>}], left => []},
    {Due, Evicted} = evictions(Plan, world(0, [b@h, d@h]), new()),
    ?assertEqual([{b@h, <<"absent">>}], Due),
    ?assertMatch({[], _}, evictions(Plan, world(59999, [b@h]), Evicted)),
    ?assertMatch({Due, _}, evictions(Plan, world(60000, [b@h]), Evicted)).

the_evictions_of_other_peers_count_from_the_removal_until_the_node_is_listed_again_test() ->
    Listed = #{disconnect => [], left => []},
    Leaving = Listed#{left := [<<"b@h">>]},
    Removed = Listed#{disconnect := [{<<"b@h">>, <<"leaving">>}]},
    Surplus = Listed#{disconnect := [{<<"b@h">>, <<"not_chosen">>}]},
    Flap = fun(Plan, Before) ->
        {_, Planned} = evictions(Plan, world(0, [b@h]), Before),
        connected(b@h, 0, disconnected(b@h, 0, Planned))
    end,
    MustStay = fun(Plans) -> rollcall_leaving:must_stay(b@h, lists:foldl(Flap, new(), Plans)) end,
    ?assert(MustStay([Removed, Leaving])),
    ?assertNot(MustStay([Leaving, Removed])),
    ?assertNot(MustStay([Removed, Removed, Listed, Removed])),
    ?assertNot(MustStay([Surplus, Surplus])).

world(Now, Nodes) ->
    #{self => a@h, connected => Nodes, visible => Nodes, now => Now}.
