-module(rollcall_absence_tests).
-include_lib("eunit/include/eunit.hrl").

%% Whether the node is gone, whether it is retired, and the log level of a silent dial a minute later.
verdicts_follow_from_what_is_known_about_an_absent_node_test_() ->
    [
        ?_assertEqual({true, false, warning}, verdicts([stopped])),
        ?_assertEqual({false, false, warning}, verdicts([unknown])),
        ?_assertEqual({false, false, warning}, verdicts([stopped, unknown])),
        ?_assertEqual({true, true, info}, verdicts([unknown, dropped])),
        ?_assertEqual({false, false, info}, verdicts([unknown, delisted])),
        ?_assertEqual({false, false, info}, verdicts([running, dropped])),
        ?_assertEqual({true, true, info}, verdicts([running, unknown, dropped])),
        ?_assertEqual({true, true, info}, verdicts([node_stopping, unknown, dropped]))
    ].

verdicts(History) ->
    Known = lists:foldl(fun learn/2, rollcall_absence:new([]), History),
    {Level, _} = rollcall_absence:dial_failed(b@h, {unknown, none}, world(60000), 60000, Known),
    {rollcall_absence:is_gone(<<"b@h">>, Known), rollcall_absence:is_retired(<<"b@h">>, Known), Level}.

learn(delisted, Known) -> rollcall_absence:mark_unlisted(#{delisted => [<<"b@h">>], dropped => []}, [], Known);
learn(dropped, Known) -> rollcall_absence:mark_unlisted(#{delisted => [], dropped => [<<"b@h">>]}, [], Known);
learn(node_stopping, Known) -> rollcall_absence:announced(b@h, node_stopping, Known);
learn(Reach, Known) -> element(2, rollcall_absence:dial_failed(b@h, {Reach, none}, world(0), 60000, Known)).

world(Now) ->
    #{self => a@h, connected => [], visible => [], now => Now}.
