%% @private Calls the discovery function. When to try again after a failure is the caller's decision.
%%
%% Each call runs in a process of its own. A table holds what the calls share: the token, the idle sockets, and the
%% delays that the server has asked for.
-module(rollcall_http).

-export([open/1, call/2, retry_after/2, revision/1, age/1]).
-export_type([http/0, result/0, error/0]).

-opaque http() :: #{
    server := rollcall_http_socket:server(),
    base := string(),
    table := ets:tid(),
    owner := pid(),
    read_token := fun(() -> string() | none)
}.
-type call() ::
    {plan, map()}
    | {wait, Revision :: string(), IsLong :: boolean()}
    | {register, Id :: string(), true | map(), rollcall_health:report() | none, WantsRevision :: boolean()}
    | {deregister, Id :: string()}.
-type result() :: {ok, Headers :: list(), binary()} | {unchanged, Headers :: list()} | error().
%% rollcall_http_error explains the two kinds.
-type error() :: {error | outage, Code :: atom() | binary(), unicode:chardata()}.

%% Most proxies close a request without a response after a minute. The function waits for 30 s at most.
-define(WAIT, 25000).
%% Longer than a long poll that is retried once, with a slow name lookup. Each step has a shorter limit.
-define(CALL_TIMEOUT, 100000).
%% The token fun may ask a secrets manager.
-define(TOKEN_TIMEOUT, 30000).
%% A body above this size is compressed. The state of a thousand nodes has 100 kB. A smaller body fits into TCP's first
%% window, and gzip would cost the function more CPU time than the plan.
-define(LARGE, 8000).
%% A day, as in the agent.
-define(MAX_RETRY_AFTER, 86400000).
-define(USER_AGENT, "rollcall-erlang/2").

%% Prepares the calls, for as long as the caller lives. Returns an error if this machine has no CA certificates.
-spec open(map()) -> {ok, http()} | {error, unicode:chardata()}.
open(#{url := "https:" ++ _, cacertfile := CaFile} = Options) ->
    case authorities(CaFile) of
        {error, Message} ->
            {error, Message};
        _ ->
            case application:ensure_all_started(ssl) of
                {ok, _} -> open(Options, fun() -> tls_options(CaFile) end, 443);
                {error, Why} -> {error, io_lib:format("Cannot start ssl (~0tP). Add it to the release.", [Why, 10])}
            end
    end;
open(Options) ->
    open(Options, none, 80).

open(#{url := Url, topology := Topology, token := ReadToken, proxy := Proxy}, Tls, DefaultPort) ->
    #{host := Host, path := Path} = Parts = uri_string:parse(Url),
    Port =
        case Parts of
            #{port := Given} when is_integer(Given) -> Given;
            _ -> DefaultPort
        end,
    Table = ets:new(?MODULE, [public]),
    ets:insert(Table, {rotation, 0}),
    {ok, #{
        server => #{host => Host, port => Port, tls => Tls, proxy => proxy_for(Host, Proxy)},
        base => Path ++ "/v1/topologies/" ++ uri_string:quote(Topology),
        table => Table,
        owner => self(),
        read_token => ReadToken
    }}.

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
        {ok, _} ->
            {cacertfile, File};
        {error, Why} ->
            {error, ["Cannot read cacertfile", shown(File), " (", file:format_error(Why), "). Set it to a PEM file."]}
    end.

%% The option may hold a file's contents by mistake, with a private key.
shown(File) ->
    case string:find(File, "-----") of
        nomatch -> [" ", string:slice(File, 0, 200)];
        _ -> ""
    end.

tls_options(CaFile) ->
    Match = public_key:pkix_verify_hostname_match_fun(https),
    [authorities(CaFile), {verify, verify_peer}, {log_level, none}, {customize_hostname_check, [{match_fun, Match}]}].

proxy_for(_, none) ->
    none;
proxy_for(Host, {Proxy, Exceptions}) ->
    case lists:any(fun(Exception) -> matches(Exception, string:lowercase(Host)) end, Exceptions) of
        true -> none;
        false -> Proxy
    end.

%% The patterns of `httpc:set_options/1': a domain, a host name, or the beginning of an IP address.
matches("*." ++ Domain, Host) ->
    lists:suffix(Domain, Host);
matches(Pattern, Host) ->
    case inet:parse_strict_address(Host) of
        {ok, _} -> lists:prefix(string:trim(Pattern, both, "[]"), Host);
        {error, _} -> Pattern =:= Host
    end.

-spec call(http(), call()) -> result().
call(Http, Call) ->
    case rollcall_job:isolate(?CALL_TIMEOUT, fun() -> perform(Http, Call) end) of
        {ok, Result} -> Result;
        {error, timeout} -> {outage, timeout, "The call to the function timed out."};
        {error, Cause} -> {error, crashed, ["The call to the function crashed (", Cause, ")."]}
    end.

perform(#{server := Server, table := Table} = Http, Call) ->
    Kind = element(1, Call),
    ets:delete(Table, {retry_at, Kind}),
    try send_compressed(Http, Kind, request(Call)) of
        {200, Headers, Text} ->
            {ok, Headers, Text};
        {304, Headers, _} when Kind =:= wait ->
            {unchanged, Headers};
        {Status, Headers, _} = Response ->
            [ets:insert(Table, {{retry_at, Kind}, now_ms() + requested_delay(Headers)}) || is_heeded(Kind, Status)],
            rollcall_http_error:from_response(Response, Server, ets:lookup_element(Table, token, 2))
    catch
        {failed, Reason} -> rollcall_http_error:from_failure(Reason, Server);
        {error, _, _} = Error -> Error
    end.

%% A platform may ask for minutes after an error that has already passed. So while the application waits for its peers,
%% the first refusal of each call is retried whatever its Retry-After.
is_heeded(Kind, Status) ->
    Status >= 400 andalso not (rollcall_root:is_starting() andalso rollcall_store:is_first({refused, Kind})).

%% How much longer the server wants no call of this kind, in ms.
-spec retry_after(http(), plan | register | wait) -> non_neg_integer().
retry_after(#{table := Table}, Kind) ->
    lists:max([0 | [At - now_ms() || {_, At} <- ets:lookup(Table, {retry_at, Kind})]]).

%% The revision in the headers of a list of members.
-spec revision(Headers :: list()) -> string() | none.
revision(Headers) ->
    case proplists:get_value("etag", Headers) of
        "W/" ++ Quoted -> string:trim(Quoted, both, "\"");
        _ -> none
    end.

%% How long ago the function queried its sources, in ms. It is 0 if the function does not say.
-spec age(Headers :: list()) -> non_neg_integer().
age(Headers) ->
    case string:to_integer(proplists:get_value("rollcall-age-ms", Headers, "")) of
        {Age, _} when is_integer(Age), Age > 0 -> Age;
        _ -> 0
    end.

request({plan, Request}) ->
    with_body("POST", "/plan", rollcall_text:plan_request(Request));
request({wait, Revision, IsLong}) ->
    {"GET", ["/members", ["?wait=25s" || IsLong]], [{"if-none-match", "W/\"" ++ Revision ++ "\""}], <<>>};
request({register, Id, Register, Report, WantsRevision}) ->
    Path = [member(), ["?revision=true" || WantsRevision]],
    with_body("PUT", Path, rollcall_text:registration(Id, Register, Report));
request({deregister, Id}) ->
    {"DELETE", [member(), "?id=", Id], [], <<>>}.

member() ->
    ["/members/", uri_string:quote(atom_to_list(node()))].

with_body(Method, Path, Json) ->
    {Method, Path, [{"content-type", "application/json"}], iolist_to_binary(Json)}.

send_compressed(#{table := Table} = Http, Kind, {Method, Path, _, Body} = Request) ->
    %% A Lambda function URL decodes application/json as text, which destroys gzip.
    Headers = [{"content-type", "application/octet-stream"}, {"content-encoding", "gzip"}],
    IsCompressed = byte_size(Body) > ?LARGE andalso not ets:member(Table, gzip_refused),
    case IsCompressed andalso send_authorized(Http, Kind, {Method, Path, Headers, zlib:gzip(Body)}) of
        false ->
            send_authorized(Http, Kind, Request);
        %% A firewall may accept only JSON.
        {415, _, _} ->
            ets:insert(Table, {gzip_refused}),
            send_authorized(Http, Kind, Request);
        Response ->
            Response
    end.

%% Authorization

%% Sends a refused request once more, if there are other credentials to send.
send_authorized(#{table := Table} = Http, Kind, Request) ->
    ets:member(Table, token) orelse read_token(Http, ""),
    Sent = credentials(Http),
    case send(Http, Kind, Request, Sent) of
        {Status, Headers, _} = Refusal when Status =:= 401; Status =:= 403 ->
            IsReplaced = Sent =/= [] andalso proplists:is_defined("rollcall-token", Headers),
            [ets:insert(Table, {authorization_replaced}) || IsReplaced],
            read_token(Http, io_lib:format("The function refused the token (HTTP ~b). ", [Status])),
            case credentials(Http) of
                Sent -> Refusal;
                Renewed -> send(Http, Kind, Request, Renewed)
            end;
        Response ->
            Response
    end.

%% The token goes into a second header only once a proxy is known to replace the first: many access logs redact only
%% Authorization.
credentials(#{table := Table}) ->
    case {ets:lookup_element(Table, token, 2), ets:member(Table, authorization_replaced)} of
        {none, _} -> [];
        {Token, false} -> [{"authorization", "Bearer " ++ Token}];
        {Token, true} -> [{"authorization", "Bearer " ++ Token}, {"rollcall-token", Token}]
    end.

read_token(#{table := Table, read_token := ReadToken}, Context) ->
    case rollcall_job:isolate(?TOKEN_TIMEOUT, ReadToken) of
        {ok, Token} ->
            ets:insert(Table, {token, Token});
        {error, Cause} ->
            Format = "~sThe token fun failed to return a string (~ts), and will be called again.",
            throw({error, <<"unauthenticated">>, io_lib:format(Format, [Context, Cause])})
    end.

%% Keep-alive

send(#{base := Base, table := Table} = Http, Kind, {Method, Path, Headers, Body}, Credentials) ->
    All = [{"accept", "text/plain"}, {"user-agent", ?USER_AGENT} | Credentials ++ Headers],
    Exchange = fun(Socket) -> exchange(Socket, Http, Kind, {Method, [Base, Path], All, Body}) end,
    case take_idle(Table, Kind) of
        none ->
            with_new_socket(Exchange, Http);
        Idle ->
            try
                Exchange(Idle)
            catch
                %% The server closed the idle connection as the request left. Every call is idempotent.
                {failed, closed} -> with_new_socket(Exchange, Http)
            end
    end.

%% After a failure, the next connection begins with another address.
with_new_socket(Exchange, #{server := Server, table := Table}) ->
    Rotation = ets:lookup_element(Table, rotation, 2),
    try
        Exchange(rollcall_http_socket:connect(Server, Rotation, rollcall_schedule:response_timeout()))
    catch
        {failed, _} = Failure ->
            ets:insert(Table, {rotation, Rotation + 1}),
            throw(Failure)
    end.

exchange(Socket, #{server := Server} = Http, Kind, Request) ->
    try rollcall_http_socket:request(Socket, Server, Request, now_ms() + timeout(Kind)) of
        {_, Headers, _} = Response ->
            keep_idle(Socket, Http, Kind, Headers) orelse rollcall_http_socket:close(Socket),
            Response
    catch
        {failed, _} = Failure ->
            rollcall_http_socket:close(Socket),
            throw(Failure)
    end.

timeout(wait) -> ?WAIT + rollcall_schedule:response_timeout();
timeout(_) -> rollcall_schedule:response_timeout().

%% An idle socket belongs to the table's owner, so it stays open if the call that has taken it is killed. Only one call
%% of each kind runs at a time, and the next one closes it.
take_idle(Table, Kind) ->
    [rollcall_http_socket:close(Socket) || {_, Socket} <- ets:take(Table, {taken, Kind})],
    case [{Socket, rollcall_http_socket:is_idle(Socket)} || {_, Socket} <- ets:take(Table, slot(Kind))] of
        [{Socket, true}] ->
            ets:insert(Table, {{taken, Kind}, Socket}),
            Socket;
        [{Socket, false}] ->
            rollcall_http_socket:close(Socket),
            none;
        [] ->
            none
    end.

keep_idle(Socket, #{table := Table, owner := Owner}, Kind, Headers) ->
    ets:delete(Table, {taken, Kind}),
    rollcall_http_socket:give(Socket, Owner),
    IsClosing = string:lowercase(proplists:get_value("connection", Headers, "")) =:= "close",
    not IsClosing andalso ets:insert_new(Table, {slot(Kind), Socket}).

slot(wait) -> long_poll_socket;
slot(_) -> socket.

%% Responses

%% Retry-After has seconds or a date: RFC 9110, section 10.2.3.
requested_delay(Headers) ->
    Value = proplists:get_value("retry-after", Headers, "0"),
    Seconds =
        case string:to_integer(Value) of
            {Number, _} when is_integer(Number) -> Number;
            _ -> seconds_until(Value)
        end,
    min(1000 * Seconds, ?MAX_RETRY_AFTER).

seconds_until(Date) ->
    try calendar:datetime_to_gregorian_seconds(httpd_util:convert_request_date(Date)) of
        Then -> Then - calendar:datetime_to_gregorian_seconds(calendar:universal_time())
    catch
        %% It is not a date, so the usual delay applies.
        error:_ -> 0
    end.

now_ms() ->
    erlang:monotonic_time(millisecond).
