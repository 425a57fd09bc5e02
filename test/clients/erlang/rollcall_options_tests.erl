-module(rollcall_options_tests).
-include_lib("eunit/include/eunit.hrl").

ordinary_forms_give_the_same_value_test_() ->
    Table = [
        {url, "https://a.test", [<<"https://a.test\n">>, " https://a.test/\r\n", <<16#FEFF/utf8, "HTTPS://a.test">>]},
        {topology, "web", [web, <<"web\n">>, "web "]},
        {topology, "ignore", [ignore]},
        {cacertfile, "/ca.pem", [<<"/ca.pem\n">>]},
        {cacertfile, none, [nil, ignore, undefined, false, <<" ">>]},
        {join_timeout, 100, [100, <<"100\n">>]},
        {register, true, [true, <<"true">>]},
        {register, #{}, [[{ttl, nil}, {meta, []}]]},
        {register, #{ttl => 9000, meta => #{"zone" => "1"}}, [
            #{ttl => 9000, meta => #{zone => 1}},
            [{ttl, "9000"}, {meta, [{<<"zone">>, <<"1\n">>}]}]
        ]},
        {proxy, {{"p", 1}, ["b"]}, [{{"p", 1}, ["b"]}, {{<<"p\n">>, <<"1">>}, [<<"B">>]}]},
        {proxy, {{"p", 1}, ["b"]}, [{{"p", 1}, "b"}, {{"p", 1}, [<<>>, "b"]}]},
        {proxy, none, [{{nil, 3128}, []}]}
    ],
    [?_assertMatch({ok, #{Key := Value}}, check(Key, Form)) || {Key, Value, Forms} <- Table, Form <- Forms].

an_unset_url_starts_no_client_test_() ->
    Keywords = [[{url, Url}, {topology, nil}] || Url <- [nil, ignore, false, "", <<"\n">>]],
    [?_assertEqual(none, rollcall_options:check(Options)) || Options <- [nil, ignore | Keywords]].

the_token_fun_is_not_called_at_the_start_test() ->
    {ok, #{token := Read}} = check(token, fun() -> error(vault_is_down) end),
    ?assertError(vault_is_down, Read()).

an_error_shows_the_value_test_() ->
    Table = [
        {url, <<"a.test\n">>, "url: \"a.test\""},
        {url, <<"https://a\nb.test">>, "\"https://a\\nb.test\""},
        {url, "https://a.test:99999", "99999"},
        {url, <<"https://ä.test"/utf8>>, "ä.test"},
        {join_timeout, -1, "join_timeout: -1"},
        {register, [{ttl, "30s"}], "30s"},
        {proxy, <<"http://p:3128">>, "http://p:3128"},
        {register, [{ttl, 30}], "at least 1000 milliseconds"},
        {register, [{tll, 9000}], "Unknown key tll in the register option"},
        {proxy, {{"p", 1}, [{127, 0, 0, 1}]}, "each host is a string"},
        {regsiter, true, "Unknown option regsiter"},
        {topology, nil, "Missing option topology"}
    ],
    [?_assertNotEqual(nomatch, string:find(message(Key, Value), Part)) || {Key, Value, Part} <- Table].

an_error_shows_no_secret_test_() ->
    Table = [
        {url, "https://me:hunter2@a.test"},
        {url, "https://a.test?key=hunter2"},
        {url, "hunter2"},
        {proxy, "http://me:hunter2@p:3128"},
        {proxy, {"p", 3128, "me", "hunter2"}},
        {token, {ok, "hunter2"}},
        {tokn, "hunter2"}
    ],
    [?_assertEqual(nomatch, string:find(message(Key, Value), "hunter2")) || {Key, Value} <- Table].

check(Key, Value) ->
    rollcall_options:check([{url, "http://a.test"}, {topology, web}, {Key, Value}]).

message(Key, Value) ->
    {error, Message} = check(Key, Value),
    Message.
