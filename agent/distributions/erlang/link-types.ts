// Tells visible connections from hidden ones. The Erlang snippets run inside a node, and the functions read their results.
import type { NodeName } from '../../../core/model/node-name.ts'
import { isAtom, isTuple, type Term, textOf } from '../../../beam/etf/term.ts'

/**
 * A connection, as one of its ends reports it. `always_hidden`: this end never connects to that peer visibly, because of `-hidden` or
 * `global_groups`. `hidden`: it would.
 */
export type LinkType = 'visible' | 'hidden' | 'always_hidden'

/** An Erlang fun that returns the {@link LinkType} of a connection, from the peer's name and `visible` or `hidden`. */
export const LINK_TYPE = `fun
    (_, visible) -> visible;
    (Peer, _) -> case catch net_kernel:publish_on_node(Peer) of true -> hidden; _ -> always_hidden end
  end`

/** An Erlang expression for all connections of a node. {@link readLinks} reads its value. */
export const ALL_LINKS = `[{Node, (${LINK_TYPE})(Node, Type)} || Type <- [visible, hidden], Node <- nodes(Type)]`

/** Whether a node is hidden, from the result of `init:get_argument(hidden)`. The flag can have a value, as in `-hidden false`. */
export function readHiddenFlag(result: Term | undefined): boolean {
  const [, uses] = isTuple(result, 2) ? result.elements : []
  const [values] = Array.isArray(uses) ? uses : []
  return Array.isArray(values) && (values.length === 0 || textOf(values[0]) === 'true')
}

/** Reads the value of {@link ALL_LINKS}. */
export function readLinks(term: Term | undefined): Map<NodeName, LinkType> {
  const links = new Map<NodeName, LinkType>()
  for (const link of Array.isArray(term) ? term : []) {
    const [peer, type] = isTuple(link, 2) ? link.elements : []
    if (isAtom(peer) && isAtom(type)) links.set(peer.name, type.name as LinkType)
  }
  return links
}
