// The node's connections, as the loop sees them: the last list from the distribution, the `nodeup` and `nodedown` events that follow from it, and
// the disconnecting steps of a graceful leave (see leave.ts).
import { describeError, type ErrorInfo } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { backoffMs, type Clock } from '../../runtime/clock.ts'
import { withDeadline } from '../../runtime/with-timeout.ts'
import type { Distribution } from '../distributions/distribution.ts'
import type { AgentEvent } from './events.ts'

/** What {@link createConnectionTracker} needs. */
export interface ConnectionTrackerOptions {
  distribution: Distribution
  clock: Clock
  signal: AbortSignal
  emit: (event: AgentEvent) => void
  /** Whether a source lists the node, or listed it before. */
  isMember: (node: NodeName) => boolean
  /** Called after a failed leave, so that a round schedules the next attempt. */
  wake: () => void
}

/** Tracks the connections of this node, and takes the node out of the cluster. */
export interface ConnectionTracker {
  /** Lists the connections, and reports their changes. Undefined if the distribution does not respond. */
  list(): Promise<NodeName[] | undefined>
  /**
   * Emits `nodeup` and `nodedown` for the members whose connection has changed. Call it after each plan too, because a plan can bring new
   * members. Connections of other nodes are not reported: each remote shell and each diagnosis by another agent is one.
   */
  emitChanges(): void
  /** The connections in the last list. */
  readonly links: () => ReadonlySet<NodeName>
  /** Whether the last attempt to list the connections succeeded. */
  readonly isUp: () => boolean
  /** Why that attempt failed, or why its list may be stale. Undefined if neither. */
  lastError(): ErrorInfo | undefined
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
  /** When to list the connections again after a failure, in ms since the Unix epoch. Infinity if the last attempt succeeded. */
  retryAt(): number
}

const LIST_TIMEOUT_MS = 10_000
const LEAVE_TIMEOUT_MS = 10_000
// The wait between two attempts to reach a node that is down. A node boots in seconds, and an attempt is cheap.
const RETRY = { baseMs: 500, maxMs: 5_000 }
// The wait doubles each time the node leaves again: a peer that keeps dialling has sources that still list this node.
const LEAVE_AGAIN = { baseMs: 5_000, maxMs: 60_000 }
// While the node leaves, how often it checks whether a peer has connected again.
const LEFT_CHECK_MS = 250

/** Creates the tracker for one distribution. */
export function createConnectionTracker({
  distribution,
  clock,
  signal,
  emit,
  isMember,
  wake,
}: ConnectionTrackerOptions): ConnectionTracker {
  let links: ReadonlySet<NodeName> = new Set()
  const reported = new Set<NodeName>()
  let lastError: ErrorInfo | undefined
  let failedLists = 0
  let isUp = false
  let leaving: Promise<void> | undefined
  let leaveAt: number | undefined
  let timesLeft = 0
  let firstLeftAt = 0
  let leftAt = 0

  function emitChanges(): void {
    const before = [...reported]
    for (const node of links) {
      if (reported.has(node) || !isMember(node)) continue
      reported.add(node)
      emit({
        type: 'nodeup',
        node,
        message: distribution.isController ? 'node connected to all others' : 'node connected',
      })
    }
    for (const node of before) {
      const message = distribution.isController ? 'node no longer connected to all others' : 'node disconnected'
      if (!links.has(node) && reported.delete(node)) emit({ type: 'nodedown', node, message })
    }
  }

  function recordListResult(error: ErrorInfo | undefined): void {
    const before = lastError
    lastError = error
    isUp = error === undefined
    failedLists = error === undefined ? 0 : failedLists + 1
    if (error !== undefined && error.code !== before?.code) emit({ type: 'distribution_unreachable', ...error })
    if (error === undefined && before !== undefined)
      emit({ type: 'distribution_recovered', message: 'connections can be listed again' })
  }

  async function disconnectFromAll(): Promise<void> {
    emit({ type: 'leaving', message: 'leaving the cluster' })
    leaveAt = undefined
    const endsAt = clock.now() + LEAVE_TIMEOUT_MS
    const deadline = { ms: LEAVE_TIMEOUT_MS, signal, clock, expected: 'the node to leave the cluster' }
    try {
      await withDeadline(() => distribution.leave([...links].filter(isMember)), deadline)
      while (clock.now() < endsAt && !signal.aborted) {
        const members = ((await list()) ?? []).filter(isMember)
        if (members.length === 0) break
        await clock.sleep(LEFT_CHECK_MS, signal)
        await withDeadline(() => distribution.leave(members), deadline)
      }
    } catch (error) {
      leaving = undefined
      leaveAt = clock.now() + RETRY.maxMs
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

  async function list(): Promise<NodeName[] | undefined> {
    try {
      const deadline = { ms: LIST_TIMEOUT_MS, signal, clock, expected: 'the list of connections' }
      const listed = await withDeadline(() => distribution.list(), deadline)
      if (!Array.isArray(listed))
        throw new TypeError(`The distribution's list() returned ${typeof listed}. Return an array of node names.`)
      recordListResult(distribution.trouble?.())
      links = new Set(listed)
      emitChanges()
      return listed
    } catch (error) {
      if (!signal.aborted) recordListResult(describeError(error))
      return undefined
    }
  }

  return {
    list,
    emitChanges,
    links: () => links,
    isUp: () => isUp,
    lastError: () => lastError,

    leave,

    ensureLeft({ mustLeave, forMs, areSourcesTrusted }) {
      if (!mustLeave) {
        leaving = leaveAt = undefined
        timesLeft = 0
        return Infinity
      }
      const now = clock.now()
      const isAlone = ![...links].some(isMember)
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

    retryAt: () => (failedLists === 0 ? Infinity : clock.now() + backoffMs(failedLists - 1, { ...RETRY, clock })),
  }
}
