%% @private Opens a TCP connection to whichever address of a host responds first, as in RFC 8305 (Happy Eyeballs).
%%
%% `gen_tcp:connect/4' has one timeout for the name lookup and all addresses, so a silent name server or one dead
%% address uses it up every time.
-module(rollcall_tcp).

-export([connect/4]).

%% How long an attempt runs alone: RFC 8305, section 5.
-define(HEAD_START, 250).
%% A resolver waits 5 s for a silent name server, for each of up to three search domains and for the name itself.
-define(LOOKUP_TIMEOUT, 25000).

%% `Timeout' is for each address. An address can also accept connections and then fail, so a caller passes the next
%% `Rotation' after a failure, which changes their order.
-spec connect(string(), inet:port_number(), Rotation :: non_neg_integer(), timeout()) ->
    {ok, gen_tcp:socket()} | {error, atom()}.
connect(Host, Port, Rotation, Timeout) ->
    Owner = self(),
    Open = fun(Address) -> open(Address, Port, Timeout, Owner) end,
    OpenFamily = fun(Family) ->
        case look_up(Host, Family) of
            {ok, Addresses} -> first(Open, rotate(Rotation, Addresses));
            Error -> Error
        end
    end,
    case inet:parse_strict_address(Host) of
        {ok, Address} -> Open(Address);
        {error, _} -> first(OpenFamily, rotate(Rotation, [inet6, inet]))
    end.

%% The native resolver ignores the timeout of `inet:getaddrs/3'.
look_up(Host, Family) ->
    rollcall_job:within(?LOOKUP_TIMEOUT, fun() -> inet:getaddrs(Host, Family) end, {error, lookup_timeout}).

open(Address, Port, Timeout, Owner) ->
    case gen_tcp:connect(Address, Port, [binary, {active, false}, {nodelay, true}], Timeout) of
        {ok, Socket} ->
            gen_tcp:controlling_process(Socket, Owner),
            {ok, Socket};
        Error ->
            Error
    end.

first(_, []) ->
    {error, nxdomain};
first(Attempt, [Last]) ->
    Attempt(Last);
first(Attempt, [Next | Others]) ->
    case rollcall_job:race(fun() -> Attempt(Next) end, fun() -> first(Attempt, Others) end, ?HEAD_START) of
        {ok, _} = Success ->
            Success;
        {failed, {error, One}, {error, Other}} ->
            {_, Reason} = max({progress(One), One}, {progress(Other), Other}),
            {error, Reason}
    end.

%% The attempt that got furthest has the true cause. Many hosts have no IPv6 address, or no route for one.
progress(nxdomain) -> 0;
progress(lookup_timeout) -> 1;
progress(Reason) when Reason =:= enetunreach; Reason =:= eaddrnotavail; Reason =:= eafnosupport -> 2;
progress(_) -> 3.

rotate(Count, Items) ->
    {Front, Back} = lists:split(Count rem max(1, length(Items)), Items),
    Back ++ Front.
