// Notices that a removal does not last, so that it is not repeated without end.
//
// Any message to a node reconnects it, so it cannot be kept out of an application that still talks to it. Once it has
// been reconnected within a minute, twice in a row, it stays. A new peer restarts the count: it has dialled because it
// had no leave notice, and brings the others with it.
//
// rollcall_reconnects.erl in the Erlang client has the same rule.
import type { NodeName } from '../../core/model/node-name.ts'

/** A reconnect within this time undoes a removal, in ms. */
export const RECONNECT_WINDOW_MS = 60_000
/** A node stays after this many such reconnects in a row. */
export const MAX_RECONNECTS = 2

/** How often the removal of one node was undone. */
export interface Reconnects {
  readonly count: number
  readonly peers: readonly NodeName[]
  readonly disconnectedAt: number
  /** Whether none of the peers has reconnected since. The others follow the first, and count with it. */
  readonly isOut: boolean
}

/** The state before a removal. */
export const NO_RECONNECTS: Reconnects = { count: 0, peers: [], disconnectedAt: -Infinity, isOut: false }

/** Records that a removal has closed the connections to these nodes. */
export function afterDisconnect(before: Reconnects, nodes: readonly NodeName[], now: number): Reconnects {
  return { ...before, peers: [...new Set([...before.peers, ...nodes])], disconnectedAt: now, isOut: true }
}

/** Records a new connection to a peer. A guest, such as a remote shell, must not restart the count. */
export function afterConnect(before: Reconnects, node: NodeName, now: number): Reconnects {
  if (before.isOut && now - before.disconnectedAt > RECONNECT_WINDOW_MS) return NO_RECONNECTS
  if (!before.peers.includes(node)) return { ...before, count: 0, isOut: false }
  return before.isOut ? { ...before, count: before.count + 1, isOut: false } : before
}

/** Whether the node is not to be disconnected again. */
export function mustStay({ count }: Reconnects): boolean {
  return count >= MAX_RECONNECTS
}

/** The warning for such a node. */
export function describeUndone(node: NodeName): string {
  const cause = 'An application may still send messages to it or from it, or the sources of another agent may list it.'
  return `Something reconnects ${node} each time it leaves the cluster, so it stays connected. ${cause} Stop the node.`
}
