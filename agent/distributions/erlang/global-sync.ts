// Waits until a node's `global` works with some of its peers.
//
// `global:sync/1` alone does not show that. If a peer reconnects during a sync, `global` can count it as synced without
// knowing it, and a name reaches only the known nodes. The Erlang client reads the same undocumented call, `get_known`.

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
    case Ask(global, sync, [SyncedPeers]) of
      ok -> UntilKnown(1);
      Refusal -> Refusal
    end
  end`
