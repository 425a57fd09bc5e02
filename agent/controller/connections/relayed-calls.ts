// The calls that a node makes to other nodes for the controller. Few joins need them, so their code is sent with each
// call, and is not part of the watcher.
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Connection } from '../../../beam/connection.ts'
import { atom, type Term } from '../../../beam/etf/term.ts'
import { evaluate } from '../../../beam/rpc.ts'

interface RelayLimits {
  /** How long the relay waits for the other nodes. */
  readonly timeoutMs: number
  readonly signal: AbortSignal
}

// The time for the relay itself, after the other nodes have had theirs.
const RELAY_MS = 2_000

// A connection is stale if a peer of this node does not have its other end. The peers are asked after the other node,
// so a handshake that was just ending does not count. The other node may run another OTP release, so it gets no code.
const CLOSE_STALE_IN = `
  net_kernel:hidden_connect_node(Other) =:= true andalso
    try
      Peers = [Peer || Peer <- erpc:call(Other, erlang, nodes, [], Timeout), lists:member(Peer, nodes())],
      Lists = lists:zip(Peers, erpc:multicall(Peers, erlang, nodes, [connected], Timeout)),
      Stale = [Peer || {Peer, {ok, Nodes}} <- Lists, not lists:member(Other, Nodes)],
      erpc:call(Other, lists, foreach, [erlang:make_fun(erlang, disconnect_node, 1), Stale], Timeout)
    after
      lists:member(Other, nodes(hidden)) andalso erlang:disconnect_node(Other)
    end`
const CLOSE_STALE_CALLS = 3

// net_adm:names/1 has no timeout of its own.
const LIST_REGISTERED = `
  Address = case inet:parse_address(Host) of {ok, Ip} -> Ip; _ -> Host end,
  {Pid, _} = spawn_monitor(fun() -> exit(catch net_adm:names(Address)) end),
  receive
    {'DOWN', _, process, Pid, {ok, Names}} -> [list_to_binary(Name) || {Name, _} <- Names];
    {'DOWN', _, process, Pid, _} -> []
  after Timeout -> exit(Pid, kill), []
  end`

/** See `listRegistered` of `NodeHandle`. */
export async function listRegistered(
  relay: Connection,
  host: string,
  { timeoutMs, signal }: RelayLimits,
): Promise<string[]> {
  const variables = { Host: [...new TextEncoder().encode(host)], Timeout: timeoutMs }
  const result = await evaluate(relay, LIST_REGISTERED, variables, { timeoutMs: timeoutMs + RELAY_MS, signal })
  const names: Term[] = Array.isArray(result) ? result : []
  return names.flatMap((name) => (name instanceof Uint8Array ? new TextDecoder().decode(name) : []))
}

/** See `closeStaleIn` of `NodeHandle`. */
export async function closeStaleIn(
  relay: Connection,
  other: NodeName,
  { timeoutMs, signal }: RelayLimits,
): Promise<void> {
  const limits = { timeoutMs: CLOSE_STALE_CALLS * timeoutMs + RELAY_MS, signal }
  await evaluate(relay, CLOSE_STALE_IN, { Other: atom(other), Timeout: timeoutMs }, limits)
}
