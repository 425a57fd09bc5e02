import type { NodeName } from '../../core/model/node-name.ts'
import { knownNodes, type State } from '../../core/plan/state.ts'
import type { Plan } from '../../core/plan/types.ts'
import type { PlannedMembers } from '../distributions/distribution.ts'
import type { PendingSources } from './pending-sources.ts'

/** Extracts from a plan what a distribution needs to know about its nodes. */
export function plannedMembers({ state, topologies }: Plan, pending: PendingSources): PlannedMembers {
  const known = new Set(
    Object.values(state.topologies).flatMap((topology) => [...knownNodes(topology), ...topology.removed]),
  )
  const members = { known, listed: listedNodes(state), addresses: addressesIn(state) }
  if (!pending.isEmpty()) return { ...members, sources: 'pending' }
  const reports = Object.values(topologies).flatMap(({ sources }) => Object.values(sources))
  const hasFailed = reports.some(({ outcome, staleSince }) => outcome === 'failed' && staleSince === undefined)
  return { ...members, sources: hasFailed ? 'failed' : 'answered' }
}

/** The nodes in the last response of a source, without those that are leaving. */
export function listedNodes(state: State): Set<NodeName> {
  const listed = new Set<NodeName>()
  for (const topology of Object.values(state.topologies)) {
    const sources = Object.values(topology.sources)
    const isLeaving = (node: NodeName) => sources.some(({ leavingClocks }) => Object.hasOwn(leavingClocks, node))
    for (const source of sources) for (const node of source.listed) if (!isLeaving(node)) listed.add(node)
  }
  return listed
}

/** The address of each node for which a source has one. As in the plan, the first source counts. */
export function addressesIn(state: State | undefined): PlannedMembers['addresses'] {
  const sources = Object.values(state?.topologies ?? {}).flatMap((topology) => Object.values(topology.sources))
  const details = sources.toReversed().flatMap((source) => Object.entries(source.details))
  return new Map(details.flatMap(([node, { address }]) => (address === undefined ? [] : [[node, address] as const])))
}
