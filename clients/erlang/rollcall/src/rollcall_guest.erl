%% @private Disconnects a guest that is in the way of a join.
%%
%% A guest is a visible node that no source has listed, and that has no client or agent, such as a shell on a laptop.
%% If it and a new node cannot reach each other, `global' disconnects both from everyone, and can deadlock when the new
%% node returns. So the guest goes first. This is the only case in which rollcall disconnects a node that was never
%% listed.
-module(rollcall_guest).

-export([is_unlisted/2, disconnect/2]).
-include_lib("kernel/include/logger.hrl").

-define(RESPONSE, 2000).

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
