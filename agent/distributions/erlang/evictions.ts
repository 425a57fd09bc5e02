import { RollcallError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'

/** The nodes that an agent has removed from its mesh. All times are in ms since the Unix epoch. */
export interface Evictions {
  /** Records that a node was removed. */
  note(node: NodeName, now: number): void
  /**
   * Records that a node is connected. If another node has brought it back soon after its removal, it returns how long the next removal
   * waits, in ms. Returns undefined otherwise.
   */
  noteUp(node: NodeName, now: number): number | undefined
  /** Returns `eviction_undone` while a node that was brought back must not be removed again. */
  refusal(node: NodeName, now: number): RollcallError | undefined
}

// A removed node that is connected again within this time counts as brought back. The next removal then waits as long, and twice as long
// each further time, up to an hour.
const UNDONE_MS = 60_000
const MAX_WAIT_MS = 3_600_000

/** Makes an empty list of removed nodes. */
export function createEvictions(): Evictions {
  const evictions = new Map<NodeName, { at: number; waitMs: number; undone: boolean }>()
  return {
    note(node, now) {
      for (const [name, { at }] of evictions) if (now - at > 2 * MAX_WAIT_MS) evictions.delete(name)
      const before = evictions.get(node)
      const waitMs = before?.undone === true ? Math.min(2 * before.waitMs, MAX_WAIT_MS) : UNDONE_MS
      evictions.set(node, { at: now, waitMs, undone: false })
    },

    noteUp(node, now) {
      const eviction = evictions.get(node)
      if (eviction === undefined || eviction.undone || now - eviction.at > UNDONE_MS) return undefined
      eviction.undone = true
      return eviction.waitMs
    },

    refusal(node, now) {
      const { at, waitMs, undone } = evictions.get(node) ?? { at: 0, waitMs: 0, undone: false }
      const leftMs = at + waitMs - now
      if (!undone || leftMs <= 0) return undefined
      const message = `[beam] expected ${node} to stay removed, got it connected again by another node. The next removal is in ${Math.ceil(leftMs / 1_000)} s: do all agents query the same sources?`
      return new RollcallError('eviction_undone', message, { retryAfterMs: leftMs })
    },
  }
}
