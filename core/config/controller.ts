import { matches } from '../common/glob.ts'
import { basenameOf, type NodeName } from '../model/node-name.ts'
import { type ConfigPath, configError } from '../schema/errors.ts'
import type { SourceConfig, TopologyConfig } from './function-config.ts'

// A controller reaches all nodes at once. `global` needs some seconds to connect hundreds of them.
const LEAST_DIAL_TIMEOUT_MS = 60_000

/** Returns a topology with the policy that a controller needs. Throws `config` if its mesh is not full. */
export function controlledTopology(topology: TopologyConfig, path: ConfigPath, file: string): TopologyConfig {
  const { mesh = 'full', policy } = topology
  if (mesh !== 'full') {
    const sentence = 'expected full, because a controller connects all nodes to each other, got another mesh'
    throw configError(file, [...path, 'mesh'], `${sentence}: run an agent beside each node for it`)
  }
  const dialTimeout = Math.max(policy.dialTimeout, LEAST_DIAL_TIMEOUT_MS)
  return { ...topology, policy: { ...policy, dialsPerRound: Infinity, dialTimeout } }
}

/**
 * The basenames that a controller looks for at the addresses of a source, as a wildcard pattern. Undefined if the source has a plain basename, or
 * lists whole names.
 */
export function basenamePattern({ takesBasename, options: { basename = '*' } }: SourceConfig): string | undefined {
  return takesBasename && typeof basename === 'string' && basename.includes('*') ? basename : undefined
}

/** Whether a controller with these sources forms one cluster for each basename. */
export function splitsByBasename(sources: readonly SourceConfig[]): boolean {
  return sources.some(({ takesBasename, options }) => takesBasename && options.basename === undefined)
}

/** The position of a source in a config file. */
interface SourcePosition {
  readonly file: string
  readonly path: ConfigPath
}

/** Throws `config` if the basename of a source is a pattern. For every agent that is not a controller. */
export function refusePattern(source: SourceConfig, { file, path }: SourcePosition): void {
  if (source.options.basename === undefined || basenamePattern(source) === undefined) return
  const sentence = 'only a controller asks the nodes for their names: write the basename without *'
  throw configError(file, [...path, 'basename'], `${sentence}, or set mode: controller`)
}

/** Throws `config` for an option of a source that has no meaning for a controller, because that is no node. Says what to write. */
export function requireControlled(
  { kind, options, takesBasename }: SourceConfig,
  { file, path, boot, sources }: SourcePosition & { boot: NodeName | undefined; sources: readonly SourceConfig[] },
): void {
  const { basename, register, hosts, hostsFile, match } = options
  if (takesBasename && basename !== undefined && splitsByBasename(sources)) {
    const sentence = 'another source has no basename, so each basename would be a cluster of its own'
    throw configError(file, [...path, 'basename'], `${sentence}: write basename on all sources, or on none`)
  }
  if (register !== undefined && register !== false) {
    const sentence = 'expected none, because a controller is no node that others could look for: remove it'
    throw configError(file, [...path, 'register'], sentence)
  }
  const isLocal = [hosts ?? (hostsFile === undefined ? 'localhost' : [])].flat().includes('localhost')
  if (kind === 'epmd' && isLocal) {
    const sentence = 'expected the hosts as they are in the names of your nodes, got localhost'
    throw configError(file, [...path, 'hosts'], `${sentence}: write hosts: [127.0.0.1] if they are app@127.0.0.1`)
  }
  if (kind === 'epmd' && boot !== undefined && [match].flat().some((each) => matches(String(each), basenameOf(boot)))) {
    const sentence = `epmd would list ${boot} like a node, so the pattern must not match ${basenameOf(boot)}`
    throw configError(file, [...path, 'match'], `${sentence}: write match: app if your nodes are app@<host>`)
  }
}
