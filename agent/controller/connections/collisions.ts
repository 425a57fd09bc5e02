// A node does one handshake at a time for each name. If two processes with one name dial it at the same moment, as overlapping scheduled runs do,
// it rejects one of them with `nok`, or closes its socket at any step or just after the last. A socket that closes at the last step looks like a
// rejected cookie. The next attempt shows the real cause: it succeeds, finds the name in use, or fails in the same way.
import { describeError } from '../../../core/common/error.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { spread } from '../../../core/common/backoff.ts'
import { traitsOf } from '../../../core/model/dial-errors.ts'

// Several times as long as a handshake, so that two attempts with random delays rarely collide again.
const MAX_DELAY_MS = 150

/**
 * Runs a handshake, and repeats it after an error that a collision with another handshake can cause. Rejects with the
 * last error. `knownCode` is the error of the previous call for this node. It is not repeated: the node may log it.
 */
export async function retryAfterCollision<Result>(
  handshake: () => Promise<Result>,
  { clock, signal, knownCode }: { clock: Clock; signal: AbortSignal; knownCode: string | undefined },
): Promise<Result> {
  const failures = new Map<string, number>()
  for (;;) {
    try {
      return await handshake()
    } catch (error) {
      const { code } = describeError(error)
      const count = (failures.get(code) ?? 0) + 1
      if (code === knownCode || count >= (traitsOf(code).collisionAttempts ?? 1)) throw error
      failures.set(code, count)
    }
    await clock.sleep(spread(MAX_DELAY_MS, clock), signal)
    signal.throwIfAborted()
  }
}
