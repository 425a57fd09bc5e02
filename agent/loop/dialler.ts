// Applies plans. The dialler starts each dial and disconnect in the background with its own deadline, and wakes the loop when one ends. The backoff
// between dials is decided by `plan()`, from the outcomes collected here. The backoff between attempts to disconnect is kept here.
import { describeError, type ErrorInfo } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { DisconnectReason, Plan } from '../../core/plan/types.ts'
import { type Clock } from '../../runtime/clock.ts'
import { type DeadlineOptions, withDeadline } from '../../runtime/with-timeout.ts'
import type { Driver } from '../distributions/driver.ts'
import type { FailedDial } from '../state/facts.ts'
import { reachOf } from '../state/reach.ts'
import type { Role } from '../state/role.ts'
import type { AgentEvent } from './events.ts'

/** How a dial ended, for the next plan. */
export interface DialOutcome {
  readonly node: NodeName
  readonly ok: boolean
  readonly code?: string
}

/** What a dialler needs. */
export interface DiallerOptions {
  driver: Driver
  role: Role
  clock: Clock
  /** Aborts every dial and disconnect. */
  signal: AbortSignal
  /** The longest time for one dial. */
  dialTimeoutMs: number
  emit: (event: AgentEvent) => void
  /** A better reason for the failed dial of a peer, if one is known and reported already. */
  causeOf?: (node: NodeName) => ErrorInfo | undefined
  /** Called after each dial and disconnect, so that the next plan can use its outcome. */
  wake: () => void
}

/** Applies plans: connects and disconnects in parallel, each with its own deadline, and remembers the outcomes. */
export interface Dialler {
  /**
   * Starts the dials and disconnects of the plan. Forgets the outcomes for nodes that are no longer in the plan. Returns when a disconnect is due to
   * be repeated, in ms since the Unix epoch, or Infinity.
   */
  apply(plan: Plan, links: ReadonlySet<NodeName>): number
  /** Aborts every dial, because this node is leaving the cluster. */
  cancelDials(): void
  /** The outcomes of the dials that ended since the last call. */
  takeOutcomes(): DialOutcome[]
  /** The last failure of each peer whose last dial failed. */
  failures(): ReadonlyMap<NodeName, FailedDial>
  /** How many dials have failed since the start, by error code. */
  readonly failureCounts: () => ReadonlyMap<string, number>
  /** When each disputed disconnect is tried again, in ms since the Unix epoch. */
  disputes(): ReadonlyMap<NodeName, number>
  /** Whether a disconnect is in progress. */
  isDisconnecting(): boolean
}

interface DisconnectResult {
  readonly reason: DisconnectReason
  /** The error code. Absent after a success; the connection may still be listed for a moment. */
  readonly code?: string
  /** How many attempts for this reason have left the connection as it was. */
  readonly attempts: number
  readonly retryAt: number
}

const DISCONNECT_TIMEOUT_MS = 10_000
// The wait before another attempt when the disconnect failed or the connection is still listed. It doubles with each attempt, because a cause
// such as a peer that hangs can last a long time. `minMs` also applies to the wait that an error asks for.
const DISCONNECT_RETRY = { minMs: 1_000, baseMs: 5_000, maxMs: 60_000 }

/** Creates the dialler for one driver. */
export function createDialler(options: DiallerOptions): Dialler {
  const { driver, role, clock, signal, dialTimeoutMs, emit, causeOf, wake } = options
  const dials = new Set<NodeName>()
  const disconnects = new Set<NodeName>()
  const failures = new Map<NodeName, FailedDial>()
  const failureCounts = new Map<string, number>()
  // Peers whose dial succeeded, but which no list of connections has shown since.
  const unconfirmed = new Set<NodeName>()
  const disconnectResults = new Map<NodeName, DisconnectResult>()
  let dialling = new AbortController()
  let outcomes: DialOutcome[] = []

  /** Runs `work` within its time limit. Returns its error and what that shows of the peer, or undefined after a success. */
  async function attempt(
    work: (childSignal: AbortSignal) => Promise<void>,
    limits: Pick<DeadlineOptions, 'ms' | 'signal' | 'expected'>,
  ) {
    try {
      await withDeadline(work, { ...limits, clock })
      return undefined
    } catch (error) {
      return { ...describeError(error), reach: reachOf(error) }
    }
  }

  async function dial({ node, address }: Plan['connect'][number]): Promise<void> {
    // The plan may ask for the next dial just before the deadline of this one. Two dials of one peer would disturb each other.
    if (dials.has(node)) return
    dials.add(node)
    const { signal: dialsSignal } = dialling
    const connect = (childSignal: AbortSignal) =>
      driver.connect(node, { ...(address && { address }), signal: childSignal })
    const error = await attempt(connect, {
      ms: dialTimeoutMs,
      signal: dialsSignal,
      expected: role.words.dial(node),
    })
    dials.delete(node)
    if (signal.aborted) return
    outcomes.push({ node, ok: error === undefined, ...(error && { code: error.code }) })
    if (error === undefined) unconfirmed.add(node)
    else if (!dialsSignal.aborted) recordFailure(node, error)
    wake()
  }

  function recordFailure(node: NodeName, thrown: ErrorInfo & Pick<FailedDial, 'reach'>): void {
    const before = failures.get(node)?.error
    const cause = causeOf?.(node)
    const { code, message } = cause ?? thrown
    failureCounts.set(code, (failureCounts.get(code) ?? 0) + 1)
    if (code !== before?.code && cause === undefined) emit({ type: 'dial_failed', node, code, message })
    const at = clock.now()
    const error = { code, message, at, attempt: (before?.attempt ?? 0) + 1, since: before?.since ?? at }
    failures.set(node, { error, reach: cause === undefined ? thrown.reach : reachOf(cause) })
  }

  /** Forgets the failures of peers that are connected or no longer in the plan. Notes a failure if a successful dial gave no connection. */
  function reviewDials(plan: Plan, links: ReadonlySet<NodeName>): void {
    const known = new Set([...plan.connect, ...plan.hold].map(({ node }) => node))
    const isOver = (node: NodeName) => links.has(node) || !known.has(node)
    for (const node of failures.keys()) if (isOver(node)) failures.delete(node)
    for (const node of unconfirmed) if (isOver(node)) unconfirmed.delete(node)
    // The plan holds such a peer as `dialling` until the dial timeout is over. Wait for that.
    const waiting = new Set(plan.hold.flatMap(({ node, reason }) => (reason === 'dialling' ? [node] : [])))
    for (const node of unconfirmed) {
      if (waiting.has(node)) continue
      unconfirmed.delete(node)
      const message = `The connection to ${node} was lost right after a successful dial. Check whether the peer or another agent disconnects it.`
      recordFailure(node, { code: 'connection_lost', message, reach: 'pending' })
    }
  }

  async function disconnect({ node, reason }: Plan['disconnect'][number]): Promise<void> {
    const before = disconnectResults.get(node)
    if (disconnects.has(node) || (before?.reason === reason && clock.now() < before.retryAt)) return
    disconnects.add(node)
    const work = (childSignal: AbortSignal) => driver.disconnect(node, { reason, signal: childSignal })
    const error = await attempt(work, {
      ms: DISCONNECT_TIMEOUT_MS,
      signal,
      expected: `${node} to be disconnected`,
    })
    disconnects.delete(node)
    if (signal.aborted) return
    const disputed = error?.code === 'disputed'
    const attempts = before?.reason === reason ? before.attempts + 1 : 1
    // The agent that disputes the removal may stop. No event reports that, so the disconnect is tried again.
    const waitMs = disputed
      ? DISCONNECT_RETRY.maxMs
      : Math.min(DISCONNECT_RETRY.maxMs, DISCONNECT_RETRY.baseMs * 2 ** (attempts - 1))
    const retryAt = clock.now() + Math.max(DISCONNECT_RETRY.minMs, error?.retryAfterMs ?? waitMs)
    disconnectResults.set(node, { reason, attempts, retryAt, ...(error && { code: error.code }) })
    if (error !== undefined && (error.code !== before?.code || reason !== before.reason)) {
      const { reach: _reach, ...described } = error
      emit({ type: disputed ? 'disconnect_disputed' : 'disconnect_failed', node, ...described })
    }
    wake()
  }

  function cancelDials(): void {
    dialling.abort()
    if (!signal.aborted) dialling = new AbortController()
  }

  signal.addEventListener('abort', cancelDials, { once: true })
  return {
    cancelDials,

    apply(plan, links) {
      if (plan.leave) cancelDials()
      reviewDials(plan, links)
      const unwanted = new Set(plan.disconnect.map(({ node }) => node))
      for (const node of disconnectResults.keys()) if (!unwanted.has(node)) disconnectResults.delete(node)
      for (const step of plan.connect) void dial(step)
      for (const step of plan.disconnect) void disconnect(step)
      // A disconnect in progress needs no time here: it wakes the loop when it ends.
      return Math.min(
        ...[...disconnectResults].map(([node, { retryAt }]) => (disconnects.has(node) ? Infinity : retryAt)),
      )
    },

    takeOutcomes() {
      const taken = outcomes
      outcomes = []
      return taken
    },

    failures: () => failures,
    failureCounts: () => failureCounts,

    disputes: () =>
      new Map(
        [...disconnectResults].flatMap(([node, { code, retryAt }]) => (code === 'disputed' ? [[node, retryAt]] : [])),
      ),
    isDisconnecting: () => disconnects.size > 0,
  }
}
