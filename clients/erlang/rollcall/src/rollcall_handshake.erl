%% @private The steps of a dial, made without connecting this node. They use its own epmd module, socket options and
%% certificates, but an alias in place of its name. A hidden connection under its own name would displace a visible one
%% that `global' or the peer dials meanwhile.
%%
%% A probe stops when the peer has sent its name, because an open port may be a proxy's. The peer logs nothing and
%% emits no `nodeup'. The protocol: https://www.erlang.org/doc/apps/erts/erl_dist_protocol.html
-module(rollcall_handshake).

-export([is_supported/1, is_alias/1, is_calling/1, probe/1, probe_port/2, reach/2, greet/2, authenticate/1]).
-export([find_port/1, family/0]).
-export_type([failure/0, step/0, greeting/0, reach/0]).

%% What a host says about its node. A silent host may be off, or a firewall may hide a running node. With `closed', the
%% host refuses the connection: no epmd or node listens, or a firewall rejects it.
-type reach() :: running | stopped | closed | unknown.
%% With `refused', the peer runs but does not accept the alias.
-type failure() :: {failed, step() | refused}.
%% Clients on other nodes read this, and expect a port in each tuple.
-type step() :: resolution | epmd | {port | tls | handshake | silence | {other_node, binary()}, inet:port_number()}.
-type greeting() :: #{
    socket := {gen_tcp | ssl, term()},
    port := inet:port_number(),
    alias := binary(),
    challenge := integer(),
    creation := integer()
}.

%% The hash rings of libring, Cachex and Swarm skip a name that begins with `remsh'.
-define(PREFIX, "remsh-rollcall-join-").
%% The flags of beam/handshake-message.ts. Without the atom cache and fragments, each message consists of plain terms.
-define(FLAGS, 16#2D075F0FBC).
%% A peer closes a handshake while it has another under the same name. Each alias costs the peer an atom.
-define(ALIASES, 3).
%% epmd's default port, and the tags of the query for a node's port.
-define(EPMD_PORT, 4369).
-define(PORT_PLEASE2_REQ, 122).
-define(PORT2_RESP, 119).

%% Whether these steps are those of a real dial. Allow lists and per-node cookies depend on the real name.
-spec is_supported(node()) -> boolean().
is_supported(Node) ->
    carrier() =/= unknown andalso
        net_kernel:allowed() =:= {ok, []} andalso
        erlang:get_cookie(Node) =:= erlang:get_cookie().

carrier() ->
    HasOptionFile = ets:whereis(ssl_dist_opts) =/= undefined andalso init:get_argument(ssl_dist_opt) =:= error,
    case init:get_argument(proto_dist) of
        error -> tcp;
        {ok, [["inet_tcp"]]} -> tcp;
        {ok, [["inet6_tcp"]]} -> tcp;
        {ok, [["inet_tls"]]} when HasOptionFile -> tls;
        {ok, [["inet6_tls"]]} when HasOptionFile -> tls;
        _ -> unknown
    end.

-spec is_alias(node()) -> boolean().
is_alias(Node) ->
    lists:prefix(?PREFIX, atom_to_list(Node)).

%% Whether a node has a hidden connection to this one, for the calls of its check.
-spec is_calling(node()) -> boolean().
is_calling(Node) ->
    Hidden = [atom_to_binary(Each) || Each <- nodes(hidden)],
    lists:member(atom_to_binary(Node), [Name || <<?PREFIX "call", _Number, $-, Name/binary>> <- Hidden]).

%% Checks that this node can reach another. A probe that cannot be made passes. Clients on other nodes call this.
-spec probe(node()) -> ok | failure().
probe(Node) ->
    IsNeeded = is_supported(Node) andalso not lists:member(Node, nodes(connected)),
    case IsNeeded andalso greet(Node, "probe") of
        {ok, #{socket := Socket}} -> close(Socket);
        {failed, Step} when Step =/= refused -> {failed, Step};
        _ -> ok
    end.

%% Makes a node without this module check that it can open the port of `Node'. `Call' runs a function on it.
-spec probe_port(fun((module(), atom(), list()) -> term()), node()) -> ok | failure().
probe_port(Call, Node) ->
    Deadline = deadline(),
    try open_port(Call, locate(Call, Node, Deadline), Deadline) of
        _ClosedWithItsProcess -> ok
    catch
        {failed, _} = Failure -> Failure
    end.

-spec find_port(node()) -> {ok, inet:port_number()} | failure().
find_port(Node) ->
    try locate(fun erlang:apply/3, Node, deadline()) of
        {_, Port} -> {ok, Port}
    catch
        {failed, _} = Failure -> Failure
    end.

%% Asks the host whether the node runs: its epmd, or without one the node's port.
-spec reach(node(), non_neg_integer()) -> reach().
reach(Node, Timeout) ->
    Ask = fun() ->
        try
            ask_host(Node)
        catch
            _:_ -> unknown
        end
    end,
    rollcall_job:within(Timeout, Ask, unknown).

%% `erl_epmd:port_please/2' has the same result for a missing name as for an unreachable host.
ask_host(Node) ->
    [Name, Host] = string:split(atom_to_list(Node), "@"),
    case net_kernel:epmd_module() =:= erl_epmd andalso erl_epmd:listen_port_please(Name, Host) of
        {ok, 0} -> ask_port({Host, epmd_port()}, fun(Socket) -> ask_epmd(Socket, list_to_binary(Name)) end);
        _ -> ask_port(locate(fun erlang:apply/3, Node, deadline()), fun(_) -> running end)
    end.

ask_port({Host, Port}, Ask) ->
    case gen_tcp:connect(Host, Port, [family(), binary, {active, false}]) of
        {ok, Socket} -> Ask(Socket);
        {error, econnrefused} -> closed;
        {error, _} -> unknown
    end.

ask_epmd(Socket, Name) ->
    gen_tcp:send(Socket, <<(byte_size(Name) + 1):16, ?PORT_PLEASE2_REQ, Name/binary>>),
    case gen_tcp:recv(Socket, 2) of
        {ok, <<?PORT2_RESP, 0>>} -> running;
        {ok, <<?PORT2_RESP, _>>} -> stopped;
        _ -> unknown
    end.

-spec family() -> inet | inet6.
family() ->
    case init:get_argument(proto_dist) of
        {ok, [["inet6" ++ _]]} -> inet6;
        _ -> inet
    end.

epmd_port() ->
    case init:get_argument(epmd_port) of
        {ok, [[Port | _] | _]} -> list_to_integer(Port);
        _ -> ?EPMD_PORT
    end.

%% Makes the handshake up to the peer's challenge. The socket belongs to the caller.
-spec greet(node(), string()) -> {ok, greeting()} | failure().
greet(Node, Purpose) ->
    Deadline = deadline(),
    Aliases = [[?PREFIX, Purpose, $0 + Number, $-, atom_to_binary(node())] || Number <- lists:seq(1, ?ALIASES)],
    try
        {ok, greet(Node, locate(fun erlang:apply/3, Node, Deadline), Aliases, Deadline)}
    catch
        {failed, _} = Failure -> Failure
    end.

greet(Node, {_, Port} = Address, [Alias | Others], Deadline) ->
    Socket = secure(open_port(fun erlang:apply/3, Address, Deadline), Node, Port, Deadline),
    try exchange_names(Socket, Node, iolist_to_binary(Alias), Deadline) of
        Greeting -> Greeting#{port => Port}
    catch
        {failed, Step} ->
            close(Socket),
            case Step of
                handshake when Others =/= [] -> greet(Node, Address, Others, Deadline);
                refused -> throw({failed, refused});
                _ -> throw({failed, {Step, Port}})
            end
    end.

locate(Call, Node, Deadline) ->
    [Name, Host] = string:split(atom_to_list(Node), "@"),
    Epmd = Call(net_kernel, epmd_module, []),
    Resolver =
        case Epmd =/= erl_epmd andalso Call(erlang, function_exported, [Epmd, address_please, 3]) of
            true -> Epmd;
            false -> erl_epmd
        end,
    %% These callbacks take no timeout. An exception in one makes a real dial fail too.
    Ask = fun(Module, Function, Arguments) ->
        Try = fun() ->
            try
                Call(Module, Function, Arguments)
            catch
                _:Reason -> {error, Reason}
            end
        end,
        rollcall_job:within(remaining(Deadline), Try, timeout)
    end,
    case Ask(Resolver, address_please, [Name, Host, family()]) of
        {ok, Ip, Port, _} ->
            {Ip, Port};
        {ok, Ip} ->
            case Ask(Epmd, port_please, [Name, Ip]) of
                {port, Port, _} -> {Ip, Port};
                _ -> throw({failed, epmd})
            end;
        _ ->
            throw({failed, resolution})
    end.

open_port(Call, {Ip, Port}, Deadline) ->
    Own = Call(application, get_env, [kernel, inet_dist_connect_options, []]),
    Options = Own ++ [binary, {active, false}, {nodelay, true}],
    case Call(gen_tcp, connect, [Ip, Port, Options, remaining(Deadline)]) of
        {ok, Socket} -> Socket;
        _ -> throw({failed, {port, Port}})
    end.

secure(Socket, Node, Port, Deadline) ->
    case carrier() of
        tcp ->
            inet:setopts(Socket, [{packet, 2}]),
            {gen_tcp, Socket};
        tls ->
            case ssl:connect(Socket, tls_options(Node), remaining(Deadline)) of
                {ok, Secure} -> {ssl, Secure};
                {error, timeout} -> throw({failed, {silence, Port}});
                {error, _} -> throw({failed, {tls, Port}})
            end
    end.

tls_options(Node) ->
    [_, Host] = string:split(atom_to_list(Node), "@"),
    Given = lists:append([Options || {client, Options} <- ets:lookup(ssl_dist_opts, client)]),
    Defaults = [{server_name_indication, Host}, {versions, ['tlsv1.2']}],
    Missing = [Default || {Key, _} = Default <- Defaults, not lists:keymember(Key, 1, Given)],
    [{erl_dist, true}, binary, {active, false}, {packet, 4} | Given ++ Missing].

exchange_names(_, _, Alias, _) when byte_size(Alias) > 255 ->
    throw({failed, refused});
exchange_names(Socket, Node, Alias, Deadline) ->
    send(Socket, <<$N, ?FLAGS:64, (erlang:system_info(creation)):32, (byte_size(Alias)):16, Alias/binary>>),
    case recv(Socket, Deadline) of
        <<"sok", _/binary>> -> ok;
        %% The peer has not noticed the end of an earlier connection under this alias.
        <<"salive">> -> send(Socket, <<"strue">>);
        <<"snot_allowed">> -> throw({failed, refused});
        _ -> throw({failed, handshake})
    end,
    Name = atom_to_binary(Node),
    case recv(Socket, Deadline) of
        <<$N, _Flags:64, Challenge:32, Creation:32, Size:16, Name:Size/binary, _/binary>> ->
            #{socket => Socket, alias => Alias, challenge => Challenge, creation => Creation};
        <<$N, _:128, Size:16, Other:Size/binary, _/binary>> ->
            throw({failed, other_node(Other)});
        _ ->
            throw({failed, handshake})
    end.

%% The name goes into the log, and its sender has not proved the cookie.
other_node(Name) ->
    case rollcall_text:is_name(Name) of
        true -> {other_node, Name};
        false -> handshake
    end.

%% Completes the handshake, which opens a hidden connection. Returns whether both sides have proved the same cookie.
-spec authenticate(greeting()) -> boolean() | failure().
authenticate(#{socket := Socket, port := Port, challenge := Theirs}) ->
    <<Own:32>> = crypto:strong_rand_bytes(4),
    send(Socket, <<$r, Own:32, (digest(Theirs))/binary>>),
    try
        recv(Socket, deadline()) =:= <<$a, (digest(Own))/binary>>
    catch
        {failed, silence} -> {failed, {silence, Port}};
        {failed, _} -> false
    end.

digest(Challenge) ->
    erlang:md5([atom_to_list(erlang:get_cookie()), integer_to_list(Challenge)]).

%% A failure shows at the next `recv'.
send({Transport, Socket}, Bytes) ->
    Transport:send(Socket, Bytes).

recv({Transport, Socket}, Deadline) ->
    case Transport:recv(Socket, 0, remaining(Deadline)) of
        {ok, Bytes} -> Bytes;
        {error, timeout} -> throw({failed, silence});
        {error, {tls_alert, _}} -> throw({failed, tls});
        {error, _} -> throw({failed, handshake})
    end.

close({Transport, Socket}) ->
    Transport:close(Socket),
    ok.

%% As long as a real dial may take (`net_setuptime'), so that a slow link is not taken for a broken one.
deadline() ->
    erlang:monotonic_time(millisecond) + net_kernel:connecttime().

remaining(Deadline) ->
    max(0, Deadline - erlang:monotonic_time(millisecond)).
