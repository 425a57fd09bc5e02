import type { Added } from '../../core/common/added.ts'
import { describeError, type ErrorInfo } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { DisconnectReason, Plan, PlanInput } from '../../core/plan/types.ts'
import { type Clock } from '../../runtime/clock.ts'
import { type DeadlineOptions, withDeadline } from '../../runtime/with-timeout.ts'
import type { Distribution } from '../distributions/distribution.ts'
import type { AgentEvent } from './events.ts'

/** Why the last dial of a peer failed. */
export interface DialFailure {
  readonly code: string
  readonly message: string
  /** When it failed, ms since the Unix epoch. */
  readonly at: number
  /** How many dials have failed in a row, this one included. */
  readonly attempt: number
  /** When the first of them failed, ms since the Unix epoch. */
  readonly since?: Added<number>
}

/** One group of a controller. */
export interface GroupReport {
  /** The basename, or the name of the topology. During a rotation it ends with `(previous cookie)` for the old nodes. */
  readonly name: string
  /** False if too few of its nodes are connected to each other, and a dial of another one has failed. */
  readonly formed: boolean
  /** Its listed nodes, and those that are still connected. */
  readonly nodes: readonly NodeName[]
  /** How many of them are connected to all others. */
  readonly connected: number
}

/** The plan as the agent reports it. A peer that is not connected has the error of its last dial. */
export interface AgentPlan extends Omit<Plan, 'connect' | 'hold'> {
  connect: (Plan['connect'][number] & { lastError?: DialFailure })[]
  hold: (Plan['hold'][number] & { lastError?: DialFailure })[]
  /** At a controller: the sets of nodes that it connects to each other. */
  groups?: readonly GroupReport[]
  /** The agent is paused: it changes no connection. */
  paused?: true
}

/** What a dialler needs. */
export interface DiallerOptions {
  distribution: Distribution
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
  /** Starts the dials and disconnects of the plan. Forgets the outcomes for nodes that are no longer in the plan. */
  apply(plan: Plan, links: ReadonlySet<NodeName>): void
  /** Aborts every dial, because this node leaves the mesh. */
  cancelDials(): void
  /** The outcomes of the dials that ended since the last call. */
  takeOutcomes(): NonNullable<PlanInput['outcomes']>
  /** The last failure of each peer whose last dial failed. */
  failures(): ReadonlyMap<NodeName, DialFailure>
  /** How many dials have failed since the start, by error code. */
  readonly failureCounts: () => ReadonlyMap<string, number>
  /** The plan with its outcomes: a disputed disconnect becomes a hold, and a peer whose dial failed has the error. */
  withDisputes(plan: Plan): AgentPlan
  /** Whether a disconnect is under way. */
  isCutting(): boolean
  /** When a disconnect is due to be repeated, in ms since the Unix epoch. Infinity if there is none. */
  retryAt(): number
}

interface CutAnswer {
  readonly reason: DisconnectReason
  /** The error code. Absent after a success; the connection may still be listed for a moment. */
  readonly code?: string
  /** How many attempts for this reason have left the connection as it was. */
  readonly attempts: number
  readonly retryAt: number
}

const CUT_TIMEOUT_MS = 10_000
// The wait before another attempt when the disconnect failed or the connection is still listed. It doubles with each attempt, because a cause
// like a peer that hangs can stay for long.
const CUT_RETRY = { baseMs: 5_000, maxMs: 60_000 }

/** Creates the dialler for one distribution. */
export function createDialler(options: DiallerOptions): Dialler {
  const { distribution, clock, signal, dialTimeoutMs, emit, causeOf, wake } = options
  const dials = new Set<NodeName>()
  const cuts = new Set<NodeName>()
  const failures = new Map<NodeName, DialFailure>()
  const failureCounts = new Map<string, number>()
  // Peers whose dial succeeded, but which no list of connections has shown since.
  const unseen = new Set<NodeName>()
  const answers = new Map<NodeName, CutAnswer>()
  let dialling = new AbortController()
  let outcomes: { node: NodeName; ok: boolean; code?: string }[] = []

  /** Runs `work` within its time limit. Returns its error, or undefined after a success. */
  async function attempt(
    work: (own: AbortSignal) => Promise<void>,
    limits: Pick<DeadlineOptions, 'ms' | 'signal' | 'expected'>,
  ) {
    try {
      await withDeadline(work, { ...limits, clock })
      return undefined
    } catch (error) {
      return describeError(error)
    }
  }

  async function dial({ node, address }: Plan['connect'][number]): Promise<void> {
    // The plan may order the next dial just before the deadline of this one. Two dials of one peer would disturb each other.
    if (dials.has(node)) return
    dials.add(node)
    const { signal: sweep } = dialling
    const connect = (own: AbortSignal) => distribution.connect(node, { ...(address && { address }), signal: own })
    const error = await attempt(connect, {
      ms: dialTimeoutMs,
      signal: sweep,
      expected: `[agent] expected ${distribution.isController ? `${node} to join the mesh` : `a link to ${node}`}`,
    })
    dials.delete(node)
    if (signal.aborted) return
    outcomes.push({ node, ok: error === undefined, ...(error && { code: error.code }) })
    if (error === undefined) unseen.add(node)
    else if (!sweep.aborted) noteFailure(node, error)
    wake()
  }

  function noteFailure(node: NodeName, thrown: ErrorInfo): void {
    const before = failures.get(node)
    const cause = causeOf?.(node)
    const { code, message } = cause ?? thrown
    failureCounts.set(code, (failureCounts.get(code) ?? 0) + 1)
    if (code !== before?.code && cause === undefined) emit({ type: 'dial_failed', node, code, message })
    const at = clock.now()
    failures.set(node, { code, message, at, attempt: (before?.attempt ?? 0) + 1, since: before?.since ?? at })
  }

  /** Forgets the failures of peers that are connected or no longer in the plan. Notes a failure if a successful dial gave no connection. */
  function reviewDials(plan: Plan, links: ReadonlySet<NodeName>): void {
    const known = new Set([...plan.connect, ...plan.hold].map(({ node }) => node))
    const isOver = (node: NodeName) => links.has(node) || !known.has(node)
    for (const node of failures.keys()) if (isOver(node)) failures.delete(node)
    for (const node of unseen) if (isOver(node)) unseen.delete(node)
    // The plan holds such a peer as `dialling` until the dial timeout is over. Wait for that.
    const waiting = new Set(plan.hold.flatMap(({ node, reason }) => (reason === 'dialling' ? [node] : [])))
    for (const node of unseen) {
      if (waiting.has(node)) continue
      unseen.delete(node)
      const message = `[agent] expected a connection to ${node} after a successful dial, got none: does the peer or another agent disconnect it?`
      noteFailure(node, { code: 'connection_lost', message })
    }
  }

  async function cut({ node, reason }: Plan['disconnect'][number]): Promise<void> {
    const before = answers.get(node)
    if (cuts.has(node) || (before?.reason === reason && clock.now() < before.retryAt)) return
    cuts.add(node)
    const disconnect = (own: AbortSignal) => distribution.disconnect(node, { reason, signal: own })
    const error = await attempt(disconnect, {
      ms: CUT_TIMEOUT_MS,
      signal,
      expected: `[agent] expected ${node} to be disconnected`,
    })
    cuts.delete(node)
    if (signal.aborted) return
    const disputed = error?.code === 'disputed'
    const attempts = before?.reason === reason ? before.attempts + 1 : 1
    // The agent that disputes the removal may stop. No event reports that, so the disconnect is tried again.
    const waitMs = disputed ? CUT_RETRY.maxMs : Math.min(CUT_RETRY.maxMs, CUT_RETRY.baseMs * 2 ** (attempts - 1))
    const retryAt = clock.now() + (error?.retryAfterMs ?? waitMs)
    answers.set(node, { reason, attempts, retryAt, ...(error && { code: error.code }) })
    if (error !== undefined && (error.code !== before?.code || reason !== before.reason)) {
      emit({ type: disputed ? 'disconnect_disputed' : 'disconnect_failed', node, ...error })
    }
    wake()
  }

  function isDisputed(node: NodeName): boolean {
    return answers.get(node)?.code === 'disputed'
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
      for (const node of answers.keys()) if (!unwanted.has(node)) answers.delete(node)
      for (const order of plan.connect) void dial(order)
      for (const order of plan.disconnect) void cut(order)
    },

    takeOutcomes() {
      const counted = outcomes
      outcomes = []
      return counted
    },

    failures: () => failures,
    failureCounts: () => failureCounts,

    withDisputes(plan) {
      const held = plan.disconnect.flatMap(({ node }) => {
        const until = isDisputed(node) ? answers.get(node)?.retryAt : undefined
        return until === undefined ? [] : [{ node, reason: 'disputed' as const, until }]
      })
      const disconnect = plan.disconnect.filter(({ node }) => !isDisputed(node))
      const explained = withFailures(plan, failures)
      return { ...explained, disconnect, hold: [...explained.hold, ...held] }
    },

    isCutting: () => cuts.size > 0,
    // A disconnect under way needs no time here: it wakes the loop when it ends.
    retryAt: () => Math.min(...[...answers].map(([node, { retryAt }]) => (cuts.has(node) ? Infinity : retryAt))),
  }
}

/** Adds the last dial error of each node to its step. */
export function withFailures(plan: AgentPlan, failures: ReadonlyMap<NodeName, DialFailure> | undefined): AgentPlan {
  function explain<Step extends { node: NodeName }>(step: Step): Step & { lastError?: DialFailure } {
    const lastError = failures?.get(step.node)
    return lastError === undefined ? step : { ...step, lastError }
  }
  return { ...plan, connect: plan.connect.map(explain), hold: plan.hold.map(explain) }
}

/** The last dial error of each node in a plan. */
export function failuresIn({ connect, hold }: Pick<AgentPlan, 'connect' | 'hold'>): Map<NodeName, DialFailure> {
  return new Map(
    [...connect, ...hold].flatMap(({ node, lastError }) => (lastError ? [[node, lastError] as const] : [])),
  )
}
