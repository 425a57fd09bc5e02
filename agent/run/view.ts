// Collects the facts of an agent from its parts, for the snapshot. It has no state of its own. The control socket opens before the node is reached,
// so every function must also work while the resources are not open yet.
import type { Config } from '../../core/config/config.ts'
import { RollcallError } from '../../core/common/error.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { Events } from '../loop/events.ts'
import type { Reconciler } from '../loop/reconciler.ts'
import type { Facts } from '../state/facts.ts'
import type { Role } from '../state/role.ts'
import { snapshotOf } from '../state/snapshot.ts'
import type { StatusView } from '../status/view.ts'
import type { AgentResources } from './resources.ts'

/** What {@link createView} reads from. */
export interface AgentViewOptions {
  readonly role: Role
  readonly reconciler: Reconciler
  /** Undefined until they are open. */
  readonly resources: () => AgentResources | undefined
  readonly events: Events
  readonly clock: Clock
}

/** Creates the view of one agent. */
export function createView(
  config: Config,
  { role, reconciler, resources, events, clock }: AgentViewOptions,
): StatusView {
  function facts(): Facts {
    const { driver, connections, dialler, readiness, node, groupOf } = resources() ?? {}
    const report = connections?.last()
    return {
      now: clock.now(),
      self: driver?.self ?? config.node ?? 'nonode@nohost',
      role,
      topologies: config.topologies,
      plan: reconciler.lastPlan(),
      planError: reconciler.planError(),
      isPaused: reconciler.isPaused(),
      links: report && connections?.links(),
      linksError: connections?.lastError(),
      // While all nodes are silent, the connections are unknown, and each node keeps its last known state.
      silent: report?.stale === undefined ? report?.silent : undefined,
      ended: report?.ended,
      failures: dialler?.failures(),
      disputes: dialler?.disputes(),
      wasFormed: readiness?.wasFormed(),
      outFor: node?.pairPartition.reasons(),
      groupOf,
      unnamed: reconciler.unnamed(),
      unlisted: report?.unlisted,
      hidden: report?.hidden,
    }
  }

  return {
    snapshot: () => snapshotOf(facts()),
    events,
    dialFailures: () => resources()?.dialler.failureCounts() ?? new Map(),
    bootCalls: () => reconciler.bootRules?.stats(),
    hasListed: () => resources()?.sources.some((source) => source.hasListed()) ?? false,
    confirm: async (node) => await resources()?.driver.confirm(node),
    get survey() {
      const opened = resources()
      if (opened !== undefined) return opened.survey
      throw new RollcallError('no_plan_yet', 'The agent has just started and has no plan yet.')
    },
  }
}
