%% @private This node's report on its connections, from which the discovery function derives the cluster's health.
%%
%% The report travels with each lease renewal, or without a registration with each plan request, so at rest it costs no
%% request. While it changes or has missing peers, that request is sent every 5 s: the function counts a fault only when
%% two reports show it.
-module(rollcall_health).

-export([new/0, report/3, sent/2, watch/1, check/2]).
-export_type([health/0, report/0]).

-define(VERSION, "0.5.0").
-define(MAX_MISSING, 10).
-define(INTERVAL, 5000).

-type report() :: #{
    version := string(),
    connected := non_neg_integer(),
    expected := non_neg_integer(),
    missing := [{binary(), {Cause :: atom(), IsUnexpected :: boolean()}}],
    disconnects => rollcall_disconnects:disconnects(),
    first_peer := binary() | none
}.
-record(health, {
    sent = none :: report() | none,
    sent_at :: integer(),
    %% Whether a `check_health' message is on its way.
    is_watching = false :: boolean()
}).
-opaque health() :: #health{}.

-spec new() -> health().
new() ->
    #health{sent_at = now_ms()}.

-spec report(Expected :: [binary()], rollcall_absence:absences(), rollcall_disconnects:disconnects()) -> report().
report(Expected, Absences, Disconnects) ->
    Absent = Expected -- [atom_to_binary(Node) || Node <- nodes(connected)],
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

-spec sent(report() | none, health()) -> health().
sent(Report, Health) ->
    Health#health{sent = Report, sent_at = now_ms()}.

%% Sends `check_health' to the caller as soon as another report may be sent.
-spec watch(health()) -> health().
watch(#health{is_watching = true} = Health) ->
    Health;
watch(#health{sent_at = SentAt} = Health) ->
    erlang:send_after(max(0, SentAt + ?INTERVAL - now_ms()), self(), check_health),
    Health#health{is_watching = true}.

%% Handles `check_health', given the current report.
-spec check(report() | none, health()) -> {due | not_due, health()}.
check(Report, #health{sent = Sent, sent_at = SentAt} = Health) ->
    Checked = Health#health{is_watching = false},
    case {is_news(Report, Sent), now_ms() - SentAt >= ?INTERVAL} of
        {false, _} -> {not_due, Checked};
        {true, false} -> {not_due, watch(Checked)};
        {true, true} -> {due, Checked}
    end.

is_news(none, _) -> false;
is_news(#{missing := Missing} = Report, Sent) -> Missing =/= [] orelse Report =/= Sent.

now_ms() ->
    erlang:monotonic_time(millisecond).
