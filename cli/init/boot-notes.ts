import type { NodeName } from '../../core/model/node-name.ts'
import { listNames } from '../../core/common/excerpt.ts'
import { bootFlags, extendSyncNodes } from '../shared/boot-flags.ts'
import { exportFlags } from './node-notes.ts'
import type { ReleaseSettings } from './project/release.ts'

const VM_ARGS = { mix: 'rel/vm.args.eex (mix release.init creates it)', relx: "the release's vm.args or vm.args.src" }
const indent = (lines: readonly string[]): string[] => lines.map((line) => `  ${line}`)

/** Says how the nodes call these controllers at boot. */
export function bootNotes(names: readonly NodeName[], { startedBy, syncNodes }: ReleaseSettings): string[] {
  const own = syncNodes.filter(
    ({ text }) => text.includes('sync_nodes_mandatory') || !names.every((name) => text.includes(name)),
  )
  if (own.length > 0) {
    return [
      `The release already has sync_nodes settings, in ${listNames([...new Set(own.map(({ file }) => file))])}. To have peers before your application starts:`,
      `  ${extendSyncNodes(names)}`,
    ]
  }
  const where =
    startedBy === 'command'
      ? 'this line to the script that starts the node'
      : `these lines to ${startedBy === undefined ? 'vm.args (in Elixir, rel/vm.args.eex)' : VM_ARGS[startedBy]}`
  return [
    `To have peers before your application starts, add ${where}, with all the quotes:`,
    ...indent(startedBy === 'command' ? [exportFlags(bootFlags(names))] : bootFlags(names)),
    'Otherwise a node is connected after it has started.',
  ]
}
