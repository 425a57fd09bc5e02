%% @private Decides when a node that has not joined becomes `ready' all the same, and keeps the flag.
%%
%% Readiness should stop a bad rollout, but an outage of discovery must not take the application down. So a node is
%% ready after ?OUTAGE in which the function or a source is down, unless something points at the node itself.
-module(rollcall_readiness).

-export([new/0, record/4, verdict/3, is_ready/0, set_ready/1, set_standalone/1]).
-export_type([readiness/0]).

%% As long as the probe for a controller waits, in docs/guides/boot.md.
-define(OUTAGE, 30000).

%% A plan with a failed source is an `outage' too.
-type outcome() :: ok | outage | error.
-record(readiness, {
    outcomes = #{} :: #{plan | register => outcome()},
    down_since = none :: integer() | none
}).
-opaque readiness() :: #readiness{}.

-spec new() -> readiness().
new() ->
    #readiness{}.

%% Records the outcome of a call that a join needs.
-spec record(plan | register, outcome(), Now :: integer(), readiness()) -> readiness().
record(Call, Outcome, Now, #readiness{outcomes = Before, down_since = Since}) ->
    Outcomes = Before#{Call => Outcome},
    case lists:usort(maps:values(Outcomes)) -- [ok] of
        [outage] when Since =:= none -> #readiness{outcomes = Outcomes, down_since = Now};
        [outage] -> #readiness{outcomes = Outcomes, down_since = Since};
        _ -> #readiness{outcomes = Outcomes}
    end.

%% With `{wait, Ms}', the verdict can change after that time without any event.
-spec verdict(rollcall_view:world(), rollcall_view:view(), readiness()) -> ready | unready | {wait, pos_integer()}.
verdict(_, _, #readiness{down_since = none}) ->
    unready;
verdict(#{now := Now}, _, #readiness{down_since = Since}) when Now < Since + ?OUTAGE ->
    {wait, Since + ?OUTAGE - Now};
verdict(World, View, _) ->
    case rollcall_view:is_kept_out(World, View) of
        true -> unready;
        false -> ready
    end.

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
