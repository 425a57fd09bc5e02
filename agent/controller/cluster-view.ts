// The connections that the nodes report, and the mesh that follows from them: the largest fully connected set. This module does no I/O.
import type { NodeName } from '../../core/model/node-name.ts'
import type { LinkType } from '../distributions/erlang/link-types.ts'

/** What a node reports about itself. */
export interface LinkView {
  readonly links: ReadonlyMap<NodeName, LinkType>
  /** Whether `init:stop/0` has begun. */
  readonly isStopping?: boolean
}

/** What a join needs to know about a node that responds. */
export interface JoinView extends LinkView {
  /** Whether its `global` connects it to all peers of its peers, and disconnects nodes if that fails. */
  readonly preventsPartitions: boolean
}

/** The views of the nodes that respond, in the order in which they first responded. */
export type Views<View extends LinkView = LinkView> = ReadonlyMap<NodeName, View>

/**
 * Whether two visible nodes have a hidden connection to each other. It is not part of the mesh, and OTP makes no visible connection while it
 * lasts.
 */
export function haveStrayLink(views: Views, a: NodeName, b: NodeName): boolean {
  return views.get(a)?.links.get(b) === 'hidden' && views.get(b)?.links.get(a) === 'hidden'
}

/** Whether two nodes have a connection that counts for the mesh. Each of the two that responds must report it. */
export function areLinked(views: Views, a: NodeName, b: NodeName): boolean {
  const [ofA, ofB] = [views.get(a)?.links.has(b), views.get(b)?.links.has(a)]
  return ofA !== false && ofB !== false && (ofA ?? ofB) === true && !haveStrayLink(views, a, b)
}

/** Creates the view of a cluster that begins with these nodes. It is indexed, so the work for one change is at most linear in the nodes. */
export function createClusterView<View extends LinkView>(initial: Iterable<readonly [NodeName, View]> = []) {
  const views = new Map<NodeName, View>()
  const graph = new Map<NodeName, Set<NodeName>>()

  /** Reads the connection between two nodes again, after one of their views has changed. */
  function update(node: NodeName, peer: NodeName): void {
    const [ofNode, ofPeer] = [graph.get(node), graph.get(peer)]
    if (ofNode === undefined || ofPeer === undefined || node === peer) return
    const change = areLinked(views, node, peer) ? 'add' : 'delete'
    ofNode[change](peer)
    ofPeer[change](node)
  }

  /** Adds a node, or reads all its connections again. */
  function set(node: NodeName, view: View): void {
    views.set(node, view)
    if (!graph.has(node)) graph.set(node, new Set())
    for (const peer of graph.keys()) update(node, peer)
  }

  for (const [node, view] of initial) set(node, view)
  return {
    views: views as Views<View>,
    set,
    update,

    delete(node: NodeName): void {
      for (const peer of graph.get(node) ?? []) graph.get(peer)?.delete(node)
      graph.delete(node)
      views.delete(node)
    },

    /**
     * The largest set of nodes that are all connected to each other. A `listed` node that does not respond belongs to it if all others report a
     * connection to it.
     */
    mesh(listed: Iterable<NodeName> = []): Set<NodeName> {
      // A stopping node must lose a tie. Otherwise it could be the mesh, and the healthy node would be connected to it again.
      const rank = ([node]: [NodeName, unknown]) => (views.get(node)?.isStopping === true ? 1 : 0)
      const responding = [...largestMesh(new Map([...graph].sort((a, b) => rank(a) - rank(b))))]
      const isVouchedFor = (node: NodeName) =>
        !views.has(node) && responding.length > 0 && responding.every((member) => views.get(member)?.links.has(node))
      return new Set([...responding, ...Array.from(listed).filter(isVouchedFor)])
    },
  }
}

/** The nodes that any of `nodes` has in its `nodes()`, without those for which `isListed` holds. Sorted by name. */
export function unlistedPeers(nodes: Iterable<LinkView>, isListed: (node: NodeName) => boolean): NodeName[] {
  const visible = new Set<NodeName>()
  for (const { links } of nodes) for (const [peer, type] of links) if (type === 'visible') visible.add(peer)
  return [...visible].filter((node) => !isListed(node)).sort()
}

/**
 * The mesh of each group, as a controller would find it, for the commands that ask the nodes themselves. `groups` has the listed nodes, and `views`
 * those that responded. Where several respond and none is connected, the mesh is empty: a controller has yet to pick the node that the others join.
 */
export function meshesOf(views: Views, groups: ReadonlyMap<string, readonly NodeName[]>): Map<string, NodeName[]> {
  return new Map(
    Array.from(groups, ([group, nodes]) => {
      const own = [...views].filter(([node]) => nodes.includes(node))
      const mesh = [...createClusterView(own).mesh(nodes)]
      return [group, mesh.length === 1 && own.length > 1 ? [] : mesh]
    }),
  )
}

/** The peers of each node, among the nodes of the graph. Symmetric: if `a` has `b`, then `b` has `a`. */
export type Graph = ReadonlyMap<NodeName, ReadonlySet<NodeName>>

/** Builds the graph of these nodes. `areLinked` must give the same result in both directions. */
export function graphOf(nodes: readonly NodeName[], areLinked: (a: NodeName, b: NodeName) => boolean): Graph {
  return new Map(
    nodes.map((node) => [node, new Set(nodes.filter((other) => other !== node && areLinked(node, other)))]),
  )
}

/**
 * Finds a large set of nodes that are all connected to each other. The exact problem (maximum clique) is NP-hard, so this is a greedy approximation:
 * it drops the node with the most missing connections until none is missing. In a tie it drops the later node in the graph, so that an existing mesh
 * stays as it is.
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
