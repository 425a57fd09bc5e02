%% @private Calls the nodes of a group: a node with its peers. This node reaches another group through one of its
%% members, the contact, over a hidden connection under an alias (rollcall_handshake). `global' does not notice that.
-module(rollcall_group).

-export([own/0, open/2, is_full_mesh/0, members/1, has_own_name/1, call/4, relay/5]).
-export_type([group/0, endpoint/0]).

-type group() :: #{
    contact := node(),
    members := [node()],
    %% The process that has the hidden connection.
    channel := pid() | none,
    %% The function with which the contact calls its peers.
    relay := {module(), atom()},
    %% Whether the group is waiting to join a larger one.
    is_waiting => boolean()
}.
%% A node, and the group through which it is called.
-type endpoint() :: {node(), group()}.

%% The distribution's frame type and control messages.
-define(PASS_THROUGH, 112).
-define(PAYLOAD_MONITOR_P_EXIT, 28).
-define(SPAWN_REQUEST, 29).
%% How often and for how long to check that stale connections have closed, which takes one round trip.
-define(STALE_POLL, 20).
-define(STALE_WAIT, 1000).
-define(SETTINGS, [{application, get_all_env, [kernel]}, {persistent_term, get, [{net_kernel, publish_type}, normal]}]).

-spec own() -> group().
own() ->
    #{contact => node(), members => [node() | nodes()], channel => none, relay => {?MODULE, relay}}.

%% Opens the group of a node, until the caller is killed. With `unchecked', a dial cannot have its check.
%%
%% A node logs each wrong cookie. So if it has refused the alias before, pass the creation from that result: it is not
%% asked again until it has restarted.
-spec open(node(), integer() | none) ->
    {ok, group()} | not_needed | {unchecked, Reason :: string()} | {refused, integer()} | rollcall_handshake:failure().
open(Node, Refused) ->
    case rollcall_handshake:greet(Node, "call") of
        {ok, #{creation := Creation} = Greeting} ->
            case Creation =/= Refused andalso rollcall_handshake:authenticate(Greeting) of
                true -> describe(Node, start_channel(Greeting));
                false -> {refused, Creation};
                Failure -> Failure
            end;
        %% The peer may treat a real dial differently. If that fails too, it does no harm.
        {failed, {Step, _}} when Step =:= tls; Step =:= handshake ->
            {unchecked, "the handshake of the hidden connection failed"};
        {failed, refused} ->
            {unchecked, "the peer refuses the hidden connection"};
        Failure ->
            Failure
    end.

describe(Node, Channel) ->
    Calls = [{erlang, nodes, []}, {rollcall_join, is_waiting, []} | ?SETTINGS],
    case rollcall_job:map(fun(Call) -> call_contact(Channel, Call, 0) end, Calls) of
        [{ok, Peers}, Waiting, {ok, Environment}, {ok, PublishType}] ->
            Group = #{contact => Node, members => [Node | Peers], channel => Channel},
            case {is_full_mesh([Environment, PublishType]), Waiting} of
                {false, _} -> not_needed;
                {true, {ok, IsWaiting}} -> close_stale(Group#{relay => {?MODULE, relay}, is_waiting => IsWaiting});
                {true, {error, _}} -> close_stale(Group#{relay => {erpc, call}, is_waiting => false})
            end;
        %% For example, a JavaScript node.
        _ ->
            {unchecked, "calls over the hidden connection failed"}
    end.

%% A machine that was suspended still has the connections that its peers have given up. If it notices that only after
%% one peer has reconnected, its `global' reports the others as lost, and healthy nodes disconnect each other.
%%
%% The sign is that the two groups overlap. Both nodes then send a message to the shared members, whose hosts reset a
%% connection that they have closed. Groups also overlap while `global' joins them, and then its dial ends the wait.
close_stale(#{channel := Channel} = Group) ->
    Send = fun(Node) ->
        Arguments = [{?MODULE, Node}, ping, [noconnect, nosuspend]],
        apply(erlang, send, Arguments),
        call_contact(Channel, {erlang, send, Arguments}, 0)
    end,
    rollcall_job:map(Send, shared(Group)),
    {ok, await_apart(Group, erlang:monotonic_time(millisecond) + ?STALE_WAIT)}.

await_apart(Group, Deadline) ->
    IsWaiting = shared(Group) =/= [] andalso erlang:monotonic_time(millisecond) < Deadline,
    [timer:sleep(?STALE_POLL) || IsWaiting],
    case IsWaiting andalso members(Group) of
        {ok, Members} -> await_apart(Group#{members := Members}, Deadline);
        _ -> Group
    end.

shared(#{members := Members}) ->
    Own = nodes([this, visible]),
    [Node || Node <- Members, lists:member(Node, Own)].

%% Whether `global' connects this node to all peers of its peers, and disconnects nodes if that fails.
-spec is_full_mesh() -> boolean().
is_full_mesh() ->
    is_full_mesh([apply(Module, Function, Arguments) || {Module, Function, Arguments} <- ?SETTINGS]).

is_full_mesh([Environment, PublishType]) ->
    PublishType =/= hidden andalso
        proplists:get_value(connect_all, Environment, true) andalso
        proplists:get_value(prevent_overlapping_partitions, Environment, true) andalso
        proplists:get_value(global_groups, Environment, []) =:= [].

%% Whether this node has no peer, and another running node is in the group under its name. A dial would replace that
%% node's connections, and `global' would then disconnect healthy members from each other.
-spec has_own_name(group()) -> boolean().
has_own_name(#{members := Members} = Group) ->
    IsTaken = nodes() =:= [] andalso lists:member(node(), Members),
    %% A peer may have connected this node meanwhile. Two hosts can give the same creation, but hardly the same offset.
    case IsTaken andalso call(Group, node(), {erlang, time_offset, []}, ?STALE_WAIT) of
        {ok, Offset} -> Offset =/= erlang:time_offset();
        _ -> false
    end.

%% Reads the members again.
-spec members(group()) -> {ok, [node()]} | {error, term()}.
members(#{contact := Contact} = Group) ->
    case call(Group, Contact, {erlang, nodes, []}, net_kernel:connecttime()) of
        {ok, Peers} -> {ok, [Contact | Peers]};
        Error -> Error
    end.

%% Calls a member. The error is `down' if it does not respond, and `exception' if the function fails or is missing.
-spec call(group(), node(), {module(), atom(), list()}, timeout()) -> {ok, term()} | {error, down | exception}.
call(#{channel := none}, Node, {Module, Function, Arguments}, Timeout) ->
    try
        {ok, relay(Node, Module, Function, Arguments, Timeout)}
    catch
        error:{erpc, _} -> {error, down};
        _:_ -> {error, exception}
    end;
call(#{channel := Channel, relay := {RelayModule, Relay}}, Node, {Module, Function, Arguments}, Timeout) ->
    call_contact(Channel, {RelayModule, Relay, [Node, Module, Function, Arguments, Timeout]}, Timeout).

%% As `erpc:call/5', which would reconnect a node that has left. Clients on other nodes call this.
-spec relay(node(), module(), atom(), list(), timeout()) -> term().
relay(Node, Module, Function, Arguments, Timeout) ->
    case lists:member(Node, nodes([this, visible])) of
        true -> erpc:call(Node, Module, Function, Arguments, Timeout);
        false -> error({erpc, noconnection})
    end.

%% The hidden connection

%% `Duration' is how long the function itself may take.
call_contact(Channel, Call, Duration) ->
    Ref = monitor(process, Channel, [{alias, reply_demonitor}]),
    Channel ! {call, Ref, Call},
    receive
        {Ref, {_, return, Value}} -> {ok, Value};
        {Ref, {_, error, {erpc, _}, _}} -> {error, down};
        {Ref, _} -> {error, exception};
        {'DOWN', Ref, _, _, _} -> {error, down}
    after Duration + net_kernel:connecttime() ->
        demonitor(Ref, [flush]),
        {error, down}
    end.

start_channel(#{socket := {Transport, Socket}} = Greeting) ->
    Channel = spawn_link(fun() -> serve(Greeting, #{}, 1) end),
    Transport:controlling_process(Socket, Channel),
    Options = [{packet, 4}, {active, true}],
    case Transport of
        gen_tcp -> inet:setopts(Socket, Options);
        ssl -> ssl:setopts(Socket, Options)
    end,
    Channel.

%% Each call spawns a process whose exit reason is the result, as erpc does. A reply that came after the connection's
%% end would make the contact dial the alias.
serve(#{socket := {Transport, Socket}, alias := Alias} = Greeting, Callers, Number) ->
    receive
        {call, Caller, {Module, Function, Arguments}} ->
            {Pid, Id} = identifiers(Alias, Number),
            Control = {?SPAWN_REQUEST, Id, Pid, Pid, {erpc, execute_call, 4}, [monitor]},
            Payload = [Id, Module, Function, Arguments],
            Transport:send(Socket, [?PASS_THROUGH, term_to_binary(Control), term_to_binary(Payload)]),
            serve(Greeting, Callers#{Id => Caller}, Number + 1);
        {_, _, <<?PASS_THROUGH, Terms/binary>>} ->
            serve(Greeting, deliver(Terms, Callers), Number);
        {_, _, <<>> = Tick} ->
            Transport:send(Socket, Tick),
            serve(Greeting, Callers, Number);
        _Closed ->
            ok
    end.

deliver(Terms, Callers) ->
    case binary_to_term(Terms, [used]) of
        {{?PAYLOAD_MONITOR_P_EXIT, _, _, Id}, Used} when is_map_key(Id, Callers) ->
            {Caller, Others} = maps:take(Id, Callers),
            {_, Reason} = split_binary(Terms, Used),
            Caller ! {Caller, binary_to_term(Reason)},
            Others;
        _ ->
            Callers
    end.

%% A pid and a reference that belong to the alias: NEW_PID_EXT and NEWER_REFERENCE_EXT of the external term format.
identifiers(Alias, Number) ->
    Node = <<119, (byte_size(Alias)), Alias/binary>>,
    Creation = erlang:system_info(creation),
    Pid = binary_to_term(<<131, 88, Node/binary, 1:32, 0:32, Creation:32>>),
    Reference = binary_to_term(<<131, 90, 3:16, Node/binary, Creation:32, 0:32, Number:32, 0:32>>),
    {Pid, Reference}.
