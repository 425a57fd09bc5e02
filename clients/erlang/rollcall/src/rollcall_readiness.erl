%% @private Decides when a node that has not joined becomes `ready' all the same, and keeps the flag.
%%
%% Readiness should stop a bad rollout, but an outage of discovery must not take the application down. So a node with a
%% peer is ready after ?OUTAGE in which the function or a source is down, unless something points at the node itself.
%%
%% A node without a peer may be the one that is cut off, and a rollout would replace each member with such a node. So it
%% is ready only if a plan says that it may be alone, or if the user has set `ready_alone_after'.
-module(rollcall_readiness).

-export([new/1, record/4, check_join/3, verdict/3, is_ready/0, set_ready/1, set_standalone/1]).
-export_type([readiness/0, lone_cause/0]).

-define(OUTAGE, 30000).
%% A deploy of the function can fail the calls for this long, which is not worth a warning.
-define(BRIEF_OUTAGE, 5000).

%% A plan with a failed source is an `outage' too.
-type outcome() :: ok | outage | error.
%% Why no plan can say that this node may be alone.
-type lone_cause() :: outage | unregistered.
-record(readiness, {
    registers :: boolean(),
    alone_after :: non_neg_integer() | none,
    outcomes = #{} :: #{plan | register => outcome()},
    down_since = none :: integer() | none
}).
-opaque readiness() :: #readiness{}.

-spec new(Options :: map()) -> readiness().
new(#{register := Register, ready_alone_after := AloneAfter}) ->
    #readiness{registers = Register =/= false, alone_after = AloneAfter}.

%% Records the outcome of a call that a join needs.
-spec record(plan | register, outcome(), Now :: integer(), readiness()) -> readiness().
record(Call, Outcome, Now, #readiness{outcomes = Before, down_since = Since} = Readiness) ->
    Outcomes = Before#{Call => Outcome},
    DownSince =
        case lists:usort(maps:values(Outcomes)) -- [ok] of
            [outage] when Since =:= none -> Now;
            [outage] -> Since;
            _ -> none
        end,
    Readiness#readiness{outcomes = Outcomes, down_since = DownSince}.

%% Whether a node whose dials are over has joined with these peers.
-spec check_join([node()], rollcall_view:view(), readiness()) -> joined | {unjoined, iodata()}.
check_join(Peers, View, Readiness) ->
    case Peers =:= [] andalso is_unregistered(View, Readiness) of
        true -> {unjoined, "it has no peer, and does not register"};
        false -> rollcall_view:check_join(Peers, View)
    end.

%% Whether this node seems to be the first only by a registry that it is not in. If none registers, each seems so.
is_unregistered(View, #readiness{registers = Registers}) ->
    not Registers andalso rollcall_view:lacks_lease(View) andalso rollcall_view:check_join([], View) =:= joined.

%% With `{wait, Ms}', the verdict can change after that time without any event.
-spec verdict(rollcall_view:world(), rollcall_view:view(), readiness()) ->
    ready | unready | {alone, lone_cause()} | {wait, pos_integer()}.
verdict(#{visible := Visible} = World, View, #readiness{alone_after = AloneAfter} = Readiness) ->
    %% A hidden node that is not listed may be the readiness probe itself.
    HasPeer = Visible =/= [] orelse rollcall_view:has_peer(World, View),
    Ready =
        case rollcall_view:is_kept_out(World, View) of
            true -> unready;
            false -> ready
        end,
    case {HasPeer, is_unregistered(View, Readiness)} of
        {true, _} -> after_outage(?OUTAGE, Ready, World, Readiness);
        {false, true} -> {alone, unregistered};
        {false, false} when AloneAfter =:= none -> after_outage(?BRIEF_OUTAGE, {alone, outage}, World, Readiness);
        {false, false} -> after_outage(AloneAfter, Ready, World, Readiness)
    end.

after_outage(_, _, _, #readiness{down_since = none}) ->
    unready;
after_outage(Duration, _, #{now := Now}, #readiness{down_since = Since}) when Now < Since + Duration ->
    {wait, Since + Duration - Now};
after_outage(_, Verdict, _, _) ->
    Verdict.

%% The flag outlasts every process of the client. Replacing an atom in `persistent_term' causes no garbage collection.
-spec is_ready() -> boolean().
is_ready() ->
    persistent_term:get(?MODULE, false) =/= false.

-spec set_ready(boolean()) -> ok.
set_ready(IsReady) ->
    persistent_term:put(?MODULE, IsReady).

%% A node has no cluster to wait for if clustering is turned off, or it has neither distribution nor a URL. That ends
%% if it is started with other options.
-spec set_standalone(boolean()) -> ok.
set_standalone(true) -> persistent_term:put(?MODULE, standalone);
set_standalone(false) -> set_ready(persistent_term:get(?MODULE, false) =:= true).
