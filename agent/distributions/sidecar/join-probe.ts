// Keeps a new node out while it cannot reach one member. A dial between that node and any member makes `global` dial
// all the others, and if one of those dials fails, it disconnects that healthy member from the cluster.
//
// So the new node first probes each member (erlang/preflight.ts). One direction is enough, so a member that fails the
// probe then probes the new node. A member that does not respond may be dead, and keeps nobody out.
//
// Sidecars do not coordinate their dials, so this covers only a node without connections. If two groups merge, or a
// pair breaks later, agent/run/pair-partition.ts takes one node out afterwards.
import { RollcallError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Connection } from '../../../beam/connection.ts'
import { atom, isAtom, isTuple, type Term } from '../../../beam/etf/term.ts'
import { evaluate } from '../../../beam/rpc.ts'
import { pingPeers } from '../erlang/ping-peers.ts'
import { explainStep, type FailedStep, failedStepOf, PROBE_FUN } from '../erlang/preflight.ts'

/** The two ends of a dial that would bring a node into a cluster. */
export interface Join {
  /** The agent's connection to the node that has no peers. */
  readonly newcomer: Connection
  /** The agent's connection to a member. */
  readonly contact: Connection
  /** The other members. */
  readonly members: readonly NodeName[]
}

// Long enough for TCP to retransmit a lost packet, and both directions fit into `dialTimeout`.
const STEP_MS = 2_000
// A running member responds within this time, as in the Erlang client.
const PING_MS = 2_000

// Returns `{Peer, Step}` for each of `Peers`, or nothing if the node's `global` does not enforce a full mesh.
// The sidecars of all members ask a new node at once. They share the results of one registered process, so the number
// of probes stays linear, and no two handshakes under one name collide.
const PROBE_PEERS = `
  ProbePeer = ${PROBE_FUN},
  ProbeAll = fun(Nodes) ->
    Started = [{Node, spawn_monitor(fun() -> exit(ProbePeer(Node, ${STEP_MS})) end)} || Node <- Nodes],
    [receive {'DOWN', Ref, _, _, Step} -> {Node, Step} end || {Node, {_, Ref}} <- Started]
  end,
  ProbeOrWait = fun(Nodes) ->
    try register(rollcall_probe, self()) of
      true -> ProbeAll(Nodes)
    catch error:badarg ->
      Ref = monitor(process, rollcall_probe),
      receive {'DOWN', Ref, _, _, Shared} when is_list(Shared) -> Shared; {'DOWN', Ref, _, _, _} -> [] end
    end
  end,
  Collect = fun
    Collect([]) -> [];
    Collect(Nodes) ->
      {_, Ref} = spawn_monitor(fun() -> exit(ProbeOrWait(Nodes)) end),
      Results = receive {'DOWN', Ref, _, _, Reason} -> Reason end,
      Wanted = [Result || {Node, _} = Result <- Results, lists:member(Node, Nodes)],
      Wanted ++ Collect(Nodes -- ([Node || {Node, _} <- Wanted] ++ nodes(connected)))
  end,
  IsFullMesh = persistent_term:get({net_kernel, publish_type}, normal) =/= hidden
    andalso application:get_env(kernel, global_groups, []) =:= []
    andalso application:get_env(kernel, connect_all, true)
    andalso application:get_env(kernel, prevent_overlapping_partitions, true),
  Collect([Node || IsFullMesh, Node <- Peers -- nodes(connected)])`

/** Throws `pair_apart` if the new node and a running member cannot connect in either direction. */
export async function requireReachableMembers(
  { newcomer, contact, members }: Join,
  signal: AbortSignal,
): Promise<void> {
  if (members.length === 0) return
  const node = newcomer.peer
  const failed = readFailures(await evaluate(newcomer, PROBE_PEERS, { Peers: members.map(atom) }, { signal }))
  if (failed.size === 0) return
  const running = await pingPeers(contact, [...failed.keys()], { timeoutMs: PING_MS, signal })

  async function requireWayBack([member, step]: [NodeName, FailedStep]): Promise<void> {
    if (!running.has(member)) return
    const result = await evaluate(contact, PROBE_PEERS, { Peers: [atom(node)] }, { on: member, signal })
    if (readFailures(result).size === 0) return
    const fact = `${node} and ${member} cannot connect to each other, so ${node} stays out of the cluster until they can.`
    const error = new RollcallError('pair_apart', `${fact} ${explainStep(step, node, member)}`)
    throw Object.assign(error, { pair: [node, member] })
  }

  await Promise.all(Array.from(failed, requireWayBack))
}

/** A probe that cannot imitate the dial is not a failure. */
function readFailures(results: Term): Map<NodeName, FailedStep> {
  const failures = new Map<NodeName, FailedStep>()
  for (const result of Array.isArray(results) ? results : []) {
    const [node, outcome] = isTuple(result, 2) ? result.elements : []
    if (!isAtom(node) || outcome === undefined) continue
    const step = failedStepOf(outcome)
    if (step !== undefined && step !== 'dial') failures.set(node.name, step)
  }
  return failures
}
