%% @doc Keeps this node connected to its cluster. It needs only a deployed rollcall discovery function.
%%
%% Add it to a supervisor of your application. README.md has the child specs for Erlang, Elixir and
%% Gleam, all options and all events.
-module(rollcall).

-export([child_spec/1, start_link/1, status/0, leave/0]).
-export_type([options/0, status/0]).

-type text() :: unicode:chardata() | atom().
-type unset() :: nil | ignore | undefined | none.
-type labels() :: #{text() => text() | number()} | [{text(), text() | number()}].
-type registration() :: #{ttl => pos_integer(), meta => labels()} | [{ttl, pos_integer()} | {meta, labels()}].
-type options() :: #{
    %% The URL of the function, for example "https://discovery.example.com".
    url := text(),
    %% The topology that this node belongs to.
    topology := text(),
    %% The token for the function. A fun keeps it out of supervisor reports, and is called again if it raises
    %% or the function refuses the token.
    token => text() | fun(() -> text()),
    %% Whether this node registers with the function, for a topology with a registry. `ttl' is the lease
    %% duration in ms. By default it does not.
    register => boolean() | registration(),
    %% How long `start_link/1' waits for the node to join, in ms. The default is 5000, and 0 does not wait.
    join_timeout => non_neg_integer(),
    %% Whether this node checks that all members can reach each other before it dials. The default is `true'.
    join_check => boolean(),
    %% After how long an outage of discovery makes a node without a peer ready, in ms. By default it never does.
    ready_alone_after => non_neg_integer(),
    %% A PEM file with the CA certificates that sign the function's certificate. The default is the
    %% system's CAs.
    cacertfile => text(),
    %% A proxy for the calls to the function, as in `httpc:set_options/1'.
    proxy => {{text(), inet:port_number()}, [text()]},
    %% Called for each event, in a process of its own. It has the signature of `telemetry:execute/3'.
    on_event => fun(([atom()], map(), map()) -> term())
}.
-type status() :: #{
    %% For readiness probes: the node has had every running member, it has a peer and discovery has been down for
    %% 30 s, the options are `ignore', or there is neither distribution nor a URL. Only `leave/0' clears it.
    ready := boolean(),
    %% The node has had its peers with `global' synced, or no other was running, and it has not left.
    joined := boolean(),
    %% Every source has responded, and enough members are connected.
    formed := boolean(),
    %% This node has left the cluster: the sources no longer list it, or `leave/0' was called.
    left := boolean(),
    %% The last outcome of each source of the function: complete, partial or failed.
    sources := #{binary() => binary()},
    %% The connections to peers that have ended, by OTP's `nodedown_reason', each with its last peer. Latest first.
    disconnects := [#{reason := atom(), count := pos_integer(), node := node()}],
    %% The current errors: `plan', `register', `wait' (long polling), or a peer that is not connected.
    troubles := #{plan | register | wait | node() => unicode:chardata()},
    %% The peers that are still connected although no source lists them, each with how to end that.
    remarks := #{node() => unicode:chardata()}
}.

%% @doc Returns the child spec for a supervisor. In Elixir, `{:rollcall, url: ..., topology: ...}' is a child.
-spec child_spec(options() | [{atom(), term()}] | unset()) -> supervisor:child_spec().
child_spec(Options) ->
    #{id => ?MODULE, start => {?MODULE, start_link, [Options]}}.

%% @doc Starts the client, and waits until the node has joined, for `join_timeout' at most. It never fails because of
%% the function. Returns `ignore' if there is no `url', so that the same code runs in development. A node that is not
%% distributed does not wait, and joins once it is. Options that can never work give `{error, {rollcall, Message}}'.
-spec start_link(options() | [{atom(), term()}] | unset()) -> {ok, pid()} | ignore | {error, term()}.
start_link(Options) ->
    rollcall_root:start_link(Options).

%% @doc Returns whether this node is in its cluster, and the current errors. It also works without a running client.
-spec status() -> status().
status() ->
    rollcall_client:status().

%% @doc Removes this node from the cluster until `start_link/1' is called again, unless something keeps reconnecting it.
%% Do not call it before a stop: the node needs its peers to hand over its state.
-spec leave() -> ok.
leave() ->
    rollcall_root:leave().
