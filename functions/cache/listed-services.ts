// A service that a source lists with `port` may also register. Only its registration then counts, because that knows
// of a drain or a failing check before the platform does.
import { formatHostPort, type HostPort } from '../../core/common/host-port.ts'
import type { TopologyConfig } from '../../core/config/function-config.ts'
import type { Member } from '../../core/model/member.ts'
import { canonicalHost } from '../../core/model/node-name.ts'
import { registryIdOf } from './allowed-hosts.ts'
import type { CachedSource } from './cached-source.ts'

/** The members of each source, without the listed services whose address or name has a registration of any status. */
export function listsToMerge(config: TopologyConfig, sources: readonly CachedSource[]): (readonly Member[])[] {
  const membersOf = (id: string | undefined) => sources.find((source) => source.id === id)?.answer()?.members ?? []
  return config.sources.map(({ id, listsServices }) =>
    listsServices ? withoutRegistered(membersOf(id), membersOf(registryIdOf(config))) : membersOf(id),
  )
}

function withoutRegistered(listed: readonly Member[], registered: readonly Member[]): Member[] {
  const names = new Set(registered.map(({ node }) => node))
  const addresses = new Set(registered.map(({ address }) => address && keyOf(address)))
  return listed.filter(({ node, address }) => !names.has(node) && !(address && addresses.has(keyOf(address))))
}

function keyOf({ host, port }: HostPort): string {
  return formatHostPort({ host: canonicalHost(host).toLowerCase(), port })
}
