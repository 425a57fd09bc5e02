// The notes on what the nodes themselves need: a name and the cookie, in the form that the project's release reads.
// If their names vary, the source needs a pattern for them.
import type { ReleaseSettings } from './project/release.ts'
import type { Clustering } from './project/clustering.ts'
import { disagreementNotes } from './project/disagreement.ts'
import { section } from './report.ts'
import { isForProduction } from './strategies/choose.ts'
import { strategyNamed } from './strategies/table.ts'
import { translate } from './strategies/translate.ts'

const PER_INSTANCE = /POD_NAME|hostname|MACHINE_ID|ALLOC_ID|RANDOM|UUID/i

/** The flag that gives a node the cookie in RELEASE_COOKIE. */
export const COOKIE_FLAG = '-setcookie ${RELEASE_COOKIE}'
/** The relx option without which a release ignores its vm.args.src. The template of `rebar3 new release` lacks it. */
export const VM_ARGS_SRC = '{vm_args_src, "./config/vm.args.src"}'

/** A name that a platform's nodes need. */
interface WantedName {
  readonly kind: 'name' | 'sname'
  /** With shell variables. */
  readonly node: string
  readonly flags?: readonly string[]
}

/** Says how to give the nodes this name, and the cookie in RELEASE_COOKIE. */
export function namingNotes({ kind, node, flags = [] }: WantedName, { startedBy }: ReleaseSettings): string[] {
  if (startedBy === undefined) return ['docs/guides/node-names.md says how to name the nodes in each language.']
  if (startedBy === 'mix') {
    return section('In rel/env.sh.eex (mix release.init creates it):', [
      `export RELEASE_DISTRIBUTION=${kind}`,
      `export RELEASE_NODE="${node}"`,
      ...(flags.length > 0 ? [exportFlags(flags)] : []),
    ])
  }
  const all = [`-${kind} ${node}`, COOKIE_FLAG, ...flags]
  return startedBy === 'command' ? section('In the script that starts the node:', [exportFlags(all)]) : relxNotes(all)
}

/** Says how a rebar3 release gets flags that contain variables. */
export function relxNotes(flags: readonly string[]): string[] {
  return [
    ...section('In config/vm.args.src, with the flags of config/vm.args except for its name and cookie:', flags),
    ...section('In rebar.config, under relx, in place of any vm_args:', [VM_ARGS_SRC]),
  ]
}

/** Says where the nodes get their cookie from, unless that is RELEASE_COOKIE, which rollcall reads too. */
export function cookieNotes({ startedBy, cookieFiles, readsCookie }: ReleaseSettings): string[] {
  if (cookieFiles.length > 0) {
    return [`${cookieFiles.join(' or ')} sets the cookie. All nodes need the same one, and rollcall needs that value.`]
  }
  return readsCookie || startedBy === undefined
    ? []
    : [`Only a Mix release reads RELEASE_COOKIE by itself. Start these nodes with ${COOKIE_FLAG}.`]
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
