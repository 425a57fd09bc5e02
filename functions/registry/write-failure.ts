// Remembers whether the last write to a registry's store has failed. Reads may still succeed, as on a full disk or a
// read-only database, so the list of members would not show it.
import type { LeaseChange, RegistryClock } from '../../core/registry/lease.ts'
import { describeError } from '../../core/common/error.ts'

/** What one instance knows about the writes to a store. */
export interface WriteFailure {
  /** Notes how a change ends, and passes that on. */
  watch(change: Promise<LeaseChange>): Promise<LeaseChange>
  /** Takes the clock of a store that other instances write to. This one may get no further write to try. */
  readShared(clock: RegistryClock): void
  /** What a caller with the `read` scope may know of the failure. Undefined once a write has succeeded. */
  readonly message: () => string | undefined
  /** When a write last failed, in ms since the Unix epoch. */
  lastAt(): number
}

// The rules of the leases throw these. They refuse a caller, and say nothing about the store.
const REFUSALS = new Set(['left', 'replaced'])
const UNEXPLAINED = "The registry's store has failed. See the log."

/** Creates the record of a store whose writes have not failed yet. */
export function createWriteFailure(now: () => number): WriteFailure {
  let message: string | undefined
  let lastAt = -Infinity

  return {
    message: () => message,
    lastAt: () => lastAt,

    async watch(change) {
      try {
        const result = await change
        // A redundant renewal only reads.
        if (result.write !== undefined) message = undefined
        return result
      } catch (error) {
        const described = describeError(error)
        if (REFUSALS.has(described.code)) throw error
        message = described.code === 'store_unavailable' ? described.message : UNEXPLAINED
        lastAt = now()
        throw error
      }
    },

    readShared({ lastWriteAt }) {
      if (lastWriteAt > lastAt) message = undefined
    },
  }
}
