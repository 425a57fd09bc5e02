-module(rollcall_requests_tests).
-include_lib("eunit/include/eunit.hrl").

%% Each example says how its node differs from this one.
-define(MEMBER, #{
    mode => renewals,
    is_formed => true,
    is_settled => true,
    peers => 20,
    reconnects => true,
    is_behind => false,
    turn => 50,
    has_lasting_fault => false
}).

a_change_causes_a_plan_test_() ->
    examples(fun rollcall_requests:after_change/2, [
        {connected, #{}, at_renewal},
        {connected, #{reconnects => false}, {recheck, 1000, 3000}},
        {connected, #{mode => plans}, {recheck, 1000, 3000}},
        {connected, #{is_settled => false}, {recheck, 1000, 1101}},
        {connected, #{is_settled => false, is_formed => false}, {plan, 200}},
        {disconnected, #{}, at_renewal},
        {disconnected, #{is_settled => false}, soon},
        {disconnected, #{mode => plans}, {members_changed, 0, 2000}},
        {disconnected, #{mode => long_polls, peers => 650}, {members_changed, 0, 5000}},
        {drained, #{}, only_at_renewal},
        {drained, #{is_behind => true}, at_renewal},
        {drained, #{is_settled => false}, soon},
        {restarted, #{}, soon},
        {renewal, #{}, soon},
        {long_poll, #{mode => long_polls}, {members_changed, 0, 2000}},
        {long_poll, #{mode => long_polls, is_settled => false}, {members_changed, 50}}
    ]).

a_report_gets_a_request_of_its_own_test_() ->
    examples(fun(News, Situation) -> {report, rollcall_requests:report_delay(News, Situation)} end, [
        {none, #{mode => plans}, {report, never}},
        {change, #{}, {report, never}},
        {change, #{mode => long_polls}, {report, 0, 2000}},
        {change, #{is_settled => false, peers => 0}, {report, 0}},
        {first, #{}, {report, 0, 2000}},
        {fault, #{}, {report, 0, 2000}}
    ]).

a_plan_says_when_the_next_is_due_test_() ->
    Steady = #{rest => 1800000, recheck => 7000},
    examples(fun rollcall_requests:after_plan/2, [
        {Steady, #{}, {rest, 1800000, 1980001}},
        {Steady, #{is_behind => true}, {recheck, 5000, 5501}},
        {Steady, #{mode => long_polls}, {rest, 60000, 66001}},
        {Steady, #{mode => plans}, {recheck, 7000, 7701}},
        {Steady, #{mode => plans, has_lasting_fault => true}, {rest, 60000, 66001}},
        {#{recheck => 5000}, #{}, {recheck, 5000, 5501}}
    ]).

retry_after_delays_a_renewal_as_in_the_agent_test_() ->
    {ok, Table} = file:read_file("retry-after.txt"),
    Pattern = "^(\\d+) +(\\S+) +(\\d+) +(\\d+)",
    {match, Rows} = re:run(Table, Pattern, [global, multiline, {capture, all_but_first, list}]),
    [
        ?_assertEqual(Honoured, rollcall_requests:renewal_retry_delay(0, RetryAfter, {Ttl, Remaining}))
     || [Ttl, Remaining, RetryAfter, Honoured] <- [lists:map(fun list_to_integer/1, Row) || Row <- Rows]
    ].

an_old_cache_brings_a_renewal_forward_by_a_random_time_test_() ->
    examples(fun({Ttl, Age}, _) -> {renew, rollcall_requests:renewal_delay(Ttl, Age)} end, [
        {{30000, 0}, #{}, {renew, 10000, 11001}},
        {{30000, 3500}, #{}, {renew, 7800, 10500}},
        {{30000, 4999}, #{}, {renew, 7800, 9000}},
        {{30000, 60000}, #{}, {renew, 10000, 11001}},
        {{300000, 0}, #{}, {renew, 100000, 110001}}
    ]).

a_short_lease_is_retried_before_it_expires_test() ->
    Delays = [rollcall_requests:renewal_retry_delay(5000, 0, {6000, Remaining}) || Remaining <- [4000, 1500, 0]],
    ?assertEqual([1000, 1000, 5000], Delays).

examples(Decide, Rows) ->
    [
        {
            lists:flatten(io_lib:format("~0p", [Row])),
            ?_test(assert_all(Expected, [Decide(Given, maps:merge(?MEMBER, Own)) || _ <- lists:seq(1, 200)]))
        }
     || {Given, Own, Expected} = Row <- Rows
    ].

%% A random delay must stay in its range, and use more than half of it.
assert_all({Kind, Min, Max}, Results) ->
    {Kinds, Delays} = lists:unzip(Results),
    ?assertEqual([Kind], lists:usort(Kinds)),
    Range = {lists:min(Delays), lists:max(Delays)},
    ?assertMatch({Low, High} when Low >= Min andalso High =< Max andalso High - Low > (Max - Min) / 2, Range);
assert_all(Expected, Results) ->
    ?assertEqual([Expected], lists:usort(Results)).
