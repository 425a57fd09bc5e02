// The lines with which a release calls its controllers at boot. A controller admits a caller that no source lists, and
// one release often runs in several environments with one cookie. So a boot name is literal only if each environment
// resolves it to its own controller. Any other name comes from a variable, which is expanded when the node starts.
import type { NodeName } from '../../core/model/node-name.ts'
import { listNames } from '../../core/common/excerpt.ts'
import { bootFlags, extendSyncNodes } from '../project/boot-flags.ts'
import { exportFlags, VM_ARGS_SRC } from './node-notes.ts'
import type { ProjectFile } from './project/project-files.ts'
import type { ReleaseSettings } from './project/release.ts'
import { section } from './report.ts'

/** The variable in which an environment gives its nodes the name of its controller. rollcall does not read it. */
export const CONTROLLER_VARIABLE = 'ROLLCALL_CONTROLLER'

const VM_ARGS = { mix: 'rel/vm.args.eex (mix release.init creates it)', relx: "the release's vm.args or vm.args.src" }
const OPTIONAL_NODES = /\bsync_nodes_optional[ ,:]+\[([^\]]{0,1000})\]/

/** Says how the nodes call these controllers at boot. The names can contain variables, as `${NAME}`. */
export function bootNotes(names: readonly NodeName[], { startedBy, syncNodes }: ReleaseSettings): string[] {
  const hasVariable = names.some((name) => name.includes('$'))
  const { place, lines } = (hasVariable ? expandedLines : literalLines)(bootFlags(names), startedBy)
  const callsAll = ({ text }: ProjectFile): boolean => names.every((name) => text.replaceAll(':-}', '}').includes(name))
  const outdated = syncNodes.filter((each) => /\bboot@/.test(each.text) && !callsAll(each))
  const own = syncNodes.filter(
    (each) => each.text.includes('sync_nodes_mandatory') || !(callsAll(each) || callsOnlyControllers(each)),
  )
  const removal =
    outdated.length === 0
      ? []
      : [`Remove the boot call in ${listFiles(outdated)}. With it, a node can join the cluster of another environment.`]
  if (own.length > 0) {
    const heading = `The release already has sync_nodes settings, in ${listFiles(own)}. To have peers before your application starts:`
    const move = hasVariable ? [`For the variable to be expanded, those settings must be flags in ${place}.`] : []
    return [...removal, ...section(heading, [extendSyncNodes(names), ...move])]
  }
  const what = lines.length === 1 ? 'this line' : 'these lines'
  return [
    ...removal,
    ...section(`To have peers before your application starts, add ${what} to ${place}, with all the quotes:`, lines),
    'Otherwise a node is connected after it has started.',
  ]
}

/** What to add to a release, and where. */
interface ReleaseLines {
  readonly place: string
  readonly lines: readonly string[]
}

function literalLines(flags: readonly string[], startedBy: ReleaseSettings['startedBy']): ReleaseLines {
  if (startedBy === 'command') return scriptLines(flags)
  return { place: startedBy === undefined ? 'vm.args (in Elixir, rel/vm.args.eex)' : VM_ARGS[startedBy], lines: flags }
}

/** Neither `erl` nor a Mix release expands variables in vm.args. */
function expandedLines(flags: readonly string[], startedBy: ReleaseSettings['startedBy']): ReleaseLines {
  if (startedBy === 'relx') {
    return { place: `config/vm.args.src (which needs ${VM_ARGS_SRC} in place of vm_args)`, lines: flags }
  }
  if (startedBy !== 'mix') return scriptLines(flags)
  return {
    place: 'rel/env.sh.eex (mix release.init creates it)',
    // `rpc`, `remote` and `stop` read this file too, and must not wait for a controller.
    lines: ['case $RELEASE_COMMAND in start* | daemon*)', `  ${exportFlags(flags)}`, 'esac'],
  }
}

function scriptLines(flags: readonly string[]): ReleaseLines {
  // Under `set -u`, the script would otherwise end in an environment without a controller.
  const optional = flags.map((flag) => flag.replaceAll('}', ':-}'))
  return { place: 'the script that starts the node', lines: [exportFlags(optional)] }
}

function callsOnlyControllers({ text }: ProjectFile): boolean {
  const [, nodes = ''] = OPTIONAL_NODES.exec(text) ?? []
  return nodes.split(',').every((node) => /\bboot@/.test(node))
}

function listFiles(all: readonly ProjectFile[]): string {
  return listNames([...new Set(all.map(({ file }) => file))])
}
