%% @private HTTP/1.1 on one socket (RFC 9112), with TLS and a forward proxy.
%%
%% OTP's httpc is not used, because it repeats a request after a 503 with Retry-After and hides that response. Before
%% OTP 28.4 this cannot be turned off, and continues after the caller has gone.
%%
%% Failures are thrown as `{failed, Reason}'. A deadline is a monotonic time in ms.
-module(rollcall_http_socket).

-export([connect/3, request/4, is_idle/1, give/2, close/1]).
-export_type([server/0, socket/0, response/0]).

-type server() :: #{
    host := string(),
    port := inet:port_number(),
    tls := none | fun(() -> [ssl:tls_client_option()]),
    proxy := none | {string(), inet:port_number()}
}.
-opaque socket() :: {gen_tcp | ssl, term()}.
%% The names of a response's headers are in lower case.
-type headers() :: [{string(), string()}].
-type response() :: {Status :: integer(), headers(), Body :: binary()}.

%% The plan for 10,000 members has less than 4 MB.
-define(MAX_BYTES, 16 * 1024 * 1024).

-record(reader, {socket :: socket(), deadline :: integer(), buffer = <<>> :: binary(), received = 0 :: integer()}).

%% `Timeout' is for each step after the name lookup. rollcall_tcp explains `Rotation'.
-spec connect(server(), Rotation :: non_neg_integer(), pos_integer()) -> socket().
connect(#{proxy := none, host := Host, port := Port} = Server, Rotation, Timeout) ->
    Socket = require(rollcall_tcp:connect(Host, Port, Rotation, Timeout)),
    secure({gen_tcp, Socket}, Server, Timeout);
connect(#{proxy := {Host, Port}} = Server, Rotation, Timeout) ->
    case rollcall_tcp:connect(Host, Port, Rotation, Timeout) of
        {ok, Socket} -> tunnel({gen_tcp, Socket}, Server, Timeout);
        {error, Reason} -> throw({failed, {proxy_unreachable, Reason}})
    end.

tunnel(Socket, #{tls := none}, _) ->
    Socket;
tunnel(Socket, Server, Timeout) ->
    send(Socket, {"CONNECT", authority(Server), [{"host", authority(Server)}], <<>>}),
    case read_head(#reader{socket = Socket, deadline = erlang:monotonic_time(millisecond) + Timeout}) of
        {Status, _, _} when Status div 100 =:= 2 -> secure(Socket, Server, Timeout);
        {Status, _, _} -> throw({failed, {proxy_refused, Status}})
    end.

secure(Socket, #{tls := none}, _) ->
    Socket;
secure({gen_tcp, Socket}, #{tls := Options, host := Host}, Timeout) ->
    All = [binary, {active, false} | server_name(Host) ++ Options()],
    {ssl, require(ssl:connect(Socket, All, Timeout))}.

%% SNI takes neither an IP address nor a final dot. Without SNI, ssl does not compare the certificate with the host.
server_name(Host) ->
    case inet:parse_strict_address(Host) of
        {ok, Address} ->
            [{server_name_indication, disable}, {verify_fun, {fun verify/3, [{ip, Address}, {dns_id, Host}]}}];
        {error, _} ->
            [{server_name_indication, string:trim(Host, trailing, ".")}]
    end.

verify(_, {bad_cert, _} = Reason, _) ->
    {fail, Reason};
%% OTP refuses a critical subjectAltName that has only addresses. The last clause checks its content.
verify(_, {extension, {'Extension', {2, 5, 29, 17}, _, _}}, Names) ->
    {valid, Names};
verify(_, {extension, _}, Names) ->
    {unknown, Names};
verify(_, valid, Names) ->
    {valid, Names};
verify(Certificate, valid_peer, Names) ->
    case public_key:pkix_verify_hostname(Certificate, Names) of
        true -> {valid, Names};
        false -> {fail, {bad_cert, hostname_check_failed}}
    end.

%% Sends a request and reads its response. The reason is `closed' only if no byte of a response has arrived.
-spec request(socket(), server(), {string(), iodata(), headers(), binary()}, integer()) -> response().
request(Socket, Server, {Method, Path, Headers, Body}, Deadline) ->
    send(Socket, {Method, target(Server, Path), [{"host", host_header(Server)} | Headers], Body}),
    {Status, Received, Reader} = read_head(#reader{socket = Socket, deadline = Deadline}),
    {Status, Received, read_body(Status, maps:from_list(Received), Reader)}.

target(#{proxy := {_, _}, tls := none} = Server, Path) -> ["http://", host_header(Server), Path];
target(_, Path) -> Path.

host_header(#{host := Host, port := 80, tls := none}) -> bracketed(Host);
host_header(#{host := Host, port := 443, tls := Tls}) when Tls =/= none -> bracketed(Host);
host_header(Server) -> authority(Server).

authority(#{host := Host, port := Port}) ->
    bracketed(Host) ++ ":" ++ integer_to_list(Port).

bracketed(Host) ->
    case lists:member($:, Host) of
        true -> "[" ++ Host ++ "]";
        false -> Host
    end.

send({Transport, Socket}, {Method, Target, Headers, Body}) ->
    Length = [{"content-length", integer_to_list(byte_size(Body))} || Body =/= <<>>],
    %% A line break in a value would begin another header.
    Lines = [[Name, ": ", [Char || Char <- Value, Char >= $\s], "\r\n"] || {Name, Value} <- Headers ++ Length],
    Head = unicode:characters_to_binary([Method, " ", Target, " HTTP/1.1\r\n", Lines, "\r\n"]),
    case Transport:send(Socket, [Head, Body]) of
        ok -> ok;
        {error, _} -> throw({failed, closed})
    end.

read_head(Reader) ->
    case read(http, Reader) of
        {{http_response, _, Status, _}, Next} ->
            case read_headers(Next, []) of
                {_, Rest} when Status < 200 -> read_head(Rest);
                {Headers, Rest} -> {Status, Headers, Rest}
            end;
        _ ->
            throw({failed, not_http})
    end.

read_headers(Reader, Headers) ->
    case read(httph, Reader) of
        {{http_header, _, _, Name, Value}, Next} ->
            read_headers(Next, [{string:lowercase(Name), string:trim(Value)} | Headers]);
        {http_eoh, Next} ->
            {Headers, Next};
        _ ->
            throw({failed, not_http})
    end.

read_body(Status, _, _) when Status =:= 204; Status =:= 304 ->
    <<>>;
read_body(_, #{"transfer-encoding" := _}, Reader) ->
    read_chunks(Reader, <<>>);
read_body(_, #{"content-length" := Length}, Reader) ->
    {Body, _} = read_bytes(size_of(list_to_binary(Length), 10), Reader),
    Body;
read_body(_, _, Reader) ->
    read_until_closed(Reader).

read_chunks(Reader, Body) ->
    {Line, Next} = read(line, Reader),
    [Digits | _] = binary:split(Line, [<<";">>, <<" ">>, <<"\r">>]),
    case size_of(Digits, 16) of
        0 ->
            {_Trailers, _} = read_headers(Next, []),
            Body;
        Size ->
            {<<Chunk:Size/binary, _LineBreak/binary>>, Rest} = read_bytes(Size + 2, Next),
            read_chunks(Rest, <<Body/binary, Chunk/binary>>)
    end.

read_until_closed(Reader) ->
    try receive_more(Reader) of
        Next -> read_until_closed(Next)
    catch
        {failed, truncated} -> Reader#reader.buffer
    end.

size_of(Digits, Base) ->
    try binary_to_integer(Digits, Base) of
        Size when Size >= 0 -> Size;
        _ -> throw({failed, not_http})
    catch
        error:_ -> throw({failed, not_http})
    end.

read(Type, #reader{buffer = Buffer} = Reader) ->
    case erlang:decode_packet(Type, Buffer, [{packet_size, 65536}]) of
        {ok, Packet, Rest} -> {Packet, Reader#reader{buffer = Rest}};
        {more, _} -> read(Type, receive_more(Reader));
        {error, _} -> throw({failed, not_http})
    end.

read_bytes(Size, #reader{buffer = Buffer} = Reader) when byte_size(Buffer) < Size ->
    read_bytes(Size, receive_more(Reader));
read_bytes(Size, #reader{buffer = Buffer} = Reader) ->
    {Bytes, Rest} = split_binary(Buffer, Size),
    {Bytes, Reader#reader{buffer = Rest}}.

receive_more(#reader{received = Received}) when Received > ?MAX_BYTES ->
    throw({failed, response_too_large});
receive_more(#reader{socket = {Transport, Socket}, buffer = Buffer, received = Received} = Reader) ->
    case Transport:recv(Socket, 0, remaining(Reader#reader.deadline)) of
        {ok, Bytes} -> Reader#reader{buffer = <<Buffer/binary, Bytes/binary>>, received = Received + byte_size(Bytes)};
        {error, closed} when Received > 0 -> throw({failed, truncated});
        {error, Reason} -> throw({failed, Reason})
    end.

%% Whether the socket is still open, and the server has sent nothing since the last response.
-spec is_idle(socket()) -> boolean().
is_idle({Transport, Socket}) ->
    Transport:recv(Socket, 0, 0) =:= {error, timeout}.

%% Makes the socket outlive the caller. Any process may use it.
-spec give(socket(), pid()) -> ok | {error, term()}.
give({Transport, Socket}, Owner) ->
    Transport:controlling_process(Socket, Owner).

-spec close(socket()) -> ok | {error, term()}.
close({Transport, Socket}) ->
    Transport:close(Socket).

require({ok, Value}) -> Value;
require({error, Reason}) -> throw({failed, Reason}).

remaining(Deadline) ->
    max(0, Deadline - erlang:monotonic_time(millisecond)).
