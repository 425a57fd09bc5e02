// The read-only view of an agent, for its servers and its metrics. It has no state of its own. The control socket opens before the node is
// reached, so every function must also work while the resources are not open yet.
import type { Config } from '../../core/config/config.ts'
import { type ErrorInfo, RollcallError } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { AgentPlan } from '../state/agent-plan.ts'
import type { Events } from '../loop/events.ts'
import { type NotReadyCause, STILL_LISTING } from '../loop/readiness.ts'
import type { Reconciler } from '../loop/reconciler.ts'
import type { HealthView } from '../status/metrics.ts'
import type { AgentResources } from './resources.ts'

/** What {@link createView} reads from. */
export interface AgentViewOptions {
  readonly isController: boolean
  readonly reconciler: Reconciler
  /** Undefined until they are open. */
  readonly resources: () => AgentResources | undefined
  readonly events: Events
  readonly clock: Clock
}

/** Creates the view of one agent. */
export function createView(config: Config, { isController, reconciler, resources, events, clock }: AgentViewOptions) {
  const topologies = Object.entries(config.topologies)

  function plan(): AgentPlan | undefined {
    const last = reconciler.lastPlan()
    if (last === undefined) return undefined
    return { ...(resources()?.dialler.withDisputes(last) ?? last), ...(reconciler.isPaused() && { paused: true }) }
  }

  /** Why there is no plan, or why the last plan is out of date. */
  function lastError(): ErrorInfo | undefined {
    return resources()?.connections.lastError() ?? reconciler.planError()
  }

  function causes(): NotReadyCause[] {
    const [last, opened] = [reconciler.lastPlan(), resources()]
    // A node with an earlier plan stays ready when planning fails later: its connections are still up.
    const error = last === undefined ? lastError() : opened?.connections.lastError()
    if (error !== undefined) return [{ message: `${error.code}: ${error.message}` }]
    const unreachable = opened?.node?.pairPartition.reasons() ?? []
    if (unreachable.length > 0) return unreachable.map((message) => ({ message }))
    return last === undefined || opened === undefined ? [{ message: STILL_LISTING }] : opened.readiness.causes(last)
  }

  return {
    get self() {
      return resources()?.driver.self ?? config.node ?? 'nonode@nohost'
    },
    isController,
    get survey() {
      const opened = resources()
      if (opened !== undefined) return opened.survey
      throw new RollcallError('no_plan_yet', 'The agent has just started and has no plan yet.')
    },
    topologies: Object.fromEntries(topologies.map(([name, { sources }]) => [name, sources.map(({ id }) => id)])),
    plan,
    links: () => resources()?.connections.links() ?? new Set<NodeName>(),
    isUp: () => resources()?.connections.last() !== undefined && resources()?.connections.lastError() === undefined,
    dialFailures: () => resources()?.dialler.failureCounts() ?? new Map<string, number>(),
    confirm: async (node: NodeName) => await resources()?.driver.confirm(node),
    oddNodes: () => resources()?.connections.last(),
    hasListed: () => resources()?.sources.some((source) => source.hasListed()) ?? false,
    bootCalls: () => reconciler.bootRules?.stats(),
    events,
    lastError,
    missing: () =>
      causes().map(({ topology, message }) => (topology === undefined ? message : `${topology}: ${message}`)),
    causes,
    now: clock.now,
  } satisfies HealthView
}
