-module(rollcall_readiness_tests).
-include_lib("eunit/include/eunit.hrl").

-define(WORLD, #{self => a@h, connected => [], visible => [], now => 30000}).
-define(DOWN, [{0, plan, outage}]).

with_a_peer_or_ready_alone_after_it_takes_30_s_of_an_outage_and_no_other_error_test_() ->
    Table = [
        {unready, []},
        {ready, ?DOWN},
        {ready, [{0, plan, outage}, {29000, plan, outage}]},
        {ready, [{0, plan, ok}, {0, register, outage}]},
        {{wait, 1}, [{1, plan, outage}]},
        {{wait, 20}, [{0, plan, outage}, {10, plan, ok}, {20, plan, outage}]},
        {{wait, 20}, [{0, plan, error}, {20, plan, outage}]},
        {unready, [{0, plan, error}]},
        {unready, [{0, plan, outage}, {0, register, error}]}
    ],
    [
        ?_assertEqual(Expected, verdict(Calls, rollcall_view:new(World), World, AloneAfter))
     || {Expected, Calls} <- Table, {World, AloneAfter} <- [{?WORLD, 30000}, {with([b@h], [b@h]), none}]
    ].

no_outage_makes_a_node_without_a_peer_ready_test_() ->
    Verdict = fun(Calls, World) -> verdict(Calls, rollcall_view:new(World), World, none) end,
    [
        ?_assertEqual({alone, outage}, Verdict([{-86400000, plan, outage}], ?WORLD)),
        ?_assertEqual({alone, outage}, Verdict(?DOWN, with([probe@h], []))),
        ?_assertEqual({wait, 4000}, Verdict([{29000, plan, outage}], ?WORLD))
    ].

ready_alone_after_sets_the_time_test_() ->
    Verdict = fun(AloneAfter) -> verdict(?DOWN, rollcall_view:new(?WORLD), ?WORLD, AloneAfter) end,
    [?_assertEqual(ready, Verdict(0)), ?_assertEqual({wait, 30000}, Verdict(60000))].

a_peer_that_refuses_a_held_join_or_min_peers_keeps_it_unready_test_() ->
    [
        ?_assertEqual(ready, verdict(?DOWN, view("-", stopped, not_registered))),
        ?_assertEqual(ready, verdict(?DOWN, view("0", unknown, epmd_unreachable))),
        ?_assertEqual(unready, verdict(?DOWN, view("-", running, cookie_rejected))),
        ?_assertEqual(unready, verdict(?DOWN, view("-", running, pair_apart))),
        ?_assertEqual(unready, verdict(?DOWN, view("1", stopped, not_registered)))
    ].

with(Connected, Visible) ->
    maps:merge(?WORLD, #{connected => Connected, visible => Visible}).

verdict(Calls, View) ->
    verdict(Calls, View, ?WORLD, 30000).

verdict(Calls, View, World, AloneAfter) ->
    New = rollcall_readiness:new(#{register => true, ready_alone_after => AloneAfter}),
    Record = fun({At, Call, Outcome}, Before) -> rollcall_readiness:record(Call, Outcome, At, Before) end,
    rollcall_readiness:verdict(World, View, lists:foldl(Record, New, Calls)).

%% The view after a plan, and a failed dial of its one peer.
view(MinPeers, Reach, Cause) ->
    Text = ["peers b@h\npolicy ", MinPeers, " yes\nlag 60000\nrevision a\nrecheck 1\nstate {}\n"],
    {ok, Plan} = rollcall_text:plan(list_to_binary(Text)),
    Planned = rollcall_view:planned(#{connected => []}, Plan, ?WORLD, rollcall_view:new(?WORLD)),
    {_, View} = rollcall_view:dial_failed(b@h, {failed, Reach, Cause, {error, Cause, ""}}, ?WORLD, Planned),
    View.
