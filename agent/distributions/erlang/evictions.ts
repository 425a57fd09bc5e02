// Backoff for removals that another node undoes. If two agents see different sources, one removes a node and the other reconnects it. Without a
// backoff, that node would flap for as long as they disagree.
import { RollcallError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'

// A removal counts as undone if the node reconnects within this time. It is also the first backoff, which doubles each time, up to an hour.
const UNDONE_MS = 60_000
const MAX_WAIT_MS = 3_600_000

/** Creates the list of the nodes that an agent has removed from its cluster. All times are in ms since the Unix epoch. */
export function createEvictions() {
  const evictions = new Map<NodeName, { at: number; waitMs: number; undone: boolean }>()
  return {
    /** Records that a node was removed. */
    note(node: NodeName, now: number): void {
      for (const [name, { at }] of evictions) if (now - at > 2 * MAX_WAIT_MS) evictions.delete(name)
      const before = evictions.get(node)
      const waitMs = before?.undone === true ? Math.min(2 * before.waitMs, MAX_WAIT_MS) : UNDONE_MS
      evictions.set(node, { at: now, waitMs, undone: false })
    },

    /**
     * Records that a node is connected. If another node reconnected it soon after its removal, returns the backoff before the next removal,
     * in ms. Returns undefined otherwise.
     */
    noteUp(node: NodeName, now: number): number | undefined {
      const eviction = evictions.get(node)
      if (eviction === undefined || eviction.undone || now - eviction.at > UNDONE_MS) return undefined
      eviction.undone = true
      return eviction.waitMs
    },

    /** Returns `eviction_undone` while a reconnected node is in its backoff. */
    refusal(node: NodeName, now: number): RollcallError | undefined {
      const { at, waitMs, undone } = evictions.get(node) ?? { at: 0, waitMs: 0, undone: false }
      const remainingMs = at + waitMs - now
      if (!undone || remainingMs <= 0) return undefined
      const message = `Another node reconnected ${node} after its removal. The next removal is in ${Math.ceil(remainingMs / 1_000)} s. Check that all agents query the same sources.`
      return new RollcallError('eviction_undone', message, { retryAfterMs: remainingMs })
    },
  }
}
