// Which hosts the members of a topology may have. A config's `hosts` limit every source. Their default limits only a
// registry, where a token is enough to list a node.
//
// A list does not say which source has a member. So with that default, the hosts that the other sources list count as
// allowed: a node that is in DNS may also register.
import type { TopologyConfig } from '../../core/config/function-config.ts'
import { allows } from '../../core/model/allowlist.ts'
import type { Member } from '../../core/model/member.ts'
import { hostOf } from '../../core/model/node-name.ts'
import type { CachedSource } from './cached-source.ts'

/** The hosts that the members in the sources' last responses may have. Undefined if there is no limit. */
export function allowedHosts(config: TopologyConfig, sources: readonly CachedSource[]): TopologyConfig['hosts'] {
  const { hosts, registryHosts } = config
  if (registryHosts === undefined) return hosts
  const others = sources.filter(({ id }) => id !== registryIdOf(config))
  const listed = others.flatMap((source) => source.answer()?.members ?? []).flatMap(hostsOf)
  return [...registryHosts, ...new Set(listed.filter((host) => !allows(registryHosts, host)))]
}

/** The id of a topology's registry, if it has one. */
export function registryIdOf({ sources }: TopologyConfig): string | undefined {
  return sources.find(({ kind }) => kind === 'registry')?.id
}

function hostsOf({ node, address }: Member): string[] {
  return address === undefined ? [hostOf(node)] : [hostOf(node), address.host]
}
