-module(rollcall_text_tests).
-include_lib("eunit/include/eunit.hrl").

-define(REQUIRED, ["peers\n", "policy - yes\n", "lag 60000\n", "revision a\n", "recheck 1\n"]).

a_plan_has_no_delisted_dropped_or_left_nodes_unless_it_names_them_test() ->
    ?assertMatch({ok, #{delisted := [], dropped := [], left := []}}, plan(?REQUIRED)).

a_response_without_a_required_line_is_not_a_plan_test_() ->
    [{Line, ?_assertEqual(error, plan(?REQUIRED -- [Line]))} || Line <- ?REQUIRED].

a_registration_has_the_whole_report_beside_a_large_meta_test() ->
    Names = [iolist_to_binary([lists:duplicate(200, $a), integer_to_list(N), "@h"]) || N <- lists:seq(1, 10)],
    Report = rollcall_health:report(Names, [], rollcall_absence:new([]), []),
    Meta = maps:from_keys([a, b, c], lists:duplicate(1000, $x)),
    Body = iolist_to_binary(rollcall_text:registration("1", #{meta => Meta}, Report)),
    ?assertEqual([], [Name || Name <- Names, binary:match(Body, Name) =:= nomatch]).

plan(Lines) ->
    rollcall_text:plan(iolist_to_binary([Lines, "state {}\n"])).
