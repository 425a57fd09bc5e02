// Which nodes the sources have *dropped*: they no longer list them, and a verdict may rely on that. Such a node has
// gone once a dial fails to find it running.
//
// A suspect source removes no node, and the plan keeps dialling those that it lacks, because the source may be wrong.
// A verdict cannot wait that long: after a deploy, it would count all old nodes as the far side of a partition. So a
// suspect source is believed about a node if it has since listed every node on this side. An empty response shows
// nothing, and neither does one that lacks a connected node too.
import type { NodeName } from '../model/node-name.ts'
import { isTrusted, ownEntry, type SourceState, type TopologyState } from './state.ts'

/** Returns the dropped nodes. `side` has the nodes that are known to run: the connected ones, and the caller's own. */
export function droppedNodes({ sources }: TopologyState, side: ReadonlySet<NodeName>): Set<NodeName> {
  const all = Object.values(sources)
  const dropped = new Set(all.flatMap(({ missing }) => Object.keys(missing)))
  for (const source of dropped.size > 0 ? all : []) {
    const believedAt = believedAtClock(source, side)
    for (const node of source.listed) dropped.delete(node)
    for (const [node, { namedClock }] of Object.entries(source.missing)) {
      if (namedClock >= believedAt) dropped.delete(node)
    }
  }
  return dropped
}

/** When a source last listed the whole side, on the topology's clock. Infinity if its last response counts. */
function believedAtClock(source: SourceState, side: ReadonlySet<NodeName>): number {
  if (isTrusted(source)) return Infinity
  // Only a complete response can be suspect. A partial one may lack any node.
  if (!source.doubted) return -Infinity
  const lastListed = [...side].flatMap((node) => ownEntry(source.missing, node)?.namedClock ?? [])
  const knowsSide = lastListed.length > 0 || source.listed.some((node) => side.has(node))
  return knowsSide ? Math.min(...lastListed) : -Infinity
}
