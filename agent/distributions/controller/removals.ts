// Carries out the removals that plan() asks a controller for, and refuses those that are not this controller's to make.
//
// Invariant: only the node's owner removes it, only over its own connection to the node, and only if no other controller's sources list the node.
// watcher.ts explains ownership.
import { RollcallError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { createEvictions } from '../erlang/evictions.ts'
import type { WatchedNodes } from './watched-nodes.ts'

/** The removals of one controller. */
export interface Removals {
  /** Makes a node leave the cluster. Rejects with `eviction_undone`, `peer_not_asked` or `disputed` if it must stay for now. */
  readonly remove: (node: NodeName, options: { signal: AbortSignal }) => Promise<void>
  /** The nodes that are leaving now. Each promise settles when its node has left, or has failed to. */
  readonly pending: ReadonlyMap<NodeName, Promise<void>>
}

/** What {@link createRemovals} needs. */
export interface RemovalsOptions {
  readonly nodes: WatchedNodes
  readonly clock: Clock
  readonly onRemoved: (node: NodeName) => void
}

// How long a node waits for global:sync/0 before it leaves.
const SYNC_MS = 1_000
// The other controller's source usually drops the node a moment later.
const LISTED_ELSEWHERE_MS = 5_000

/** Creates the removals of one controller. */
export function createRemovals({ nodes, clock, onRemoved }: RemovalsOptions): Removals {
  const { views } = nodes
  const evictions = createEvictions()
  const pending = new Map<NodeName, Promise<void>>()

  return {
    pending,

    async remove(node, { signal }) {
      const refusal = evictions.refusal(node, clock.now())
      if (refusal !== undefined) throw refusal
      const watched = views.get(node)
      if (watched === undefined && nodes.isInMesh(node)) throw notAsked(node)
      if (watched?.isOwned === false) throw ownedElsewhere(node)
      if (await watched?.isListedElsewhere(signal)) throw listedElsewhere(node)
      const left = watched?.leave([...views.keys()], signal, SYNC_MS)
      if (left !== undefined) pending.set(node, left)
      try {
        await left
      } finally {
        pending.delete(node)
      }
      evictions.note(node, clock.now())
      onRemoved(node)
    },
  }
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
