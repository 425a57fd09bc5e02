%% @private The peers of the last plan, and what follows from them while the function gives no new one.
-module(rollcall_peers).

-export([new/0, update/2, add/2, is_known/2, listed/1, to_redial/2, is_formed/2]).
-export_type([peers/0]).

-record(peers, {
    listed = [] :: [binary()],
    min_peers = none :: non_neg_integer() | none | unknown,
    reconnect = false :: boolean(),
    was_formed = false :: boolean()
}).
-opaque peers() :: #peers{}.
-type intents() :: rollcall_intents:intents().

-spec new() -> peers().
new() ->
    #peers{}.

-spec update(map(), peers()) -> peers().
update(#{peers := Listed, policy := {MinPeers, Reconnect}, formed := Formed}, _) ->
    #peers{listed = Listed, min_peers = MinPeers, reconnect = Reconnect, was_formed = Formed};
%% A function before 0.4.0 sends neither line, but its state has the name of each node that it has not forgotten. Its
%% policy may forbid redials, so there are none.
update(#{connect := Connect, state := State, formed := Formed}, #peers{listed = Before}) ->
    Strings = sets:from_list(binary:split(State, <<"\"">>, [global]), [{version, 2}]),
    Known = [Name || Name <- Before ++ names(nodes(connected)), sets:is_element(Name, Strings)],
    #peers{listed = lists:usort([Name || {Name, _} <- Connect] ++ Known), min_peers = unknown, was_formed = Formed}.

%% Adds a peer until the next plan.
-spec add(node(), peers()) -> peers().
add(Node, #peers{listed = Listed} = Peers) ->
    Peers#peers{listed = Listed ++ (names([Node]) -- Listed)}.

%% Whether the function has not forgotten a node. A member that has left is in its state, but not among the peers.
-spec is_known(node(), binary() | none) -> boolean().
is_known(_, none) ->
    false;
is_known(Node, State) ->
    binary:match(State, <<$", (atom_to_binary(Node))/binary, $">>) =/= nomatch.

-spec listed(peers()) -> [binary()].
listed(#peers{listed = Listed}) ->
    Listed.

-spec to_redial(peers(), intents()) -> [binary()].
to_redial(#peers{reconnect = false}, _) ->
    [];
to_redial(Peers, Intents) ->
    lists:filter(fun rollcall_text:is_name/1, staying(Peers, Intents) -- names(nodes(connected))).

%% A node with a client or an agent counts as a member too, because it may have joined since the last plan.
-spec is_formed(peers(), intents()) -> boolean().
is_formed(#peers{min_peers = MinPeers, was_formed = WasFormed} = Peers, Intents) ->
    Wanted = staying(Peers, Intents),
    IsMember = fun(Node) ->
        maps:get(Node, Intents, none) =:= stays orelse lists:member(atom_to_binary(Node), Wanted)
    end,
    Connected = length(lists:filter(IsMember, nodes(connected))),
    case MinPeers of
        none -> Connected > 0 orelse (WasFormed andalso Wanted =:= []);
        unknown -> WasFormed andalso (Connected > 0 orelse Wanted =:= []);
        _ -> Connected >= MinPeers
    end.

staying(#peers{listed = Listed}, Intents) ->
    Listed -- names([Node || {Node, _} <- rollcall_intents:leavers(Intents)]).

names(Nodes) ->
    [atom_to_binary(Node) || Node <- Nodes].
