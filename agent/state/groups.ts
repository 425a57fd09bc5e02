// A controller can keep several clusters: one for each basename, or one for each cookie. The plan knows nothing of these groups. It counts the first
// node of each as connected, so its `formed` is corrected here.
import type { Config } from '../../core/config/config.ts'
import { splitsByBasename } from '../../core/config/controller.ts'
import { isDown } from '../../core/model/dial-errors.ts'
import { basenameOf, type NodeName } from '../../core/model/node-name.ts'
import type { Plan } from '../../core/plan/types.ts'
import type { DialFailure, GroupReport } from './agent-plan.ts'
import { listedNodes } from './members.ts'

/** The name of a node's group. */
export type GroupOf = (node: NodeName) => string

/** What {@link withGroups} needs besides the plan. */
export interface GroupOptions {
  readonly topologies: Config['topologies']
  readonly groupOf: GroupOf
  readonly links: ReadonlySet<NodeName>
  /** The last dial error of each node. Absent if the caller made no dials: each node outside counts as failing then. */
  readonly failures?: ReadonlyMap<NodeName, DialFailure>
}

/** The groups that follow from the config of a controller alone. */
export function configuredGroups({ topologies }: Pick<Config, 'topologies'>): GroupOf {
  const [[name, { sources }] = ['', { sources: [] }]] = Object.entries(topologies)
  return splitsByBasename(sources) ? basenameOf : () => name
}

/** Returns a controller's plan with its groups. Its topology is formed only if one group is a cluster and none is broken. */
export function withGroups<Given extends Plan>(plan: Given, options: GroupOptions): Given & { groups?: GroupReport[] } {
  const { topologies, groupOf, links, failures } = options
  const [[topology, report] = []] = Object.entries(plan.topologies)
  if (topology === undefined || report === undefined) return plan
  const minPeers = topologies[topology]?.policy.minPeers

  function isFailing(node: NodeName): boolean {
    const failure = failures?.get(node)
    // A node that has just stopped may be about to be replaced.
    return failures === undefined || (failure !== undefined && (!isDown(failure.code) || failure.attempt > 1))
  }

  const hasEnough = (connected: number) => connected > (minPeers ?? 1)
  // A listed node that has sent a leave notice is in neither list.
  const listed = listedNodes(plan.state)
  const wanted = [...plan.connect, ...plan.hold].flatMap(({ node }) => (listed.has(node) ? node : []))
  const members = [...new Set([...wanted, ...links])].sort()
  const groups = Array.from(Map.groupBy(members, groupOf), ([name, nodes]): GroupReport => {
    const outside = nodes.filter((node) => !links.has(node))
    const connected = nodes.length - outside.length
    return { name, formed: hasEnough(connected) || !outside.some(isFailing), nodes, connected }
  })
  // As with a plain basename, one node at three listed addresses is not a cluster.
  const hasVacancy = Object.values(report.sources).some(({ code }) => code === 'address_without_node')
  const isCluster = ({ nodes, connected }: GroupReport) =>
    hasEnough(connected) || (minPeers === undefined && nodes.length === 1 && connected === 1 && !hasVacancy)
  const formed = report.formed && groups.some(isCluster) && groups.every((group) => group.formed)
  // A single group is the topology.
  const shown = groups.length === 1 ? groups.map((group) => ({ ...group, formed })) : groups
  return { ...plan, topologies: { [topology]: { ...report, formed } }, groups: shown }
}
