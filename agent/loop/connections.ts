import { describeError, type ErrorInfo } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { backoffMs, type Clock } from '../../runtime/clock.ts'
import { withDeadline } from '../../runtime/with-timeout.ts'
import type { Distribution } from '../distributions/distribution.ts'
import type { AgentEvent } from './events.ts'

/** What a mesh needs. */
export interface MeshOptions {
  distribution: Distribution
  clock: Clock
  signal: AbortSignal
  emit: (event: AgentEvent) => void
  /** Whether a source lists the node, or listed it before. */
  isMember: (node: NodeName) => boolean
}

/** The connections of this node, as the loop needs them. It reports their changes as events, and takes the node out of the mesh. */
export interface Mesh {
  /** Lists the connections, and reports their changes. Undefined if the distribution does not answer. */
  look(): Promise<NodeName[] | undefined>
  /**
   * Emits `nodeup` and `nodedown` for the members whose connection has changed. Call it after each plan too, because a plan can bring new
   * members. Connections of other nodes are not reported: each remote shell and each diagnosis by another agent is one.
   */
  reportLinks(): void
  /** The connections in the last list. */
  readonly links: () => ReadonlySet<NodeName>
  /** Whether the distribution answered the last request for the list. */
  readonly isUp: () => boolean
  /** Why the distribution does not answer. Undefined while it answers. */
  trouble(): ErrorInfo | undefined
  /**
   * Takes the node out of the mesh. Repeats that until no member is connected, for at most 10 s. Rejects if it failed. A call
   * returns the same promise while the node leaves and after it has left.
   */
  leave(): Promise<void>
  /**
   * Takes the node out of the mesh if `mustLeave` is set. Peers that do not know yet that the node left may dial it again: for `forMs`, and
   * for at least 10 s, the node leaves again whenever members are connected. After that, their sources may really list it. So the node leaves
   * again only if `areSourcesTrusted`, and each wait is twice as long as all the time before. Without `mustLeave`, the node may leave again another time.
   */
  ensureLeft(options: { mustLeave: boolean; forMs: number; areSourcesTrusted: boolean }): void
  /** When to list the connections again, or to leave again, in ms since the Unix epoch. Infinity if neither is due. */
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

/** Creates the mesh over one distribution. */
export function createMesh({ distribution, clock, signal, emit, isMember }: MeshOptions): Mesh {
  let links: ReadonlySet<NodeName> = new Set()
  const reported = new Set<NodeName>()
  let trouble: ErrorInfo | undefined
  let unanswered = 0
  let isUp = false
  let departure: Promise<void> | undefined
  let leaveAt: number | undefined
  let departures = 0
  let firstLeftAt = 0
  let leftAt = 0

  function reportLinks(): void {
    const before = [...reported]
    for (const node of links) {
      if (reported.has(node) || !isMember(node)) continue
      reported.add(node)
      emit({ type: 'nodeup', node, message: distribution.isController ? 'in the mesh' : 'linked' })
    }
    for (const node of before) {
      const message = distribution.isController ? 'not connected to all others any more' : 'its link is gone'
      if (!links.has(node) && reported.delete(node)) emit({ type: 'nodedown', node, message })
    }
  }

  function noteTrouble(error: ErrorInfo | undefined): void {
    const before = trouble
    trouble = error
    isUp = error === undefined
    unanswered = error === undefined ? 0 : unanswered + 1
    if (error !== undefined && error.code !== before?.code) emit({ type: 'distribution_unreachable', ...error })
    if (error === undefined && before !== undefined)
      emit({ type: 'distribution_recovered', message: 'the links can be listed again' })
  }

  async function depart(): Promise<void> {
    emit({ type: 'leaving', message: 'taking this node out of the mesh' })
    leaveAt = undefined
    const endsAt = clock.now() + LEAVE_TIMEOUT_MS
    const deadline = { ms: LEAVE_TIMEOUT_MS, signal, clock, expected: '[agent] expected to leave the mesh' }
    try {
      await withDeadline(() => distribution.leave([...links].filter(isMember)), deadline)
      while (clock.now() < endsAt && !signal.aborted) {
        const members = ((await look()) ?? []).filter(isMember)
        if (members.length === 0) break
        await clock.sleep(LEFT_CHECK_MS, signal)
        await withDeadline(() => distribution.leave(members), deadline)
      }
    } catch (error) {
      departure = undefined
      leaveAt = clock.now() + RETRY.maxMs
      emit({ type: 'leave_failed', ...describeError(error) })
      throw error
    }
    leftAt = clock.now()
    if (departures++ === 0) firstLeftAt = leftAt
    emit({ type: 'left', message: 'this node has left the mesh' })
  }

  function leave(): Promise<void> {
    departure ??= depart()
    return departure
  }

  async function look(): Promise<NodeName[] | undefined> {
    try {
      const deadline = { ms: LIST_TIMEOUT_MS, signal, clock, expected: '[agent] expected the list of links' }
      const listed = await withDeadline(() => distribution.list(), deadline)
      if (!Array.isArray(listed)) throw new TypeError(`[agent] expected a list of links, got ${typeof listed}`)
      noteTrouble(distribution.trouble?.())
      links = new Set(listed)
      reportLinks()
      return listed
    } catch (error) {
      if (!signal.aborted) noteTrouble(describeError(error))
      return undefined
    }
  }

  return {
    look,
    reportLinks,
    links: () => links,
    isUp: () => isUp,
    trouble: () => trouble,

    leave,

    ensureLeft({ mustLeave, forMs, areSourcesTrusted }) {
      if (!mustLeave) {
        departure = leaveAt = undefined
        departures = 0
        return
      }
      const now = clock.now()
      const isAlone = ![...links].some(isMember)
      // A dial that was under way when the node left can still connect it: net_kernel gives up after 7 s.
      const soonMs = Math.max(forMs, LEAVE_TIMEOUT_MS)
      const waitMs = Math.min(LEAVE_AGAIN.maxMs, LEAVE_AGAIN.baseMs * 2 ** (departures - 1))
      const isLate = now - firstLeftAt > soonMs
      const laterAt = isLate ? leftAt + Math.max(soonMs, leftAt - firstLeftAt) : 0
      if (isAlone || (isLate && !areSourcesTrusted)) leaveAt = undefined
      else if (departures > 0) leaveAt ??= Math.max(now + waitMs, laterAt)
      if (leaveAt !== undefined && leaveAt > now) return
      if (leaveAt !== undefined) departure = undefined
      leave().catch(() => undefined) // the event `leave_failed` reports it
    },

    retryAt() {
      const lookAt = unanswered === 0 ? Infinity : clock.now() + backoffMs(unanswered - 1, { ...RETRY, clock })
      return Math.min(lookAt, leaveAt ?? Infinity)
    },
  }
}
