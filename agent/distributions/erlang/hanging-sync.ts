// Finds the node to restart when a `global:sync` hangs. One stuck node holds up the sync of every other, so a node's
// own wait does not show that it is the cause.
import type { Connection } from '../../../beam/connection.ts'
import { isAtom, isTuple } from '../../../beam/etf/term.ts'
import { evaluate } from '../../../beam/rpc.ts'
import { MAX_MISSING } from '../../../core/health/report.ts'
import { findStuck } from '../../../core/health/unsynced.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import { namesOf } from './peer-links.ts'

/** How often to ask again. The cause can change while a sync hangs, as when a silent peer is dropped. */
export const EXPLAIN_EVERY_MS = 5_000

/** What is known of a node's hanging sync. */
export interface HangingSync {
  /** The nodes to restart. It is the node itself if the cause is unknown, as while a peer is silent. */
  readonly stuck: readonly NodeName[]
  /** The peers that it has not synced with. Empty if the cause is unknown. */
  readonly unsyncedWith: readonly NodeName[]
}

// Returns `{Node, UnsyncedPeers}` for the node and some of its unsynced peers, or nothing while a peer is silent. A
// `global` that does not respond syncs with nobody. A node with `connect_all false` or without `global` never syncs.
const UNSYNCED_PEERS = `
  Peers = nodes(),
  Replies = erpc:multicall(Peers, application, get_env, [kernel, connect_all, true], 2000),
  WithGlobal = [node() | [Peer || {Peer, {ok, true}} <- lists:zip(Peers, Replies)]],
  Ask = fun(Node, Module, Name, Arguments) ->
    try
      true = lists:member(Node, nodes([this, visible])),
      erpc:call(Node, Module, Name, Arguments, 2000)
    catch _:_ -> []
    end
  end,
  UnsyncedAt = fun(Node) ->
    Linked = [Peer || Peer <- Ask(Node, erlang, nodes, []), lists:member(Peer, WithGlobal)],
    Lacking = fun(Request) -> Linked -- Ask(Node, gen_server, call, [global_name_server, Request]) end,
    lists:usort(Lacking(get_known) ++ Lacking(get_synced))
  end,
  case lists:member({error, {erpc, timeout}}, Replies) of
    true -> [];
    false ->
      Own = UnsyncedAt(node()),
      [{node(), Own} | [{Peer, UnsyncedAt(Peer)} || Peer <- lists:sublist(Own, ${MAX_MISSING})]]
  end`

/** Asks a node whose sync hangs, and the peers that it waits for. Opens no connection, and never rejects. */
export async function explainHangingSync(connection: Connection, signal: AbortSignal): Promise<HangingSync> {
  const replies = await evaluate(connection, UNSYNCED_PEERS, {}, { signal }).catch(() => [])
  const waiting = new Map<NodeName, NodeName[]>()
  for (const reply of Array.isArray(replies) ? replies : []) {
    const [node, peers] = isTuple(reply) ? reply.elements : []
    if (isAtom(node)) waiting.set(node.name, namesOf(peers))
  }
  const unsyncedWith = waiting.get(connection.peer) ?? []
  return { stuck: unsyncedWith.length > 0 ? findStuck(waiting) : [connection.peer], unsyncedWith }
}
