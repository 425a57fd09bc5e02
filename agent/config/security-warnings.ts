import type { Config, SourceConfig } from '../../core/config/config.ts'
import type { StaticOptions } from '../../core/config/function-config.ts'
import type { EpmdSourceOptions } from '../../core/sources/epmd.ts'
import { type PostgresOptions, serversOf } from '../../core/sources/postgres.ts'
import { describeSlip } from '../../core/config/text/invisible-characters.ts'
import { hostOf, isLoopback, type NodeName } from '../../core/model/node-name.ts'

// Whoever is dialled gets a digest of the cookie, and can try all short cookies at home. `erl` itself makes 20 letters.
const SHORT_COOKIE = 16

/**
 * Returns what lets strangers into the mesh or keeps its nodes out, one sentence for each cause: an open source that can make it dial any host
 * without TLS, a member without TLS, a short cookie, or a secret that looks like another one. Empty if there is nothing. For nodes on loopback
 * only the last cause counts.
 */
export function securityWarningsOf(config: Config, self: NodeName): string[] {
  return [...oddSecrets(config), ...openings(config, self)]
}

/** Names the secrets that are used as they are, and look like others. Erlang and libcluster do not even drop a line break. */
function oddSecrets({ distribution, topologies }: Config): string[] {
  const cookie = distribution !== undefined && 'beam' in distribution ? { 'the cookie': distribution.beam.cookie } : {}
  const sources = Object.entries(topologies).flatMap(([topology, { sources }]) =>
    sources.map(({ id, options }) => [`the secret of ${topology}/${id}`, options.secret] as const),
  )
  return [...Object.entries(cookie), ...sources].flatMap(([whose, secret]) => {
    const slip = typeof secret === 'string' ? describeSlip(secret, true) : undefined
    return slip === undefined ? [] : `${whose} has ${slip}, which is a part of it: do all nodes have the same?`
  })
}

function openings({ distribution, topologies }: Config, self: NodeName): string[] {
  if (distribution === undefined || !('beam' in distribution)) return []
  const { tls, cookie, mode } = distribution.beam
  // The nodes of a controller may be anywhere.
  const hosts = mode === 'controller' ? hostsIn(topologies) : [hostOf(self)]
  if (hosts?.every(isLoopback)) return []
  const open = tls === undefined ? openSources(topologies) : []
  const named = open.length === 1 ? `the source ${open[0]} is` : `the sources ${open.join(', ')} are`
  return [
    open.length > 0 &&
      `${named} not authenticated, so others on the network can make this ${mode === 'controller' ? 'agent' : 'node'} dial a host of theirs, which can then enter the mesh without the cookie: set distribution.beam.tls, or hosts in the topology`,
    mode === 'member' &&
      tls === undefined &&
      'this member has no TLS, so others on the network can read and change its connections: set distribution.beam.tls',
    cookie.length < SHORT_COOKIE &&
      `the cookie has fewer than ${SHORT_COOKIE} characters, so a dialled host can guess it: use a long random one`,
  ].filter((sentence) => sentence !== false)
}

/** The hosts that the sources can list. Undefined if the config does not tell them all. */
function hostsIn(topologies: Config['topologies']): string[] | undefined {
  const sources = Object.values(topologies).flatMap((topology) => topology.sources)
  if (sources.some(({ kind, options }) => kind !== 'static' && (kind !== 'epmd' || options.hostsFile !== undefined))) {
    return undefined
  }
  return sources.flatMap(({ kind, options }) => {
    if (kind === 'epmd') return [(options as EpmdSourceOptions).hosts ?? []].flat()
    return (options as StaticOptions).nodes.map((entry) => hostOf(typeof entry === 'string' ? entry : entry.node))
  })
}

function openSources(topologies: Config['topologies']): string[] {
  const entries = Object.entries(topologies).filter(([, { hosts, allow }]) => (hosts ?? allow) === undefined)
  return entries.flatMap(([topology, { sources }]) => sources.filter(isOpen).map(({ id }) => `${topology}/${id}`))
}

/** Whether others on the network can change what a source lists: its answers are neither encrypted nor from this machine. */
function isOpen({ kind, options }: SourceConfig): boolean {
  if (kind === 'gossip') return options.secret === undefined || options.wire === 'libcluster'
  if (kind === 'postgres') {
    const servers = serversOf(options as unknown as PostgresOptions)
    return servers.some(({ host, isVerified }) => !isVerified && host !== '' && !isLoopback(host.replace(/:\d+$/, '')))
  }
  const address = kind === 'dns' ? (options.server ?? 'udp://resolver') : options.url
  if (typeof address !== 'string' || address.startsWith('https:')) return false
  const [, host = ''] = /^(?:\w+:\/\/)?(\[[^\]]*\]|[^/:]*)/.exec(address) ?? []
  return !isLoopback(host)
}
