import type { NodeName } from '../../core/model/node-name.ts'

/** The lines of `vm.args` with which a node calls these controllers at boot. Without the quotes, the node does not boot. */
export function bootFlags(names: readonly NodeName[]): string[] {
  return [
    `-kernel sync_nodes_optional "[${names.map((name) => `'${name}'`).join(',')}]"`,
    '-kernel sync_nodes_timeout 1',
  ]
}
