%% @private Explains why a call to the function has failed.
%%
%% An `outage' is a failure that every node would meet, and that a rollback would not repair. Any other is an `error',
%% and may point at this node or its options. Readiness depends on the difference.
-module(rollcall_http_error).

-export([from_response/3, from_failure/2]).

%% The function's host is silent, or refuses or drops the connection.
-define(OUTAGES, [timeout, lookup_timeout, etimedout, ehostunreach, econnrefused, econnreset, closed, truncated]).

-spec from_response(rollcall_http_socket:response(), rollcall_http_socket:server(), Token :: string() | none) ->
    rollcall_http:error().
from_response({Status, Headers, Text}, Server, Token) ->
    case {proplists:get_value("content-type", Headers), binary:split(Text, [<<" ">>, <<"\n">>])} of
        %% The function's errors have the form `CODE [function] DETAIL'. The bracket tells them from a proxy's.
        {"text/plain" ++ _, [Code, <<"[", _/binary>>]} ->
            {kind(Status), Code, own(Code, Text, Token)};
        _ ->
            Location = [[", Location: ", excerpt(list_to_binary(Value), Token)] || {"location", Value} <- Headers],
            Head = ["HTTP ", integer_to_list(Status), lists:sublist(Location, 1)],
            Message = [foreign(Status, Head, Server), " ", excerpt(Text, Token)],
            {kind(Status), <<"http_", (integer_to_binary(Status))/binary>>, string:trim(Message)}
    end.

%% The function's advice is for callers of its HTTP API, and this reader has only the client's options.
own(<<"unauthenticated">>, _, none) ->
    "The function needs a token, and this node has none (unauthenticated). "
    "Set the token option, and check that its environment variable is set.";
own(<<"no_registry">>, _, _) ->
    "The register option is set, but the function's topology has no registry source (no_registry). "
    "Add one there, or remove the option.";
own(_, Text, _) ->
    excerpt(Text, none).

%% Without a tunnel, the proxy can respond by itself.
foreign(_, Head, #{proxy := {_, _}, tls := none} = Server) ->
    ["The response (", Head, ") from ", proxy(Server), " is not the function's. Check the proxy and the url."];
foreign(429, Head, _) ->
    ["The function's platform or a proxy limits the rate of requests (", Head, ")."];
foreign(Status, Head, _) when Status >= 500 ->
    ["The function's platform or a proxy reports an error (", Head, ")."];
foreign(Status, Head, _) when Status =:= 401; Status =:= 403 ->
    ["The function's platform or a proxy denies access (", Head, "). Check the url, and its access rules."];
foreign(Status, Head, _) when Status div 100 =:= 3 ->
    ["The response (", Head, ") is a redirect, which is not followed. Set the url to the function's own."];
foreign(_, Head, _) ->
    ["The response (", Head, ") is not from a rollcall function. Check the url."].

%% The beginning of a body, as one printable line. An error page may repeat the request's headers.
excerpt(Text, none) ->
    Beginning = binary:part(Text, 0, min(500, byte_size(Text))),
    string:trim([max(Char, $\s) || <<Char/utf8>> <= Beginning]);
excerpt(Text, Token) ->
    excerpt(binary:replace(Text, unicode:characters_to_binary(Token), <<"[token]">>, [global]), none).

%% Explains a call that got no response. The reason is from rollcall_http_socket.
-spec from_failure(term(), rollcall_http_socket:server()) -> rollcall_http:error().
from_failure(Reason, Server) ->
    {kind(Reason), <<"unreachable">>, ["Cannot reach ", unreachable(Reason, Server)]}.

unreachable({proxy_unreachable, Reason}, Server) ->
    io_lib:format("~ts (~0P). Check the proxy option, and that the proxy is running.", [proxy(Server), Reason, 8]);
unreachable(Reason, #{proxy := none}) ->
    ["the function ", cause(Reason)];
unreachable(Reason, Server) ->
    ["the function through ", proxy(Server), " ", cause(Reason)].

cause(timeout) ->
    "(timeout).";
cause(lookup_timeout) ->
    "(the name lookup timed out). Check this machine's DNS servers.";
%% OTP's native resolver also returns this if no DNS server responds.
cause(nxdomain) ->
    "(nxdomain). Check the host in the url, and this machine's DNS servers.";
cause({tls_alert, {Alert, _}}) ->
    io_lib:format(
        "(TLS alert ~s). Its certificate must be valid for the host in the url, and signed by a CA of this "
        "system or in cacertfile.",
        [Alert]
    );
cause({proxy_refused, Status}) ->
    io_lib:format("(HTTP ~b from the proxy). Check that the proxy allows CONNECT to the host in the url.", [Status]);
cause(Why) ->
    io_lib:format("(~0P). Check the url, and that the function is running.", [Why, 8]).

%% The host may have credentials by mistake.
proxy(#{proxy := {Host, Port}}) ->
    ["the proxy ", lists:last(string:split(Host, "@", trailing)), ":", integer_to_list(Port)].

kind({Step, Reason}) when Step =:= proxy_unreachable; Step =:= proxy_refused ->
    kind(Reason);
kind(Status) when Status =:= 408; Status =:= 429; Status div 100 =:= 5 ->
    outage;
kind(Reason) ->
    case lists:member(Reason, ?OUTAGES) of
        true -> outage;
        false -> error
    end.
