// Finds the largest fully connected set of nodes. The exact problem (maximum clique) is NP-hard, so this is a greedy approximation.
import type { NodeName } from '../../../core/model/node-name.ts'

/** The peers of each node, among the nodes of the graph. Symmetric: if `a` has `b`, then `b` has `a`. */
export type Graph = ReadonlyMap<NodeName, ReadonlySet<NodeName>>

/** Builds the graph of these nodes. `areLinked` must give the same result in both directions. */
export function graphOf(nodes: readonly NodeName[], areLinked: (a: NodeName, b: NodeName) => boolean): Graph {
  return new Map(
    nodes.map((node) => [node, new Set(nodes.filter((other) => other !== node && areLinked(node, other)))]),
  )
}

/**
 * Finds a large set of nodes that are all connected to each other. It drops the node with the most missing connections until none is missing.
 * In a tie it drops the later node in the graph, so that an existing mesh stays as it is.
 *
 * It takes one pass over the nodes, and another for each dropped node.
 */
export function largestMesh(graph: Graph): Set<NodeName> {
  const missing = new Map(Array.from(graph, ([node, peers]) => [node, graph.size - 1 - peers.size]))
  for (;;) {
    let [worst, most] = ['', 1]
    for (const [node, count] of missing) if (count >= most) [worst, most] = [node, count]
    if (!missing.delete(worst)) return new Set(missing.keys())
    const peers = graph.get(worst)
    for (const [node, count] of missing) if (!peers?.has(node)) missing.set(node, count - 1)
  }
}
