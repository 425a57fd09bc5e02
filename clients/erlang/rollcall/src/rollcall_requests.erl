%% @private When this node calls the discovery function again. core/plan/next-request.ts is the function's side.
%%
%% All members see a node start, stop or crash in the same instant. So a *settled* node, which has joined, is formed
%% and still has a peer, does not call at once: it redials a lost peer by itself, and a new node dials it. It plans
%% after its next renewal, or without renewals after a random delay.
%%
%% It reads no clock and no connection, and all delays are in ms. rollcall_schedule keeps the resulting deadlines.
-module(rollcall_requests).

-export([after_change/2, after_plan/2, after_failed_plan/2, after_registration/1]).
-export([report_delay/2, renewal_delay/2, retry_delay/1, renewal_retry_delay/3]).
-export_type([change/0, situation/0, next/0]).

%% The delay after a failed call.
-define(RETRY, 5000).
%% The delay after a failed plan, while renewals fail in the same way.
-define(SHARED_FAULT, 60000).
%% The delay after a failed call while the application waits for the join.
-define(START_RETRY, 1000).
%% The delay of a plan that is not urgent, so that one plan covers several changes.
-define(BATCH, 200).
%% The delay of a member's plan after a node has connected, by which that node has synced `global'.
-define(SETTLE, 1000).
%% The calls that all members make for one event are spread over this time for each peer, up to a maximum.
-define(SPREAD, 100).
-define(MAX_SPREAD, 5000).
%% Renewals tell of a change within this time, which leaves a second of the 15 s for a recovery.
-define(NOTICE, 14000).
%% Only plans bring a new policy to a node whose renewals do not, and carry the report of one that has no lease.
-define(MAX_REST, 60000).
%% The default polling interval, for which one instance of the function can lag behind another.
-define(LAG, 5000).

%% A member has `connected' or announced an intent, or has `disconnected'. If the last plan was only waiting for that,
%% it has `drained'. One that had left has `restarted'. A `renewal' or a `long_poll' has shown that a plan is due.
-type change() :: connected | disconnected | drained | restarted | renewal | long_poll.
-type situation() :: #{
    mode := renewals | long_polls | plans,
    is_formed := boolean(),
    is_settled := boolean(),
    peers := non_neg_integer(),
    %% The policy's `reconnect'.
    reconnects := boolean(),
    %% Whether the last plan lacks the change for which it was requested.
    is_behind := boolean(),
    %% See rollcall_join:turn/0.
    turn := non_neg_integer(),
    has_lasting_fault => boolean()
}.
%% With `soon', only the pause between plans applies. `only_at_renewal' also cancels the recheck of the last plan. Any
%% other plan replaces a `recheck' or `members_changed'.
-type next() :: soon | at_renewal | only_at_renewal | {plan | recheck | members_changed, non_neg_integer() | never}.

%% Plans

-spec after_change(change(), situation()) -> next().
after_change(Change, _) when Change =:= renewal; Change =:= restarted ->
    soon;
%% With `reconnect: false', a plan must see each connection. Otherwise the next would dial a lost peer as a new one.
after_change(connected, #{is_settled := true, mode := renewals, reconnects := true}) ->
    at_renewal;
%% The plans of all members would slow the new node's start.
after_change(connected, #{is_settled := true} = Situation) ->
    {recheck, ?SETTLE + spread(Situation)};
after_change(connected, #{is_formed := true}) ->
    {recheck, jitter(?SETTLE)};
%% One plan covers several new connections, which avoids a backoff that would delay the next change of the members.
after_change(connected, _) ->
    {plan, ?BATCH};
after_change(drained, #{is_settled := true, mode := renewals, is_behind := false}) ->
    only_at_renewal;
after_change(_, #{is_settled := true, mode := renewals}) ->
    at_renewal;
after_change(_, #{is_settled := true} = Situation) ->
    {members_changed, spread(Situation)};
after_change(long_poll, #{turn := Turn}) ->
    {members_changed, Turn};
after_change(_, _) ->
    soon.

%% When the plan after this one is due. With `rest', the client repeats the failed dials by itself until then.
%%
%% A node that learns of changes only from plans rests beside a lasting fault. In a deploy it must see the old nodes
%% delisted, or it would warn of them.
-spec after_plan(Plan :: map(), situation()) -> {rest | recheck, Delay :: pos_integer()}.
after_plan(#{recheck := Recheck}, #{is_behind := true}) -> {recheck, jitter(min(Recheck, ?LAG))};
after_plan(#{rest := Rest}, #{mode := renewals}) -> {rest, jitter(Rest)};
after_plan(#{recheck := Recheck}, #{mode := plans, has_lasting_fault := false}) -> {recheck, jitter(Recheck)};
after_plan(#{rest := Rest}, _) -> {rest, jitter(min(Rest, ?MAX_REST))};
after_plan(#{recheck := Recheck}, _) -> {recheck, jitter(Recheck)}.

%% If the renewals fail in the same way, they show when the fault has ended.
-spec after_failed_plan(IsShared :: boolean(), RetryDelay :: non_neg_integer() | never) -> next().
after_failed_plan(true, _) -> {recheck, ?SHARED_FAULT};
after_failed_plan(false, RetryDelay) -> {plan, RetryDelay}.

%% The last plan may not list this node yet. Only a node that has nobody to dial is waiting for the next one.
-spec after_registration(Peers :: [binary()]) -> non_neg_integer().
after_registration([]) -> 0;
after_registration(_) -> ?BATCH.

%% Reports, renewals and retries

%% The delay of a request for the health report alone. With `never', the report waits for the next renewal.
-spec report_delay(rollcall_health:news(), situation()) -> non_neg_integer() | never.
report_delay(none, _) -> never;
report_delay(change, #{is_settled := true, mode := renewals}) -> never;
report_delay(_, Situation) -> spread(Situation).

%% The time between two renewals. `Age' is that of the function's cache, which has missed any change since. If it is
%% nearly the default polling interval, the renewal comes earlier.
%%
%% All nodes that saw this cache have the same deadline, and would gather just before it, so they step well back. The
%% function would skip the write of a renewal that comes within a quarter of the TTL.
-spec renewal_delay(Ttl :: pos_integer(), Age :: non_neg_integer()) -> pos_integer().
renewal_delay(Ttl, Age) ->
    Usual = jitter(Ttl div 3),
    Early = Ttl * 3 div 10,
    case ?NOTICE - Age of
        Deadline when Deadline >= Early, Deadline < Usual -> Early - up_to(Ttl div 25);
        _ -> Usual
    end.

%% The delay after a failed call.
-spec retry_delay(IsStarting :: boolean()) -> pos_integer().
retry_delay(true) -> jitter(?START_RETRY);
retry_delay(false) -> jitter(?RETRY).

%% The delay after a failed renewal. As in the agent, Retry-After is cut short while that can still save the lease:
%% without one, a healthy node is removed. The usual `Delay' is too long for a short lease.
-spec renewal_retry_delay(non_neg_integer(), non_neg_integer(), {Ttl :: integer(), Remaining :: integer()}) ->
    non_neg_integer().
renewal_retry_delay(Delay, RetryAfter, {Ttl, Remaining}) when Remaining > Ttl div 3 ->
    max(min(Delay, Ttl div 6), min(RetryAfter, Ttl div 3));
renewal_retry_delay(Delay, RetryAfter, {Ttl, Remaining}) when Remaining > 0 ->
    max(min(Delay, Ttl div 6), RetryAfter);
renewal_retry_delay(Delay, RetryAfter, _) ->
    max(Delay, RetryAfter).

spread(#{peers := Peers}) ->
    up_to(min(Peers * ?SPREAD, ?MAX_SPREAD)).

up_to(Ms) ->
    rand:uniform(Ms + 1) - 1.

jitter(Ms) ->
    rollcall_schedule:jitter(Ms).
