-module(rollcall_health_tests).
-include_lib("eunit/include/eunit.hrl").

a_report_is_news_as_in_the_agent_test_() ->
    {ok, Table} = file:read_file("report-news.txt"),
    {match, Rows} = re:run(Table, "^(\\d) +(\\d+) +(\\d) +(\\w+)", [global, multiline, {capture, all_but_first, list}]),
    [
        ?_assertEqual(list_to_atom(IsNews), rollcall_health:news(report(Now), sent(report(Sent), Repeated)) =/= none)
     || [Sent, Repeated, Now, IsNews] <- Rows
    ].

only_what_no_deploy_explains_is_a_fault_test() ->
    News = fun(Changes) -> rollcall_health:news(maps:merge(report("1"), Changes), sent(report("0"), "0")) end,
    Missing = fun(Cause, IsUnexpected) -> News(#{missing => [{<<"b@h">>, {Cause, IsUnexpected}}]}) end,
    ?assertEqual([change, change], [Missing(none, false), Missing(not_registered, false)]),
    ?assertEqual([fault, fault], [Missing(none, true), Missing(epmd_unreachable, false)]),
    ?assertEqual(fault, News(#{unsynced => true})),
    ?assertEqual(fault, News(#{other_groups => [<<"green">>]})),
    ?assertEqual(first, rollcall_health:news(report("0"), rollcall_health:new(0))).

the_other_groups_are_those_that_the_agent_reports_test_() ->
    {ok, Table} = file:read_file("other-groups.txt"),
    {match, Rows} = re:run(Table, "^([^#\\s]+) +(\\S+)$", [global, multiline, {capture, all_but_first, binary}]),
    Split = fun(Cell) -> binary:split(Cell, <<",">>, [global]) -- [<<"-">>] end,
    Listed = [<<"red">>, <<"green">>, <<"blue-2">> | [<<Letter>> || Letter <- lists:seq($a, $k)]],
    [
        ?_assertEqual(Split(Groups), rollcall_health:other_groups(Listed, [binary_to_atom(N) || N <- Split(Nodes)]))
     || [Nodes, Groups] <- Rows
    ].

sent(Report, Repeated) ->
    rollcall_health:sent(Report, list_to_integer(Repeated), rollcall_health:sent(Report, 0, rollcall_health:new(0))).

report(Missing) ->
    Connected = lists:nthtail(list_to_integer(Missing), [b@h, c@h]),
    rollcall_health:report([<<"b@h">>, <<"c@h">>], Connected, rollcall_absence:new([]), []).
