// The config rules that are specific to a controller. A controller connects other nodes and is not a node itself, so it cannot register anywhere
// and has no basename or host of its own for sources to use.
import { matches } from '../common/glob.ts'
import { basenameOf, type NodeName } from '../model/node-name.ts'
import { type ConfigPath, configError } from '../schema/errors.ts'
import type { SourceConfig, TopologyConfig } from './function-config.ts'

// A controller dials all nodes at once, and `global` needs several seconds to connect hundreds of them.
const MIN_DIAL_TIMEOUT_MS = 60_000

/** Returns a topology with the policy that a controller needs. Throws `config` if its mesh is not full. */
export function controllerTopology(topology: TopologyConfig, path: ConfigPath, file: string): TopologyConfig {
  const { mesh = 'full', policy } = topology
  if (mesh !== 'full') {
    const sentence = 'a controller supports only a full mesh. For a partial mesh, run a sidecar beside each node.'
    throw configError(file, [...path, 'mesh'], sentence)
  }
  const dialTimeout = Math.max(policy.dialTimeout, MIN_DIAL_TIMEOUT_MS)
  return { ...topology, policy: { ...policy, dialsPerRound: Infinity, dialTimeout } }
}

/**
 * The basenames that a controller looks for at a source's addresses, as a wildcard pattern. Undefined if the source has a plain basename or
 * lists full node names.
 */
export function basenamePattern({ takesBasename, options: { basename = '*' } }: SourceConfig): string | undefined {
  return takesBasename && typeof basename === 'string' && basename.includes('*') ? basename : undefined
}

/** Whether a controller with these sources forms one cluster for each basename. */
export function splitsByBasename(sources: readonly SourceConfig[]): boolean {
  return sources.some(({ takesBasename, options }) => takesBasename && options.basename === undefined)
}

/** Whether a controller keeps the nodes of each basename apart: because of its sources, or of `groupBy`. */
export function groupsByBasename({ sources, groupBy }: Pick<TopologyConfig, 'sources' | 'groupBy'>): boolean {
  return groupBy === 'basename' || splitsByBasename(sources)
}

/** The position of a source in a config file. */
interface SourcePosition {
  readonly file: string
  readonly path: ConfigPath
}

/** Throws `config` if a source's basename has a wildcard. Applies to every agent that is not a controller. */
export function rejectBasenamePattern(source: SourceConfig, { file, path }: SourcePosition): void {
  if (source.options.basename === undefined || basenamePattern(source) === undefined) return
  const sentence = 'only a controller supports wildcards here. Write the basename without *, or set mode: controller.'
  throw configError(file, [...path, 'basename'], sentence)
}

/** Throws `config` for a source option that cannot work in a controller. */
export function checkControllerSource(
  { kind, options, takesBasename }: SourceConfig,
  { file, path, boot, sources }: SourcePosition & { boot: NodeName | undefined; sources: readonly SourceConfig[] },
): void {
  const { basename, register, hosts, hostsFile, match } = options
  if (takesBasename && basename !== undefined && splitsByBasename(sources)) {
    const sentence = 'another source has no basename, so each basename would be a cluster of its own.'
    throw configError(file, [...path, 'basename'], `${sentence} Set basename on all sources, or on none.`)
  }
  if (register !== undefined && register !== false) {
    const sentence = 'a controller is not a node, so it cannot register itself. Remove this option.'
    throw configError(file, [...path, 'register'], sentence)
  }
  const isLocal = [hosts ?? (hostsFile === undefined ? 'localhost' : [])].flat().includes('localhost')
  if (kind === 'epmd' && isLocal) {
    const sentence = 'a controller needs the hosts as they appear in your node names, not localhost.'
    throw configError(file, [...path, 'hosts'], `${sentence} For app@127.0.0.1, write hosts: [127.0.0.1].`)
  }
  if (kind === 'epmd' && boot !== undefined && [match].flat().some((each) => matches(String(each), basenameOf(boot)))) {
    const sentence = `the pattern matches ${basenameOf(boot)}, so epmd would list the boot name ${boot} as a node.`
    throw configError(file, [...path, 'match'], `${sentence} If your nodes are app@<host>, write match: app.`)
  }
}
