// A node whose `global:sync` hangs has all its connections, but not the cluster's global names.
import { listNames } from '../common/excerpt.ts'
import type { NodeName } from '../model/node-name.ts'

/**
 * When a sync is taken to hang, in ms. So it is in the Erlang client. A sync usually takes milliseconds, and some
 * seconds when dozens of nodes join at once.
 */
export const SYNC_OVERDUE_MS = 10_000

/** The warning for such nodes. */
export function describeUnsynced(nodes: readonly string[]): string {
  const advice = 'Check whether a member is dead or hangs. If none does, restart the node.'
  return `Connected, but global:sync has not ended: ${listNames(nodes)}. ${advice}`
}

/**
 * Chooses the nodes to restart, given the peers that each node has not synced with. A restart of either node of a pair
 * ends its fault, and one broken node is in a pair with every other. So of each pair, the one in more pairs is chosen.
 * The order of `waiting` does not matter, so that two sidecars choose the same node.
 */
export function findStuck(waiting: ReadonlyMap<NodeName, readonly NodeName[]>): NodeName[] {
  const nodes = [...waiting.keys()].sort()
  const pairs = nodes.flatMap((node) => waiting.get(node)?.map((peer) => [node, peer] as const) ?? [])
  const mentions = Map.groupBy(pairs.flat(), (node) => node)
  const countOf = (node: NodeName) => mentions.get(node)?.length ?? 0
  const chosen = new Set<NodeName>()
  for (const [node, peer] of pairs) {
    if (!chosen.has(node) && !chosen.has(peer)) chosen.add(countOf(peer) > countOf(node) ? peer : node)
  }
  return [...chosen].sort()
}

/** The warning for those nodes. */
export function describeStuck(nodes: readonly NodeName[]): string {
  const fact = 'global has not synced although all nodes respond, so global names may be missing or duplicated.'
  return `Restart ${listNames(nodes)}: ${fact}`
}
