// Carries out the removals that plan() asks a controller for, and refuses those that are not this controller's to make.
//
// Invariant: only the node's owner removes it, only over its own connection to the node, and only if no other controller's sources list the node.
// watcher-process.ts explains ownership.
import { RollcallError } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { NodeTable } from './node-table.ts'

// How long a node waits for global:sync/0 before it leaves.
const SYNC_MS = 1_000
// The other controller's source usually drops the node a moment later.
const LISTED_ELSEWHERE_MS = 5_000

/** Makes a node leave the cluster. Rejects with `peer_not_asked` or `disputed` if it must stay for now. */
export async function removeNode(table: NodeTable, node: NodeName, signal: AbortSignal): Promise<void> {
  const record = table.records.get(node)
  if (record?.link.phase !== 'open') {
    if (table.isInMesh(node)) throw notAsked(node)
    return table.delete(node)
  }
  const handle = record.link.handle
  if (!handle.isOwned) throw ownedElsewhere(node)
  if (await handle.isListedElsewhere(signal)) throw listedElsewhere(node)
  const removal = handle.leave([...table.views.keys()], signal, SYNC_MS)
  table.update(record, { removal })
  try {
    await removal
  } finally {
    table.update(record, { removal: undefined })
  }
  table.delete(node)
}

/** The error for a node that another controller owns. */
export function ownedElsewhere(node: NodeName): RollcallError {
  return new RollcallError('disputed', `${node} is managed by another controller.`)
}

function notAsked(node: NodeName): RollcallError {
  const message = `Cannot remove ${node}, because the controller is not connected to it. It will try again.`
  return new RollcallError('peer_not_asked', message)
}

function listedElsewhere(node: NodeName): RollcallError {
  const message = `${node} stays connected, because the sources of another controller still list it.`
  return new RollcallError('disputed', message, { retryAfterMs: LISTED_ELSEWHERE_MS })
}
