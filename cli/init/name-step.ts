// The step that names the nodes of a discovery function. A function cannot ask the nodes for their names, so these must
// be the ones that its sources build or list. The client's priv/node-name.sh does the work, so upgrades can mend it.
import { isLoopback } from '../../core/model/node-name.ts'
import type { RawConfig } from '../deploy/function-config.ts'
import type { Step } from '../shared/steps.ts'
import { basenameIn, sourcesOf, topologiesOf } from './function-config.ts'
import { COOKIE_FLAG, exportFlags, relxNotes } from './node-notes.ts'
import { differ } from './project/disagreement.ts'
import type { BeamProject } from './project/project.ts'
import type { ReleaseSettings } from './project/release.ts'
import { section } from './report.ts'

/** The function, and the app that calls it. */
interface NameContext {
  readonly served: RawConfig
  readonly project: BeamProject
  readonly release: ReleaseSettings
  /** The client's directory, relative to the app. */
  readonly client: string
}

const SCRIPT = 'priv/node-name.sh'
const PURPOSE = 'to name each node after its address (set node_address to choose one)'

/** Says how to name the nodes, or that the project's own names can stay. */
export function nameStep(context: NameContext): Step {
  const { served, release } = context
  const [[, topology] = ['', {}]] = topologiesOf(served)
  const basename = basenameIn(served)
  if (basename === undefined && !sourcesOf(topology).some((source) => 'registry' in source)) {
    return ['Each node needs the name that the source lists for it.']
  }
  const rule = basename === undefined ? [] : [`Each node must be named ${basename}@<the host that the source lists>.`]
  const isDisputed = release.isNameDisputed || differ(release.compared.basename.claims)
  const current = `the node name in this project${isDisputed ? '.' : `: ${release.node}`}`
  if (namesItsNodes(release)) {
    const needs = 'Each node needs its own name, with a host that the others can reach: docs/guides/node-names.md.'
    return [`Keep ${current}`, ...(basename === undefined ? [needs] : rule)]
  }
  // The basename may be a variable of the function, or other text that a script would evaluate.
  if (/[^\w-]/.test(basename ?? '')) return rule
  const removal = release.node === undefined ? [] : [`Remove ${current}`]
  return [...rule, ...removal, ...scriptNotes(basename, context)]
}

/** Whether the name has a host for other machines, or comes from a variable as a whole. */
function namesItsNodes({ node = '', host }: ReleaseSettings): boolean {
  return host === undefined ? /^\$[({]?\w+[)}]?$/.test(node) : !isLoopback(host)
}

function scriptNotes(basename: string | undefined, { project, release, client }: NameContext): string[] {
  const { startedBy = 'mix', compared } = release
  if (startedBy === 'mix') {
    return section(`In rel/env.sh.eex (mix release.init creates it), add this at the end, ${PURPOSE}:`, [
      ...(basename === undefined ? [] : [`node_basename=${basename}`]),
      `<%= File.read!(Application.app_dir(:rollcall, "${SCRIPT}")) %>`,
    ])
  }
  // Only a Mix release tells the script where its vm.args is.
  const protocol = differ(compared.protocol.claims) ? undefined : compared.protocol.claims[0]?.value
  const inputs = [
    `node_basename=${basename ?? project.release ?? 'app'}`,
    ...(protocol === undefined ? [] : [`node_proto_dist=${protocol}`]),
  ]
  if (startedBy === 'command') {
    return section(`In the script that starts the node, with the path of this file or of a copy, ${PURPOSE}:`, [
      ...inputs,
      `. ${client}/${SCRIPT}`,
      exportFlags(['-name $RELEASE_NODE', COOKIE_FLAG]),
    ])
  }
  return [
    ...relxNotes(['-name ${RELEASE_NODE}', COOKIE_FLAG]),
    ...section(`In the script that starts the node, in the release's directory, ${PURPOSE}:`, [
      ...inputs,
      `. lib/rollcall-*/${SCRIPT}`,
    ]),
  ]
}
