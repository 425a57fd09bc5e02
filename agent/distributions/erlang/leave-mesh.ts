import { RollcallError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Connection } from '../../../beam/connection.ts'
import { atom, isAtom, isTuple } from '../../../beam/etf/term.ts'
import { call } from '../../../beam/rpc.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { namesOf } from './peer-links.ts'

// Longer than `global` needs to connect nodes again that it has just disconnected: that takes some milliseconds.
const CONNECTED_AGAIN_MS = 100
const MAX_DISCONNECTS = 5

/**
 * Has the node at the other end leave its mesh by global:disconnect/0, up to `times` times while others connect it again. Resolves with false if its OTP has no such function. If a peer disconnected
 * the node instead, `global` would also disconnect others: a mesh of three nodes would lose all three connections.
 */
export async function leaveGlobal(
  connection: Connection,
  {
    clock,
    signal = new AbortController().signal,
    times = MAX_DISCONNECTS,
  }: { clock: Clock; signal?: AbortSignal | undefined; times?: number },
): Promise<boolean> {
  // Every distributed node has loaded the module `global`. Its function disconnect/0 exists since OTP 25.1.
  const exported = [atom('global'), atom('disconnect'), 0]
  if (!isAtom(await call(connection, 'erlang', 'function_exported', exported, { signal }), 'true')) return false
  // Two nodes that have just connected still exchange messages of `global`. Such a message connects them again.
  for (let left = times; left > 0 && !signal.aborted; left--) {
    const disconnected = namesOf(await call(connection, 'global', 'disconnect', [], { signal }))
    if (disconnected.length === 0) break
    if (left > 1) await clock.sleep(CONNECTED_AGAIN_MS, signal)
  }
  return true
}

/**
 * Has the node at the other end leave its mesh, and then end its connections to all `members` that `global` does not know. Throws `cut_unsafe` if
 * that would isolate others.
 */
export async function leaveMesh(
  connection: Connection,
  {
    members,
    clock,
    signal,
    syncMs = 0,
  }: { members: readonly NodeName[]; clock: Clock; signal: AbortSignal; syncMs?: number | undefined },
): Promise<void> {
  // Late messages of `global` would connect the node again.
  if (syncMs > 0) await call(connection, 'global', 'sync', [], { timeoutMs: syncMs, signal }).catch(() => undefined)
  if (!(await leaveGlobal(connection, { clock, signal }))) await refuseUnsafe(connection, signal)
  const rest = namesOf(await call(connection, 'erlang', 'nodes', [atom('connected')], { signal }))
  for (const node of members) {
    if (rest.includes(node)) await call(connection, 'erlang', 'disconnect_node', [atom(node)], { signal })
  }
}

/** Throws `cut_unsafe` if the node prevents overlapping partitions: before OTP 25.1, one disconnect would then isolate all nodes. */
export async function refuseUnsafe(connection: Connection, signal?: AbortSignal): Promise<void> {
  const setting = [atom('kernel'), atom('prevent_overlapping_partitions')]
  const value = await call(connection, 'application', 'get_env', setting, { signal })
  if (!isTuple(value, 2) || !isAtom(value.elements[1], 'true')) return
  throw new RollcallError(
    'cut_unsafe',
    `[beam] expected global:disconnect/0 or prevent_overlapping_partitions off at ${connection.peer}, got neither: with an OTP before 25.1, one disconnect would isolate all nodes`,
  )
}
