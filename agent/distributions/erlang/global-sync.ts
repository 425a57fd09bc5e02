// Waits until a node's `global` works with some of its peers.
//
// `global:sync/1` alone does not show that. If a peer reconnects during a sync, `global` can count it as synced without
// knowing it, and a name reaches only the known nodes. The Erlang client reads the same undocumented call, `get_known`.
//
// A sync can also lose names. From OTP 27 on, `global` deletes a peer's names permanently if that peer's
// `init_connect_ack` arrives after they have come through a third node. So the missing names of each peer's processes
// are inserted again, as in the client's rollcall_global.erl.

// The two requests for the version change nothing. They return once the peers have sent their acknowledgements, and
// the node has handled them. A name is also missing while it is being unregistered, so the names are read again under
// the node's lock, which every change takes.
const RESTORE_NAMES = `
    LinkedPeers = fun() -> SyncedPeers -- (SyncedPeers -- Ask(erlang, nodes, [])) end,
    OwnNames = [{{'$1', '$2', '$3', '_'}, [{'=:=', {node, '$2'}, {node}}], [{{'$1', {{'$2', '$3'}}}}]}],
    MissingNames = fun() ->
      Ask(gen_server, multi_call, [LinkedPeers(), global_name_server, get_protocol_version]),
      Ask(gen_server, call, [global_name_server, get_protocol_version, infinity]),
      Selected = Ask(erpc, multicall, [LinkedPeers(), ets, select, [global_names, OwnNames]]),
      Owned = maps:from_list(lists:append([Entries || {ok, Entries} <- Selected])),
      maps:without(Ask(global, registered_names, []), Owned)
    end,
    Insert = fun(Name, {Pid, Resolve}) ->
      gen_server:call({global_name_server, SyncingNode}, {register, Name, Pid, Resolve}, infinity)
    end,
    InsertMissing = fun() -> maps:foreach(Insert, MissingNames()) end,
    case map_size(MissingNames()) of
      0 -> ok;
      _ -> global:trans({global, self()}, InsertMissing, [SyncingNode])
    end`

/**
 * The source of `fun(Node, Peers)`, for `erl_eval` in `Node` or in one of its peers. It opens no connection to `Node`,
 * and waits for no peer that has disconnected. With a peer in another global group, it returns an error at once.
 */
export const SYNC_FUN = `fun(SyncingNode, SyncedPeers) ->
    Ask = fun(Module, Name, Arguments) ->
      true = lists:member(SyncingNode, nodes([this, visible])),
      erpc:call(SyncingNode, Module, Name, Arguments)
    end,
    UntilKnown = fun UntilKnown(Pause) ->
      Unknown = SyncedPeers -- Ask(gen_server, call, [global_name_server, get_known, infinity]),
      case Unknown =:= [] orelse Unknown -- Ask(erlang, nodes, []) =:= Unknown of
        true -> ok;
        false -> timer:sleep(Pause), UntilKnown(min(2 * Pause, 1000))
      end
    end,
    RestoreNames = fun() -> ${RESTORE_NAMES} end,
    case Ask(global, sync, [SyncedPeers]) of
      ok -> UntilKnown(1), RestoreNames();
      Refusal -> Refusal
    end
  end`
