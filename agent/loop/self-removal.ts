// Takes this node out of its cluster and keeps it out: steps 3 and 4 of a graceful leave (see leave.ts).
import { describeError } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { Clock } from '../../runtime/clock.ts'
import { withDeadline } from '../../runtime/with-timeout.ts'
import type { NodeDriver } from '../distributions/driver.ts'
import type { ConnectionTracker } from './connections.ts'
import type { AgentEvent } from './events.ts'

/** What {@link createSelfRemoval} needs. */
export interface SelfRemovalOptions {
  driver: NodeDriver
  connections: ConnectionTracker
  clock: Clock
  signal: AbortSignal
  emit: (event: AgentEvent) => void
  isMember: (node: NodeName) => boolean
  /** Called after a failure, so that a round schedules the next attempt. */
  wake: () => void
}

/** Disconnects this node from all members. */
export interface SelfRemoval {
  /**
   * Takes the node out of the cluster. Repeats that until no member is connected, for at most 10 s. Rejects if it failed. A call
   * returns the same promise while the node is leaving and after it has left.
   */
  leave(): Promise<void>
  /**
   * Takes the node out of the cluster if `mustLeave` is set, and keeps it out. Peers that do not know yet that the node has left may dial it, so
   * for `forMs` (at least 10 s) it leaves again whenever a member is connected. After that, their sources may really list it. It then leaves again
   * only if `areSourcesTrusted`, and each wait is as long as all the time since it first left. A call without `mustLeave` resets all of this.
   * Returns when to call it again, in ms since the Unix epoch, or Infinity.
   */
  ensureLeft(options: { mustLeave: boolean; forMs: number; areSourcesTrusted: boolean }): number
}

const LEAVE_TIMEOUT_MS = 10_000
// The wait after a failure. A node that is down boots in seconds.
const RETRY_MS = 5_000
// The wait doubles each time the node leaves again: a peer that keeps dialling has sources that still list this node.
const LEAVE_AGAIN = { baseMs: 5_000, maxMs: 60_000 }
// While the node leaves, how often it checks whether a peer has connected again.
const LEFT_CHECK_MS = 250

/** Creates the state of a node that is in its cluster. */
export function createSelfRemoval(options: SelfRemovalOptions): SelfRemoval {
  const { driver, connections, clock, signal, emit, isMember, wake } = options
  let leaving: Promise<void> | undefined
  let leaveAt: number | undefined
  let timesLeft = 0
  let firstLeftAt = 0
  let leftAt = 0

  async function disconnectFromAll(): Promise<void> {
    emit({ type: 'leaving', message: 'leaving the cluster' })
    leaveAt = undefined
    const endsAt = clock.now() + LEAVE_TIMEOUT_MS
    const deadline = { ms: LEAVE_TIMEOUT_MS, signal, clock, expected: 'the node to leave the cluster' }
    try {
      await withDeadline(() => driver.leave([...connections.links()].filter(isMember)), deadline)
      while (clock.now() < endsAt && !signal.aborted) {
        const members = (await connections.refresh())?.connected.filter(isMember) ?? []
        if (members.length === 0) break
        await clock.sleep(LEFT_CHECK_MS, signal)
        await withDeadline(() => driver.leave(members), deadline)
      }
    } catch (error) {
      leaving = undefined
      leaveAt = clock.now() + RETRY_MS
      emit({ type: 'leave_failed', ...describeError(error) })
      wake()
      throw error
    }
    leftAt = clock.now()
    if (timesLeft++ === 0) firstLeftAt = leftAt
    emit({ type: 'left', message: 'this node has left the cluster' })
  }

  function leave(): Promise<void> {
    leaving ??= disconnectFromAll()
    return leaving
  }

  return {
    leave,

    ensureLeft({ mustLeave, forMs, areSourcesTrusted }) {
      if (!mustLeave) {
        leaving = leaveAt = undefined
        timesLeft = 0
        return Infinity
      }
      const now = clock.now()
      const isAlone = ![...connections.links()].some(isMember)
      // A dial that was in progress when the node left can still connect it: net_kernel gives up after 7 s.
      const windowMs = Math.max(forMs, LEAVE_TIMEOUT_MS)
      const waitMs = Math.min(LEAVE_AGAIN.maxMs, LEAVE_AGAIN.baseMs * 2 ** (timesLeft - 1))
      const isLate = now - firstLeftAt > windowMs
      const laterAt = isLate ? leftAt + Math.max(windowMs, leftAt - firstLeftAt) : 0
      // After a failure `leaving` is undefined, and `leaveAt` stays the time of the next attempt.
      if (leaving !== undefined && (isAlone || (isLate && !areSourcesTrusted))) leaveAt = undefined
      else if (timesLeft > 0) leaveAt ??= Math.max(now + waitMs, laterAt)
      if (leaveAt !== undefined && leaveAt > now) return leaveAt
      if (leaveAt !== undefined) leaving = undefined
      leave().catch(() => undefined) // the event `leave_failed` reports it
      return Infinity
    },
  }
}
