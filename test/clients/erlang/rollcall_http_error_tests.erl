-module(rollcall_http_error_tests).
-include_lib("eunit/include/eunit.hrl").
-import(rollcall_http_error, [from_response/3, from_failure/2]).

-define(DIRECT, #{proxy => none, tls => none}).
-define(PROXIED, #{proxy => {"me:hunter2@p", 3128}, tls => none}).

a_timeout_a_refused_connection_a_5xx_and_a_429_are_outages_test_() ->
    [?_assertEqual(outage, kind(Each)) || Each <- [timeout, econnrefused, 429, 500, 530, {proxy_refused, 502}]].

what_may_point_at_this_node_is_not_an_outage_test_() ->
    Failures = [nxdomain, not_http, {tls_alert, {unknown_ca, ""}}, {proxy_refused, 407}, {proxy_unreachable, nxdomain}],
    [?_assertEqual(error, kind(Each)) || Each <- [301, 401, 403, 404 | Failures]].

a_message_names_the_cause_test_() ->
    Redirect = {302, [{"location", "https://login.test/?t=hunter2"}], <<>>},
    Table = [
        {from_response(Redirect, ?DIRECT, "hunter2"), "HTTP 302, Location: https://login.test/?t=[token]"},
        {from_response({403, [], <<"error code: 1020">>}, ?DIRECT, none), "error code: 1020"},
        {from_response({407, [], <<>>}, ?PROXIED, none), "(HTTP 407) from the proxy p:3128"},
        {from_failure({proxy_unreachable, nxdomain}, ?PROXIED), "Cannot reach the proxy p:3128 (nxdomain)"},
        {from_failure(timeout, ?PROXIED), "through the proxy p:3128"}
    ],
    [?_assertNotEqual(nomatch, string:find(Message, Part)) || {{_, _, Message}, Part} <- Table].

kind(Status) when is_integer(Status) -> element(1, from_response({Status, [], <<>>}, ?DIRECT, none));
kind(Reason) -> element(1, from_failure(Reason, ?PROXIED)).
