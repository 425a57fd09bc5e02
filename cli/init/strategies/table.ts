// Each strategy that `init` translates, with every option that its library documents. A test checks that docs/guides/migrating.md has the same
// options, with the same translation.
import * as read from './readers.ts'

/** How one option of a source is made. */
export interface OptionRule {
  /** The strategy's options that it is made of. */
  readonly from: readonly string[]
  /** @default read.text */
  readonly read?: read.OptionReader
  /** What to write if the project sets none of them, because the library's default differs from rollcall's. */
  readonly default?: unknown
  /**
   * - `required`: the source cannot do without it.
   * - `selects`: it is optional, but a wrong default finds other nodes. It gets a placeholder if the whole option list is computed.
   * - `names`: it only builds node names. If one of these is computed, all are left out, and the controller asks the nodes for their names.
   */
  readonly role?: 'required' | 'selects' | 'names'
  /** What a placeholder asks for, if the name of the strategy's option does not say it. */
  readonly asks?: string
  /** What the user has to check if the source gets this option. */
  readonly caveat?: string
}

/** How a strategy becomes a source. */
export interface StrategyRule {
  readonly modules: readonly string[]
  readonly library: string
  /** Its heading in docs/guides/migrating.md. */
  readonly section: string
  readonly kind: string
  /** Options that the source always gets. */
  readonly fixed?: Readonly<Record<string, unknown>>
  /** By the name of the source's option. */
  readonly options: Readonly<Record<string, OptionRule>>
  /** Options that do not change which nodes are found. Any option that is neither here nor in a rule is reported. */
  readonly ignored: readonly string[]
  /** Whether the nodes announce themselves. Then each of them needs a sidecar, which does it. */
  readonly isAnnounced?: boolean
  /** What the user has to check, because the source runs in the controller, while the strategy ran in each node. */
  readonly caveat?: string
}

const basenameFrom = (option: string): OptionRule => ({ from: [option], read: read.basename, role: 'names' })
const RESOLVER: OptionRule = { from: ['resolver'], read: read.unreadable, asks: 'the DNS server used by resolver' }

/** The strategies, in the order of docs/guides/migrating.md. */
export const STRATEGIES: readonly StrategyRule[] = [
  {
    modules: ['Cluster.Strategy.Epmd'],
    library: 'libcluster',
    section: 'Epmd',
    kind: 'static',
    options: { nodes: { from: ['hosts'], read: read.nodeNames, role: 'required' } },
    ignored: ['timeout'],
  },
  {
    modules: ['Cluster.Strategy.LocalEpmd'],
    library: 'libcluster',
    section: 'LocalEpmd and ErlangHosts',
    kind: 'epmd',
    options: {},
    ignored: [],
  },
  {
    modules: ['Cluster.Strategy.ErlangHosts'],
    library: 'libcluster',
    section: 'LocalEpmd and ErlangHosts',
    kind: 'epmd',
    fixed: { hostsFile: '.hosts.erlang' },
    options: {},
    ignored: ['timeout'],
    caveat: 'The controller needs a copy of the .hosts.erlang of your nodes.',
  },
  {
    modules: ['Cluster.Strategy.DNSPoll'],
    library: 'libcluster',
    section: 'DNSPoll',
    kind: 'dns',
    options: {
      query: { from: ['query'], role: 'required' },
      basename: basenameFrom('node_basename'),
      server: RESOLVER,
    },
    ignored: ['polling_interval'],
  },
  {
    modules: ['Cluster.Strategy.Kubernetes.DNS'],
    library: 'libcluster',
    section: 'Kubernetes.DNS and Kubernetes.DNSSRV',
    kind: 'dns',
    options: {
      query: { from: ['service'], role: 'required' },
      basename: basenameFrom('application_name'),
      server: RESOLVER,
    },
    ignored: ['polling_interval'],
  },
  {
    modules: ['Cluster.Strategy.Kubernetes.DNSSRV'],
    library: 'libcluster',
    section: 'Kubernetes.DNS and Kubernetes.DNSSRV',
    kind: 'dns',
    fixed: { types: ['SRV'] },
    options: {
      query: {
        from: ['service', 'namespace'],
        read: read.srvQuery,
        role: 'required',
        asks: 'SERVICE.NAMESPACE.svc.cluster.local, with service and namespace',
      },
      basename: basenameFrom('application_name'),
      server: RESOLVER,
    },
    ignored: ['polling_interval'],
    caveat: 'If your pods set CLUSTER_DOMAIN, replace cluster.local in the query with its value.',
  },
  {
    modules: ['Cluster.Strategy.Kubernetes'],
    library: 'libcluster',
    section: 'Kubernetes',
    kind: 'kubernetes',
    options: {
      // By default libcluster matches the selector against the labels of services, not of pods.
      resource: {
        from: ['kubernetes_ip_lookup_mode'],
        read: read.oneOf({ endpoints: 'endpointslices', pods: 'pods' }),
        default: 'endpointslices',
        role: 'selects',
        asks: 'pods or endpointslices, as kubernetes_ip_lookup_mode',
      },
      selector: { from: ['kubernetes_selector'], role: 'required' },
      namespace: { from: ['kubernetes_namespace'] },
      basename: basenameFrom('kubernetes_node_basename'),
      host: { from: ['mode'], read: read.oneOf({ ip: null, dns: 'dns', hostname: 'hostname' }), role: 'names' },
      service: { from: ['kubernetes_service_name'], read: read.hostService, role: 'names' },
      clusterDomain: { from: ['kubernetes_cluster_name'], read: read.clusterDomain, role: 'names' },
      server: { from: ['kubernetes_master'], read: read.apiServer, asks: 'the https URL of kubernetes_master' },
      tokenFile: {
        from: ['kubernetes_service_account_path'],
        read: read.unreadable,
        asks: 'the token file in kubernetes_service_account_path',
      },
    },
    ignored: ['kubernetes_use_cached_resources', 'polling_interval'],
  },
  {
    modules: ['Cluster.Strategy.Gossip'],
    library: 'libcluster',
    section: 'Gossip',
    kind: 'gossip',
    fixed: { wire: 'libcluster' },
    options: {
      port: { from: ['port'], read: read.integer, role: 'selects' },
      secret: { from: ['secret'], role: 'selects' },
      bind: { from: ['if_addr'], read: read.address },
      group: { from: ['multicast_addr'], read: read.address, role: 'selects' },
      ttl: { from: ['multicast_ttl'], read: read.integer },
      interface: { from: ['multicast_if'], read: read.address },
      broadcast: { from: ['broadcast_only'], read: read.flag },
    },
    ignored: [],
    isAnnounced: true,
  },
  {
    modules: ['Cluster.Strategy.Rancher'],
    library: 'libcluster',
    section: 'Rancher',
    kind: 'rancher',
    options: { basename: basenameFrom('node_basename') },
    ignored: ['polling_interval'],
    caveat:
      "The source lists the controller's own Rancher service. If the nodes are in another one, set stack and service.",
  },
  {
    modules: ['DNSCluster'],
    library: 'dns_cluster',
    section: 'dns_cluster',
    kind: 'dns',
    options: {
      query: { from: ['query'], read: read.queries, role: 'required' },
      basename: {
        from: ['query'],
        read: read.queryBasename,
        caveat:
          "The source lists only the nodes with the query's basename. If yours have another one, add a source for them.",
      },
      types: { from: ['resource_types'], read: read.recordTypes },
      host: { from: ['resource_types'], read: read.srvHost },
      server: RESOLVER,
    },
    ignored: ['interval', 'connect_timeout', 'log', 'name'],
  },
  {
    modules: ['ClusterEC2.Strategy.Tags'],
    library: 'libcluster_ec2',
    section: 'libcluster_ec2',
    kind: 'ec2',
    options: {
      tags: {
        from: ['ec2_tagname', 'ec2_tagvalue'],
        read: read.ec2Tags,
        role: 'required',
        asks: 'a map from ec2_tagname to ec2_tagvalue',
      },
      basename: {
        from: ['app_prefix', 'ip_to_nodename'],
        read: read.basenameUnless('ip_to_nodename'),
        default: 'app',
        role: 'names',
      },
      address: { from: ['ip_type'], read: read.oneOf({ private: null, public: 'public' }) },
    },
    ignored: ['polling_interval', 'show_debug'],
    caveat:
      "The region, and a tag whose value is null, are taken from the controller's own instance. If it runs elsewhere, set them.",
  },
  {
    modules: ['Cluster.Strategy.Consul'],
    library: 'libcluster_consul',
    section: 'libcluster_consul',
    kind: 'consul',
    options: {
      url: { from: ['base_url'], role: 'selects' },
      token: { from: ['access_token'] },
      service: { from: ['service_name', 'service'], read: read.consulService, role: 'required' },
      filter: { from: ['filter'] },
      health: { from: ['list_using', 'passing'], read: read.consulHealth, asks: 'any or passing, as in list_using' },
      datacenters: {
        from: ['list_using', 'dc'],
        read: read.consulDatacenters,
        asks: 'the datacenters in list_using or dc',
      },
      basename: {
        from: ['node_basename', 'node_name_template'],
        read: read.basenameUnless('node_name_template'),
        role: 'names',
      },
    },
    ignored: ['polling_interval', 'async_initial_connection?'],
  },
  {
    // Its first version had the second name, and projects have copied that module.
    modules: ['LibclusterPostgres.Strategy', 'Cluster.Strategy.Postgres'],
    library: 'libcluster_postgres',
    section: 'libcluster_postgres',
    kind: 'postgres',
    options: {
      url: {
        from: ['url', 'hostname', 'port', 'username', 'password', 'database'],
        read: read.databaseUrl,
        role: 'required',
        asks: 'the URL of the database',
      },
      // Without a name the channel is made of the cookie, which stays out of the config.
      channel: {
        from: ['channel_name'],
        role: 'required',
        asks: 'channel_name (by default the cookie, with _ for each character that is not a letter or digit)',
      },
    },
    ignored: ['parameters', 'socket_options', 'heartbeat_interval'],
    isAnnounced: true,
    caveat: 'The url must name the database that the strategy uses.',
  },
]

/** The rule for a module. Undefined if `init` has none. */
export function strategyNamed(module: string | undefined): StrategyRule | undefined {
  return STRATEGIES.find(({ modules }) => module !== undefined && modules.includes(module))
}
