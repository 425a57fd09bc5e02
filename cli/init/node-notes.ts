// The notes on what the nodes themselves need: a name and the cookie, in the form that the project's release reads.
// If their names vary, the source needs a pattern for them.
import { addressLines, NODE_ADDRESS } from '../shared/node-address.ts'
import type { ReleaseSettings } from './project/release.ts'
import type { Clustering } from './project/clustering.ts'
import { differ, disagreementNotes } from './project/disagreement.ts'
import { section } from './report.ts'
import { isForProduction } from './strategies/choose.ts'
import { strategyNamed } from './strategies/table.ts'
import { translate } from './strategies/translate.ts'

const PER_INSTANCE = /POD_NAME|hostname|MACHINE_ID|ALLOC_ID|RANDOM|UUID/i
const indent = (lines: readonly string[]): string[] => lines.map((line) => `  ${line}`)

/** A name that a platform's nodes need. */
interface WantedName {
  readonly kind: 'name' | 'sname'
  /** With shell variables. */
  readonly node: string
  readonly flags?: readonly string[]
  /** The lines of a script that set those variables. */
  readonly setup?: readonly string[]
}

/** Says how to give the nodes this name, and the cookie in RELEASE_COOKIE. */
export function namingNotes(
  { kind, node, flags = [], setup = [] }: WantedName,
  { startedBy }: ReleaseSettings,
): string[] {
  if (startedBy === undefined) return ['docs/guides/node-names.md says how to name the nodes in each language.']
  if (startedBy === 'mix') {
    const variables = [`export RELEASE_DISTRIBUTION=${kind}`, `export RELEASE_NODE="${node}"`]
    return [
      'In rel/env.sh.eex (mix release.init creates it):',
      ...indent([...setup, ...variables, ...(flags.length > 0 ? [exportFlags(flags)] : [])]),
    ]
  }
  const all = [`-${kind} ${node}`, '-setcookie ${RELEASE_COOKIE}', ...flags]
  const script = 'In the script that starts the node:'
  if (startedBy === 'command') return section(script, [...setup, exportFlags(all)])
  return [...section('In config/vm.args.src, which is the vm_args_src of the release:', all), ...section(script, setup)]
}

/** Says how to name each node after the address of its machine. */
export function addressNamingNotes(basename: string, release: ReleaseSettings): string[] {
  const { startedBy, compared } = release
  const { claims } = compared.protocol
  // Only a Mix release tells the lines where its vm.args is.
  const lines = addressLines(startedBy === 'mix' || differ(claims) ? undefined : claims[0]?.value)
  // vm.args.src can read a variable, but cannot run a command.
  const wanted: WantedName =
    startedBy === 'relx'
      ? { kind: 'name', node: `${basename}@\${NODE_IP}`, setup: [...lines, `export NODE_IP="${NODE_ADDRESS}"`] }
      : { kind: 'name', node: `${basename}@${NODE_ADDRESS}`, setup: lines }
  return [
    "These lines use the machine's address as the host. Put them after any line that exports flags for erl.",
    ...namingNotes(wanted, release),
  ]
}

/** Says where the nodes get their cookie from, unless that is RELEASE_COOKIE, which rollcall reads too. */
export function cookieNotes({ startedBy, cookieFiles, readsCookie }: ReleaseSettings): string[] {
  if (cookieFiles.length > 0) {
    return [`${cookieFiles.join(' or ')} sets the cookie. All nodes need the same one, and rollcall needs that value.`]
  }
  return readsCookie || startedBy === undefined
    ? []
    : ['Only a Mix release reads RELEASE_COOKIE by itself. Start these nodes with -setcookie ${RELEASE_COOKIE}.']
}

/** The line of a shell script that passes these flags to `erl`. */
export function exportFlags(flags: readonly string[]): string {
  // Under `set -u`, a plain $ERL_FLAGS would end the script.
  return `export ERL_FLAGS="\${ERL_FLAGS:-} ${flags.join(' ').replaceAll('"', '\\"')}"`
}

/**
 * The `basename` pattern, if one is needed, for a source that lists the addresses of one app. Without it, each basename forms its own cluster. That
 * would split nodes with per-instance basenames, and builds that an announcing strategy keeps together. `nodes` are the values of RELEASE_NODE.
 */
export function requiredBasename(
  nodes: readonly (string | undefined)[],
  clusterings: readonly Clustering[],
): '*' | undefined {
  const basenames = nodes.map((node) => node?.replace(/@[^@]*$/, '') ?? '')
  const isAnnounced = clusterings.some((each) => isForProduction(each) && strategyNamed(each.strategy)?.isAnnounced)
  return basenames.some((each) => PER_INSTANCE.test(each) || (isAnnounced && each.includes('$'))) ? '*' : undefined
}

/** Warns if the translated strategy looks for a basename that the nodes do not have. */
export function basenameNotes(used: Clustering | undefined, { compared }: ReleaseSettings): string[] {
  const value = used && translate(used)?.source.options['basename']
  if (used === undefined || typeof value !== 'string' || !/^[\w-]+$/.test(value)) return []
  const claims = [{ file: used.file, value }, ...compared.basename.claims]
  return disagreementNotes("nodes' basename", claims, `The source assumes the one in ${used.file}.`)
}

/** Says why a source has the pattern of {@link requiredBasename}. */
export function patternNotes(basename: unknown): string[] {
  return basename === '*'
    ? ['The basenames of the nodes vary, so basename "*" makes one cluster of all nodes at the listed addresses.']
    : []
}
