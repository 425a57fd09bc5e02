// Finds config choices that are valid but insecure. The agent logs them at startup (event `exposed`), and `rollcall doctor` lists them.
import type { Config, SourceConfig } from '../../core/config/config.ts'
import type { StaticOptions } from '../../core/sources/static.ts'
import type { EpmdSourceOptions } from '../../core/sources/epmd.ts'
import { type PostgresOptions, serversOf } from '../../core/sources/postgres.ts'
import { describePasteError } from '../../core/config/text/invisible-characters.ts'
import { hostOf, isLoopback, type NodeName } from '../../core/model/node-name.ts'

// A dialled host receives a digest of the cookie, and can brute-force a short one offline. `erl` itself generates 20 letters.
const SHORT_COOKIE = 16

/**
 * Returns one message for each security problem: an unauthenticated source that can make the agent dial any host without TLS, a JavaScript node
 * without TLS, a short cookie, or a secret with a paste error. If all nodes are on loopback, only paste errors are reported.
 */
export function securityWarningsOf(config: Config, self: NodeName): string[] {
  return [...pasteErrorWarnings(config), ...networkWarnings(config, self)]
}

/** Reports paste errors in secrets that are used byte for byte. Erlang and libcluster keep even a trailing line break. */
function pasteErrorWarnings({ distribution, topologies }: Config): string[] {
  const cookie = distribution !== undefined && 'beam' in distribution ? { 'The cookie': distribution.beam.cookie } : {}
  const sources = Object.entries(topologies).flatMap(([topology, { sources }]) =>
    sources.map(({ id, options }) => [`The secret of ${topology}/${id}`, options.secret] as const),
  )
  return [...Object.entries(cookie), ...sources].flatMap(([label, secret]) => {
    const pasteError = typeof secret === 'string' ? describePasteError(secret, true) : undefined
    if (pasteError === undefined) return []
    return `${label} has ${pasteError}, which counts as part of it. Check that all nodes use the same value.`
  })
}

function networkWarnings({ distribution, topologies }: Config, self: NodeName): string[] {
  if (distribution === undefined || !('beam' in distribution)) return []
  const { tls, cookie, mode } = distribution.beam
  // The nodes of a controller may be anywhere.
  const hosts = mode === 'controller' ? hostsIn(topologies) : [hostOf(self)]
  if (hosts?.every(isLoopback)) return []
  const open = tls === undefined ? unauthenticatedSources(topologies) : []
  const named = open.length === 1 ? `The source ${open[0]} is` : `The sources ${open.join(', ')} are`
  return [
    open.length > 0 &&
      `${named} not authenticated, so others on the network can make this ${mode === 'controller' ? 'agent' : 'node'} dial a host of theirs, which can then join the cluster without the cookie. Set distribution.beam.tls, or hosts in the topology.`,
    mode === 'member' &&
      tls === undefined &&
      'This JavaScript node has no TLS, so others on the network can read and modify its traffic. Set distribution.beam.tls.',
    cookie.length < SHORT_COOKIE &&
      `The cookie has fewer than ${SHORT_COOKIE} characters, so a dialled host can guess it. Use a long random cookie.`,
  ].filter((sentence) => sentence !== false)
}

/** The hosts that the sources can list. Undefined if the config alone does not determine them. */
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

function unauthenticatedSources(topologies: Config['topologies']): string[] {
  const entries = Object.entries(topologies).filter(([, { hosts, allow }]) => (hosts ?? allow) === undefined)
  return entries.flatMap(([topology, { sources }]) =>
    sources.filter(isUnauthenticated).map(({ id }) => `${topology}/${id}`),
  )
}

/** Whether others on the network can tamper with a source: its responses are neither encrypted nor local to this machine. */
function isUnauthenticated({ kind, options }: SourceConfig): boolean {
  if (kind === 'gossip') return options.wire === 'libcluster'
  if (kind === 'postgres') {
    const servers = serversOf(options as unknown as PostgresOptions)
    return servers.some(({ host, isVerified }) => !isVerified && host !== '' && !isLoopback(host.replace(/:\d+$/, '')))
  }
  const address = kind === 'dns' ? (options.server ?? 'udp://resolver') : options.url
  if (typeof address !== 'string' || address.startsWith('https:')) return false
  const [, host = ''] = /^(?:\w+:\/\/)?(\[[^\]]*\]|[^/:]*)/.exec(address) ?? []
  return !isLoopback(host)
}
