// The groups that are connected to each other, although `groupBy` should keep them apart. One message to a node of
// another group makes Erlang connect the two, and `global` then merges their clusters until one of them stops.
//
// Two groups are merged only if each has a member whose current report names the other. One side alone proves nothing:
// it may see a guest that has the basename of a group, or have stopped since its report.
import { listNames } from '../common/excerpt.ts'
import { basenameOf, type NodeName } from '../model/node-name.ts'
import type { HealthInput } from './evidence.ts'
import type { Health } from './health.ts'
import type { HealthReason } from './reasons.ts'

const ADVICE = 'Stop all but one of these groups. To prevent this, give each build its own cookie.'

/**
 * Adds the fault `groups_merged` if a member is connected to another group. If `health` is about one group, `whole` is
 * that of the topology.
 */
export function withMergedGroups(health: Health, input: HealthInput, whole = health): Health {
  const nodes = findMerged(whole, input)
  const faulty = new Set(nodes)
  if (!health.members.some(({ node }) => faulty.has(node))) return health
  const names = new Set(nodes.map(basenameOf))
  const reason: HealthReason = { code: 'groups_merged', message: describeMerged(nodes), nodes }
  return {
    ...health,
    status: 'degraded',
    message: reason.message,
    reasons: [reason, ...health.reasons],
    members: health.members.map((member) => (faulty.has(member.node) ? { ...member, status: 'degraded' } : member)),
    groups: health.groups?.map((group) => (names.has(group.name) ? { ...group, status: 'degraded' } : group)),
  }
}

/** The fault of these nodes, in the health and in a controller's status. */
export function describeMerged(nodes: readonly NodeName[]): string {
  const names = listNames([...new Set(nodes.map(basenameOf))])
  return `The groups ${names} have merged: ${listNames(nodes)} are connected to another group. ${ADVICE}`
}

/** The members that are up, and report a connection to a group that confirms it. */
function findMerged({ members }: Health, { reportOf }: HealthInput): NodeName[] {
  // The report of a member that is leaving is outdated too.
  const reporters = members.filter(({ report }) => report && !report.outdated)
  const links = reporters.flatMap(({ node }) => {
    const { otherGroups = [] } = reportOf(node)?.report ?? {}
    return otherGroups.map((to) => ({ node, from: basenameOf(node), to }))
  })
  // No basename has an `@`.
  const reported = new Set(links.map(({ from, to }) => `${from}@${to}`))
  const confirmed = links.filter(({ from, to }) => from !== to && reported.has(`${to}@${from}`))
  return [...new Set(confirmed.map(({ node }) => node))]
}
