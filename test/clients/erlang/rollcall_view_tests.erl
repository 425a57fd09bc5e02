-module(rollcall_view_tests).
-include_lib("eunit/include/eunit.hrl").

it_redials_valid_names_that_are_not_connected_if_the_policy_allows_it_test() ->
    ?assertEqual([<<"b@h">>], redials([d@h], plan("peers b@h c~@h d@h\npolicy - yes", [], new()))),
    ?assertEqual([], redials([], plan("peers b@h\npolicy - no", [], new()))).

it_dials_a_node_that_has_left_after_5_minutes_or_when_it_is_listed_again_test() ->
    View = says(b@h, leaves, new()),
    Dial = fun(Reason, Now) -> rollcall_view:to_dial({<<"b@h">>, Reason}, (world([]))#{now := Now}, View) end,
    ?assertMatch({skip, _}, Dial(<<"lost">>, 299999)),
    ?assertMatch({{ok, b@h}, _}, Dial(<<"lost">>, 300000)),
    ?assertMatch({{ok, b@h}, _}, Dial(<<"new">>, 0)).

formed_follows_the_connections_and_min_peers_without_a_plan_test() ->
    View = plan("formed yes\npeers b@h c@h\npolicy 2 yes", [b@h, c@h], new()),
    IsFormed = fun(Nodes) -> rollcall_view:is_formed(rollcall_view:count_peers(world(Nodes), View)) end,
    ?assert(IsFormed([b@h, c@h])),
    ?assertNot(IsFormed([b@h, guest@h])).

a_failed_request_is_repeated_with_its_dials_but_without_a_refused_state_test() ->
    Dialled = rollcall_view:dial_succeeded(b@h, plan("peers\npolicy - yes", [], new())),
    {Request, View} = rollcall_view:plan_request(world([]), Dialled),
    Repeat = fun(Code) -> rollcall_view:plan_request(world([]), rollcall_view:plan_failed(Request, Code, View)) end,
    ?assertMatch({Request, _}, Repeat(<<"unreachable">>)),
    ?assertMatch({#{state := none, ended := #{b@h := ok}}, _}, Repeat(<<"bad_state">>)).

the_reason_of_a_disconnect_is_a_short_atom_test() ->
    Terms = [killed, {error, closed}, 'a b', list_to_atom(lists:duplicate(41, $x))],
    Reasons = [rollcall_disconnects:reason([{nodedown_reason, Term}]) || Term <- Terms],
    ?assertEqual([killed, other, other, other], Reasons),
    ?assertEqual(unknown, rollcall_disconnects:reason([])).

it_keeps_at_most_10_reasons_for_disconnects_test() ->
    Add = fun(Reason, View) -> rollcall_view:disconnected(b@h, Reason, View) end,
    #{disconnects := All} = rollcall_view:status(lists:foldl(Add, new(), [a, b, c, d, e, f, g, h, i, j, k, l, a])),
    ?assertEqual(10, length(All)),
    ?assertEqual([{a, 2}, {other, 3}], [{Reason, Count} || #{reason := Reason, count := Count} <- All, Count > 1]).

it_remembers_the_peers_that_dialled_it_until_a_source_responds_test() ->
    Started = rollcall_view:new(world([b@h])),
    View = rollcall_view:remember(world([b@h, c@h, guest@h]), says(c@h, stays, Started)),
    ?assertEqual([<<"b@h">>, <<"c@h">>], redials([], View)),
    ?assertEqual([<<"b@h">>], redials([], says(c@h, leaves, View))),
    Failed = plan("source dns failed\npeers b@h\npolicy - yes", [], View),
    ?assertMatch([{<<"c@h">>, _}], rollcall_view:to_redial(own, world([]), Failed)),
    ?assertEqual([], redials([], plan("source dns complete\npeers\npolicy - yes", [], Failed))).

it_does_not_remember_a_node_that_the_last_plan_did_not_want_test() ->
    View = plan("source dns complete\npeers\npolicy - yes", [b@h], says(b@h, stays, new())),
    ?assertEqual([], redials([], rollcall_view:remember(world([b@h]), View))).

it_leaves_a_node_that_the_function_knows_to_the_plan_while_the_source_fails_test() ->
    View = plan("source dns failed\npeers\npolicy - yes", [], says(known@h, stays, new())),
    ?assertEqual([], redials([], rollcall_view:remember(world([known@h]), View))).

it_redials_a_lost_peer_until_a_plan_has_seen_the_loss_test() ->
    Lines = "peers b@h\npolicy - yes",
    Lost = lose(b@h, plan(Lines, [b@h], new())),
    ?assertEqual([<<"b@h">>], own_redials(Lost)),
    ?assertEqual([<<"b@h">>], own_redials(plan(Lines, [b@h], Lost))),
    ?assertEqual([], own_redials(plan(Lines, [], Lost))),
    ?assertEqual([], own_redials(lose(b@h, plan("peers b@h\npolicy - no", [b@h], new())))).

a_peer_that_has_announced_its_shutdown_is_redialled_but_not_missing_until_the_next_plan_test() ->
    Lines = "peers b@h\npolicy - yes",
    Stopped = lose(b@h, rollcall_view:stopping(b@h, plan(Lines, [b@h], new()))),
    ?assertEqual({[<<"b@h">>], []}, {own_redials(Stopped), rollcall_view:missing(world([]), Stopped)}),
    ?assert(rollcall_view:awaits_restart(b@h, Stopped)),
    ?assertNot(rollcall_view:awaits_restart(b@h, plan(Lines, [], Stopped))),
    ?assertNot(rollcall_view:awaits_restart(b@h, lose(b@h, plan(Lines, [b@h], new())))).

a_peer_that_no_plan_has_named_is_not_redialled_after_its_shutdown_test() ->
    Remembered = rollcall_view:remember(world([b@h]), says(b@h, stays, plan("peers\npolicy - yes", [], new()))),
    ?assertEqual([], own_redials(lose(b@h, rollcall_view:stopping(b@h, Remembered)))).

it_redials_a_member_that_no_plan_has_named_only_in_an_outage_test() ->
    Unknown = plan("peers\npolicy - yes", [], new()),
    Replaced = lose(b@h, plan("peers\npolicy - yes\nleft b@h", [b@h], new())),
    Lost = [lose(b@h, rollcall_view:remember(world([b@h]), says(b@h, stays, View))) || View <- [Unknown, Replaced]],
    [?assertEqual({[], [<<"b@h">>]}, {own_redials(View), redials([], View)}) || View <- Lost].

a_node_is_settled_only_while_it_has_enough_peers_test() ->
    IsSettled = fun(MinPeers, Nodes) ->
        View = plan(["formed yes\npeers b@h c@h\npolicy ", MinPeers, " yes"], [b@h, c@h], new()),
        rollcall_view:is_settled(world(Nodes), View)
    end,
    ?assertEqual([true, false, false], [IsSettled("-", [b@h]), IsSettled("2", [b@h]), IsSettled("0", [guest@h])]).

a_drained_node_ends_the_rechecks_only_if_nothing_else_is_pending_test() ->
    HasDrained = fun(Line) ->
        View = plan(["source one complete\npeers c@h\npolicy - yes\nleft b@h\n", Line], [b@h, c@h], new()),
        rollcall_view:has_drained(b@h, world([c@h]), View)
    end,
    Pending = ["delisted c@h", "left b@h c@h", "left a@h b@h", "left", "peers c@h known@h", "source two partial"],
    ?assertEqual([""], lists:filter(HasDrained, ["" | Pending])).

a_connected_peer_stays_delisted_after_its_removal_is_decided_until_it_is_listed_or_leaves_test() ->
    Delisted = fun(View) -> rollcall_view:delisted(world([b@h]), View) end,
    Absent = plan("peers b@h\ndelisted a@h b@h\npolicy - yes", [b@h], new()),
    Removed = plan("peers\npolicy - yes", [b@h], Absent),
    ?assertEqual({[b@h], [b@h]}, {Delisted(Absent), Delisted(Removed)}),
    ?assertEqual([], rollcall_view:delisted(world([]), Removed)),
    ?assertEqual([], Delisted(says(b@h, leaves, Removed))),
    ?assertEqual([], Delisted(plan("peers b@h\npolicy - yes", [b@h], Removed))).

a_remembered_peer_that_has_left_is_checked_for_a_restart_before_the_first_plan_test() ->
    Left = says(b@h, leaves, rollcall_view:new(world([b@h]))),
    ?assertMatch([{b@h, _}], rollcall_view:absent_leavers(world([]), Left)),
    ?assertEqual([], rollcall_view:absent_leavers(world([]), plan("peers\npolicy - yes", [], Left))).

it_reports_another_group_but_no_guest_or_hidden_node_test() ->
    View = plan("peers\npolicy - yes\ngroups green red", [], new()),
    World = (world([green@h, shell@h]))#{connected := [green@h, shell@h, red@h]},
    ?assertMatch(#{other_groups := [<<"green">>]}, rollcall_view:health_report(World, View)).

lose(Node, View) ->
    rollcall_view:disconnected(Node, connection_closed, View).

own_redials(View) ->
    [Name || {Name, _} <- rollcall_view:to_redial(own, world([]), View)].

new() ->
    rollcall_view:new(world([])).

plan(Lines, Connected, Before) ->
    {Request, View} = rollcall_view:plan_request(world(Connected), Before),
    Text = [Lines, "\nlag 60000\nrevision a\nrecheck 1\nstate {\"known@h\":{}}\n"],
    {ok, Plan} = rollcall_text:plan(iolist_to_binary(Text)),
    rollcall_view:planned(Request, Plan, world(Connected), View).

says(Node, Intent, View) ->
    rollcall_view:announced({Node, Intent, self()}, world([Node]), View).

redials(Connected, View) ->
    [Name || {Name, _} <- rollcall_view:to_redial(all, world(Connected), View)].

world(Nodes) ->
    #{self => a@h, connected => Nodes, visible => Nodes, now => 0}.
