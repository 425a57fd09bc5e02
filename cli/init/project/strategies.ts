import { readName } from '../../../core/model/parse-name.ts'
import type { ElixirTerm } from './elixir.ts'
import type { ClusterTopology, ElixirProject } from './project.ts'

/** One entry of `sources`, and where its options come from. */
export interface FoundSource {
  readonly kind: string
  readonly options: Readonly<Record<string, unknown>>
  /** A comment for the user. */
  readonly from: string
  /** Whether the nodes announce themselves. Then each of them needs an agent, which does it. */
  readonly isAnnounced?: boolean
}

type Options = Record<string, ElixirTerm>
type Translation = (config: Readonly<Options>, basename: string | undefined) => Options | undefined

// Without a name, the channel is that of the cookie, which stays out of the config.
const POSTGRES: Translation = ({ channel_name: channel }) =>
  withAll({ url: '${DATABASE_URL}', channel: textOf(channel) })

// The strategies whose options say where the nodes are listed. docs/migrating.md has the others too.
const STRATEGIES: Readonly<Record<string, readonly [kind: string, translate: Translation]>> = {
  'Cluster.Strategy.Epmd': ['static', ({ hosts }) => withAll({ nodes: namesIn(hosts) })],
  'Cluster.Strategy.ErlangHosts': ['epmd', () => ({ hostsFile: '.hosts.erlang' })],
  'Cluster.Strategy.DNSPoll': [
    'dns',
    ({ query, node_basename: base }, basename) => withAll({ query: textOf(query), basename: textOf(base) ?? basename }),
  ],
  'Cluster.Strategy.Rancher': ['rancher', ({ node_basename: base }, own) => withAll({ basename: textOf(base) ?? own })],
  'Cluster.Strategy.Gossip': [
    'gossip',
    ({ port, secret, multicast_addr: group, broadcast_only: broadcast }) => ({
      wire: 'libcluster',
      port: typeof port === 'number' ? port : undefined,
      secret: textOf(secret),
      group: textOf(group),
      broadcast: broadcast === true ? true : undefined,
    }),
  ],
  'Cluster.Strategy.Postgres': ['postgres', POSTGRES],
  'LibclusterPostgres.Strategy': ['postgres', POSTGRES],
}
const ANNOUNCED = new Set(['gossip', 'postgres'])

/** The source that lists the nodes as libcluster finds them. Undefined if its options are not written out, or for another strategy. */
export function sourceOfTopology(
  { file, name, strategy, config }: ClusterTopology,
  basename: string | undefined,
): FoundSource | undefined {
  const [kind, translate] = STRATEGIES[strategy] ?? []
  const options = translate?.(config, basename)
  if (kind === undefined || options === undefined) return undefined
  return { kind, options, from: `as ${strategy} of ${name} in ${file}`, isAnnounced: ANNOUNCED.has(kind) }
}

/** The source that lists the nodes as dns_cluster finds them. Undefined if its query is not written out. */
export function sourceOfQuery({ query, basename }: ElixirProject): FoundSource | undefined {
  const options = withAll({ query: textOf(query?.value), basename })
  return query && options && { kind: 'dns', options, from: `as dns_cluster in ${query.file}` }
}

function textOf(value: ElixirTerm): string | undefined {
  return typeof value === 'string' && value !== '' ? value : undefined
}

function namesIn(hosts: ElixirTerm): string[] | undefined {
  const names = Array.isArray(hosts) ? hosts.map(readName) : []
  return names.length > 0 && names.every((name) => name !== undefined) ? names : undefined
}

/** The options, if all of them are known. */
function withAll(options: Options): Options | undefined {
  return Object.values(options).includes(undefined) ? undefined : options
}
