%% @private When the client does what: one deadline for each task, and the backoffs that set them.
%%
%% It reads no clock and starts no timer. Times are monotonic, and all values are in ms. A wait that can delay a
%% recovery belongs here or in rollcall_requests, where rollcall_recovery_tests holds it to the 15 s of that guarantee.
-module(rollcall_schedule).

-export([new/1, at/3, cancel/2, is_scheduled/2, next/1, take_due/2]).
-export([planned/2, planned_at/1, has_just_planned/2, changed/2, begin_redials/2, redialled/2, limit_redials/2]).
-export([response_timeout/0, hold_delay/0, refusal_delay/0, announcement_ttl/0]).
-export([restart_check_delay/0, restart_delay/2, jitter/1]).
-export_type([schedule/0, task/0]).

%% The maximum pause between consecutive plans.
-define(MAX_PAUSE, 5000).
%% The first pause between consecutive plans.
-define(PAUSE, 10).
%% The pause between plans while the node is joining.
-define(JOINING_PAUSE, 2000).
%% The first delay between redials. Without a plan it doubles up to a little less than the default `join_timeout', so
%% that a node that restarts meanwhile has its peers at the start.
-define(REDIAL, 500).
-define(MAX_REDIAL, 3000).
%% The backoff of a process that has crashed. It begins again once the process has run for ?STABLE.
-define(RESTART, 10).
-define(MAX_RESTART, 3000).
-define(STABLE, 10000).
%% The function responds from its cache within a second.
-define(RESPONSE, 5000).
%% The pause between two checks of a held join.
-define(HOLD, 3000).
%% A node logs each wrong cookie, so it gets at most one dial in this time, unless it has restarted.
-define(REFUSED, 5000).
%% The announcement of a join check expires after this time, because its node may have fallen silent.
-define(EXPIRY, 10000).

-type task() ::
    plan | recheck | members_changed | redial | pause_end | restart_check | resync | health | report | readiness.
-record(schedule, {
    deadlines = #{} :: #{task() => integer()},
    planned_at :: integer(),
    pause = ?PAUSE :: pos_integer(),
    redial_delay = ?REDIAL :: pos_integer(),
    max_redial_delay = ?MAX_REDIAL :: pos_integer()
}).
-opaque schedule() :: #schedule{}.

-spec new(Now :: integer()) -> schedule().
new(Now) ->
    #schedule{planned_at = Now - ?MAX_PAUSE}.

%% Schedules a task, unless it is already due earlier.
-spec at(task(), integer(), schedule()) -> schedule().
at(Task, At, #schedule{deadlines = Deadlines} = Schedule) ->
    Earliest = min(At, maps:get(Task, Deadlines, At)),
    Schedule#schedule{deadlines = Deadlines#{Task => Earliest}}.

-spec cancel([task()], schedule()) -> schedule().
cancel(Tasks, #schedule{deadlines = Deadlines} = Schedule) ->
    Schedule#schedule{deadlines = maps:without(Tasks, Deadlines)}.

-spec is_scheduled(task(), schedule()) -> boolean().
is_scheduled(Task, #schedule{deadlines = Deadlines}) ->
    is_map_key(Task, Deadlines).

%% The earliest deadline.
-spec next(schedule()) -> integer() | never.
next(#schedule{deadlines = Deadlines}) when map_size(Deadlines) =:= 0 -> never;
next(#schedule{deadlines = Deadlines}) -> lists:min(maps:values(Deadlines)).

-spec take_due(Now :: integer(), schedule()) -> {[task()], schedule()}.
take_due(Now, #schedule{deadlines = Deadlines} = Schedule) ->
    Due = [Task || {Task, At} <- maps:to_list(Deadlines), At =< Now],
    {Due, cancel(Due, Schedule)}.

%% Records that a plan was requested. It replaces the recheck of the last one, and covers each change so far.
-spec planned(Now :: integer(), schedule()) -> schedule().
planned(Now, Schedule) ->
    cancel([recheck, members_changed], Schedule#schedule{planned_at = Now}).

-spec planned_at(schedule()) -> integer().
planned_at(#schedule{planned_at = PlannedAt}) ->
    PlannedAt.

%% Whether a node that is busy joining should put off its next plan.
-spec has_just_planned(Now :: integer(), schedule()) -> boolean().
has_just_planned(Now, #schedule{planned_at = PlannedAt}) ->
    Now - PlannedAt < ?JOINING_PAUSE.

%% Plans after a change. The pause doubles while changes keep coming. Otherwise a large cluster that is forming, or two
%% instances of the function that see different members, would need a plan every few ms.
-spec changed(Now :: integer(), schedule()) -> schedule().
changed(Now, #schedule{planned_at = PlannedAt, pause = Pause, deadlines = Deadlines} = Schedule) ->
    case PlannedAt + Pause of
        Due when Due =< Now -> at(plan, Now, Schedule#schedule{pause = ?PAUSE});
        Due when map_get(plan, Deadlines) =< Due -> Schedule;
        Due -> at(plan, Due, Schedule#schedule{pause = min(2 * Pause, ?MAX_PAUSE)})
    end.

%% Schedules the first redial, unless the redials have begun.
-spec begin_redials(Now :: integer(), schedule()) -> schedule().
begin_redials(_, #schedule{deadlines = #{redial := _}} = Schedule) -> Schedule;
begin_redials(Now, Schedule) -> redial_in(?REDIAL, Now, Schedule).

-spec redialled(Now :: integer(), schedule()) -> schedule().
redialled(Now, #schedule{redial_delay = Delay} = Schedule) ->
    redial_in(2 * Delay, Now, Schedule).

%% Sets the longest delay between redials, which a plan may have.
-spec limit_redials(pos_integer() | default, schedule()) -> schedule().
limit_redials(default, Schedule) -> limit_redials(?MAX_REDIAL, Schedule);
limit_redials(Max, Schedule) -> Schedule#schedule{max_redial_delay = Max}.

redial_in(Wanted, Now, #schedule{max_redial_delay = Max} = Schedule) ->
    Delay = min(Wanted, Max),
    at(redial, Now + jitter(Delay), Schedule#schedule{redial_delay = Delay}).

-spec response_timeout() -> pos_integer().
response_timeout() ->
    ?RESPONSE.

-spec hold_delay() -> pos_integer().
hold_delay() ->
    ?HOLD.

-spec refusal_delay() -> pos_integer().
refusal_delay() ->
    ?REFUSED.

-spec announcement_ttl() -> pos_integer().
announcement_ttl() ->
    ?EXPIRY.

%% The pause between the checks whether a member that has left has restarted. It too should have its peers at the start.
-spec restart_check_delay() -> pos_integer().
restart_check_delay() ->
    jitter(?MAX_REDIAL).

%% The delay before a process is restarted, given the delay before its last start.
-spec restart_delay(Previous :: non_neg_integer(), Uptime :: integer()) -> pos_integer().
restart_delay(Previous, Uptime) when Previous =:= 0; Uptime >= ?STABLE -> ?RESTART;
restart_delay(Previous, _) -> min(2 * Previous, ?MAX_RESTART).

%% Adds up to 10%, so that the nodes of a cluster do not all call at once.
-spec jitter(non_neg_integer()) -> pos_integer().
jitter(Ms) ->
    Ms + rand:uniform(Ms div 10 + 1).
