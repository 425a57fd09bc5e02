// Finds the basenames that a controller keeps apart, but whose nodes have connected to each other by themselves.
import { basenameOf, type NodeName } from '../../core/model/node-name.ts'
import type { Views } from './cluster-view.ts'

/**
 * The nodes with a visible connection to another group, sorted by name. A group of one node does not count: it may be
 * a short-lived worker that is meant to call its parent, as a FLAME runner is.
 */
export function findMergedNodes(views: Views): NodeName[] {
  const groups = [...Map.groupBy(views.keys(), basenameOf).values()].filter(({ length }) => length > 1)
  if (groups.length < 2) return []
  const groupOf = new Map(groups.flatMap((nodes) => nodes.map((node) => [node, nodes] as const)))

  function isMerged(node: NodeName): boolean {
    const links = [...(views.get(node)?.links ?? [])]
    return links.some(
      ([peer, type]) => type === 'visible' && groupOf.has(peer) && groupOf.get(peer) !== groupOf.get(node),
    )
  }

  return groups.flat().filter(isMerged).sort()
}
