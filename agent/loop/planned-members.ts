import type { NodeName } from '../../core/model/node-name.ts'
import { knownNodes } from '../../core/plan/state.ts'
import type { Plan } from '../../core/plan/types.ts'
import type { PlannedMembers } from '../distributions/distribution.ts'
import type { PendingSources } from './pending-sources.ts'

/** Extracts from a plan what a distribution needs to know about its nodes. */
export function plannedMembers({ state, topologies }: Plan, pending: PendingSources): PlannedMembers {
  const known = new Set<NodeName>()
  const listed = new Set<NodeName>()
  for (const topology of Object.values(state.topologies)) {
    for (const node of [...knownNodes(topology), ...topology.removed]) known.add(node)
    const sources = Object.values(topology.sources)
    const isLeaving = (node: NodeName) => sources.some(({ leavingClocks }) => Object.hasOwn(leavingClocks, node))
    for (const source of sources) for (const node of source.listed) if (!isLeaving(node)) listed.add(node)
  }
  if (!pending.isEmpty()) return { known, listed, sources: 'pending' }
  const reports = Object.values(topologies).flatMap(({ sources }) => Object.values(sources))
  const hasFailed = reports.some(({ outcome, staleSince }) => outcome === 'failed' && staleSince === undefined)
  return { known, listed, sources: hasFailed ? 'failed' : 'answered' }
}
