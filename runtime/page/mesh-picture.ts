// The picture of a mesh, which the pages of the agent and of the discovery function share. ring.ts draws it for a few
// members, and matrix.ts for many.
import type { NodeName } from '../../core/model/node-name.ts'

/** What is known about the connections of a full mesh. A pair that is neither missing nor unknown is connected. */
export interface MeshPicture {
  /** Every member in the order of the drawing, with those that it is not connected to. */
  readonly missing: ReadonlyMap<NodeName, ReadonlySet<NodeName>>
  /** The members that have not listed their connections. Nothing is known about a pair of them. */
  readonly unknown: ReadonlySet<NodeName>
  /** The members that have listed only some of their missing peers. They may also miss each one in `unknown`. */
  readonly truncated?: ReadonlySet<NodeName>
  /** The members that are connected to no other. */
  readonly alone: ReadonlySet<NodeName>
  /** The style of a member, which must be the one that it has elsewhere on the page. */
  readonly kindOf: (node: NodeName) => 'ok' | 'wait' | 'bad'
  /** A member's fault in a word or two. */
  readonly labelOf: (node: NodeName) => string | undefined
}

/** Returns, for a member, the members with which its connection is unknown unless it is missing. */
export function unknownPeersIn({ unknown, truncated }: MeshPicture): (node: NodeName) => ReadonlySet<NodeName> {
  const [both, none] = [new Set([...unknown, ...(truncated ?? [])]), new Set<NodeName>()]
  return (node) => (unknown.has(node) ? both : truncated?.has(node) ? unknown : none)
}
