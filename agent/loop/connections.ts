// The connections, as the loop sees them: the last report of the driver, and the events that follow from it.
import { describeError, type ErrorInfo } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { Clock } from '../../runtime/clock.ts'
import { backoffMs } from '../../core/common/backoff.ts'
import { withDeadline } from '../../runtime/with-timeout.ts'
import type { ConnectionReport, Driver } from '../distributions/driver.ts'
import { describeSilence } from '../state/peers.ts'
import type { Role } from '../state/role.ts'
import type { AgentEvent } from './events.ts'

/** What {@link createConnectionTracker} needs. */
export interface ConnectionTrackerOptions {
  driver: Driver
  role: Role
  clock: Clock
  signal: AbortSignal
  emit: (event: AgentEvent) => void
  isMember: (node: NodeName) => boolean
}

/** Tracks the connections of this node, or those of a controller's cluster. */
export interface ConnectionTracker {
  /** Asks the driver for a new report, and emits the changes. Undefined if the driver does not respond. */
  refresh(): Promise<ConnectionReport | undefined>
  /**
   * Emits `nodeup` and `nodedown` for the members whose connection has changed. Call it after each plan too, because a plan can bring new
   * members. Connections of other nodes are not reported: each remote shell and each diagnosis by another agent is one.
   */
  emitChanges(): void
  /** The last report. Undefined before the first one. */
  last(): ConnectionReport | undefined
  /** The connections in that report. */
  readonly links: () => ReadonlySet<NodeName>
  /** Why the last attempt to get a report failed, or why that report may be stale. Undefined if neither. */
  lastError(): ErrorInfo | undefined
  /** When to ask again after such an error, in ms since the Unix epoch. Infinity if there is none. */
  retryAt(): number
}

const LIST_TIMEOUT_MS = 10_000
// The wait between two attempts to reach a node that is down. A node boots in seconds, and an attempt is cheap.
const RETRY = { baseMs: 500, maxMs: 5_000 }

/** Creates the tracker for one driver. */
export function createConnectionTracker(options: ConnectionTrackerOptions): ConnectionTracker {
  const { driver, role, clock, signal, emit, isMember } = options
  let last: ConnectionReport | undefined
  let links: ReadonlySet<NodeName> = new Set()
  const reported = new Set<NodeName>()
  let wereSilent: ConnectionReport['silent'] = new Map()
  let lastError: ErrorInfo | undefined
  let failures = 0

  function emitChanges(): void {
    const before = [...reported]
    for (const node of links) {
      if (reported.has(node) || !isMember(node)) continue
      reported.add(node)
      emit({ type: 'nodeup', node, message: role.words.nodeup })
    }
    for (const node of before) {
      if (!links.has(node) && reported.delete(node)) emit({ type: 'nodedown', node, message: role.words.nodedown })
    }
  }

  /** A node that has left the mesh has a `nodedown` instead. While the report is stale, all nodes are silent, and that has its own event. */
  function emitSilence({ silent, stale }: ConnectionReport): void {
    if (stale !== undefined) return
    for (const node of silent.keys())
      if (!wereSilent.has(node)) emit({ type: 'node_silent', node, ...describeSilence(node) })
    for (const node of wereSilent.keys())
      if (!silent.has(node) && links.has(node)) emit({ type: 'node_responding', node, message: 'node responds again' })
    wereSilent = silent
  }

  function recordResult(error: ErrorInfo | undefined): void {
    const before = lastError
    lastError = error
    failures = error === undefined ? 0 : failures + 1
    if (error !== undefined && error.code !== before?.code) emit({ type: 'distribution_unreachable', ...error })
    if (error === undefined && before !== undefined)
      emit({ type: 'distribution_recovered', message: 'connections can be listed again' })
  }

  return {
    emitChanges,
    last: () => last,
    links: () => links,
    lastError: () => lastError,
    retryAt: () => (failures === 0 ? Infinity : clock.now() + backoffMs(failures - 1, { ...RETRY, clock })),

    async refresh() {
      try {
        const deadline = { ms: LIST_TIMEOUT_MS, signal, clock, expected: 'the list of connections' }
        last = await withDeadline(() => driver.report(), deadline)
        links = new Set(last.connected)
        recordResult(last.stale)
        emitChanges()
        emitSilence(last)
        return last
      } catch (error) {
        if (!signal.aborted) recordResult(describeError(error))
        return undefined
      }
    },
  }
}
