%% @private Disconnects a guest that is in the way of a join.
%%
%% A guest is a visible node that no source has listed, that has no client or agent, and that does not run this node's
%% app, such as a shell on a laptop. If it and a new node cannot reach each other, `global' disconnects both from
%% everyone, and can deadlock when the new node returns. So the guest goes first. This is the only case in which
%% rollcall disconnects a node that was never listed.
-module(rollcall_guest).

-export([runs_this_app/2, is_unlisted/2, disconnect/2]).
-include_lib("kernel/include/logger.hrl").

-define(RESPONSE, 2000).

-type call() :: fun(({module(), atom(), list()}) -> {ok, term()} | {error, term()}).

%% Whether a node has this node's basename, or runs a release of the same name. In a migration, the old build has no
%% client and is not listed. On Fly.io, it has another basename too. `Call' calls a function on that node.
-spec runs_this_app(node(), call()) -> boolean().
runs_this_app(Node, Call) ->
    basename(Node) =:= basename(node()) orelse runs_this_release(Call).

basename(Node) ->
    hd(string:split(atom_to_list(Node), "@")).

%% A node that does not respond has not shown that it is a guest.
runs_this_release(Call) ->
    case release(fun({Module, Function, Arguments}) -> {ok, apply(Module, Function, Arguments)} end) of
        none -> false;
        Own -> lists:member(release(Call), [Own, unknown])
    end.

%% The boot script has the release's name. So has `start_clean', which Mix boots for `remote', `rpc' and `eval'.
release(Call) ->
    case rollcall_job:map(Call, [{init, script_id, []}, {init, get_argument, [boot]}]) of
        [{ok, {Name, _}}, {ok, {ok, [[Boot | _] | _]}}] when Name =/= "Erlang/OTP" ->
            case filename:basename(Boot) of
                "start_clean" -> none;
                _ -> {ok, Name}
            end;
        [{ok, _}, {ok, _}] ->
            none;
        _ ->
            unknown
    end.

%% Whether this node has a complete list without `Node', and none of these clients remembers it from an earlier one.
-spec is_unlisted(node(), Clients :: [rollcall_group:endpoint()]) -> boolean().
is_unlisted(Node, Clients) ->
    Ask = fun(Client) -> call(Client, {rollcall_client, listing, [Node]}) end,
    rollcall_client:listing(Node) =:= unlisted andalso not lists:member({ok, listed}, rollcall_job:map(Ask, Clients)).

%% Returns `false' if the guest has refused, as it does before OTP 25.1.
-spec disconnect(Guest :: rollcall_group:endpoint(), Unreachable :: node()) -> boolean().
disconnect({Node, _} = Guest, Unreachable) ->
    %% The connection ends before the reply.
    case call(Guest, {global, disconnect, []}) of
        {error, exception} ->
            false;
        _ ->
            ?LOG_WARNING(
                "rollcall: disconnected ~ts, which no source lists, because it and ~ts cannot reach each other, and "
                "global needs a full mesh. Start such a node as a hidden one: erl -hidden, or iex --hidden",
                [Node, Unreachable]
            ),
            true
    end.

call({Node, Group}, Call) ->
    rollcall_group:call(Group, Node, Call, ?RESPONSE).
