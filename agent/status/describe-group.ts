import type { GroupReport } from '../state/agent-plan.ts'

/** Describes the state of a group without its name, for `status` and the page. */
export function describeGroup({ formed, nodes, connected }: GroupReport): string {
  const isAlone = nodes.length === 1 && connected === 1
  const count = isAlone ? '1 node, without peers' : `${connected} of ${nodes.length} nodes are connected to each other`
  return formed ? count : `not formed: ${count}`
}
