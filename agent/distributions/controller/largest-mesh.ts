import type { NodeName } from '../../../core/model/node-name.ts'

/** The connections of each node that was reached, as the node itself lists them. The node that was reached first comes first. */
export type Views = ReadonlyMap<NodeName, Pick<ReadonlySet<NodeName>, 'has'>>

/** Whether two nodes are connected. Both must say so, but a node that was not reached says nothing. */
export function areLinked(views: Views, a: NodeName, b: NodeName): boolean {
  const [ofA, ofB] = [views.get(a)?.has(b), views.get(b)?.has(a)]
  return ofA !== false && ofB !== false && (ofA ?? ofB) === true
}

/**
 * Returns the nodes that are all connected to each other. It drops the node that misses most others, again and again, until nobody misses one.
 * Of equal nodes the one that was reached last goes, so that a mesh stays as it was. `unseen` are nodes that could not be reached: they belong to
 * the mesh if all others in it say that they are connected.
 */
export function wholeMesh(views: Views, unseen: Iterable<NodeName> = []): NodeName[] {
  const nodes = [...views.keys()]
  const missing = new Map(nodes.map((node) => [node, 0]))
  const add = (node: NodeName, count: number) => missing.set(node, (missing.get(node) ?? 0) + count)
  nodes.forEach((node, index) => {
    for (const other of nodes.slice(index + 1)) {
      if (areLinked(views, node, other)) continue
      add(node, 1)
      add(other, 1)
    }
  })
  for (;;) {
    let [worst, most] = ['', 1]
    for (const [node, count] of missing) if (count >= most) [worst, most] = [node, count]
    if (!missing.delete(worst)) break
    for (const node of missing.keys()) if (!areLinked(views, worst, node)) add(node, -1)
  }
  const members = [...missing.keys()]
  const isSeen = (node: NodeName) => members.length > 0 && members.every((member) => views.get(member)?.has(node))
  return [...members, ...[...unseen].filter((node) => !views.has(node) && isSeen(node))]
}
