// The description of each config option. `rollcall schema`, docs/reference/configuration.md and the table in docs/reference/sources.md are
// generated from these (npm run reference). They are kept apart from the zod schemas, so that no function or client bundles them. Each source
// describes its own options, in core/sources/.
import { SOURCES } from './sources.ts'

/**
 * The descriptions by option path. The path of a source's option starts with the kind of the source, or with `*` for every source that has the
 * option. In the generated tables, a sentence that starts with `Default:`, `Replaces` or `A duration` moves to another column.
 */
export const TEXTS: Readonly<Record<string, string>> = {
  $schema: 'The location of this JSON Schema, for editors.',
  node: "This node's name, like app@10.0.0.5. Default: ROLLCALL_NODE, then RELEASE_NODE; for a controller rollcall@<host>, which nodes see as remsh-rollcall@<host>. Agents only.",
  distribution: 'How the agent connects and disconnects nodes: beam or exec. Agents only.',
  topologies: 'The topologies by name. Each has its own sources and policy.',
  agent: 'Settings of the agent process.',
  auth: 'Who may call the discovery function: a list of tokens, local for a trial with rollcall serve on one machine, or none to allow everyone. A discovery function requires it. Agents ignore it.',
  allowPlainHttp:
    'Accept a token that came over plain HTTP from a public address. Only for a private network with public addresses, or behind a TCP proxy that ends TLS and keeps the address of the caller. Default: false.',
  cors: 'Origins that may call the discovery function from a browser, like https://admin.example.com. Default: none.',
  log: 'Logging settings.',

  'distribution.beam': 'The Erlang distribution protocol.',
  'distribution.beam.mode':
    'controller: connects all nodes to each other, and is not a node itself. sidecar: runs beside one Erlang, Elixir or Gleam node. member: this process is a JavaScript node.',
  'distribution.beam.cookie':
    'The cluster\'s cookie. Write "${RELEASE_COOKIE}", which falls back to ~/.erlang.cookie if it is unset.',
  'distribution.beam.cookieFile':
    'A file with the cookie, instead of cookie. It is reloaded on change; the previous cookie is kept until its last node is gone. Controller only.',
  'distribution.beam.name':
    "The sidecar's own node name. Default: remsh-rollcall-<basename>@<host>. Keep it stable: nodes never free a name's atom. Sidecar only.",
  'distribution.beam.boot':
    'The name that booting nodes call to join before their applications start. Default: no listener. Unique for each replica. Controller only.',
  'distribution.beam.epmd': 'The epmd that resolves node ports.',
  'distribution.beam.epmd.host': "The epmd host. Not for a controller. Default: each node's host.",
  'distribution.beam.epmd.port': 'The epmd port. Default: ERL_EPMD_PORT, then 4369.',
  'distribution.beam.epmd.serve':
    'With boot, serve an epmd if none is running. Default: false. Use it only where no node runs: a node cannot start while its epmd hangs.',
  'distribution.beam.port': 'The distribution port of nodes that run without epmd.',
  'distribution.beam.listen': 'The listen address. Default: the host in the node name. Member mode only.',
  'distribution.beam.hidden':
    "Stay out of other nodes' nodes() list. A visible node that does not speak global makes global:sync() hang. Member mode only.",
  'distribution.beam.allow':
    'Node names to accept and dial, with * wildcards. Default: any node with the cookie. Not authentication: peers choose their names. Member mode only.',
  'distribution.beam.tls': 'Certificates for distribution over TLS.',
  'distribution.beam.tls.cert': "This node's PEM certificate file. Required in member mode and with boot.",
  'distribution.beam.tls.key': "The certificate's PEM key file. Required in member mode and with boot.",
  'distribution.beam.tls.ca': "A PEM file with the peers' CA certificates.",
  'distribution.beam.connect':
    "The node's connect function: [module, function, ...arguments]. The peer is appended. Sidecar only.",
  'distribution.beam.disconnect': 'The disconnect function, like connect. Sidecar only.',
  'distribution.beam.list': 'The function that lists connections, like connect. Sidecar only.',
  'distribution.exec': 'Commands that manage a non-Erlang cluster. {node} in an argument is the peer.',
  'distribution.exec.connect': 'The command that connects to {node}.',
  'distribution.exec.disconnect': 'The command that disconnects from {node}.',
  'distribution.exec.list': 'The command that prints connected nodes, one per line.',

  'topologies.interval':
    'The polling interval; never means only on `rollcall discover`, not even at startup. A new node is found within this time plus any DNS TTL. If unset, a controller also queries DNS when the TTL expires, at most twice a second. A duration of at least 100ms.',
  'topologies.sources':
    'Where to discover nodes. Each entry is one built-in source or plugin: a path like ./my-source.mjs, or an npm package named @scope/name or rollcall-name.',
  'topologies.hosts':
    'The only hosts that may be dialled: IP addresses, CIDR ranges, and names like *.web.internal, where * matches one label. any allows all. Default: private addresses for the nodes of a registry, else any.',
  'topologies.mesh':
    'A full mesh, or a partial one with either { to } or { degree }. A partial mesh needs sidecars, and nodes started with -connect_all false. Default: full.',
  'topologies.mesh.to':
    'The nodes to connect to: a name pattern like api-*@*, meta values like { role: api }, or a list of these.',
  'topologies.mesh.degree':
    'The approximate number of peers per node: even, and at least 4. Other nodes are reachable through them.',
  'topologies.groupBy':
    'With basename, only nodes that share the name before the @ connect to each other, which keeps builds apart. JavaScript services are not grouped. Default: no groups.',
  'topologies.alert':
    'Whether Prometheus and the Lambda stack alert for a cluster that has not been connected for 5 minutes. Set it to false if the nodes send no health reports, as with cron.sh or a controller. Discovery functions only. Default: true with a registry, else false.',
  'topologies.policy': 'When nodes are connected and disconnected.',
  'topologies.policy.disconnect':
    'absent: disconnect running nodes that stay missing from the sources, as libcluster does. never: only stop dialling them. Default: never, but absent for a partial mesh or with your own disconnect.',
  'topologies.policy.grace':
    'How long a node must be missing before removal. At least 3 intervals or TTLs, so 3m with a TTL of 60 s. A duration.',
  'topologies.policy.misses':
    'How many fresh responses must lack a node before its removal. By default `grace` takes longer, so change that instead.',
  'topologies.policy.budget':
    'The fraction of nodes that may be removed after `grace`: by default 3 of 10. If more are missing, they wait for `confirm`.',
  'topologies.policy.limit':
    'If more than this fraction of connected nodes is missing, and more than `budget`, none is removed. 1 disables the limit.',
  'topologies.policy.confirm':
    'The longer removal delay, beyond `budget` and in clusters of two or three. At least 10 intervals or TTLs. A duration.',
  'topologies.policy.stale': "How long a failing source's last list is still dialled and served. A duration.",
  'topologies.policy.drain': 'With disconnect: absent, how long a leaving node keeps its connection. A duration.',
  'topologies.policy.dialsPerRound': 'The maximum number of concurrent dials. A controller has no limit.',
  'topologies.policy.dialTimeout':
    'The dial timeout. A controller raises it to at least 1m. A duration of at least 100ms.',
  'topologies.policy.halfLife': "The half-life of a failing peer's backoff. A duration of at least 1s.",
  'topologies.policy.maxWait':
    'The maximum backoff between two dials of a node, whatever the error. A duration of at least 100ms.',
  'topologies.policy.reconnect':
    'Redial lost connections. If false, wait until a source drops and relists the node, or gives it a new id.',
  'topologies.policy.minPeers':
    'How many connected peers make the topology formed (ready). With 2, that takes three nodes. Default: 1 if a source lists another node, else 0.',
  'topologies.policy.readiness':
    'latched: stay ready after losing peers. live: ready only while formed. Not for a controller.',
  'topologies.policy.maxMembers': 'The maximum number of nodes per response. A longer response counts as partial.',

  'agent.listen':
    'The host:port for the status page, /healthz, /readyz, /metrics, /v1/plan and /v1/mesh, like 127.0.0.1:8788. "[::]:8788" serves both IPv4 and IPv6. Default: no listener.',
  'agent.token':
    'A bearer token (at least 16 characters) for the status page and /v1, which otherwise serve only this machine. If it is set, local callers need it too. `rollcall token` prints one.',
  'agent.control':
    "The Unix socket path (at most 103 bytes) for commands such as leave and reload. Default: <agent.state>.sock (control.sock for state.json), else in the user's temporary directory.",
  'agent.state': "A file that keeps the agent's state across restarts. Default: none.",
  'agent.leaveOnExit': 'Leave the cluster when the agent stops. Not for a controller.',

  'auth.name': "The token's name in logs and messages.",
  'auth.sha256': "The token's SHA-256, as `rollcall token` prints it: 64 hexadecimal digits.",
  'auth.topologies': 'The topologies that the token may access.',
  'auth.verbs': "The token's scopes: read members, request a plan, register nodes.",
  'auth.maxNodes': "The token's node quota per registry. Default: none.",
  'auth.until': 'The expiry: a last day in UTC like 2027-03-31, or a time like 2027-03-31T18:00Z. Default: never.',
  'auth.nodes': 'Node names that the token may register or request plans for, with * wildcards.',

  'log.level': 'The lowest level to log.',

  '*.name': "The source's name in logs and plans, unique within its topology. Default: its kind.",
  '*.basename':
    'The part of node names before the @. Default: this node\'s basename. Required in a discovery function. A controller also accepts a pattern like "shop-*"; if unset, it forms one cluster for each basename that it finds.',
  '*.timeout': 'The lookup timeout, including pages and retries but not long polling. A duration.',
  '*.caFile': "A PEM file with the server's CA certificates. Default: the public CAs. Not on Workers.",
  '*.region': "The AWS region. Default: AWS_REGION or AWS_DEFAULT_REGION, then this instance's region.",
  '*.endpoint': 'A VPC endpoint or an AWS-compatible service.',

  ...Object.fromEntries(
    Object.entries(SOURCES).flatMap(([kind, { summary, options }]) => [
      [kind, summary],
      ...Object.entries(options).map(([path, text]) => [`${kind}.${path}`, text]),
    ]),
  ),
}
