// A controller can keep several clusters: one for each basename, or one for each cookie. The plan knows nothing of these groups. It counts the first
// node of each as connected, so its `formed` alone is not enough.
import { listNames } from '../../core/common/excerpt.ts'
import type { Config, TopologyConfig } from '../../core/config/config.ts'
import { groupsByBasename, splitsByBasename } from '../../core/config/controller.ts'
import { basenameOf, type NodeName } from '../../core/model/node-name.ts'
import { ownEntry } from '../../core/plan/state.ts'
import type { PlanTopologyReport } from '../../core/plan/types.ts'
import type { GroupReport } from './agent-plan.ts'
import type { Facts, GroupOf, Sighting } from './facts.ts'
import { isAbsent } from './reach.ts'

// Two can be the last node of one build and the first node of the next.
const MIN_LONE_NODES = 3

/** The groups that follow from the config of a controller alone. */
export function configuredGroups({ topologies }: Pick<Config, 'topologies'>): GroupOf {
  const [[name, topology] = ['', { sources: [] }]] = Object.entries(topologies)
  return groupsByBasename(topology) ? basenameOf : () => name
}

/**
 * Why a controller with these nodes is not formed, if many are each alone with their basename. Such nodes were probably
 * meant to be one cluster, unless `groupBy` says otherwise.
 */
export function describeLoneNodes(
  nodes: readonly NodeName[],
  { sources, groupBy }: Pick<TopologyConfig, 'sources' | 'groupBy'>,
): string | undefined {
  if (groupBy !== undefined || !splitsByBasename(sources)) return undefined
  const groups = Map.groupBy(nodes, basenameOf)
  const lone = [...groups.values()].filter(({ length }) => length === 1).flat()
  if (lone.length < MIN_LONE_NODES) return undefined
  return (
    `${listNames(lone.sort())} each have a basename of their own, so the controller connects them to no other node. ` +
    `For one cluster, set basename: "${patternOf([...groups.keys()])}" in the source. ` +
    'To keep them apart, set groupBy: basename in the topology.'
  )
}

/** {@link describeLoneNodes} for the listed nodes of a topology that have not shut down. */
export function whyLeftApart(
  topology: string,
  sightings: readonly Sighting[],
  { role, topologies }: Pick<Facts, 'role' | 'topologies'>,
): string | undefined {
  const config = ownEntry(topologies, topology)
  if (!role.answersForAll || config === undefined) return undefined
  const listed = sightings.filter(({ group, isListed, hasEnded }) => group !== undefined && isListed && !hasEnded)
  const nodes = listed.map(({ name }) => name)
  return describeLoneNodes(nodes, config)
}

/** A pattern for all these basenames: `app*` for `app1` and `app2`, and `*` if they begin with different words. */
function patternOf(basenames: readonly string[]): string {
  const words = new Set(basenames.map((basename) => /^[a-z]*/i.exec(basename)?.[0]))
  return words.size === 1 ? `${[...words][0]}*` : '*'
}

/**
 * Sorts the connected and the listed nodes of a controller into groups. They are sound if one is a cluster, and none is
 * broken. A group whose nodes have all shut down in order is not broken.
 */
export function judgeGroups(
  report: PlanTopologyReport,
  { sightings, minPeers }: { sightings: readonly Sighting[]; minPeers: number | undefined },
  { role, groupOf, links = new Set(), failures, silent, ended, isDryRun = false }: Facts,
): { groups: GroupReport[]; areSound: boolean } | undefined {
  if (groupOf === undefined) return undefined

  function isFailing(node: NodeName): boolean {
    if (silent?.has(node)) return true
    const failure = failures?.get(node)
    // A node that has just stopped may be about to be replaced.
    return isDryRun || (failure !== undefined && (!isAbsent(failure.reach) || failure.error.attempt > 1))
  }

  const hasEnough = (connected: number) => connected >= role.required(minPeers ?? 1)
  const wanted = sightings.flatMap(({ name, group, isListed }) => (group !== undefined && isListed ? name : []))
  const members = [...new Set([...wanted, ...links])].sort()
  const groups = Array.from(Map.groupBy(members, groupOf), ([name, nodes]): GroupReport => {
    const outside = nodes.filter((node) => !links.has(node) || silent?.has(node))
    const connected = nodes.length - outside.length
    return { name, formed: hasEnough(connected) || !outside.some(isFailing), nodes, connected }
  })
  // As with a plain basename, one node at three listed addresses is not a cluster. The notice is stored, so it counts after a restart too.
  const notices = Object.values(report.sources).flatMap((source) => source.notices ?? [])
  const hasVacancy = notices.some(({ code }) => code === 'address_without_node')
  const isCluster = ({ nodes, connected }: GroupReport) =>
    hasEnough(connected) || (minPeers === undefined && nodes.length === 1 && connected === 1 && !hasVacancy)
  // A short-lived node with a basename of its own, such as a FLAME runner, is a group until its address leaves the source.
  const hasEnded = ({ nodes }: GroupReport) => nodes.every((node) => ended?.has(node))
  return { groups, areSound: groups.some(isCluster) && groups.every((group) => group.formed || hasEnded(group)) }
}
