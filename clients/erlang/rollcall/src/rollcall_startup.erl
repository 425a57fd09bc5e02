%% @private The node's way to `joined' and `ready', as a part of rollcall_client's state.
%%
%% It runs rollcall_start until the node has joined, tells it of each plan, and lets the application start. A result
%% with a delay asks the client for another plan after that time.
-module(rollcall_startup).

-export([new/1, watch/1, left/1, is_joined/1, is_busy/1, note_sync/2, is_unsynced/1, silent/1]).
-export([plan_requested/1, planned/4, plan_failed/4, registered/3, registration_failed/3]).
-export([check_join/3, check_ready/3]).
-export_type([startup/0]).
-include_lib("kernel/include/logger.hrl").

-type delay() :: non_neg_integer() | never.
-record(startup, {
    join_timeout :: pos_integer(),
    %% The pid is that of rollcall_start.
    phase = out :: out | {joining, pid()} | joined,
    %% Two nodes that start together could each get a plan without the other, unless they have registered before it.
    registration :: pending | after_plan | before_plan,
    %% The rollcall_start whose sync hangs, and the nodes that it waits for, if it knows them.
    unsynced = none :: pid() | none,
    silent = [] :: [node()],
    is_planning = false :: boolean(),
    readiness :: rollcall_readiness:readiness()
}).
-opaque startup() :: #startup{}.

-spec new(rollcall_root:config()) -> startup().
new(#{register := Register} = Config) ->
    Startup = #startup{
        join_timeout = rollcall_options:join_timeout(Config),
        registration = pending,
        readiness = rollcall_readiness:new(Config)
    },
    case Register of
        false -> Startup#startup{registration = before_plan};
        _ -> Startup
    end.

%% Begins to watch for the join, after the client has started or the node has returned.
-spec watch(startup()) -> startup().
watch(#startup{phase = joined} = Startup) ->
    Startup;
watch(#startup{join_timeout = Timeout} = Startup) ->
    Startup#startup{phase = {joining, rollcall_start:start_link(Timeout)}}.

-spec left(startup()) -> startup().
left(#startup{phase = {joining, Pid}} = Startup) ->
    rollcall_job:stop(Pid),
    rollcall_root:end_start(left),
    Startup#startup{phase = out};
left(Startup) ->
    Startup#startup{phase = out}.

-spec is_joined(startup()) -> boolean().
is_joined(#startup{phase = Phase}) ->
    Phase =:= joined.

%% In a cold start or a merge, the members and connections change all the time. Plans for that would slow the join.
-spec is_busy(startup()) -> boolean().
is_busy(#startup{phase = out}) ->
    false;
is_busy(#startup{phase = Phase}) ->
    case rollcall_join:progress() of
        joining -> true;
        Outside -> Outside > 0 andalso Phase =/= joined
    end.

-spec note_sync({pid(), {sync, {hangs, Silent :: [node()]} | ended}}, startup()) -> startup().
note_sync({Pid, {sync, {hangs, Silent}}}, Startup) -> Startup#startup{unsynced = Pid, silent = Silent};
note_sync({_, {sync, ended}}, Startup) -> Startup#startup{unsynced = none}.

%% Whether `global:sync/0' hangs.
-spec is_unsynced(startup()) -> boolean().
is_unsynced(#startup{phase = Phase, unsynced = Pid}) ->
    Phase =:= {joining, Pid}.

-spec silent(startup()) -> [node()].
silent(#startup{silent = Silent} = Startup) ->
    [Node || is_unsynced(Startup), Node <- Silent].

%% The calls to the function

-spec plan_requested(startup()) -> startup().
plan_requested(#startup{registration = pending} = Startup) -> Startup#startup{is_planning = true};
plan_requested(Startup) -> Startup#startup{is_planning = true, registration = before_plan}.

-spec planned(Plan :: map(), Now :: integer(), rollcall_view:view(), startup()) -> {delay(), startup()}.
planned(Plan, Now, View, #startup{phase = {joining, _}, registration = Registration} = Startup) ->
    IsStarting = rollcall_root:is_starting(),
    case lists:member(<<"failed">>, rollcall_view:outcomes(View)) of
        %% Such a plan says itself when the next is due.
        true when is_map_key(rest, Plan), not IsStarting -> {never, plan_done(outage, Now, View, Startup)};
        true -> plan_failed(outage, Now, View, Startup);
        false when Registration =:= after_plan -> {replan_delay(View), plan_done(ok, Now, View, Startup)};
        false -> {never, plan_done(ok, Now, View, Startup)}
    end;
planned(_, Now, View, Startup) ->
    {never, plan_done(ok, Now, View, Startup)}.

-spec plan_failed(outage | error, Now :: integer(), rollcall_view:view(), startup()) -> {delay(), startup()}.
plan_failed(Kind, Now, View, Startup) ->
    {rollcall_requests:retry_delay(rollcall_root:is_starting()), plan_done(Kind, Now, View, Startup)}.

plan_done(Outcome, Now, View, #startup{phase = Phase, registration = Registration} = Startup) ->
    IsComplete = Outcome =:= ok andalso Registration =:= before_plan,
    case Phase of
        {joining, Pid} -> rollcall_start:planned(Pid, rollcall_view:listed(View), IsComplete);
        _ -> ok
    end,
    record(plan, Outcome, Now, Startup#startup{is_planning = false}).

-spec registered(Now :: integer(), rollcall_view:view(), startup()) -> {delay(), startup()}.
registered(Now, View, Before) ->
    case record(register, ok, Now, Before) of
        #startup{registration = pending, is_planning = true} = Startup ->
            {never, Startup#startup{registration = after_plan}};
        #startup{registration = pending} = Startup ->
            {replan_delay(View), Startup#startup{registration = after_plan}};
        Startup ->
            {never, Startup}
    end.

-spec registration_failed(outage | error, Now :: integer(), startup()) -> startup().
registration_failed(Kind, Now, Startup) ->
    record(register, Kind, Now, Startup).

replan_delay(View) ->
    rollcall_requests:after_registration(rollcall_view:listed(View)).

record(Call, Outcome, Now, #startup{readiness = Readiness} = Startup) ->
    Startup#startup{readiness = rollcall_readiness:record(Call, Outcome, Now, Readiness)}.

%% Verdicts

%% Handles a message of rollcall_start.
-spec check_join({pid(), Progress}, rollcall_view:view(), startup()) -> {joined, startup()} | unchanged when
    Progress :: {settled, [node()]} | {silent, [node(), ...], Peers :: [node()] | incomplete}.
check_join({Pid, {settled, Nodes}}, View, #startup{phase = {joining, Pid}} = Startup) ->
    conclude(rollcall_readiness:check_join(Nodes, View, Startup#startup.readiness), Startup);
check_join({Pid, {silent, [Node | _], Peers}}, View, #startup{phase = {joining, Pid}} = Startup) ->
    case Peers =/= incomplete andalso rollcall_readiness:check_join(Peers, View, Startup#startup.readiness) of
        joined -> rollcall_readiness:set_ready(true);
        _ -> ok
    end,
    conclude({unjoined, io_lib:format("global cannot sync while ~ts does not respond", [Node])}, Startup);
check_join(_, _, _) ->
    unchanged.

conclude(joined, #startup{phase = {joining, Pid}} = Startup) ->
    rollcall_job:stop(Pid),
    rollcall_readiness:set_ready(true),
    rollcall_root:end_start(joined),
    {joined, Startup#startup{phase = joined}};
conclude(Unjoined, _) ->
    rollcall_root:end_start(Unjoined),
    unchanged.

%% Makes the node ready if an outage has lasted long enough. Returns when to check again, and why the node stays
%% unready without a peer, if its user should know.
-spec check_ready(rollcall_view:world(), rollcall_view:view(), startup()) ->
    {delay(), rollcall_readiness:lone_cause() | none}.
check_ready(World, View, #startup{phase = {joining, _}, readiness = Readiness}) ->
    case not rollcall_readiness:is_ready() andalso rollcall_readiness:verdict(World, View, Readiness) of
        ready ->
            ?LOG_WARNING("rollcall: the function or a source is still down, so this node is ready without a join"),
            rollcall_readiness:set_ready(true),
            {never, none};
        {wait, Delay} ->
            {Delay, none};
        {alone, Cause} ->
            {never, Cause};
        _ ->
            {never, none}
    end;
check_ready(_, _, _) ->
    {never, none}.
