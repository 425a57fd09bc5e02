// The state of an agent's loop. Only `step` (step.ts) changes it, and it does so in place: 100 nodes that connect cause thousands of inputs.
// Each part is named after the file that keeps it. No timer is stored here: jobs.ts derives them. All times are in ms since the Unix epoch.
import type { ErrorInfo } from '../../core/common/error.ts'
import type { Config } from '../../core/config/config.ts'
import type { NameRule } from '../../core/model/allowlist.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { plan } from '../../core/plan/plan.ts'
import type { State } from '../../core/plan/state.ts'
import type { DisconnectReason, Plan, PlanInput } from '../../core/plan/types.ts'
import { createDropHistory, type DropHistory } from './drops.ts'
import type { AgentEvent } from './event-types.ts'
import {
  type Facts,
  type FailedDial,
  type GroupOf,
  type ScannedObservation,
  type Sightings,
  unnamedIn,
} from './facts.ts'
import type {
  BootResult,
  ConnectionReport,
  DeferredWarning,
  Effect,
  PairVerdict,
  QueuedObservation,
  SourceId,
  Thrown,
} from './inputs.ts'
import type { EpmdNames } from './reach.ts'
import { NO_RECONNECTS, type Reconnects } from './reconnects.ts'
import type { Role } from './role.ts'

/** Everything that the loop remembers. */
export interface AgentState {
  life: 'new' | 'running' | 'stopped'
  self: NodeName
  isPaused: boolean
  round: RoundPhase
  /** Whether something has changed since the last round began. */
  isRoundRequested: boolean
  /** Whether the last round left a deadline in the past, which is a bug. */
  isOverdue: boolean
  /** The time of the last step. */
  steppedAt: number
  /** The state of the last plan, or that of an earlier run. The state file stores it. */
  planState: State | undefined
  /** The last result of `plan()`, unchanged, and what it has thrown since. */
  plan: Plan | undefined
  planError: ErrorInfo | undefined
  pair: PairVerdict
  readonly observations: ObservationState
  readonly connections: ConnectionState
  readonly dials: DialState
  readonly disconnects: DisconnectState
  readonly leave: LeaveState
  readonly formed: FormedHistory
  readonly boot: BootState
  readonly warnings: WarningState
}

/** A round lists the connections, plans, and applies the plan. Each round ends in a new `idle` phase. */
export type RoundPhase =
  | { readonly phase: 'first' }
  | { readonly phase: 'listing'; readonly outcomeCount: number }
  | { readonly phase: 'listed'; readonly outcomeCount: number; readonly report: ConnectionReport }
  | { readonly phase: 'planned'; readonly plan: Plan; readonly input: PlanInput }
  | { readonly phase: 'idle'; readonly since: number; readonly hasPlanned: boolean }

/** observations.ts */
export interface ObservationState {
  /** Each reaches exactly one plan. Its source waits until then, so a source that floods cannot fill the queue. */
  queued: QueuedObservation[]
  /** Whether a round has failed to list the connections since the last plan. The queued observations are then late. */
  isQueueLate: boolean
  /** The sources that have neither responded nor failed since the agent started. */
  pending: SourceId[]
  /** Whether `discover` has been called. Until then, a topology with `interval: never` makes no lookup. */
  hasDiscovered?: true
  /** The sources whose last observation was late, and when a plan saw it. */
  late: (SourceId & { readonly at: number })[]
  /** Whether any source has responded since the agent started. */
  hasResponse: boolean
  /** The last observation of each source that has unnamed addresses. Only a controller has any, and it has one topology. */
  readonly scanned: Map<string, ScannedObservation>
  /** See `leased` in facts.ts. */
  readonly leased: Map<string, readonly NodeName[]>
}

/** connections.ts */
export interface ConnectionState {
  /** The last report, and the connections in it. */
  report: ConnectionReport | undefined
  links: ReadonlySet<NodeName>
  /** Why the last list failed or may be stale, how many in a row did, and when to list again. */
  fault: { readonly error: ErrorInfo; readonly count: number; readonly retryAt: number } | undefined
  /** Whether the last list has shown that the agent's own node is not running. Undefined before the first list. */
  isNodeDown: boolean | undefined
  /** The nodes whose last event was `nodeup`, and those whose last event was `node_silent`. */
  readonly reportedUp: Set<NodeName>
  reportedSilent: ReadonlySet<NodeName>
  readonly drops: DropHistory
}

/** dials.ts */
export interface DialState {
  readonly running: Map<NodeName, 'wanted' | 'cancelled'>
  /** How the dials ended that no plan has seen yet, the oldest first. */
  readonly outcomes: NonNullable<PlanInput['outcomes']>[number][]
  /** Peers whose dial succeeded, but which no list of connections has shown since. */
  readonly unconfirmed: Set<NodeName>
  /** The peers whose next dial waits for no backoff, because the agent has just started or `discover` was called. */
  readonly urgent: Set<NodeName>
  /** The peers whose last dial failed. */
  readonly failures: Map<NodeName, FailedDial>
  /** How many dials have failed since the start, by error code. */
  readonly failureCounts: Map<string, number>
}

/** disconnects.ts */
export interface DisconnectState {
  /** `before` is the result of the previous attempt for the same reason. */
  readonly running: Map<NodeName, { readonly reason: DisconnectReason; readonly before: DisconnectResult | undefined }>
  /** The last attempt for each node that the plan still disconnects. */
  readonly results: Map<NodeName, DisconnectResult>
  /** Once a plan has removed a node, its removals by other agents count too. Before that, this one may redial it. */
  readonly reconnects: Map<NodeName, Reconnects>
}

/** How an attempt to disconnect a node ended. */
export interface DisconnectResult {
  readonly reason: DisconnectReason
  /** The error code. Undefined after a success; the connection may still be listed for a moment. */
  readonly code: string | undefined
  /** How many attempts for this reason have left the connection as it was. */
  readonly attempts: number
  readonly retryAt: number
}

/** leave.ts */
export interface LeaveState {
  /** The command to leave, and the incarnation of the node that it is for. */
  request: { incarnation: number | undefined } | undefined
  /** Whether the sources are being told. The node stays in its cluster until then. */
  isAnnouncing: boolean
  /** How many announcements have ended. Each command has its own. */
  announcedCount: number
  removal: RemovalPhase
  /** What an operator should know about the last removal that has ended. */
  warning: string | undefined
  /** Whether a plan has decided to stay since the last removal began, which takes back the leave notice. */
  isWithdrawn: boolean
  /** How often the node has left since it last belonged to the cluster, and when it did so first and last. */
  history: { readonly count: number; readonly firstAt: number; readonly lastAt: number } | undefined
  reconnects: Reconnects
}

/** How far this node is on its way out. It repeats the three phases that have `endsAt` until no member is connected, or until then. */
export type RemovalPhase =
  | { readonly phase: 'in' }
  | { readonly phase: 'disconnecting' | 'checking'; readonly endsAt: number }
  | {
      readonly phase: 'waiting'
      readonly endsAt: number
      readonly since: number
      readonly members: readonly NodeName[]
    }
  | { readonly phase: 'failed'; readonly retryAt: number; readonly failure: Thrown }
  // `retryAt` is Infinity unless a member has connected again.
  | { readonly phase: 'out'; readonly retryAt: number }
  // Something keeps reconnecting the node, so it stays.
  | { readonly phase: 'undone' }

/** formed-history.ts */
export interface FormedHistory {
  /** When the node last started, left or did not respond. */
  since: number
  readonly topologies: Map<string, Formation>
  /** The topologies in which this is the first node (first-node.ts). */
  firstIn: ReadonlySet<string>
  /** What the last dial of each peer found in its place. */
  readonly epmdNames: Map<NodeName, EpmdNames>
  /** They are about other nodes, so they outlast a restart of this one. */
  sightings: Sightings
}

/** What is remembered of one topology. */
export interface Formation {
  /** Since when it is not formed. Absent while it is. */
  readonly unformedAt?: number | undefined
  readonly wasFormed: boolean
  /** Whether `not_formed` was emitted and the topology has not been formed since. */
  readonly isReported: boolean
}

/** boot-rules.ts */
export interface BootState {
  readonly stats: { readonly calls: Record<BootResult['result'], number>; waitedMs: number }
  /** The callers that were admitted since the last plan. */
  readonly admitted: Set<NodeName>
  lastStrangerEventAt: number
}

/** warnings.ts */
export interface WarningState {
  readonly deferred: Map<string, DeferredWarning>
}

/** What a step reads besides the state. Only `now` changes from one step to the next. */
export interface StepContext {
  readonly config: Pick<Config, 'topologies'>
  readonly role: Role
  readonly now: number
  readonly random: () => number
  /** A program may replace `plan()`. */
  readonly plan: typeof plan
  /** The names that the distribution accepts. */
  readonly names?: NameRule | undefined
  /** Only at a controller. */
  readonly groupOf?: GroupOf | undefined
  readonly isInKubernetes?: boolean
}

/** A step in progress: its context, and the effects that it has produced so far. */
export interface Turn extends StepContext {
  readonly effects: Effect[]
}

/** Creates the state of an agent that has not started. */
export function createState({ node, topologies }: Pick<Config, 'node' | 'topologies'>): AgentState {
  const pending = Object.entries(topologies).flatMap(([topology, { sources }]) =>
    sources.map(({ id }) => ({ topology, id })),
  )
  return {
    life: 'new',
    self: node ?? 'nonode@nohost',
    isPaused: false,
    round: { phase: 'first' },
    isRoundRequested: false,
    isOverdue: false,
    steppedAt: -Infinity,
    planState: undefined,
    plan: undefined,
    planError: undefined,
    pair: { isOut: false, causes: new Map() },
    observations: {
      queued: [],
      isQueueLate: false,
      pending,
      late: [],
      hasResponse: false,
      scanned: new Map(),
      leased: new Map(),
    },
    connections: {
      report: undefined,
      links: new Set(),
      fault: undefined,
      isNodeDown: undefined,
      reportedUp: new Set(),
      reportedSilent: new Set(),
      drops: createDropHistory(),
    },
    dials: {
      running: new Map(),
      outcomes: [],
      unconfirmed: new Set(),
      urgent: new Set(),
      failures: new Map(),
      failureCounts: new Map(),
    },
    disconnects: { running: new Map(), results: new Map(), reconnects: new Map() },
    leave: {
      request: undefined,
      isAnnouncing: false,
      announcedCount: 0,
      removal: { phase: 'in' },
      warning: undefined,
      isWithdrawn: false,
      history: undefined,
      reconnects: NO_RECONNECTS,
    },
    formed: { since: 0, topologies: new Map(), firstIn: new Set(), epmdNames: new Map(), sightings: new Map() },
    boot: {
      stats: { calls: { joined: 0, refused: 0, failed: 0 }, waitedMs: 0 },
      admitted: new Set(),
      lastStrangerEventAt: -Infinity,
    },
    warnings: { deferred: new Map() },
  }
}

/** Adds the effect that emits an event. */
export function emit({ effects }: Turn, event: AgentEvent): void {
  effects.push({ type: 'emit', event })
}

/** The facts that the snapshot (snapshot.ts) is concluded from. */
export function factsOf(state: Readonly<AgentState>, { config, role, now, groupOf }: StepContext): Facts {
  const { report, links, fault } = state.connections
  const disputed = [...state.disconnects.results].filter(([, { code }]) => code === 'disputed')
  const onceFormed = [...state.formed.topologies].filter(([, { wasFormed }]) => wasFormed)
  return {
    now,
    self: state.self,
    role,
    topologies: config.topologies,
    plan: state.plan,
    planError: state.planError,
    isPaused: state.isPaused,
    links: report && links,
    linksError: fault?.error,
    // While all nodes are silent, the connections are unknown, and each node keeps its last known state.
    silent: report?.stale === undefined ? report?.silent : undefined,
    ended: report?.ended,
    drops: state.connections.drops,
    failures: state.dials.failures,
    disputes: new Map(disputed.map(([node, { retryAt }]) => [node, retryAt])),
    wasFormed: new Set(onceFormed.map(([topology]) => topology)),
    wasFirst: state.formed.firstIn,
    watchedSince: state.formed.since,
    pendingTopologies: new Set(state.observations.pending.map(({ topology }) => topology)),
    hasDiscovered: state.observations.hasDiscovered,
    sightings: state.formed.sightings,
    leased: state.observations.leased,
    epmdNames: state.formed.epmdNames,
    outFor: state.pair.isOut ? Array.from(state.pair.causes.values(), ({ message }) => message) : [],
    groupOf,
    unnamed: unnamedIn(state.observations.scanned.values()),
    unlisted: report?.unlisted,
    hidden: report?.hidden,
    merged: report?.merged,
    unsynced: report?.unsynced,
  }
}
