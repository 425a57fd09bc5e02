%% A distribution with its own connections, which are the entries of a table.
-module(overlay).
-export([connect/1, disconnect/1, ignore/1, list/0]).

connect(Node) -> persistent_term:put({?MODULE, Node}, true).

disconnect(Node) -> persistent_term:erase({?MODULE, Node}).

ignore(_Node) -> true.

list() -> lists:sort([Node || {{?MODULE, Node}, _} <- persistent_term:get()]).
