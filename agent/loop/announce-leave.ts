import { describeError } from '../../core/common/error.ts'
import type { Log } from '../../runtime/log.ts'
import { type Clock } from '../../runtime/clock.ts'
import { withDeadline } from '../../runtime/with-timeout.ts'
import { emitEvent } from '../../runtime/emit-event.ts'
import type { OpenSource } from '../plugins/open.ts'

// `rollcall leave` waits for 15 s, and disconnecting may take 10 s of them. A source that hangs must not use up the rest.
const TIMEOUT_MS = 2_000

/** Tells the other nodes, through every source that can, that this node is leaving. Never rejects: a failure is logged, and the node leaves anyway. */
export async function announceLeave(
  sources: readonly OpenSource[],
  { signal, clock, log }: { signal: AbortSignal; clock: Clock; log: Log },
): Promise<void> {
  await Promise.all(
    sources.map(async ({ topology, id, leave }) => {
      if (leave === undefined) return
      try {
        await withDeadline(leave, {
          ms: TIMEOUT_MS,
          signal,
          clock,
          expected: `the ${id} source`,
        })
      } catch (error) {
        const { code, message } = describeError(error)
        emitEvent(
          log,
          { type: 'leave_not_announced', topology, source: id, code },
          `could not announce that this node is leaving: ${message}`,
        )
      }
    }),
  )
}
