// What the state of a plan says about a node: whether it is listed, a member, or on its way out. snapshot.ts has the definitions that also need the
// connections.
import type { HostPort } from '../../core/common/host-port.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { forget } from '../../core/plan/node-status.ts'
import {
  isKnown,
  knownNodes,
  ownEntry,
  type SourceState,
  type State,
  type TopologyState,
} from '../../core/plan/state.ts'

/** The **listed** nodes: those in the last response of a source, which no source of the same topology reports as leaving. */
export function listedNodes(state: State): Set<NodeName> {
  const listed = new Set<NodeName>()
  for (const topology of Object.values(state.topologies)) {
    const leaving = new Set(leavingNodes(topology))
    for (const source of Object.values(topology.sources))
      for (const node of source.listed) if (!leaving.has(node)) listed.add(node)
  }
  return listed
}

/** The **members** of one topology, or of all: the nodes that a source lists or listed, and that the plan has not forgotten. */
export function membersOf(state: State | undefined, topology?: string): NodeName[] {
  const { topologies = {} } = state ?? {}
  return topology === undefined ? knownNodes(...Object.values(topologies)) : knownNodes(ownEntry(topologies, topology))
}

/** Whether a node is one of {@link membersOf}. */
export function isMember(state: State | undefined, node: NodeName): boolean {
  return state !== undefined && isKnown(state, node)
}

/** Returns the state without those of these members that no source lists. The plan then no longer dials them. */
export function withoutUnlisted(state: State, nodes: readonly NodeName[]): State {
  const members = nodes.filter((node) => isMember(state, node))
  if (members.length === 0) return state
  const copy = structuredClone(state)
  for (const topology of Object.values(copy.topologies)) {
    const isListed = (node: NodeName) => Object.values(topology.sources).some(({ listed }) => listed.includes(node))
    forget(topology, new Set(members.filter((node) => !isListed(node))))
  }
  return copy
}

/** The members that a source reports as leaving, or whose removal is decided. */
export function departingNodes(topology: TopologyState): Set<NodeName> {
  return new Set([...leavingNodes(topology), ...topology.removed])
}

/** The members that a source reports as leaving. */
export function leavingNodes({ sources }: TopologyState): NodeName[] {
  return Object.values(sources).flatMap(({ leavingClocks }) => Object.keys(leavingClocks))
}

/** The **delisted** members: each source that listed one now lacks it in a complete response. */
export function delistedNodes(topology: TopologyState): NodeName[] {
  const sources = Object.values(topology.sources)
  const missing = new Set(sources.flatMap((source) => Object.keys(source.missing)))
  function isLackedBy({ listed, missing: lacked, outcome }: SourceState, node: NodeName): boolean {
    return Object.hasOwn(lacked, node) ? outcome === 'complete' : !listed.includes(node)
  }
  return [...missing].filter((node) => sources.every((source) => isLackedBy(source, node)))
}

/** Whether a source listed this node itself earlier, and none does any more. */
export function isSelfUnlisted(state: State): boolean {
  const sources = Object.values(state.topologies).flatMap((topology) => Object.values(topology.sources))
  // A partial response, or a DNS sample, often lacks this node.
  const areAllDropping = sources.every(
    ({ listed, missing }) => !listed.includes(state.self) && (missing[state.self]?.misses ?? 1) > 0,
  )
  return isMember(state, state.self) && areAllDropping
}

/** The address of each node for which a source has one. As in the plan, the first source counts. */
export function addressesIn(state: State | undefined): ReadonlyMap<NodeName, Readonly<HostPort>> {
  const sources = Object.values(state?.topologies ?? {}).flatMap((topology) => Object.values(topology.sources))
  const details = sources.toReversed().flatMap((source) => Object.entries(source.details))
  return new Map(details.flatMap(([node, { address }]) => (address === undefined ? [] : [[node, address] as const])))
}
