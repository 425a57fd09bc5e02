%% @private Checks the options of the client.
-module(rollcall_options).

-export([check/1, default_join_timeout/0]).

-define(JOIN_TIMEOUT, 5000).
-define(DEFAULTS, #{
    token => none, register => false, join_timeout => ?JOIN_TIMEOUT, cacertfile => none, proxy => none, on_event => none
}).

%% Returns the options with defaults filled in and all text converted to strings, or an error message.
%% Returns `none' without a url.
check(Options) when is_map(Options) ->
    Given = maps:filter(fun(_, Value) -> not is_unset(Value) end, Options),
    Unknown = maps:keys(maps:without([url, topology | maps:keys(?DEFAULTS)], Given)),
    case maps:merge(?DEFAULTS, Given) of
        _ when Unknown =/= [] ->
            Known = "url, topology, token, register, join_timeout, cacertfile, proxy and on_event",
            {error, format("Unknown option ~0p. The options are ~s.", [hd(Unknown), Known])};
        #{url := _, topology := _} = All ->
            check_values(maps:to_list(All), #{});
        #{topology := _} ->
            none;
        _ ->
            {error, "Missing option topology. Set it to the name of a topology in the function's config."}
    end;
check(Options) ->
    try maps:from_list(Options) of
        Map -> check(Map)
    catch
        error:_ -> {error, "The options must be a map or a list of {Key, Value}."}
    end.

-spec default_join_timeout() -> pos_integer().
default_join_timeout() ->
    ?JOIN_TIMEOUT.

%% These are what programs get for an unset environment variable, so they count as not given.
is_unset(Value) ->
    lists:member(Value, [undefined, nil, "", <<>>]).

check_values([], Checked) ->
    {ok, Checked};
check_values([{Key, Value} | Rest], Checked) ->
    case value(Key, Value) of
        {ok, Usable} -> check_values(Rest, Checked#{Key => Usable});
        Expected -> {error, format("Invalid option ~s. It must be ~s.", [Key, Expected])}
    end.

%% The result has the token, and a fun that reads it again.
value(token, Given) ->
    ReadAgain = fun() ->
        {ok, Token} = token(Given),
        Token
    end,
    case token(Given) of
        {ok, Token} -> {ok, {Token, ReadAgain}};
        error -> "a string, or a fun that returns one"
    end;
value(join_timeout, Ms) when is_integer(Ms), Ms >= 0, Ms < 1 bsl 32 ->
    {ok, Ms};
value(join_timeout, _) ->
    "an integer of milliseconds, or 0 not to wait";
value(_, none) ->
    {ok, none};
value(url, Value) ->
    case string(Value) of
        "http" ++ _ = Url ->
            case uri_string:parse(Url) of
                #{scheme := Scheme, host := [_ | _]} = Parts when
                    Scheme =:= "http" orelse Scheme =:= "https",
                    not is_map_key(userinfo, Parts),
                    not is_map_key(query, Parts)
                ->
                    {ok, string:trim(Url, trailing, "/")};
                _ ->
                    "a URL like https://discovery.example.com"
            end;
        _ ->
            "a URL like https://discovery.example.com"
    end;
value(register, Value) when is_boolean(Value) ->
    {ok, Value};
value(register, Value) ->
    Ttl = is_map(Value) andalso maps:get(ttl, Value, 1),
    Meta = is_map(Value) andalso maps:get(meta, Value, #{}),
    case is_integer(Ttl) andalso Ttl > 0 andalso is_map(Meta) andalso are_texts(maps:to_list(Meta)) of
        true -> {ok, Value};
        false -> "true, false or #{ttl => Ms, meta => #{Key => Text}}"
    end;
value(proxy, {{[_ | _], Port}, Direct} = Proxy) when is_integer(Port), is_list(Direct) ->
    {ok, Proxy};
value(proxy, _) ->
    "{{Host, Port}, HostsWithoutProxy}";
value(on_event, Value) when is_function(Value, 3) ->
    {ok, Value};
value(on_event, _) ->
    "a function with three arguments";
value(_, Value) ->
    case string(Value) of
        [_ | _] = Text -> {ok, Text};
        _ -> "a string"
    end.

token(Function) when is_function(Function, 0) ->
    token(Function());
token(Value) ->
    case Value =:= none orelse is_unset(Value) orelse string(Value) of
        true -> {ok, none};
        Text when is_list(Text) -> {ok, trimmed(Text)};
        _ -> error
    end.

%% A token from a file may have a byte order mark and a line break.
trimmed(Text) ->
    case string:trim(Text, both, [16#FEFF, $\s, $\t, $\r, $\n, "\r\n"]) of
        "" -> none;
        Token -> Token
    end.

are_texts(Pairs) ->
    lists:all(fun({Key, Value}) -> is_list(string(Key)) andalso is_list(string(Value)) end, Pairs).

string(Value) when is_atom(Value) ->
    atom_to_list(Value);
string(Value) ->
    try
        unicode:characters_to_list(Value)
    catch
        error:badarg -> error
    end.

format(Format, Arguments) ->
    lists:flatten(io_lib:format(Format, Arguments)).
