import type { NodeName } from '../../core/model/node-name.ts'

/** The lines of `vm.args` with which a node calls these controllers at boot. Without the quotes, the node does not boot. */
export function bootFlags(names: readonly NodeName[]): string[] {
  return [
    `-kernel sync_nodes_optional "[${names.map((name) => `'${name}'`).join(',')}]"`,
    '-kernel sync_nodes_timeout 1',
  ]
}

/**
 * How to add the boot call to a release that already waits for nodes of its own. {@link bootFlags} would replace its list, and with a timeout of 1 a
 * node with mandatory peers does not boot. A boot name never connects, so the kernel waits for the whole timeout.
 */
export function extendSyncNodes(names: readonly NodeName[]): string {
  const quoted = names.map((name) => `'${name}'`).join(', ')
  return `Add ${quoted} to its sync_nodes_optional, and keep its sync_nodes_timeout. Every boot then lasts that long, so it must not be infinity. To avoid the wait, remove those settings: see docs/guides/boot.md.`
}
