// Ordinary mistakes with names, and what must be said about each. docs/guides/troubleshooting.md has the same rows.

/** How a node departs from `-name app@<its address>`, with the cluster's cookie and a valid token. */
export interface NodeSettings {
  readonly name?: string
  /** Overrides the flag that fits the name. */
  readonly flag?: '-name'
  readonly cookie?: string
  readonly lacksProtoDist?: boolean
  readonly lacksToken?: boolean
  readonly registers?: boolean
}

export interface Mistake {
  /** The first column in the guide. */
  readonly title: string
  /** `addresses` lists `app@<address>`. With `names`, the nodes register, and a controller lists their real names. */
  readonly source: 'addresses' | 'names'
  /** All hosts resolve `web<n>` and `web<n>.internal`. Only its own host resolves `container<n>`. */
  readonly node: (host: { number: number; address: string; loopback: string }) => NodeSettings
  /** In the log, and in the node's or the agent's own status. */
  readonly cause: RegExp
  /** In `status --url`. Absent if the function cannot know the mistake. */
  readonly health?: RegExp
  /** The mistake must not hold back the client's start. */
  readonly isJoined?: true
  readonly family?: 6
  /** Why a controller cannot have this mistake. */
  readonly notForController?: string
  /** Why a sidecar sends no report. */
  readonly noSidecarReport?: string
}

export const MISTAKES: readonly Mistake[] = [
  {
    // https://github.com/bitwalker/libcluster/issues/70
    title: 'Every node is named after a loopback address',
    source: 'names',
    node: ({ loopback }) => ({ name: `app@${loopback}` }),
    cause: /More than one running node is named app@.*loopback|calls itself app@(127|::1)/,
    health: /More than one running node is named app@.*loopback/,
  },
  {
    // https://github.com/aweber/rabbitmq-autocluster/issues/66
    title: 'The host in the name does not resolve',
    source: 'names',
    node: ({ number }) => ({ name: `app@container${number}` }),
    cause: /Cannot resolve the host (of app@)?container\d/,
    health: /does not resolve/,
  },
  {
    // https://github.com/rabbitmq/rabbitmq-server/issues/1632
    title: '`-name` has a host without a dot',
    source: 'names',
    node: ({ number }) => ({ name: `app@web${number}`, flag: '-name' }),
    cause: /cannot dial app@web\d, whose host has no dot/,
    health: /name_kind_mismatch/,
  },
  {
    // https://github.com/bitwalker/libcluster/issues/121
    title: 'The nodes have short names, and the source lists addresses',
    source: 'addresses',
    node: ({ number }) => ({ name: `app@web${number}` }),
    cause: /name_kind_mismatch/,
    health: /No source lists app@web1, app@web2.*expect app@[\da-f.:]+1, app@/,
  },
  {
    title: 'The name has a host name, and the source lists addresses',
    source: 'addresses',
    node: ({ number }) => ({ name: `app@web${number}.internal` }),
    isJoined: true,
    cause: /calls itself app@web\d\.internal/,
    health: /No source lists app@web1\.internal, .*expect app@[\da-f.:]+1, app@/,
  },
  {
    title: "The source's `basename` is not that of the nodes",
    source: 'addresses',
    node: ({ address }) => ({ name: `shop@${address}` }),
    cause: /registered: shop/,
    health: /No source lists shop@\S+, shop@.*expect app@\S+, app@/,
  },
  {
    // https://github.com/processone/ejabberd/issues/3327
    title: 'The nodes have only IPv6, and no `-proto_dist`',
    source: 'names',
    family: 6,
    node: () => ({ lacksProtoDist: true }),
    cause: /-proto_dist inet6_tcp/,
    health: /IP version/,
    noSidecarReport: 'it cannot reach its own node',
  },
  {
    title: 'Each build has its own cookie',
    source: 'names',
    node: ({ number }) => ({ cookie: `the-cookie-of-build-${number}` }),
    cause: /cookie_rejected/,
    health: /the cookies differ/,
  },
  {
    title: 'A node has no token',
    source: 'names',
    node: () => ({ lacksToken: true }),
    cause: /Set the token option|has no token\)\. Check token/,
    notForController: 'it has a static source here',
  },
  {
    title: '`register` is set, and the topology has no registry',
    source: 'addresses',
    node: () => ({ registers: true }),
    cause: /no registry source/,
    health: /All 2 members are connected/,
    notForController: 'it does not register',
  },
  {
    title: '`register` is missing, and a registry is the only source',
    source: 'names',
    node: () => ({ registers: false }),
    cause: /Set the register option|Set register: true/,
    health: /needs the register option/,
    notForController: 'it does not register',
  },
]
