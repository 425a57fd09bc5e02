// The default of `policy.disconnect` in a config. It is `never`, because a source may be wrong about a running node. To
// disconnect that node splits the cluster: both sides start their singletons, and Horde loses workers.
//
// It is `absent` in two cases. A partial mesh must close connections to keep its shape. And a user who supplies the way
// to disconnect expects it to be called.
import type { MeshShape } from '../model/mesh-shape.ts'
import type { Policy } from '../model/policy.ts'

/** The policy of a topology after parsing. */
export interface ResolvedPolicy {
  policy: Policy
  /** Whether `policy.disconnect` is `never` only because the config does not set it. @default false */
  isDefaultDisconnect?: boolean
}

type GivenPolicy = Omit<Policy, 'disconnect'> & { disconnect?: Policy['disconnect'] | undefined }

/** Fills in `disconnect` for a topology with this mesh. */
export function resolvePolicy(given: GivenPolicy, mesh: MeshShape = 'full'): ResolvedPolicy {
  if (given.disconnect === undefined && mesh === 'full') {
    return { policy: { ...given, disconnect: 'never' }, isDefaultDisconnect: true }
  }
  return { policy: { ...given, disconnect: given.disconnect ?? 'absent' } }
}

/** Returns the config of an agent whose user has supplied the way to disconnect. */
export function withRemovalByDefault<Config extends { topologies: Record<string, ResolvedPolicy> }>(
  config: Config,
): Config {
  const topologies = Object.entries(config.topologies).map(([name, { isDefaultDisconnect, ...topology }]) => {
    const disconnect = isDefaultDisconnect ? 'absent' : topology.policy.disconnect
    return [name, { ...topology, policy: { ...topology.policy, disconnect } }]
  })
  return { ...config, topologies: Object.fromEntries(topologies) }
}
