// One round of the loop: build the input of `plan()`, call it, and apply the result. `plan()` is pure and decides every connect and disconnect.
// The reconciler keeps its state from one round to the next, and withholds what must not be applied: everything while the agent is paused, and
// removals that rest only on old responses (pending-sources.ts).
//
// Invariant: a timer counts only in a round that may run its job. The call that starts a job also returns its next time, so a round that skips
// the call cannot wake for it.
import type { Config } from '../../core/config/config.ts'
import { describeError, type ErrorInfo } from '../../core/common/error.ts'
import type { NameRule } from '../../core/model/allowlist.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { longestGrace } from '../../core/plan/node-status.ts'
import type { plan } from '../../core/plan/plan.ts'
import { areSourcesTrusted } from '../../core/plan/report.ts'
import type { State } from '../../core/plan/state.ts'
import type { Plan, PlanInput, PlanTopology } from '../../core/plan/types.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { ConnectionReport, Driver, NodeDriver } from '../distributions/driver.ts'
import { type ScannedObservation, type UnnamedAddress, unnamedIn } from '../state/facts.ts'
import { isMember, membersOf } from '../state/members.ts'
import { type AgentBootRules, createBootRules } from './boot-rules.ts'
import type { ConnectionTracker } from './connections.ts'
import type { Dialler, DialOutcome } from './dialler.ts'
import type { Events } from './events.ts'
import type { ObservationInbox, QueuedObservation } from './inbox.ts'
import type { GracefulLeave } from './leave.ts'
import type { PairPartition } from './pair-partition.ts'
import { createPendingSources } from './pending-sources.ts'
import { plannedMembers } from './planned-members.ts'
import type { Readiness } from './readiness.ts'
import type { SelfRemoval } from './self-removal.ts'
import type { StateWriter } from './state-file.ts'

/** The parts that only the agent of one node has. A controller is not in the cluster, so it never leaves it. */
export interface NodeParts {
  readonly driver: NodeDriver
  readonly gracefulLeave: GracefulLeave
  readonly selfRemoval: SelfRemoval
  readonly pairPartition: PairPartition
}

/** The parts that a round reads from and acts through. */
export interface LoopParts {
  readonly driver: Driver
  /** Undefined at a controller. */
  readonly node: NodeParts | undefined
  readonly connections: ConnectionTracker
  readonly dialler: Dialler
  readonly readiness: Readiness
  /** Undefined without a state file. */
  readonly writer: StateWriter | undefined
}

/** What {@link createReconciler} needs. */
export interface ReconcilerOptions {
  readonly plan: typeof plan
  /** The names that the distribution accepts. */
  readonly names: NameRule | undefined
  readonly inbox: ObservationInbox
  readonly clock: Clock
  readonly emit: Events['emit']
  readonly wake: () => void
}

/** Makes and applies plans. It owns their state, and the pause switch. */
export interface Reconciler {
  /** Sets the state of an earlier run, before the first round. */
  restore(state: State | undefined): void
  /** Makes a plan and starts its dials and disconnects. Returns when the next plan is due if nothing changes, in ms since the Unix epoch. */
  reconcile(report: ConnectionReport, outcomes: DialOutcome[], parts: LoopParts): number
  /** Ends a round whose connections could not be listed. */
  skip(parts: LoopParts): void
  /** Undefined before the first plan. */
  readonly lastPlan: () => Plan | undefined
  /** What `plan()` threw in the last round. Undefined if it succeeded. */
  planError(): ErrorInfo | undefined
  /** The listed addresses without a member, as of the last plan. */
  readonly unnamed: () => UnnamedAddress[]
  /** Whether every source has responded or failed at least once before the last plan. */
  hasRun(): boolean
  /** Whether a source lists the node, or listed it before. */
  readonly isMember: (node: NodeName) => boolean
  isPaused(): boolean
  readonly pause: () => void
  readonly resume: () => void
  /** Undefined if the config has no `boot`. */
  readonly bootRules: AgentBootRules | undefined
}

/** Creates the reconciler of one agent. */
export function createReconciler(config: Config, options: ReconcilerOptions): Reconciler {
  const { plan, names, inbox, clock, emit, wake } = options
  const pending = createPendingSources(config)
  let state: State | undefined
  let lastPlan: Plan | undefined
  let planError: ErrorInfo | undefined
  let isPaused = false
  /** The last observation of each source that has unnamed addresses. Only a controller has any, and it has one topology. */
  const scanned = new Map<string, ScannedObservation>()
  // The state of an earlier run may say that this node is leaving, but the node may have restarted since. A source must respond first.
  let hasResponse = false
  let hasSkipped = false
  const bootRules = createBootRules(config, { state: () => state, isPaused: () => isPaused, emit, now: clock.now })

  function reconcile(report: ConnectionReport, outcomes: DialOutcome[], parts: LoopParts): number {
    const queued = inbox.take()
    parts.node?.gracefulLeave.endIfRestarted()
    const input = inputOf(report, queued, parts)
    const planned = makePlan({ ...input, outcomes }, queued)
    if (planned === undefined) return Infinity
    hasSkipped = false
    parts.connections.emitChanges()
    const disconnectAt = isPaused ? Infinity : applyPlan(planned, parts)
    parts.driver.track(plannedMembers(planned, pending))
    hasResponse ||= queued.some(({ observation }) => observation.outcome !== 'failed')
    const leaveAt = isPaused || parts.node === undefined ? Infinity : leaveIfDue(planned, input, parts.node)
    const reportAt = parts.readiness.update()
    parts.writer?.offer(planned.state)
    return Math.min(planned.recheckAt, disconnectAt, leaveAt, reportAt)
  }

  function inputOf(
    report: ConnectionReport,
    queued: readonly QueuedObservation[],
    { driver, node }: LoopParts,
  ): PlanInput {
    const topologies = Object.entries(config.topologies).map(
      ([name, { sources, intervalMs, hosts, allow, mesh, policy }]): [string, PlanTopology] => {
        const observations = queued.filter(({ topology }) => topology === name).map(({ observation }) => observation)
        // A dial that is planned but never made would count as failed.
        const rules = isPaused ? { ...policy, dialsPerRound: 0 } : policy
        const ids = sources.map(({ id }) => id)
        return [name, { sources: ids, intervalMs, hosts, allow, names, mesh, policy: rules, observations }]
      },
    )
    const leaving = node !== undefined && (node.gracefulLeave.isRequested() || node.pairPartition.isOut())
    return {
      self: driver.self,
      isController: driver.kind === 'cluster',
      now: clock.now(),
      links: report.connected,
      topologies: Object.fromEntries(topologies),
      leaving,
      farewells: report.leaveNotices,
      awake: report.awake,
    }
  }

  /** Calls `plan()`, keeps its state and emits its events. Undefined if it throws: the previous plan and state then stay in place. */
  function makePlan(input: PlanInput, queued: readonly QueuedObservation[]): Plan | undefined {
    state = bootRules?.withoutEarlierIncarnations(state) ?? state
    try {
      lastPlan = plan(state, input)
    } catch (error) {
      const { code, message } = describeError(error)
      if (message !== planError?.message) emit({ type: 'plan_failed', code, message })
      planError = { code, message }
      return undefined
    } finally {
      for (const { acknowledge } of queued) acknowledge()
    }
    if (planError !== undefined) emit({ type: 'plan_recovered', message: 'planning works again' })
    planError = undefined
    state = lastPlan.state
    for (const { topology, observation } of queued) {
      pending.note(topology, observation.source, hasSkipped ? input.now : undefined)
      if (observation.unnamed !== undefined) scanned.set(observation.source, observation)
      // A failure, such as the end of a stream, does not show that they are gone.
      else if (observation.outcome !== 'failed' || observation.members !== undefined) scanned.delete(observation.source)
    }
    for (const event of lastPlan.events) emit(event)
    return lastPlan
  }

  /** Starts the dials and disconnects. Returns when a disconnect is due to be repeated. */
  function applyPlan(planned: Plan, { node, connections, dialler }: LoopParts): number {
    if (!planned.leave) void node?.driver.stay()
    const disconnectAt = dialler.apply(pending.withoutDisconnects(planned), connections.links())
    node?.pairPartition.review(dialler.failures(), membersOf(planned.state), connections.links())
    return disconnectAt
  }

  /** Takes this node out of the cluster if the plan says so, and returns when it has to leave again. leave.ts explains the protocol. */
  function leaveIfDue(applied: Plan, { leaving, topologies }: PlanInput, node: NodeParts): number {
    return node.selfRemoval.ensureLeft({
      mustLeave:
        applied.leave &&
        (leaving || (hasResponse && !pending.isAnyLate(applied.state.at))) &&
        !node.gracefulLeave.isAnnouncing(),
      forMs: longestGrace(applied.state, topologies),
      areSourcesTrusted: leaving || areSourcesTrusted(applied),
    })
  }

  return {
    reconcile,
    bootRules,

    skip({ readiness }) {
      hasSkipped = true
      readiness.reset()
    },

    restore: (saved) => void (state = saved),
    lastPlan: () => lastPlan,
    planError: () => planError,
    unnamed: () => unnamedIn(scanned.values()),
    isMember: (node) => isMember(state, node),
    isPaused: () => isPaused,

    hasRun() {
      if (lastPlan === undefined) return false
      const reports = Object.values(lastPlan.topologies).flatMap(({ sources }) => Object.values(sources))
      return reports.every(({ outcome }) => outcome !== undefined)
    },

    pause() {
      if (!isPaused) emit({ type: 'paused', message: 'agent paused: no connects or disconnects until rollcall resume' })
      isPaused = true
      wake()
    },

    resume() {
      if (isPaused) emit({ type: 'resumed', message: 'agent resumed' })
      isPaused = false
      wake()
    },
  }
}
