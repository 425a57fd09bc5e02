%% @private Explains a failed dial by the step at which it failed. `net_kernel:connect_node/1' only returns `false'.
-module(rollcall_diagnosis).

-export([after_dial/2, explain/3, cookie_rejected/1, duplicate_name/0]).

%% With `dial', the node's port is known and no earlier step is known to fail.
-type step() :: rollcall_handshake:step() | {dial, inet:port_number()}.

-define(MAX_NAMES, 5).
-define(LOOKUP_TIMEOUT, 5000).
%% How long a host may take to say whether its node runs, and a node to say its name.
-define(RESPONSE_TIMEOUT, 2000).

%% Repeats the steps of a dial that has returned `false'.
-spec after_dial(node(), BeganAt :: integer()) -> rollcall_mesh:failure().
after_dial(Node, BeganAt) ->
    explain(Node, failed_step(Node, BeganAt), BeganAt).

failed_step(Node, BeganAt) ->
    case rollcall_job:isolate(?LOOKUP_TIMEOUT, fun() -> rollcall_handshake:find_port(Node) end) of
        {ok, {ok, Port}} ->
            case rollcall_job:isolate(time_limit(BeganAt), fun() -> rollcall_handshake:probe(Node) end) of
                {ok, {failed, Step}} -> Step;
                _PassedOrUnknown -> {dial, Port}
            end;
        {ok, {failed, Step}} ->
            Step;
        {error, _} ->
            epmd
    end.

%% Prolonging a dial that has timed out would delay the next one.
time_limit(BeganAt) ->
    Remaining = BeganAt + net_kernel:connecttime() - erlang:monotonic_time(millisecond),
    max(0, min(Remaining, ?RESPONSE_TIMEOUT)).

-spec explain(node(), step(), BeganAt :: integer()) -> rollcall_mesh:failure().
explain(Node, Step, BeganAt) ->
    Reach = reach(Node, Step, BeganAt),
    {Cause, Message} =
        case fits_name_kind(Node) of
            true -> describe(Node, Step, Reach);
            false -> {name_kind_mismatch, describe_name_kind(Node, net_kernel:longnames())}
        end,
    case {Reach, event_reason(Step)} of
        %% It has started since the dial.
        {running, not_registered} -> {failed, unknown, Cause, {error, not_registered, Message}};
        {_, Reason} -> {failed, Reach, Cause, {error, Reason, Message}}
    end.

reach(_, {{other_node, _}, _}, _) -> stopped;
reach(_, resolution, _) -> unknown;
reach(Node, _, BeganAt) -> rollcall_handshake:reach(Node, time_limit(BeganAt)).

%% Event handlers match these two values, so a more specific cause does not change them.
event_reason(Step) ->
    case is_atom(Step) andalso net_kernel:epmd_module() of
        erl_epmd -> not_registered;
        _ -> connect_failed
    end.

%% OTP's rule. It dials an IPv6 address with either kind of name.
fits_name_kind(Node) ->
    Host = host(Node),
    lists:member($:, Host) orelse net_kernel:longnames() =/= not lists:member($., Host).

describe_name_kind(Node, true) ->
    Format =
        "This node uses long names (-name), so it cannot dial ~ts, whose host has no dot (name_kind_mismatch). "
        "Start every node with -name, and an IP address or a fully qualified host.",
    io_lib:format(Format, [Node]);
describe_name_kind(Node, _) ->
    Format =
        "This node has a short name (-sname), so it cannot dial the long name ~ts (name_kind_mismatch). "
        "Start every node with -name, or RELEASE_DISTRIBUTION=name.",
    io_lib:format(Format, [Node]).

describe(Node, resolution, _) ->
    {dns_nxdomain, [describe_resolution(Node, rollcall_handshake:family()), custom_epmd_advice()]};
describe(Node, epmd, Reach) ->
    {epmd_cause(Reach, net_kernel:epmd_module()), describe_lookup(Node, Reach, net_kernel:epmd_module())};
describe(Node, {{other_node, Name}, _}, _) ->
    Cause =
        case is_long(Name) =:= is_long(Node) of
            true -> wrong_node;
            false -> name_kind_mismatch
        end,
    Format =
        "Dialled ~ts, but the node there calls itself ~ts (~s). "
        "Start each node under the name that its source lists, with its own address as the host.",
    {Cause, io_lib:format(Format, [Node, Name, Cause])};
describe(Node, {_, Port}, Reach) when Reach =:= stopped; Reach =:= closed ->
    {not_registered, no_connection(Node, "it is running, and that its port ~b is open", Port)};
describe(Node, {port, Port}, _) ->
    {port_unreachable, no_connection(Node, "its port ~b is open, and that it has the same -proto_dist", Port)};
describe(Node, {silence, Port}, _) ->
    {handshake_timeout, no_connection(Node, "it does not hang: its port ~b is open, but does not respond", Port)};
describe(Node, {tls, Port}, _) ->
    {tls_failed,
        no_connection(Node, "it uses TLS on port ~b, and that each side trusts the other's certificate", Port)};
describe(Node, {handshake, Port}, _) ->
    {handshake_closed, no_connection(Node, "a node with the same TLS settings listens on its port ~b", Port)};
describe(Node, {dial, Port}, _) ->
    Check = "both sides use the same cookie, that the node is running, and that its port ~b is open",
    {connect_failed, no_connection(Node, Check, Port)}.

describe_resolution(Node, inet) ->
    Format =
        "Cannot resolve the host of ~ts to an IPv4 address. Name each node after its IP address, or a host that its "
        "peers can resolve. For IPv6, start the nodes with -proto_dist inet6_tcp.",
    io_lib:format(Format, [Node]);
describe_resolution(Node, inet6) ->
    Format =
        "Cannot resolve the host of ~ts to an IPv6 address, which this node's -proto_dist needs. "
        "Name each node after its IPv6 address, or a host that its peers can resolve.",
    io_lib:format(Format, [Node]).

epmd_cause(Reach, _) when Reach =:= stopped; Reach =:= closed -> not_registered;
epmd_cause(running, erl_epmd) -> not_registered;
epmd_cause(unknown, erl_epmd) -> epmd_unreachable;
epmd_cause(_, _CustomModule) -> connect_failed.

describe_lookup(Node, Reach, erl_epmd) ->
    [Name, Host] = string:split(atom_to_list(Node), "@"),
    Advice =
        case Reach =:= stopped andalso rollcall_job:isolate(?RESPONSE_TIMEOUT, fun() -> registered_at(Host) end) of
            {ok, [_ | _] = Names} ->
                ["Check that it is running, and its name before the @ (registered: ", lists:join(", ", Names), ")."];
            _ ->
                "Check that it is running, and that this machine can reach its epmd."
        end,
    io_lib:format("Cannot find node ~s in epmd at ~s. ~s", [Name, Host, Advice]);
describe_lookup(Node, _, _) ->
    [io_lib:format("Cannot find the port of ~ts.", [Node]), custom_epmd_advice()].

%% The first names in a host's epmd. They go into the log, so only valid ones count.
registered_at(Host) ->
    Names = [
        Name
     || {ok, Ip} <- [inet:getaddr(Host, rollcall_handshake:family())],
        {ok, Entries} <- [erl_epmd:names(Ip)],
        {Name, _Port} <- Entries,
        rollcall_text:is_name(list_to_binary([Name, $@, Host]))
    ],
    lists:sublist(Names, ?MAX_NAMES).

no_connection(Node, Check, Port) ->
    [io_lib:format("Cannot connect to ~ts. Check that " ++ Check ++ ".", [Node, Port]), custom_epmd_advice()].

custom_epmd_advice() ->
    case net_kernel:epmd_module() of
        erl_epmd -> "";
        Module -> io_lib:format(" Check that ~s (-epmd_module) finds its address and port.", [Module])
    end.

host(Node) when is_atom(Node) -> host(atom_to_binary(Node));
host(Name) -> lists:last(string:split(binary_to_list(Name), "@")).

is_long(Name) ->
    lists:any(fun(Character) -> lists:member(Character, ".:") end, host(Name)).

%% The failure of a dial to a node that has just rejected this node's cookie.
-spec cookie_rejected(node()) -> rollcall_mesh:failure().
cookie_rejected(Node) ->
    Format = "~s rejects this node's cookie (cookie_rejected). Start all nodes with the same cookie.",
    {failed, running, cookie_rejected, {error, connect_failed, io_lib:format(Format, [Node])}}.

%% The failure of a dial that is not made, because it would displace another node with this node's name.
-spec duplicate_name() -> rollcall_mesh:failure().
duplicate_name() ->
    Format =
        "Another running node named ~ts is in the cluster, so this one stays out until that one stops (duplicate_name). "
        "Give each node its own name.",
    {failed, unknown, duplicate_name, {error, connect_failed, io_lib:format(Format, [node()])}}.
