import { matches } from '../common/glob.ts'
import { basenameOf, type NodeName } from '../model/node-name.ts'
import { type ConfigPath, configError } from '../schema/errors.ts'
import type { SourceConfig, TopologyConfig } from './served.ts'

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

/** Throws `config` for an option of a source that has no meaning for a controller, because that is no node. Says what to write. */
export function requireControlled(
  { kind, options, takesBasename }: SourceConfig,
  path: ConfigPath,
  { file, boot }: { file: string; boot: NodeName | undefined },
): void {
  const { basename, register, hosts, hostsFile, match } = options
  if (takesBasename && basename === undefined) {
    const sentence = 'expected the part before the @ in the names of your nodes, got nothing'
    throw configError(file, [...path, 'basename'], `${sentence}: write basename: app if they are app@<host>`)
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
