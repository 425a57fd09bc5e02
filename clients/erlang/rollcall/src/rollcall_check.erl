%% @private Checks that this node's group can join another, and connects the two.
%%
%% One dial merges two groups, because `global' then dials every pair across them. If one of those dials fails, it
%% disconnects both ends from everyone, and at least one is a healthy member. So a join has four steps:
%%
%% 1. Announce the check to all nodes of both groups. They hold back their own dials for this join (rollcall_join).
%%    If a reply shows a half-open connection, close it and start again (rollcall_half_open).
%% 2. Probe each pair of running members. One direction is enough. If a pair fails in both, the join is held.
%%    Then probe the pairs with a guest. One that fails is disconnected (rollcall_guest).
%% 3. Announce the dials. The replies name the nodes whose own join got this far earlier, and those are probed too.
%% 4. Dial each pair in the direction that works, before `global' tries the other.
%%
%% Invariant: two running members get into one group only after a probe between them has passed. Of two simultaneous
%% joins, the later one learns of the earlier in step 3, so no lock is needed and a slow check delays no other.
%%
%% A node that does not respond in step 1 counts as dead and holds up nothing, even if it is only slow.
-module(rollcall_check).

-export([run/3]).

%% How long a running node may take to respond over an existing connection.
-define(RESPONSE, 2000).
%% How long a probe runs before the opposite direction is tried too.
-define(HEAD_START, 1000).
%% `global' sleeps for up to 750 ms in these retries. After them, the dials go ahead without its lock.
-define(LOCK_RETRIES, 2).
%% A guest's probe gets half of `join_timeout', within these limits. It takes up to a dozen round trips.
-define(MIN_GUEST_PROBE, 500).
-define(MAX_GUEST_PROBE, 2500).

-record(member, {
    node :: node(),
    group :: rollcall_group:group(),
    has_client = false :: boolean(),
    is_guest = false :: boolean()
}).

%% `Listed' has the names in the last plan. With `again', the groups have changed or another node makes this check.
-spec run(rollcall_group:group(), [binary()], JoinTimeout :: pos_integer()) ->
    dialled | again | {held, Pair :: [node()], binary()}.
run(#{contact := Contact, members := OtherNodes} = Other, Listed, JoinTimeout) ->
    #{members := OwnNodes} = Own = rollcall_group:own(),
    %% The groups overlap while `global' is still connecting them.
    Ours = [node() | (OwnNodes -- [node(), Contact]) -- OtherNodes],
    Theirs = [Contact | (OtherNodes -- [node(), Contact]) -- OwnNodes],
    Check = #{checker => node(), contact => Contact, sides => {Ours, Theirs}, phase => probing},
    Nodes = lists:sort([{Node, Own} || Node <- Ours] ++ [{Node, Other} || Node <- Theirs]),
    Replies = lists:append(rollcall_job:map(fun(Each) -> enlist(Each, Check, Listed) end, Nodes)),
    Members = [Member || {Member, _} <- Replies],
    Sides = lists:partition(fun(#member{group = Group}) -> Group =:= Own end, Members),
    %% Each node may see two checks in a different order, so the one with the lowest name decides which is the duplicate.
    OfClients = [Reply || {#member{has_client = true}, Reply} <- Replies],
    IsContested = has(is_duplicate, lists:sublist(OfClients, 1)) orelse has(has_conflict, OfClients),
    Result =
        case IsContested orelse rollcall_half_open:close(connections_across(Replies, Own, Other)) of
            true -> again;
            false -> conclude(probe_sides(Sides, JoinTimeout), Sides, Other, Check)
        end,
    announce(Members, finish(Result, Check)),
    Result.

finish({held, Pair, Message}, Check) -> Check#{phase := {held, Message}, pair => Pair};
finish(_, Check) -> Check#{phase := done}.

%% Returns the node with its reply if it is a running member, or a guest that `global' would dial.
enlist({Node, Group}, #{contact := Contact} = Check, Listed) ->
    Member = #member{node = Node, group = Group},
    case call(Member, {rollcall_join, announce, [Check]}, ?RESPONSE) of
        {ok, Reply} -> [{Member#member{has_client = true}, Reply}];
        {error, _} when Node =:= node(); Node =:= Contact -> [{Member, none}];
        {error, exception} -> enlist_without_client(Member, lists:member(atom_to_binary(Node), Listed));
        {error, down} -> []
    end.

enlist_without_client(#member{node = Node, group = Group} = Member, IsListed) ->
    case call(Member, {erlang, whereis, [rollcall_agent]}, ?RESPONSE) of
        {ok, Agent} when is_pid(Agent); IsListed -> [{Member, none}];
        {ok, _} -> [{Member#member{is_guest = is_guest(Member)}, none} || rollcall_global:takes_part(Group, Node)];
        {error, _} -> []
    end.

is_guest(#member{node = Node} = Member) ->
    not rollcall_guest:runs_this_app(Node, fun(Call) -> call(Member, Call, ?RESPONSE) end).

connections_across(Replies, Own, Other) ->
    Across = fun({#member{group = Group} = Member, Reply}) ->
        [#{members := Members} = Opposite] = [Own, Other] -- [Group],
        [{endpoint(Member), {Peer, Opposite}} || Peer <- peers_of(Member, Reply), lists:member(Peer, Members)]
    end,
    lists:append(rollcall_job:map(Across, Replies)).

peers_of(_, #{peers_outside := Peers}) ->
    Peers;
%% The node has no client.
peers_of(Member, _) ->
    [Peer || {ok, Peers} <- [call(Member, {erlang, nodes, []}, ?RESPONSE)], Peer <- Peers].

%% Returns the dials, or a pair that holds the join.
probe_sides({Ours, Theirs}, JoinTimeout) ->
    Pairs = [{A, B} || A <- Ours, B <- Theirs],
    {WithGuest, OfMembers} = lists:partition(fun({A, B}) -> A#member.is_guest orelse B#member.is_guest end, Pairs),
    case probe_pairs(fun(Pair) -> probe_pair(Pair, ?HEAD_START) end, OfMembers) of
        {Dials, []} ->
            Limit = min(max(JoinTimeout div 2, ?MIN_GUEST_PROBE), ?MAX_GUEST_PROBE),
            {GuestDials, Broken} = probe_pairs(fun(Pair) -> probe_within(Limit, Pair) end, WithGuest),
            Clients = [endpoint(Member) || #member{has_client = true} = Member <- Ours ++ Theirs],
            dismiss_guests(Broken, Dials ++ GuestDials, Clients);
        {_, [Pair | _]} ->
            {broken, Pair}
    end.

probe_pairs(Probe, Pairs) ->
    Results = rollcall_job:map(Probe, Pairs),
    Broken = [lists:sort([Forth, Back]) || {failed, Forth, Back} <- Results],
    {[Dial || {ok, Dial} <- Results], lists:sort(Broken)}.

probe_within(Limit, {A, B} = Pair) ->
    rollcall_job:within(Limit, fun() -> probe_pair(Pair, Limit div 4) end, {failed, {A, timeout}, {B, timeout}}).

%% A node that may be listed holds the join like a member.
dismiss_guests([], Dials, _) ->
    {ok, Dials};
dismiss_guests([[{A, _}, {B, _}] = Pair | Others], Dials, Clients) ->
    [#member{node = Node} = Guest | _] = [Member || #member{is_guest = true} = Member <- [A, B]],
    [#member{node = Unreachable}] = [A, B] -- [Guest],
    case rollcall_guest:is_unlisted(Node, Clients) andalso rollcall_guest:disconnect(endpoint(Guest), Unreachable) of
        true ->
            Broken = [Other || Other <- Others, not lists:keymember(Guest, 1, Other)],
            dismiss_guests(Broken, [Dial || {From, To} = Dial <- Dials, From =/= Guest, To =/= Node], Clients);
        false ->
            {broken, Pair}
    end.

conclude({broken, Pair}, _, _, _) ->
    hold(Pair);
conclude({ok, Dials}, {Ours, Theirs}, Other, Check) ->
    commit({without_guests(Ours), without_guests(Theirs)}, Dials, Other, Check).

%% The hidden connection has proved this pair.
probe_pair({A, #member{node = Contact, group = #{contact := Contact}}}, _) when A#member.node =:= node() ->
    {ok, {A, Contact}};
%% A client makes the better probe.
probe_pair({#member{has_client = false} = A, #member{has_client = true} = B}, HeadStart) ->
    probe_pair({B, A}, HeadStart);
probe_pair({A, B}, HeadStart) ->
    Forth = fun() -> probe({A, B#member.node}) end,
    Back = fun() -> probe({B, A#member.node}) end,
    rollcall_job:race(Forth, Back, HeadStart).

probe({#member{has_client = HasClient} = From, To} = Dial) ->
    Call = fun(Module, Function, Arguments) ->
        case call(From, {Module, Function, Arguments}, net_kernel:connecttime() + ?RESPONSE) of
            {ok, Value} -> Value;
            {error, _} -> throw({failed, no_result})
        end
    end,
    try
        case HasClient of
            true -> Call(rollcall_handshake, probe, [To]);
            false -> rollcall_handshake:probe_port(Call, To)
        end
    of
        ok -> {ok, Dial};
        {failed, Step} -> {From, Step}
    catch
        {failed, Step} -> {From, Step}
    end.

hold([{#member{node = A} = First, Forth}, {#member{node = B} = Second, Back}]) ->
    IsRunning = fun(Member) -> call(Member, {erlang, node, []}, ?RESPONSE) =/= {error, down} end,
    case rollcall_job:map(IsRunning, [First, Second]) of
        [true, true] ->
            Format =
                "~ts and ~ts cannot reach each other, so their groups stay apart: the first ~s, and the second ~s. "
                "Check the route and the firewall between them, or stop one of them.",
            {held, [A, B], unicode:characters_to_binary(io_lib:format(Format, [A, B, explain(Forth), explain(Back)]))};
        _ ->
            again
    end.

explain(resolution) -> "cannot resolve the other's host";
explain(epmd) -> "gets no port from the other's epmd";
explain({port, Port}) -> io_lib:format("cannot open port ~b", [Port]);
explain({tls, Port}) -> io_lib:format("fails the TLS handshake on port ~b", [Port]);
explain({{other_node, Name}, _}) -> ["reaches ", Name, " at the other's address"];
explain({_, Port}) -> io_lib:format("opens port ~b but gets no handshake", [Port]);
explain(_) -> "does not finish its probe".

commit({Ours, Theirs}, Dials, Other, #{sides := {OwnNodes, _}} = Check) ->
    Dialling = Check#{phase := dialling, sides := {names(Ours), names(Theirs)}},
    Replies = announce(Ours ++ Theirs, Dialling),
    Known = OwnNodes ++ maps:get(members, Other),
    %% A join that has ended since shows among the members, so those are read second.
    case {has(has_conflict, Replies), added(nodes(), Known), rollcall_group:members(Other)} of
        {false, [], {ok, Members}} ->
            Late = added([Node || #{arriving := Nodes} <- Replies, Node <- Nodes] ++ Members, Known),
            Results = rollcall_job:map(fun probe/1, [{From, To} || From <- Ours, To <- Late]),
            case [Failure || {#member{}, _} = Failure <- Results] of
                [] ->
                    dial_pairs(Dials, Other),
                    connect_late(Ours, Late, Known, Other),
                    dialled;
                _ ->
                    again
            end;
        _ ->
            again
    end.

%% 200 ms after the first connection, `global' dials the remaining pairs from both ends. If a firewall drops the dial of
%% the node with the higher name, that node refuses the opposite one as simultaneous, and both fail. A dial that the
%% other group has to make is the sign of such a firewall, and is relayed, so it can be late. This node then holds the
%% lock that `global' needs for the merge, until the dials have ended.
dial_pairs(Dials, Other) ->
    Lock = {global, self()},
    IsOneWay = lists:any(fun({#member{group = Group}, _}) -> Group =:= Other end, Dials),
    IsLocked = IsOneWay andalso global:set_lock(Lock, [node()], ?LOCK_RETRIES),
    rollcall_job:map(fun dial/1, Dials),
    [global:del_lock(Lock, [node()]) || IsLocked].

%% A simultaneous join may still fail, so its nodes are dialled only once they are members. If that join is the later
%% one, the probes were made from its side.
connect_late(Ours, Probed, Known, Other) ->
    Joined = [Node || {ok, Members} <- [rollcall_group:members(Other)], Node <- added(Members, Known)],
    Dial = fun({Member, Node}) ->
        case lists:member(Node, Probed) of
            true -> dial({Member, Node});
            false -> dial({#member{node = Node, group = Other}, Member#member.node})
        end
    end,
    rollcall_job:map(Dial, [{Member, Node} || Member <- Ours, Node <- Joined]).

dial({From, To}) ->
    call(From, {net_kernel, connect_node, [To]}, net_kernel:connecttime() + ?RESPONSE).

announce(Members, Check) ->
    Announce = fun(Member) -> call(Member, {rollcall_join, announce, [Check]}, ?RESPONSE) end,
    Replies = rollcall_job:map(Announce, [Member || #member{has_client = true} = Member <- Members]),
    [Reply || {ok, Reply} <- Replies].

has(Flag, Replies) ->
    lists:any(fun(Reply) -> maps:get(Flag, Reply) end, Replies).

added(Nodes, Known) ->
    lists:usort(Nodes) -- Known.

without_guests(Members) ->
    [Member || #member{is_guest = false} = Member <- Members].

endpoint(#member{node = Node, group = Group}) ->
    {Node, Group}.

names(Members) ->
    [Node || #member{node = Node} <- Members].

call(#member{node = Node, group = Group}, Call, Timeout) ->
    rollcall_group:call(Group, Node, Call, Timeout).
