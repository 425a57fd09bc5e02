// Which responses a removal may rest on. After a restart, the plan starts from the responses in the state file. They are good enough to dial nodes.
// But a node that was leaving may have started again since, and new nodes may have replaced the listed ones, so nothing else is concluded from them
// while their source is *pending*.
//
// The same holds for a *late* response: one that waited in the queue while the connections could not be listed. Its source made no lookup meanwhile.
import type { NodeName } from '../../core/model/node-name.ts'
import type { Plan } from '../../core/plan/types.ts'
import type { LeasedObservation } from './facts.ts'
import type { QueuedObservation, SourceId } from './inputs.ts'
import type { AgentState, StepContext } from './state.ts'

// A lookup ends within this time.
const LOOKUP_MS = 30_000

/** Notes the observations that a plan has seen. */
export function recordObservations(
  { observations }: AgentState,
  seen: readonly QueuedObservation[],
  { now, config }: StepContext,
): void {
  for (const { topology, observation } of seen) {
    const { source: id, outcome } = observation
    const isOther = (source: SourceId) => source.topology !== topology || source.id !== id
    observations.pending = observations.pending.filter(isOther)
    observations.late = observations.late.filter(isOther)
    if (observations.isQueueLate) observations.late.push({ topology, id, at: now })
    observations.hasResponse ||= outcome !== 'failed'
    const { leased = [] }: LeasedObservation = observation
    observations.leased.set(topology, config.topologies[topology]?.sources.length === 1 ? leased : [])
    if (observation.unnamed !== undefined) observations.scanned.set(id, observation)
    // A failure, such as the end of a stream, does not show that the unnamed addresses are gone.
    else if (outcome !== 'failed' || observation.members !== undefined) observations.scanned.delete(id)
  }
  observations.isQueueLate = false
}

/** While the node is down, a source that announces it is stopped, and may have no response in the queue. */
export function markAllLate({ observations }: AgentState, { config, now }: StepContext): void {
  observations.late = Object.entries(config.topologies).flatMap(([topology, { sources }]) =>
    sources.map(({ id }) => ({ topology, id, at: now })),
  )
}

/** The disconnects of a plan, without those of the nodes that a pending or late source knows. */
export function allowedDisconnects(state: AgentState, plan: Plan, context: StepContext): Plan['disconnect'] {
  const outdated = [...state.observations.pending, ...lateSources(state, plan, context)]
  return plan.disconnect.filter(({ node }) => !isKnownTo(outdated, node, plan))
}

/**
 * Whether this node may leave because the plan says so. The state of an earlier run may say that it is removed, but a
 * pending source may have listed it again since.
 */
export function mayLeaveByPlan(state: AgentState, plan: Plan, context: StepContext): boolean {
  const { hasResponse, pending } = state.observations
  return hasResponse && !isKnownTo(pending, state.self, plan) && lateSources(state, plan, context).length === 0
}

/** Whether one of these sources lists or listed a node. */
function isKnownTo(sources: readonly SourceId[], node: NodeName, plan: Plan): boolean {
  return sources
    .flatMap(({ topology, id }) => plan.state.topologies[topology]?.sources[id] ?? [])
    .some(({ listed, missing }) => Object.hasOwn(missing, node) || listed.includes(node))
}

/** A source that is watched sends nothing while nothing changes, so the wait must end by itself. The clock may have been set back. */
function lateSources({ observations }: AgentState, plan: Plan, { config }: StepContext): SourceId[] {
  return observations.late.filter(
    ({ topology, at }) => Math.abs(plan.state.at - at) < (config.topologies[topology]?.intervalMs ?? 0) + LOOKUP_MS,
  )
}
