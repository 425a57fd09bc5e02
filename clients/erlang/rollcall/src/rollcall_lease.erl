%% @private The process that registers this node and renews its lease, with blocking calls.
%%
%% It needs nothing from the other processes, so the node stays listed while they restart. It keeps the lease's id in
%% rollcall_store, so peers do not take its own restart for that of the node. A node that is no longer listed keeps
%% registering: a lapsed lease may be the cause.
-module(rollcall_lease).
-behaviour(gen_server).

-export([start_link/1, result/0, last_call/0, revision/0, duplicate/0, pause/0, renew_early/0, deregister/1]).
-export([init/1, handle_call/3, handle_cast/2, handle_info/2]).

%% With a longer lease than the default, renewals would tell of a change too late.
-define(MAX_WATCHING_TTL, 30000).

-record(lease, {
    id :: string(),
    grant = none :: none | {Ttl :: pos_integer(), ExpiresAt :: integer()},
    result = none :: none | ok | rollcall_http:error(),
    sent_at = none :: none | integer(),
    revision = pending :: rollcall_watch:renewal(),
    duplicate = none :: none | {recent | lasting, PauseEndsAt :: integer()}
}).
-record(state, {config :: rollcall_root:config(), lease :: #lease{}, timer :: reference() | none}).

-spec start_link(rollcall_root:config()) -> gen_server:start_ret().
start_link(#{register := false}) ->
    ignore;
start_link(Config) ->
    gen_server:start_link({local, ?MODULE}, ?MODULE, Config, [{hibernate_after, 1000}]).

%% The result of the last registration or renewal.
-spec result() -> none | ok | rollcall_http:error().
result() ->
    element(2, last_call()).

%% The same with the time of its request, which tells two equal failures apart.
-spec last_call() -> {SentAt :: none | integer(), none | ok | rollcall_http:error()}.
last_call() ->
    case rollcall_store:get(lease, none) of
        none -> {none, none};
        #lease{sent_at = SentAt, result = Result} -> {SentAt, Result}
    end.

%% What the last renewal says about changes at the function.
-spec revision() -> rollcall_watch:renewal().
revision() ->
    case rollcall_store:get(lease, none) of
        none -> none;
        #lease{result = {_, _, _}} -> none;
        #lease{grant = {Ttl, _}} when Ttl > ?MAX_WATCHING_TTL -> none;
        #lease{revision = Revision} -> Revision
    end.

%% Whether another running node has this node's name. A deploy can explain a `recent' one.
-spec duplicate() -> none | recent | lasting.
duplicate() ->
    case rollcall_store:get(lease, none) of
        #lease{result = ok, duplicate = {Age, _}} -> Age;
        _ -> none
    end.

%% For how much longer that node is taken to have the peers, in ms. It ends by itself, also if the function is down.
-spec pause() -> non_neg_integer().
pause() ->
    case rollcall_store:get(lease, none) of
        #lease{duplicate = {_, EndsAt}} -> max(0, EndsAt - now_ms());
        _ -> 0
    end.

%% Sends the health report ahead of time, unless the last renewal has failed.
-spec renew_early() -> ok.
renew_early() ->
    gen_server:cast(?MODULE, renew_early).

%% Ends the lease. Stop this process first, or it registers again.
-spec deregister(rollcall_http:http()) -> ok.
deregister(Http) ->
    case rollcall_store:get(lease, none) of
        none -> ok;
        %% If this fails, the lease expires.
        #lease{id = Id} -> rollcall_http:call(Http, {deregister, Id})
    end,
    ok.

init(Config) ->
    Lease = rollcall_store:get(lease, #lease{id = new_id()}),
    rollcall_store:put(lease, Lease),
    gen_server:cast(self(), renew),
    {ok, #state{config = Config, lease = Lease, timer = none}}.

handle_call(_, _, State) ->
    {reply, {error, unknown_request}, State}.

handle_cast(renew, State) ->
    {noreply, renew(State)};
handle_cast(renew_early, #state{lease = #lease{result = ok}, timer = Timer} = State) when Timer =/= none ->
    erlang:cancel_timer(Timer),
    {noreply, renew(State)};
handle_cast(_, State) ->
    {noreply, State}.

handle_info({timeout, Timer, renew}, #state{timer = Timer} = State) ->
    {noreply, renew(State)};
handle_info(_, State) ->
    {noreply, State}.

renew(#state{config = #{http := Http, register := Options}, lease = Before} = State) ->
    Call = {register, Before#lease.id, Options, rollcall_client:take_health_report(), wants_revision(Before)},
    SentAt = now_ms(),
    {Delay, Lease} =
        case read(rollcall_http:call(Http, Call)) of
            {ok, Ttl, Revision, Age, Duplicate} ->
                RenewAt = SentAt + rollcall_requests:renewal_delay(Ttl, Age),
                Renewed = with_revision(Revision, Before#lease{duplicate = dated(Duplicate, SentAt)}),
                {max(0, RenewAt - now_ms()), Renewed#lease{result = ok, grant = {Ttl, SentAt + Ttl}}};
            %% Someone has deregistered this id. If a new one is refused too, the usual delay applies.
            {error, <<"left">>, _} when Before#lease.result =:= ok ->
                {0, #lease{id = new_id()}};
            {error, <<"left">>, _} = Error ->
                {retry_delay(Http, none), #lease{id = new_id(), result = Error}};
            Error ->
                {retry_delay(Http, Before#lease.grant), Before#lease{result = Error}}
        end,
    rollcall_store:put(lease, Lease#lease{sent_at = SentAt}),
    rollcall_client:notify(lease_changed),
    State#state{lease = Lease, timer = erlang:start_timer(Delay, self(), renew)}.

%% The revision may have to wait for a source, and the application is waiting for the first registration.
wants_revision(#lease{grant = Grant}) ->
    Grant =/= none.

dated(none, _) -> none;
dated(#{is_lasting := true, pause := Pause}, SentAt) -> {lasting, SentAt + Pause};
dated(#{pause := Pause}, SentAt) -> {recent, SentAt + Pause}.

with_revision(_, #lease{grant = none} = Lease) -> Lease;
with_revision(Revision, Lease) -> Lease#lease{revision = Revision}.

read({ok, Headers, Text}) ->
    case rollcall_text:lease(Text) of
        {ok, Ttl, Revision} -> {ok, Ttl, Revision, rollcall_http:age(Headers), rollcall_text:duplicate(Text)};
        error -> {error, no_lease, "The function's response to the registration has no lease duration."}
    end;
read(Error) ->
    Error.

retry_delay(Http, none) ->
    retry_delay(Http, {0, now_ms()});
retry_delay(Http, {Ttl, ExpiresAt}) ->
    Delay = rollcall_requests:retry_delay(rollcall_root:is_starting()),
    RetryAfter = rollcall_schedule:jitter(rollcall_http:retry_after(Http, register)),
    rollcall_requests:renewal_retry_delay(Delay, RetryAfter, {Ttl, ExpiresAt - now_ms()}).

%% Each start of a node needs an id of its own.
new_id() ->
    Seed = {node(), self(), make_ref(), os:system_time(), os:getpid()},
    binary_to_list(binary:encode_hex(erlang:md5(term_to_binary(Seed)))).

now_ms() ->
    erlang:monotonic_time(millisecond).
