// Removes a BEAM node from its cluster without harming the others. The node must leave by itself, with global:disconnect/0. If a peer disconnected it
// instead, `global` would disconnect other nodes too, to prevent overlapping partitions: a cluster of three would lose all three connections.
import { RollcallError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Connection } from '../../../beam/connection.ts'
import { atom, isAtom, isKind, isTuple } from '../../../beam/etf/term.ts'
import { call } from '../../../beam/rpc.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { MAX_RECONNECTS } from '../../state/reconnects.ts'
import { AGENT_PROCESS } from './leave-notices.ts'
import { namesOf } from './peer-links.ts'
import { isStopping } from './shutdown.ts'

// Longer than the few milliseconds that `global` needs to reconnect nodes that it has just disconnected.
const RECONNECT_WAIT_MS = 100
const MAX_DISCONNECTS = 5

interface LeaveLimits {
  readonly clock: Clock
  readonly signal?: AbortSignal
}

interface LeaveOptions extends LeaveLimits {
  readonly times?: number
  /** Makes one call, and resolves with the nodes that were connected. */
  readonly disconnect?: () => Promise<NodeName[]>
}

/**
 * Calls global:disconnect/0 on the remote node, up to `times` times if others keep reconnecting it. Resolves with false if its OTP release lacks
 * that function.
 */
export async function leaveGlobal(
  connection: Connection,
  {
    clock,
    signal = new AbortController().signal,
    times = MAX_DISCONNECTS,
    disconnect = async () => namesOf(await call(connection, 'global', 'disconnect', [], { signal })),
  }: LeaveOptions,
): Promise<boolean> {
  // Every distributed node has loaded `global`. disconnect/0 was added in OTP 25.1.
  const exported = [atom('global'), atom('disconnect'), 0]
  if (!isAtom(await call(connection, 'erlang', 'function_exported', exported, { signal }), 'true')) return false
  // Two nodes that have just connected still exchange `global` messages, and such a message reconnects them.
  for (let left = times; left > 0 && !signal.aborted; left--) {
    const disconnected = await disconnect()
    if (disconnected.length === 0) break
    if (left > 1) await clock.sleep(RECONNECT_WAIT_MS, signal)
  }
  return true
}

/**
 * Makes the remote node leave its cluster, and then close its connections to those `members` that `global` does not know. Throws `cut_unsafe` if
 * that would isolate other nodes.
 */
export async function leaveMesh(
  connection: Connection,
  members: readonly NodeName[],
  { clock, signal, syncMs = 0 }: Required<LeaveLimits> & { syncMs?: number | undefined },
): Promise<void> {
  // Late `global` messages would reconnect the node.
  if (syncMs > 0) await call(connection, 'global', 'sync', [], { timeoutMs: syncMs, signal }).catch(() => undefined)
  // After the sync, only an application keeps reconnecting the node.
  const times = syncMs > 0 ? MAX_RECONNECTS : MAX_DISCONNECTS
  const hasLeft = await leaveGlobal(connection, { clock, signal, times })
  if (!hasLeft) await refuseUnsafe(connection, signal)
  // A visible peer that is back stays. If its connection alone were closed, `global` would disconnect healthy nodes.
  const rest = namesOf(await call(connection, 'erlang', 'nodes', [atom(hasLeft ? 'hidden' : 'connected')], { signal }))
  for (const node of members) {
    if (rest.includes(node)) await call(connection, 'erlang', 'disconnect_node', [atom(node)], { signal })
  }
}

/** Throws `disputed` if the node has its own agent, which decides for it. */
export async function refuseIfHasAgent(connection: Connection, signal: AbortSignal): Promise<void> {
  const agent = await call(connection, 'erlang', 'whereis', [atom(AGENT_PROCESS)], { signal })
  if (!isKind(agent, 'pid')) return
  const message = `${connection.peer} has its own agent, which disconnects it when that agent's sources stop listing it.`
  throw new RollcallError('disputed', message)
}

/** Throws `node_stopping` if the node is shutting down. It may need its peers to hand over its work. */
export async function refuseIfStopping(connection: Connection, signal?: AbortSignal): Promise<void> {
  if (!(await isStopping(connection, signal))) return
  throw new RollcallError('node_stopping', `${connection.peer} is shutting down, and keeps its peers until it ends.`)
}

/** Throws `cut_unsafe` if the node prevents overlapping partitions: before OTP 25.1, one disconnect would then isolate all nodes. */
export async function refuseUnsafe(connection: Connection, signal?: AbortSignal): Promise<void> {
  const setting = [atom('kernel'), atom('prevent_overlapping_partitions')]
  const value = await call(connection, 'application', 'get_env', setting, { signal })
  if (!isTuple(value, 2) || !isAtom(value.elements[1], 'true')) return
  throw new RollcallError(
    'cut_unsafe',
    `Cannot disconnect safely: without global:disconnect/0, prevent_overlapping_partitions on ${connection.peer} would isolate all nodes. Upgrade to OTP 25.1 or later, or turn that setting off.`,
  )
}
