%% @private This node's report on its connections, from which the discovery function derives the cluster's health.
%%
%% The report travels with each lease renewal, or without a registration with each plan request, so at rest it costs no
%% request. While it changes or has missing peers, that request is sent every 5 s: the function counts a fault only when
%% two reports show it.
-module(rollcall_health).

-export([report/4, sent/2, next_at/1, is_news/2]).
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
-record(health, {sent :: report() | none, sent_at :: integer()}).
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

-spec sent(report() | none, Now :: integer()) -> health().
sent(Report, Now) ->
    #health{sent = Report, sent_at = Now}.

%% When another report may be sent.
-spec next_at(health()) -> integer().
next_at(#health{sent_at = SentAt}) ->
    SentAt + ?INTERVAL.

%% Whether a report is worth a request of its own.
-spec is_news(report() | none, health()) -> boolean().
is_news(none, _) -> false;
is_news(#{missing := Missing} = Report, #health{sent = Sent}) -> Missing =/= [] orelse Report =/= Sent.
