import type { HostPort } from '../../core/common/host-port.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { State } from '../../core/plan/state.ts'

/** The nodes in the last response of a source, without those that are leaving. */
export function listedNodes(state: State): Set<NodeName> {
  const listed = new Set<NodeName>()
  for (const topology of Object.values(state.topologies)) {
    const sources = Object.values(topology.sources)
    const isLeaving = (node: NodeName) => sources.some(({ leavingClocks }) => Object.hasOwn(leavingClocks, node))
    for (const source of sources) for (const node of source.listed) if (!isLeaving(node)) listed.add(node)
  }
  return listed
}

/** The address of each node for which a source has one. As in the plan, the first source counts. */
export function addressesIn(state: State | undefined): ReadonlyMap<NodeName, Readonly<HostPort>> {
  const sources = Object.values(state?.topologies ?? {}).flatMap((topology) => Object.values(topology.sources))
  const details = sources.toReversed().flatMap((source) => Object.entries(source.details))
  return new Map(details.flatMap(([node, { address }]) => (address === undefined ? [] : [[node, address] as const])))
}
