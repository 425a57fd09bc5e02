// With `groupBy: basename`, a node plans as if the sources listed only the nodes that share its name before the `@`. A
// controller plans for all nodes, and keeps their groups apart itself.
import type { Member, Observation } from '../model/member.ts'
import { basenameOf, isNodeName, type NodeName } from '../model/node-name.ts'
import { forget } from './node-status.ts'
import { knownNodes, ownEntry, type State, type TopologyState, workingCopy } from './state.ts'
import type { PlanContext, PlanInput, PlanTopology } from './types.ts'

/** Returns a topology whose observations have only the caller's group. */
export function withOwnGroup(config: PlanTopology, input: PlanInput): PlanTopology {
  if (!isGrouped(config, input)) return config
  // An invalid name stays, so that the plan reports it.
  const isKept = (member: Member) => !isNodeName(member?.node) || isInGroup(member.node, input)

  function filter(observation: Observation): Observation {
    const { members: all, updates, most } = observation
    const members = all?.filter(isKept) ?? []
    return {
      ...observation,
      ...(all && { members }),
      // A response that may be truncated must still look so.
      ...(all && most !== undefined && { most: most - all.length + members.length }),
      ...(updates && { updates: updates.filter(({ member }) => isKept(member)) }),
    }
  }

  return { ...config, observations: config.observations.map(filter) }
}

/**
 * Returns the state without the nodes of other groups, which it has if `groupBy` was off before. They then count as
 * never listed. Otherwise they would be missing, and be disconnected.
 */
export function withoutOtherGroups(before: State, { input, linked }: PlanContext): State {
  function narrow(topology: string, state: TopologyState): TopologyState {
    if (!isGrouped(ownEntry(input.topologies, topology), input)) return state
    const others = new Set(knownNodes(state).filter((node) => !isInGroup(node, input)))
    if (others.size === 0) return state
    const sources = Object.entries(state.sources).map(([id, source]) => [id, workingCopy(source, input.now, linked)])
    const copy = { ...state, sources: Object.fromEntries(sources) }
    forget(copy, others)
    return copy
  }

  const topologies = Object.entries(before.topologies).map(([topology, state]) => [topology, narrow(topology, state)])
  return { ...before, topologies: Object.fromEntries(topologies) }
}

function isGrouped(config: PlanTopology | undefined, { isController }: PlanInput): boolean {
  return config?.groupBy === 'basename' && !isController
}

function isInGroup(node: NodeName, { self }: PlanInput): boolean {
  return basenameOf(node) === basenameOf(self)
}
