// Finds the nodes that lose their connections again and again, and a common cause: tick times that differ.
import { listNames } from '../../core/common/excerpt.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { Connection } from '../../beam/connection.ts'
import { atom, isAtom, isTuple } from '../../beam/etf/term.ts'
import { call } from '../../beam/rpc.ts'
import { readTickTime } from '../../beam/tick-time.ts'
import { describeLastDisconnect } from '../../agent/status/sentences.ts'
import type { AgentStatus } from '../../agent/status/status.ts'
import { type CheckResult, warned } from './check.ts'

// A deploy and its rollback make two.
const MIN_DROPS = 3
const TIMEOUT_MS = 3_000

const ADVICE: Readonly<Record<string, string>> = {
  net_tick_timeout: 'Check both nodes for long pauses, and the network between them for packet loss.',
  connection_closed: 'Check whether it crashes, and whether a firewall or a proxy closes connections.',
  disconnect: "Look for calls of disconnect_node, and for warnings from global in the nodes' logs.",
}

/** Warns of each node that the running agent has seen drop repeatedly. */
export function describeFlapping({ peers, at }: AgentStatus): CheckResult[] {
  return peers.flatMap(({ node, lastDisconnect: last }) => {
    if (last === undefined || last.recentCount < MIN_DROPS) return []
    const advice = Object.hasOwn(ADVICE, last.reason) ? ADVICE[last.reason] : "Check the node's log."
    return warned(`${node} keeps disconnecting: last ${describeLastDisconnect(last, at)}. ${advice}`, 'node_flapping')
  })
}

/** Compares the tick time of a node with those of its connected peers. It asks them, so no new connection is made. */
export async function checkTickTimes(connection: Connection, peers: readonly NodeName[]): Promise<CheckResult[]> {
  if (peers.length === 0) return []
  const nodes = [connection.peer, ...peers]
  const args = [nodes.map(atom), atom('net_kernel'), atom('get_net_ticktime'), [], TIMEOUT_MS]
  const results = await call(connection, 'erpc', 'multicall', args, { timeoutMs: 2 * TIMEOUT_MS })
  const tickTimes = nodes.map((node, index) => {
    const result = Array.isArray(results) ? results[index] : undefined
    const [status, value] = isTuple(result, 2) ? result.elements : []
    return { node, tickSeconds: isAtom(status, 'ok') ? readTickTime(value) : undefined }
  })
  return describeTickTimes(tickTimes)
}

/** Warns if the nodes of one cluster have different tick times. */
export function describeTickTimes(
  nodes: readonly { node: NodeName; tickSeconds: number | undefined }[],
): CheckResult[] {
  const known = nodes.filter(({ tickSeconds }) => tickSeconds !== undefined)
  const groups = [...Map.groupBy(known, ({ tickSeconds = 0 }) => tickSeconds)].sort(([one], [other]) => one - other)
  if (groups.length < 2) return []
  const values = groups.map(([seconds, group]) => `${seconds} s on ${listNames(group.map(({ node }) => node))}`)
  const advice = 'A node with a shorter time can drop its idle peers. Give all nodes the same value.'
  return [warned(`net_ticktime differs: ${values.join('; ')}. ${advice}`, 'ticktime_differs')]
}
