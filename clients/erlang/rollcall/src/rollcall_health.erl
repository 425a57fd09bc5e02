%% @private This node's report on its connections, from which the discovery function derives the cluster's health.
%%
%% The report travels with each lease renewal, or without a registration with each plan request, so at rest it costs no
%% request. A changed report may be sent ahead of time, at most every 5 s: see rollcall_requests. One with a missing
%% peer is repeated twice, because the function counts a fault only when reports show it for some seconds.
-module(rollcall_health).

-export([report/4, other_groups/2, new/1, sent/3, postponed/2, next_at/1, news/2]).
-export_type([health/0, report/0, news/0]).

-define(VERSION, "0.9.0").
-define(MAX_MISSING, 10).
-define(MAX_GROUPS, 10).
-define(INTERVAL, 5000).
-define(CONFIRM, 2 * ?INTERVAL).

-type report() :: #{
    version := string(),
    connected := non_neg_integer(),
    expected := non_neg_integer(),
    missing := [{binary(), {rollcall_mesh:cause(), IsUnexpected :: boolean()}}],
    disconnects => rollcall_disconnects:disconnects(),
    %% The system time in ms, by which the function recognizes a late report.
    sent_at => integer(),
    unsynced => boolean(),
    unsynced_with => [node()],
    silent => [node()],
    delisted => [node()],
    other_groups => [binary()],
    first_peer := binary() | none
}.
-type news() :: none | first | fault | change.
-record(health, {
    sent = none :: report() | none,
    %% When that report was first and last sent.
    since :: integer(),
    sent_at :: integer()
}).
-opaque health() :: #health{}.

-spec report(Expected :: [binary()], [node()], rollcall_absence:absences(), rollcall_disconnects:disconnects()) ->
    report().
report(Expected, Nodes, Absences, Disconnects) ->
    Absent = Expected -- [atom_to_binary(Node) || Node <- Nodes],
    Connected = Expected -- Absent,
    Explained = [{Name, rollcall_absence:explain(Name, Absences)} || Name <- lists:sort(Absent)],
    {Unexpected, Others} = lists:partition(fun({_, {_, IsUnexpected}}) -> IsUnexpected end, Explained),
    #{
        version => ?VERSION,
        connected => length(Connected),
        expected => length(Expected),
        missing => lists:sublist(Unexpected ++ Others, ?MAX_MISSING),
        disconnects => Disconnects,
        first_peer => if Connected =:= [] -> none; true -> lists:min(Connected) end
    }.

%% Those of the topology's other groups that a visible node belongs to: see core/health/merged-groups.ts. A remote
%% shell has the basename of none, so it does not change the report.
-spec other_groups(Groups :: [binary()], Visible :: [node()]) -> [binary()].
other_groups([], _) ->
    [];
other_groups(Groups, Visible) ->
    Basenames = lists:usort([hd(binary:split(atom_to_binary(Node), <<"@">>)) || Node <- Visible]),
    lists:sublist([Name || Name <- Basenames, lists:member(Name, Groups)], ?MAX_GROUPS).

%% Nothing has been sent, or the function may have lost it.
-spec new(Now :: integer()) -> health().
new(Now) ->
    #health{since = Now, sent_at = Now}.

-spec sent(report() | none, Now :: integer(), health()) -> health().
sent(Report, Now, #health{sent = Report} = Health) -> Health#health{sent_at = Now};
sent(Report, Now, _) -> #health{sent = Report, since = Now, sent_at = Now}.

%% Delays the next report, while a request for it is under way.
-spec postponed(Now :: integer(), health()) -> health().
postponed(Now, Health) ->
    Health#health{sent_at = Now}.

%% When another report may be sent.
-spec next_at(health()) -> integer().
next_at(#health{sent_at = SentAt}) ->
    SentAt + ?INTERVAL.

%% What a report would tell the function.
-spec news(report() | none, health()) -> news().
news(Report, #health{sent = Sent} = Health) ->
    case is_news(Report, Health) of
        false -> none;
        true when Sent =:= none -> first;
        true -> kind_of(Report)
    end.

kind_of(#{other_groups := [_ | _]}) ->
    fault;
kind_of(#{missing := Missing} = Report) ->
    case maps:get(unsynced, Report, false) orelse lists:any(fun is_fault/1, Missing) of
        true -> fault;
        false -> change
    end.

%% A node that does not run yet, or no longer does, is part of each deploy.
is_fault({_, {Cause, IsUnexpected}}) ->
    IsUnexpected orelse not lists:member(Cause, [none, not_registered]).

is_news(none, _) ->
    false;
is_news(#{missing := Missing} = Report, #health{sent = Report, since = Since, sent_at = SentAt}) ->
    (Missing =/= [] orelse maps:get(unsynced, Report, false)) andalso SentAt - Since < ?CONFIRM;
is_news(_, _) ->
    true.
