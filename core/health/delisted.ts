// The nodes that stay connected although the sources no longer list them. That is a remark and not a fault: the
// cluster works, and every deploy has such a node for a moment.
import { listNames } from '../common/excerpt.ts'
import type { NodeName } from '../model/node-name.ts'
import type { HealthInput } from './evidence.ts'
import type { Health } from './health.ts'
import type { HealthReason } from './reasons.ts'

/** It holds for either policy, because a function does not know the policy of an agent that reports to it. */
export const DELISTED_ADVICE =
  'If that lasts, stop the node or list it again. rollcall disconnects it only with policy.disconnect: absent.'

/** The remark about delisted nodes, in the health and in an agent's status. */
export function describeDelisted(nodes: readonly NodeName[]): HealthReason {
  const message = `Still connected, but no longer listed: ${listNames(nodes)}. ${DELISTED_ADVICE}`
  return { code: 'delisted', message, nodes }
}

/** The nodes that are not members, and that a member's current report calls delisted. Sorted by name. */
export function findDelisted({ members }: Health, { outcome, reportOf }: HealthInput): NodeName[] {
  // Until the list is complete, a node may only have yet to register again.
  if (outcome !== 'complete') return []
  const reporters = members.filter(({ report }) => report && !report.outdated)
  const delisted = new Set(reporters.flatMap(({ node }) => reportOf(node)?.report.delisted ?? []))
  for (const { node } of members) delisted.delete(node)
  return [...delisted].sort()
}

/** Adds those of the remarks that name a node. The status stays. */
export function withRemarks(health: Health, all: readonly HealthReason[]): Health {
  const remarks = all.filter(({ nodes }) => nodes.length > 0)
  if (health.status !== 'connected') return { ...health, reasons: [...health.reasons, ...remarks] }
  return { ...health, message: [health, ...remarks].map(({ message }) => message).join(' ') }
}

/** Names the delisted nodes of a topology without a registry. registry.ts does that for the others. */
export function withDelistedNodes(health: Health, input: HealthInput): Health {
  return withRemarks(health, [describeDelisted(findDelisted(health, input))])
}
