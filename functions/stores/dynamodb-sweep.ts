// Deletes the items of former nodes. DynamoDB's own TTL takes days, and until then every read pays for them.
// Nothing depends on a deletion, so a failure only delays the next batch.
import { describeError } from '../../core/common/error.ts'
import { waitAtMost } from '../../runtime/with-timeout.ts'
import type { StoreOptions } from './store.ts'

/** Deletes one item. Resolves to false if it has changed since it was read. */
type Deletion = () => Promise<boolean>

// With a read every 5 s, this clears a deploy of 100 nodes in 20 s.
const BATCH_SIZE = 25
// Lambda freezes between requests, so a read waits this long for its batch. The rest continues in the background.
const WAIT_MS = 50
// The pause after a failure leaves a throttled table's capacity to the renewals.
const FAILED_MS = 60_000
// A role without `DeleteItem` stays so until someone updates it.
const FORBIDDEN_MS = 3_600_000
const FORBIDDEN = 'cannot delete former nodes, so reads cost more: allow dynamodb:DeleteItem, or redeploy the stack'

/** Creates a function that starts a batch of the deletions, unless one is running. It never rejects. */
export function createSweep({ topology, context }: StoreOptions): (deletions: readonly Deletion[]) => Promise<void> {
  const { now, log } = context
  let nextAt = 0
  let hasWarned = false

  async function run(batch: readonly Deletion[]): Promise<void> {
    nextAt = Infinity
    try {
      for (const deletion of batch) {
        // Most likely another instance is deleting the same items, and a failed condition is billed too.
        if (!(await deletion())) break
      }
      nextAt = 0
    } catch (error) {
      const { code, message } = describeError(error)
      const isForbidden = code === 'forbidden'
      nextAt = now() + (isForbidden ? FORBIDDEN_MS : FAILED_MS)
      if (!isForbidden) log.info({ topology, code }, `deleting former nodes is postponed: ${message}`)
      else if (!hasWarned) log.warn({ topology, code }, FORBIDDEN)
      hasWarned ||= isForbidden
    }
  }

  return async (deletions) => {
    if (now() >= nextAt) await waitAtMost(WAIT_MS, run(deletions.slice(0, BATCH_SIZE)))
  }
}
