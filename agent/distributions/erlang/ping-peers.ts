// Has a node ping its peers over the connections that it has. A peer's host resets a connection that it has given up.
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Connection } from '../../../beam/connection.ts'
import { atom } from '../../../beam/etf/term.ts'
import { evaluate } from '../../../beam/rpc.ts'
import { namesOf } from './peer-links.ts'

// The time for the relay itself, after its peers have had theirs.
const RELAY_MS = 2_000

// This is the request of net_adm:ping/1, which itself would open a connection, and close one that does not respond.
const PING_PEERS = `
  ok = net_kernel:monitor_nodes(true, [{node_type, all}]),
  Deadline = erlang:monotonic_time(millisecond) + Timeout,
  Send = fun(Peer, Tag) ->
    erlang:send({net_kernel, Peer}, {'$gen_call', {self(), Tag}, {is_auth, node()}}, [noconnect, nosuspend]) =:= ok
  end,
  Replies = fun(Peer, Tag) ->
    receive
      {Tag, _} -> true;
      {nodedown, Peer, _} -> false
    after max(0, Deadline - erlang:monotonic_time(millisecond)) -> false
    end
  end,
  Sent = [{Peer, Tag} || Peer <- Peers, Tag <- [make_ref()], Send(Peer, Tag)],
  [Peer || {Peer, Tag} <- Sent, Replies(Peer, Tag)]`

/**
 * Resolves with the peers that have responded within `timeoutMs`. Opens no connection to them. With `on`, that peer of
 * the relay pings them.
 */
export async function pingPeers(
  relay: Connection,
  peers: readonly NodeName[],
  { timeoutMs, ...options }: { timeoutMs: number; signal: AbortSignal; on?: NodeName },
): Promise<ReadonlySet<NodeName>> {
  if (peers.length === 0) return new Set()
  const variables = { Peers: peers.map(atom), Timeout: timeoutMs }
  const result = await evaluate(relay, PING_PEERS, variables, { ...options, timeoutMs: timeoutMs + RELAY_MS })
  return new Set(namesOf(result))
}
