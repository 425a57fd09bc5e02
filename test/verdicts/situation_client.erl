%% Drives the client's pure modules as rollcall_client does. It reads terms, and replies to each with a line of JSON.
-module(situation_client).
-export([main/0]).

main() ->
    loop(none).

loop(State) ->
    case io:read("") of
        {ok, Command} ->
            {Reply, Next} = handle(Command, State),
            io:put_chars([Reply, $\n]),
            loop(Next);
        eof ->
            halt()
    end.

handle({start, Self, Register}, _) ->
    World = #{self => Self, connected => [], visible => [], now => 0},
    Readiness = rollcall_readiness:new(#{register => Register, ready_alone_after => none}),
    {"{}", #{world => World, view => rollcall_view:new(World), readiness => Readiness, ready => false}};
%% Replies with the plan request.
handle({tick, Now, Peers}, #{world := #{connected := Before} = Last, view := View} = State) ->
    Connected = [Node || {Node, connected, _} <- Peers],
    World = Last#{connected := Connected, visible := Connected, now := Now},
    Joined = lists:foldl(fun(Node, Next) -> connect(Node, World, Next) end, View, Connected -- Before),
    Stopping = [Node || {Node, stopped, _} <- Peers, lists:member(Node, Before)],
    {Request, Asked} = rollcall_view:plan_request(World, lists:foldl(fun rollcall_view:stopping/2, Joined, Stopping)),
    {rollcall_text:plan_request(Request), State#{world := World, view := Asked, request => Request, peers => Peers}};
%% Dials every missing peer, and replies with the verdicts.
handle({plan, Text}, #{world := World, view := Before, request := Request, peers := Peers} = State) ->
    {ok, Plan} = rollcall_text:plan(Text),
    Planned = rollcall_view:planned(Request, Plan, World, Before),
    Dials = [
        lists:keyfind(binary_to_atom(Name), 1, Peers)
     || {Name, _} <- rollcall_view:to_redial(all, World, Planned)
    ],
    {Results, Dialled} = lists:mapfoldl(fun(Peer, Next) -> dial(Peer, World, Next) end, Planned, Dials),
    View = rollcall_view:confirm_formed(Dialled),
    #{ready := IsReady} = Judged = judge_ready(not lists:member(hanging, Results), State#{view := View}),
    Verdict = IsReady orelse rollcall_readiness:verdict(World, View, maps:get(readiness, Judged)),
    IsFine =
        not (is_tuple(Verdict) andalso element(1, Verdict) =:= alone) andalso
        rollcall_view:is_formed(View) andalso rollcall_view:missing(World, View) =:= [] andalso outcome(View) =:= ok,
    Body = rollcall_text:plan_request(Request#{report => rollcall_view:health_report(World, View)}),
    Format = "{\"ready\":~s,\"fine\":~s,\"warns\":~s,\"request\":~s}",
    {io_lib:format(Format, [IsReady, IsFine, lists:member(warning, Results), Body]), Judged}.

connect(Node, World, View) ->
    rollcall_view:announced({Node, stays, self()}, World, rollcall_view:connected(Node, View)).

dial({_, hanging, _}, _, View) ->
    {hanging, View};
dial({Node, PeerState, Code}, World, View) ->
    Reaches = #{refusing => running, stopped => stopped, closed => closed, replaced => stopped, silent => unknown},
    rollcall_view:dial_failed(Node, {failed, maps:get(PeerState, Reaches), Code, {error, Code, ""}}, World, View).

judge_ready(AreDialsOver, #{world := World, view := View, readiness := Before, ready := WasReady} = State) ->
    #{connected := Connected, now := Now} = World,
    Readiness = rollcall_readiness:record(plan, outcome(View), Now, Before),
    IsSettled = AreDialsOver andalso (Connected =/= [] orelse outcome(View) =:= ok),
    IsJoined = IsSettled andalso rollcall_readiness:check_join(Connected, View, Readiness) =:= joined,
    IsReady = WasReady orelse IsJoined orelse rollcall_readiness:verdict(World, View, Readiness) =:= ready,
    State#{readiness := Readiness, ready := IsReady}.

outcome(View) ->
    case rollcall_view:outcomes(View) of
        [<<"failed">>] -> outage;
        _ -> ok
    end.
