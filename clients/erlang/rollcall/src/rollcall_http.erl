%% @private Calls the discovery function over HTTP.
-module(rollcall_http).

-export([open/1, call/2]).

%% The function responds from its cache within a second.
-define(TIMEOUT, 5000).
%% Most proxies close a request without a response after a minute. The function waits for 30 s at most.
-define(WAIT, 25000).
%% A body above this size is compressed. The state of a thousand nodes has 100 kB.
-define(LARGE, 2000).

%% Starts what the calls need. Returns an error if this machine has no CA certificates.
open(#{url := Url, topology := Topology, token := Token, cacertfile := CaFile, proxy := Proxy}) ->
    IsSecure = lists:prefix("https:", Url),
    case IsSecure andalso authorities(CaFile) of
        {error, Message} ->
            {error, Message};
        _ ->
            {ok, _} = application:ensure_all_started(inets),
            [{ok, _} = application:ensure_all_started(ssl) || IsSecure],
            {ok, #{
                base => Url ++ "/v1/topologies/" ++ uri_string:quote(Topology),
                headers => [
                    {"host", host(Url)},
                    {"accept", "text/plain"},
                    {"user-agent", "rollcall-erlang"}
                    | [{"authorization", "Bearer " ++ Token} || Token =/= none]
                ],
                ca => case IsSecure of true -> CaFile; false -> no_tls end,
                options => [{ipfamily, inet6fb4} | [{Key, Proxy} || Key <- [proxy, https_proxy], Proxy =/= none]]
            }}
    end.

authorities(none) ->
    %% OTP raises an error where it finds no certificates.
    try
        {cacerts, public_key:cacerts_get()}
    catch
        error:_ ->
            {error,
                "This system has no CA certificates. Install the ca-certificates package, "
                "or set the cacertfile option."}
    end;
authorities(File) ->
    case file:read_file_info(File) of
        {ok, _} -> {cacertfile, File};
        {error, Why} -> {error, ["Cannot read cacertfile (", file:format_error(Why), "). Set it to the path of a PEM file."]}
    end.

%% The host as RFC 9110 wants it. httpc leaves out the brackets of an IPv6 address.
host(Url) ->
    #{host := Host} = Parts = uri_string:parse(Url),
    Shown =
        case lists:member($:, Host) of
            true -> "[" ++ string:trim(Host, both, "[]") ++ "]";
            false -> Host
        end,
    case Parts of
        #{port := Port} when is_integer(Port) -> Shown ++ ":" ++ integer_to_list(Port);
        _ -> Shown
    end.

%% Makes a call. The result is {ok, Headers, Text}, unchanged, or {error, Code, Message}.
call(Http, {plan, Request}) ->
    request(Http, post, "/plan", [], rollcall_text:plan_request(Request));
call(Http, {wait, Revision}) ->
    request(Http, get, "/members?wait=25s", [{"if-none-match", "W/\"" ++ Revision ++ "\""}], none);
call(Http, {register, Id, Register}) ->
    request(Http, put, member(), [], rollcall_text:registration(Id, Register));
call(Http, {deregister, Id}) ->
    request(Http, delete, [member(), "?id=", Id], [], none).

member() ->
    ["/members/", uri_string:quote(atom_to_list(node()))].

%% The token goes into a second header only once a proxy is known to replace the first: many access logs redact only Authorization.
request(#{base := Base, headers := Common} = Http, Method, Path, Headers, Body) ->
    Key = {?MODULE, authorization_replaced, Base},
    IsReplaced = persistent_term:get(Key, false),
    Second = [{"rollcall-token", Token} || {"authorization", "Bearer " ++ Token} <- Common],
    Response = request_with_retry(Http, Method, Path, [Header || IsReplaced, Header <- Second] ++ Headers, Body),
    case not IsReplaced andalso Second =/= [] andalso is_token_missing(Response) of
        true ->
            persistent_term:put(Key, true),
            request(Http, Method, Path, Headers, Body);
        false ->
            result(Response)
    end.

is_token_missing({ok, {{_, 401, _}, Headers, _}}) -> proplists:is_defined("rollcall-token", Headers);
is_token_missing(_) -> false.

request_with_retry(Http, Method, Path, Headers, Body) ->
    case request_once(Http, Method, Path, Headers, Body) of
        %% The server closed a connection that was idle. Every call is idempotent.
        {error, Why} when Why =:= socket_closed_remotely; Why =:= session_remotly_closed; Why =:= closed ->
            request_once(Http, Method, Path, Headers, Body);
        Response ->
            Response
    end.

request_once(#{base := Base, headers := Common, ca := Ca, options := Options}, Method, Path, Headers, Body) ->
    Url = lists:flatten([Base, Path]),
    %% httpc queues the calls of a profile, so the long poll has a profile of its own.
    {Profile, Timeout} =
        case Method of
            get -> {rollcall_wait, ?WAIT + ?TIMEOUT};
            _ -> {rollcall, ?TIMEOUT}
        end,
    start_profile(Profile, Options),
    Http = [{timeout, Timeout}, {connect_timeout, ?TIMEOUT}, {autoredirect, false}, {ssl, tls(Ca)}],
    httpc:request(Method, encoded(Url, Headers ++ Common, Body), Http, [{body_format, binary}], Profile).

%% The profiles are gone after a restart of inets.
start_profile(Profile, Options) ->
    case inets:start(httpc, [{profile, Profile}]) of
        {ok, _} -> ok = httpc:set_options(Options, Profile);
        {error, {already_started, _}} -> ok
    end.

%% Without options, httpc would load all CA certificates of the system even for http://.
tls(no_tls) ->
    [];
tls(CaFile) ->
    Match = public_key:pkix_verify_hostname_match_fun(https),
    [authorities(CaFile), {verify, verify_peer}, {log_level, none}, {customize_hostname_check, [{match_fun, Match}]}].

encoded(Url, Headers, none) ->
    {Url, Headers};
encoded(Url, Headers, Body) ->
    case iolist_to_binary(Body) of
        Large when byte_size(Large) > ?LARGE ->
            {Url, [{"content-encoding", "gzip"} | Headers], "application/json", zlib:gzip(Large)};
        Small ->
            {Url, Headers, "application/json", Small}
    end.

result({ok, {{_, 200, _}, Headers, Text}}) ->
    {ok, Headers, Text};
result({ok, {{_, 304, _}, Headers, _}}) ->
    {unchanged, Headers};
result({ok, {{_, Status, _}, Headers, Text}}) ->
    case {proplists:get_value("content-type", Headers), binary:split(Text, [<<" ">>, <<"\n">>], [global])} of
        %% The function's errors have the form `CODE [function] DETAIL'. The bracket tells them from a proxy's.
        {"text/plain" ++ _, [Code, <<"[", _/binary>> | _]} ->
            {error, Code, string:trim(string:slice(Text, 0, 500))};
        _ ->
            {error, <<"http_", (integer_to_binary(Status))/binary>>,
                io_lib:format("The response (HTTP ~b) is not from a rollcall function. Check the url.", [Status])}
    end;
result({error, Why}) ->
    {error, <<"unreachable">>, ["Cannot reach the function ", cause(Why)]}.

cause(timeout) ->
    "(timeout).";
cause({failed_connect, Attempts}) ->
    case lists:last(Attempts) of
        {_, _, {tls_alert, {Alert, _}}} ->
            io_lib:format(
                "(TLS alert ~s). Its certificate must be valid for the host in the url, and signed by a CA of this "
                "system or in cacertfile.",
                [Alert]
            );
        {_, _, nxdomain} ->
            "(nxdomain). Check the host in the url.";
        {_, _, Why} ->
            io_lib:format("(~0P). Check the url, and that the function is running.", [Why, 8])
    end;
cause(Why) ->
    io_lib:format("(~0P).", [Why, 8]).
