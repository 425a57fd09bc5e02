import type { Plan } from '../../core/plan/types.ts'
import type { PlannedMembers } from '../distributions/distribution.ts'
import { addressesIn, listedNodes, membersOf } from '../state/members.ts'
import type { PendingSources } from './pending-sources.ts'

/** Extracts from a plan what a distribution needs to know about its nodes. */
export function plannedMembers({ state, topologies }: Plan, pending: PendingSources): PlannedMembers {
  const members = { known: new Set(membersOf(state)), listed: listedNodes(state), addresses: addressesIn(state) }
  if (!pending.isEmpty()) return { ...members, sources: 'pending' }
  const reports = Object.values(topologies).flatMap(({ sources }) => Object.values(sources))
  const hasFailed = reports.some(({ outcome, staleSince }) => outcome === 'failed' && staleSince === undefined)
  return { ...members, sources: hasFailed ? 'failed' : 'answered' }
}
