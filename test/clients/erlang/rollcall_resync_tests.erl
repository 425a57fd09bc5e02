-module(rollcall_resync_tests).
-include_lib("eunit/include/eunit.hrl").

it_checks_only_from_the_return_of_a_lost_peer_until_all_are_synced_test() ->
    Lost = rollcall_resync:lost(b@h, rollcall_resync:new()),
    ?assertEqual(never, rollcall_resync:next_check(rollcall_resync:connected(c@h, Lost))),
    ?assertNotEqual(never, rollcall_resync:next_check(after_checks([{2, unsynced, [b@h]}, {4, unsynced, []}]))),
    ?assertEqual(never, rollcall_resync:next_check(after_checks([{2, unsynced, []}, {4, unsynced, []}]))).

a_sync_is_stuck_after_10_seconds_without_progress_test() ->
    ?assertEqual([], stuck([{2, unsynced, [b@h]}, {11, unsynced, [b@h]}])),
    ?assertEqual([b@h], stuck([{2, unsynced, [b@h]}, {11, unsynced, [b@h]}, {12, unsynced, [b@h]}])),
    ?assertEqual([], stuck([{2, unsynced, [b@h, c@h]}, {12, unsynced, [b@h]}])),
    ?assertEqual([], stuck([{2, unsynced, [b@h]}, {12, unsynced, [b@h]}, {14, unsynced, []}])).

a_silent_node_delays_the_verdict_but_does_not_end_it_test() ->
    ?assertEqual([], stuck([{2, blocked, [b@h]}, {60, blocked, [b@h]}, {62, unsynced, [b@h]}])),
    ?assertEqual([b@h], stuck([{2, unsynced, [b@h]}, {12, unsynced, [b@h]}, {14, blocked, [b@h]}])).

stuck(Checks) ->
    rollcall_resync:stuck(after_checks(Checks)).

after_checks(Checks) ->
    Returned = rollcall_resync:connected(b@h, rollcall_resync:lost(b@h, rollcall_resync:new())),
    Check = fun({Second, Kind, Nodes}, Resync) -> rollcall_resync:checked({Kind, Nodes}, Second * 1000, Resync) end,
    lists:foldl(Check, Returned, Checks).
