%% @private Checks the options of the client, in the forms in which Erlang, Elixir and Gleam programs write them.
%%
%% An error stops the user's application, so only what can never work is one.
-module(rollcall_options).

-export([check/1, join_timeout/1]).

-define(JOIN_TIMEOUT, 5000).
-define(DEFAULTS, #{
    token => none,
    register => false,
    join_timeout => ?JOIN_TIMEOUT,
    join_check => true,
    ready_alone_after => none,
    cacertfile => none,
    proxy => none,
    on_event => none
}).
-define(IS_UNSET(Value), (Value =:= undefined orelse Value =:= nil orelse Value =:= none orelse Value =:= ignore)).
%% Text from a file may have a byte order mark and a line break, and pasted text a no-break space.
-define(BLANKS, [16#FEFF, 16#A0, $\s, $\t, $\r, $\n, "\r\n"]).

%% Returns the options with defaults filled in and all text as trimmed strings, or `none' without a url. The token
%% becomes a fun, which is not called here.
-spec check(term()) -> {ok, map()} | none | {error, unicode:chardata()}.
check(Unset) when ?IS_UNSET(Unset) ->
    none;
check(Options) ->
    try map(Options) of
        Map -> check_keys(maps:filter(fun is_set/2, Map))
    catch
        invalid -> {error, "The options must be a map or a keyword list."}
    end.

%% The time of which a join's own waits are shares. Without a wait, `joined' means the same as by default.
-spec join_timeout(Checked :: map()) -> pos_integer().
join_timeout(#{join_timeout := 0}) -> ?JOIN_TIMEOUT;
join_timeout(#{join_timeout := Timeout}) -> Timeout.

check_keys(Given) ->
    Known = [url, topology | lists:sort(maps:keys(?DEFAULTS))],
    case maps:keys(maps:without(Known, Given)) of
        [Unknown | _] ->
            Names = lists:join(", ", lists:map(fun atom_to_list/1, Known)),
            {error, ["Unknown option ", show(Unknown), ". The options are ", Names, "."]};
        [] when not is_map_key(url, Given) ->
            none;
        [] when not is_map_key(topology, Given) ->
            {error, "Missing option topology. Set it to the name of a topology in the function's config."};
        [] ->
            check_values(maps:to_list(maps:merge(?DEFAULTS, Given)), #{})
    end.

%% These are what programs get for an unset environment variable. `os:getenv/1' returns `false'.
is_set(Key, false) ->
    not lists:member(Key, [url, token, join_timeout, ready_alone_after, cacertfile, proxy, on_event, ttl]);
%% A topology may have this name.
is_set(topology, ignore) -> true;
is_set(_, Value) when is_atom(Value) -> not ?IS_UNSET(Value);
is_set(proxy, {{Host, _}, _}) -> is_set(proxy, Host);
is_set(_, Value) -> to_text(Value) =/= {ok, ""}.

check_values([], Checked) ->
    {ok, Checked};
check_values([{Key, Value} | Rest], Checked) ->
    try value(Key, Value) of
        Usable -> check_values(Rest, Checked#{Key => Usable})
    catch
        invalid ->
            {error, io_lib:format("Invalid option ~s~ts. It must be ~s.", [Key, shown(Key, Value), form(Key)])};
        {unknown, Inner} ->
            {error, ["Unknown key ", show(Inner), " in the register option. Its keys are ttl and meta."]}
    end.

%% Values. Each function throws `invalid' for one that it cannot read.

value(token, Fun) when is_function(Fun, 0) ->
    fun() -> token(Fun) end;
value(token, Value) ->
    Token = token(Value),
    fun() -> Token end;
value(_, none) ->
    none;
value(url, Value) ->
    url(text(Value));
value(Key, Value) when Key =:= join_timeout; Key =:= ready_alone_after ->
    integer(Value, 0, 1 bsl 32 - 1);
value(join_check, Value) ->
    boolean(Value);
value(register, Value) ->
    case to_text(Value) of
        {ok, _} -> boolean(Value);
        error -> registration(maps:filter(fun is_set/2, map(Value)))
    end;
value(proxy, {{Host, Port}, Exceptions}) ->
    {{text(Host), integer(Port, 1, 65535)}, hosts(Exceptions)};
value(on_event, Fun) when is_function(Fun, 3) ->
    Fun;
value(Key, Value) when Key =:= topology; Key =:= cacertfile ->
    text(Value);
value(_, _) ->
    throw(invalid).

token(Fun) when is_function(Fun, 0) ->
    token(Fun());
token(Value) ->
    case is_set(token, Value) of
        true -> text(Value);
        false -> none
    end.

url(Text) ->
    case uri_string:parse(Text) of
        #{userinfo := _} -> throw(invalid);
        #{query := _} -> throw(invalid);
        #{port := Port} when is_integer(Port), Port > 65535 -> throw(invalid);
        #{scheme := Scheme, host := [_ | _]} -> url(string:lowercase(Scheme), string:prefix(Text, Scheme));
        _ -> throw(invalid)
    end.

url(Scheme, Rest) when Scheme =:= "http"; Scheme =:= "https" -> Scheme ++ string:trim(Rest, trailing, "/");
url(_, _) -> throw(invalid).

%% A list of hosts, or a single one.
hosts([]) ->
    [];
hosts([First | Others]) when not is_integer(First) ->
    hosts(First) ++ hosts(Others);
hosts(Host) ->
    [string:lowercase(text(Host))] -- [""].

registration(Given) ->
    maps:map(fun registration/2, Given).

%% The function grants no shorter lease, so a smaller number was meant as seconds.
registration(ttl, Value) ->
    integer(Value, 1000, infinity);
registration(meta, Labels) ->
    maps:from_list([{label(Key), label(Value)} || {Key, Value} <- maps:to_list(map(Labels))]);
registration(Unknown, _) ->
    throw({unknown, Unknown}).

label(Number) when is_number(Number) -> text(io_lib:write(Number));
label(Value) -> text(Value).

map(Map) when is_map(Map) ->
    Map;
map(Pairs) ->
    try
        maps:from_list(Pairs)
    catch
        error:badarg -> throw(invalid)
    end.

boolean(Value) ->
    case text(Value) of
        "true" -> true;
        "false" -> false;
        _ -> throw(invalid)
    end.

integer(Value, Min, Max) when is_integer(Value), Value >= Min, Value =< Max ->
    Value;
integer(Value, Min, Max) ->
    case string:to_integer(text(Value)) of
        {Number, ""} -> integer(Number, Min, Max);
        _ -> throw(invalid)
    end.

text(Value) ->
    case to_text(Value) of
        {ok, Text} -> Text;
        error -> throw(invalid)
    end.

to_text(Value) when is_atom(Value) ->
    to_text(atom_to_list(Value));
to_text(Value) ->
    try unicode:characters_to_list(Value) of
        Text when is_list(Text) -> {ok, string:trim(Text, both, ?BLANKS)};
        _NotUtf8 -> error
    catch
        error:badarg -> error
    end.

%% Messages

form(url) -> "a URL like https://discovery.example.com, without credentials or a query";
form(token) -> "a string, or a function that returns one";
form(join_timeout) -> "an integer of milliseconds, or 0 not to wait";
form(ready_alone_after) -> "an integer of milliseconds";
form(join_check) -> "true or false";
form(register) -> "true, false or a map or keyword list with ttl (at least 1000 milliseconds) and meta (labels)";
form(proxy) -> "{{host, port}, hosts_without_proxy}, where each host is a string";
form(on_event) -> "a function with three arguments";
form(_) -> "a string".

shown(Key, Value) ->
    case may_hold_secret(Key, Value) of
        true -> " (not shown, as it may hold a secret)";
        false -> [": ", show(Value)]
    end.

may_hold_secret(token, _) ->
    true;
may_hold_secret(Key, Value) when Key =:= url; Key =:= proxy ->
    case to_text(Value) of
        %% Credentials, a query, or a token in the wrong variable.
        {ok, Text} -> re:run(Text, "[@?#=]|[A-Za-z0-9_+-]{40}|^[^.:]*$", [unicode]) =/= nomatch;
        error -> true
    end;
may_hold_secret(_, _) ->
    false.

show(Value) ->
    case not is_atom(Value) andalso to_text(Value) of
        {ok, Text} -> io_lib:write_string(string:slice(Text, 0, 200));
        _ -> io_lib:format("~0tP", [Value, 20])
    end.
