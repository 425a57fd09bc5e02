/**
 * The one description of each option, by its path. `rollcall schema`, docs/reference/configuration.md and the table in docs/reference/sources.md follow from it.
 * The path of a source's option begins with the kind of the source, or with `*` for every source that has the option. A sentence that begins
 * with `Default:` or `Replaces` goes into a column of its own. The texts stand apart from the checks, so that no function or client loads them.
 */
export const TEXTS: Readonly<Record<string, string>> = {
  $schema: 'Where an editor finds this JSON Schema.',
  node: 'The name of this node, like app@10.0.0.5. Default: ROLLCALL_NODE, then RELEASE_NODE; for a controller rollcall@<host>, which nodes see as remsh-rollcall@<host>. Only an agent reads it.',
  distribution: 'How the agent lists, makes and cuts connections: beam or exec. Only an agent reads it.',
  topologies: 'The topologies by name: a set of sources and a policy each.',
  agent: 'What the agent does beside its node.',
  auth: 'Who may call the function: a list of tokens, or none to admit every caller. Without it a function on Node serves this machine only, and Lambda and Workers refuse every call. An agent does not read it.',
  cors: 'The origins of the pages that may call the function from a browser, like https://admin.example.com. Default: none.',
  log: 'What is logged.',

  'distribution.beam': 'The Erlang distribution protocol.',
  'distribution.beam.mode':
    'sidecar: beside an Erlang, Elixir or Gleam node, which makes the connections. member: this process is a node itself. controller: one agent connects all nodes to each other, and is none of them.',
  'distribution.beam.cookie':
    'The cookie of the mesh. Write "${RELEASE_COOKIE}", not the cookie itself. Without that variable it is the cookie in ~/.erlang.cookie, as for erl.',
  'distribution.beam.cookieFile':
    'A file with the cookie, instead of cookie. The controller notices when it changes, and keeps the previous cookie until its last node is gone. Only in mode controller.',
  'distribution.beam.name':
    'The node name of the sidecar’s own connection. Default: remsh-rollcall-<basename>@<host>. Only in mode sidecar. Keep it stable: a BEAM node never frees the atom of a name.',
  'distribution.beam.boot':
    'The node name that nodes call while they boot, to join the cluster before their applications start. Default: nobody connects to the controller. Only in mode controller. Each replica needs its own.',
  'distribution.beam.epmd': 'The epmd to ask for the port of a node.',
  'distribution.beam.epmd.host': 'Its host. Default: the host of each node.',
  'distribution.beam.epmd.port': 'Its port. Default: ERL_EPMD_PORT, then 4369.',
  'distribution.beam.epmd.serve':
    'Whether a controller with boot serves an epmd if none runs. Default: false. Set it only where no node runs, as in a container: a node cannot start while its epmd hangs.',
  'distribution.beam.port': 'The distribution port of every node, if they run without epmd.',
  'distribution.beam.listen': 'The address that a member listens on. Default: that of its name. Only in mode member.',
  'distribution.beam.hidden':
    'Whether a member stays out of nodes() of the others. Only in mode member. A visible node that does not speak global makes global:sync() hang there.',
  'distribution.beam.allow':
    'The names of the nodes that a member accepts and dials; * stands for any characters. Default: every node with the cookie. Only in mode member. A peer chooses its name itself, so this is no authentication.',
  'distribution.beam.tls': 'The certificates of a distribution over TLS.',
  'distribution.beam.tls.cert': 'A PEM file with the certificate of this node. A member needs it.',
  'distribution.beam.tls.key': 'A PEM file with the key of the certificate. A member needs it.',
  'distribution.beam.tls.ca': 'A PEM file with the CA certificates that sign the certificates of the peers.',
  'distribution.beam.connect':
    'The function that the node calls to connect: [module, function, ...arguments]. The peer is the last argument. Only in mode sidecar.',
  'distribution.beam.disconnect': 'The function that the node calls to disconnect, as connect. Only in mode sidecar.',
  'distribution.beam.list':
    'The function that the node calls to list its connections, as connect. Only in mode sidecar.',
  'distribution.exec':
    'Programs that list, make and cut the connections, for any other kind of mesh. {node} in an argument is the peer.',
  'distribution.exec.connect': 'The program that connects to {node}, and its arguments.',
  'distribution.exec.disconnect': 'The program that disconnects from {node}, and its arguments.',
  'distribution.exec.list': 'The program that prints the connected nodes, one a line, and its arguments.',

  'topologies.interval':
    'How often each source is queried: a duration of at least 100ms, or never for queries on demand only. A new node is found within this time, plus any DNS TTL. With 5s, 100 sidecars make 20 queries a second. Unless it is set, a controller also queries DNS when the TTL ends, at most twice a second.',
  'topologies.sources':
    'The places that list the nodes, one kind of source in each entry. A plugin is a path like ./my-source.mjs, or an npm package named @scope/name or rollcall-name.',
  'topologies.hosts':
    'The hosts that may be dialled, whatever the sources list: addresses, blocks like 10.0.0.0/8, and names like *.web.internal. Default: every host.',
  'topologies.mesh':
    'Which members a node connects to: all, or as { to } or { degree } says. The last two need Erlang nodes that were started with -connect_all false. Default: full.',
  'topologies.mesh.to':
    'The members to connect to: a name in which * stands for any characters, like api-*@*, or texts in their meta, like { role: api }, or a list of these.',
  'topologies.mesh.degree':
    'About how many members to connect to, an even number of at least 4. Each node reaches all others over these.',
  'topologies.policy': 'When nodes are connected and disconnected.',
  'topologies.policy.disconnect':
    'absent: a node that the sources keep omitting is disconnected. never: no node is ever disconnected.',
  'topologies.policy.grace':
    'How long the sources must omit a node before it is disconnected, a duration. At least 3 intervals. The default is longer than two TTLs of a cluster’s DNS.',
  'topologies.policy.misses':
    'Raises `grace` to at least `misses` - 1 periods of the source, and does nothing else. Set `grace` instead.',
  'topologies.policy.budget':
    'The share of the members, 0 to 1, that may be disconnected within `confirm`. More at once wait for `confirm`, because the source is probably broken.',
  'topologies.policy.limit':
    'The share of the connected members, 0 to 1, above which no member is disconnected because sources omit it. 1: no such limit.',
  'topologies.policy.confirm':
    'If the sources omit more members than the budget: how long they must do so before these are disconnected, a duration. The default is longer than several deploys of a source.',
  'topologies.policy.stale':
    'How long a member without a connection is remembered while no source answers, a duration. The default is longer than most outages.',
  'topologies.policy.drain':
    'How long a leaving node keeps its connection, a duration. The default is longer than the 30 s that Kubernetes gives a pod to stop.',
  'topologies.policy.dialsPerRound': 'How many dials may be under way at once.',
  'topologies.policy.dialTimeout':
    'How long a dial may take, a duration of at least 100ms. The default is longer than the 7 s of Erlang’s net_setuptime.',
  'topologies.policy.halfLife': 'How fast the penalty of a failing peer halves, a duration of at least 1s.',
  'topologies.policy.maxWait':
    'The longest wait between two dials of one peer, a duration of at least 100ms. So a repaired network is used again after this time.',
  'topologies.policy.reconnect':
    'Whether a node whose connection was lost is dialled again. false: only after a source lists it anew.',
  'topologies.policy.minPeers':
    'How many connected members make the topology formed (readiness). Default: 1 if a source lists another member, else 0.',
  'topologies.policy.readiness':
    'latched: once formed, the node stays ready when it loses its peers. live: it is ready only while the topology is formed.',
  'topologies.policy.maxMembers': 'The most members that one answer may have. A longer answer counts as partial.',

  'agent.listen':
    'host:port of the status page, /healthz, /readyz, /metrics, /v1/plan and /v1/mesh, like 127.0.0.1:8788. Default: nothing listens.',
  'agent.token':
    'A bearer token of at least 16 characters. With it, the status page, /v1/plan and /v1/mesh can be read from other machines. `rollcall token` prints one.',
  'agent.control':
    'The Unix socket on which the agent takes the orders leave, discover, pause and resume, at most 103 bytes. Default: control.sock beside agent.state, else a socket among the temporary files of this user.',
  'agent.state': 'A file in which the agent keeps its state for the next start. Default: none.',
  'agent.leaveOnExit': 'Whether the node leaves the mesh when its agent stops.',

  'auth.name': 'The name of the token in logs and messages.',
  'auth.sha256': 'The SHA-256 of the token, 64 hexadecimal digits. `rollcall token` prints a token and this.',
  'auth.topologies': 'The topologies that the token is for, or * for all.',
  'auth.verbs': 'What the token allows: read the members, ask for a plan, register nodes.',
  'auth.maxNodes': 'How many nodes the token may have in one registry. Without it: as many as fit.',
  'auth.until':
    'The last day of the token in UTC, like 2027-03-31, or its end, like 2027-03-31T18:00Z. Default: it does not end.',
  'auth.nodes': 'The nodes that the token may register; * stands for any characters.',

  'log.level': 'The lowest level that is logged.',

  '*.name': 'The name of the source in logs and plans. Two sources of a topology need two names. Default: its kind.',
  '*.basename':
    'The part before the @ of the node names that the source makes. Default: that of this node. A function needs it. A controller also takes a pattern like "shop-*", and without a basename it forms one cluster for each basename that it finds at the listed addresses.',
  '*.timeout':
    'How long an answer may take with all its pages and tries, a duration. The wait of a blocking query does not count.',
  '*.caFile':
    'A PEM file with the CA certificates that sign the certificate of the server. Default: the public CAs. Workers have no files.',
  '*.region': 'The region of AWS. Default: AWS_REGION or AWS_DEFAULT_REGION, then that of this instance.',
  '*.endpoint': 'The address to use instead of the one of AWS: a VPC endpoint, or a service with the same API.',

  static: 'A list of nodes. Replaces libcluster Epmd and gen_cluster static.',
  'static.nodes':
    'The nodes: names like app@10.0.0.5, or mappings with node. One variable may hold them all: "${NODES}".',
  'static.nodes.node': 'The name of the node.',
  'static.nodes.status': 'leaving: the node is about to stop, and is not dialled.',
  'static.nodes.id': 'Differs at each start of the node, so that a restart can be seen.',
  'static.nodes.address': 'Where the node is dialled, if its name is not enough.',
  'static.nodes.address.host': 'The host.',
  'static.nodes.address.port': 'The port.',
  'static.nodes.meta': 'Further data about the node, for others to read.',

  dns: 'The addresses behind DNS names. Replaces libcluster DNSPoll, Kubernetes.DNS and Kubernetes.DNSSRV, gen_cluster dns, nessie_cluster and dns_cluster.',
  'dns.query':
    'One name or several. A name without a final dot goes through the search list of resolv.conf, unless server is set. With an empty text the source lists no node. The file /etc/hosts is not read.',
  'dns.types':
    'The types of the records. Default: A, or AAAA if this node is named by an IPv6 address; if it is named by a host, A, or AAAA if there is no A record.',
  'dns.host':
    'ip: the node name has the address. hostname: it has the name from a reverse lookup, or the SRV target. Default: ip, and hostname for SRV. The port of an SRV record is ignored.',
  'dns.server':
    'The only server to query: udp://host:port, tcp://host:port or https://host/dns-query. Default: those of resolv.conf; on Workers Cloudflare’s.',

  http: 'The entries of a list from any JSON API. docs/guides/json-api.md has recipes. A path is made of keys with dots, like networks.v4[type=private].ip.',
  'http.url': 'The address of the list, without credentials and query.',
  'http.query': 'The parameters of the query, name: value.',
  'http.headers': 'The headers, name: value. Write "Bearer ${TOKEN}", not the token itself.',
  'http.token': 'A request for an access token, which is then sent in the header Authorization.',
  'http.token.url': 'The address that gives the token.',
  'http.token.query': 'The parameters of its query.',
  'http.token.headers': 'The headers of this request.',
  'http.token.form': 'The fields of a form, for OAuth 2: client_id and client_secret. With it the request is a POST.',
  'http.token.from': 'The path of the token in the answer.',
  'http.items': 'The path of the list in the answer. Default: the answer itself.',
  'http.host': 'The host in the node names, with paths in braces: "{private_net.0.ip}".',
  'http.node': 'The whole node names, in place of host: "{name}@{ip}".',
  'http.id': 'A text that differs at each start of a node, with paths in braces.',
  'http.up': 'Which entries are nodes, path: value or path: [values]. * stands for any characters. Default: all.',
  'http.leaving': 'Which entries are nodes that are about to stop, as up. Default: none.',
  'http.next': 'Where the next page is, or none if the API has no pages. Default: the header Link.',
  'http.next.from': 'The path, or the name of a header, of the next page: a link, or with query a cursor or a number.',
  'http.next.last': 'The path of the number of the last page. It needs query.',
  'http.next.query': 'The parameter of the query that chooses the page.',

  registry: 'The nodes that register themselves with the function. An agent registers through the source function.',
  'registry.ttl': 'How long a registration lasts, a duration of at least 1s. It is renewed every third of it.',
  'registry.store':
    'Where the registrations are kept: in the process, in a file of SQLite (Node), in a Durable Object (Workers), or in a table of DynamoDB or PostgreSQL. Default: sqlite in rollcall serve, or memory if its file cannot be written.',
  'registry.file':
    'The file of SQLite. A relative path starts at the folder of the config. Only with store: sqlite. Default: rollcall.db.',
  'registry.table':
    'The table of DynamoDB: partition key topology, sort key node, both text; TTL attribute expires. Only with store: dynamodb.',
  'registry.region': 'The region of the table. Only with store: dynamodb. Default: AWS_REGION.',
  'registry.url':
    'The address of the database: postgres://user:password@host:5432/database. Several hosts have commas between them. Write "${DATABASE_URL}", not the address itself. Only with store: postgres. The store creates the table rollcall_leases if it is missing.',

  none: 'No nodes, so that the same config works in development.',

  ec2: 'The instances of EC2. Replaces libcluster_ec2.',
  'ec2.tags':
    'The tags of the instances that are nodes, name: value. A value may have the wildcards * and ?. null means the value of this instance. Default: every instance of the region.',
  'ec2.address':
    "Which address is in the node names. private is the one in the IP family of this node's own name. dns is the private DNS name.",

  cloudmap:
    'The instances of a service of AWS Cloud Map. Replaces the service discovery of ECS by DNS, which returns at most 8 nodes.',
  'cloudmap.namespace': 'The namespace, by its name.',
  'cloudmap.service': 'The service, by its name.',
  'cloudmap.health':
    'all: every registered instance is a node, because health checks are about traffic. healthy: only instances that Cloud Map calls healthy.',
  'cloudmap.attributes': 'Only instances that were registered with all of these are nodes.',

  function: 'A deployed rollcall function.',
  'function.url': 'The address of the function, without credentials and without a query.',
  'function.topology': 'The topology to ask for. Default: the name of this one.',
  'function.token': 'The token. Write "${ROLLCALL_TOKEN}", not the token itself.',
  'function.tokenFile':
    'A file with the token, in place of token. It is read for each request, so a new token needs no restart.',
  'function.register': 'Whether this node registers there, or how: the topology there has the source registry.',
  'function.register.ttl':
    'How long the registration lasts, a duration of at least 1s. Default: what the registry grants. The ttl of the registry is the limit.',
  'function.register.meta': 'Further data about this node, for others to read.',

  exec: 'A program that prints node names, one a line, or JSON members.',
  'exec.command': 'The program and its arguments.',

  kubernetes: 'The pods behind a service, or with a label. Replaces libcluster Kubernetes in all its modes.',
  'kubernetes.resource':
    'The kind of objects to list. Endpoints do not show that a pod is terminating, so a node that leaves is dialled again. They are deprecated since Kubernetes 1.33. They hold at most 1,000 addresses.',
  'kubernetes.selector': 'A label selector like app=web,tier in (a,b). Pods need one.',
  'kubernetes.service': 'The service whose endpoints are the nodes. With pods, it is only used in host names.',
  'kubernetes.namespace': 'The namespace. Default: that of this pod.',
  'kubernetes.host':
    'The host in the node names: the address (ip), 10-0-0-1.<namespace>.pod.<clusterDomain> (dns), or in a StatefulSet <hostname>.<service>.<namespace>.svc.<clusterDomain> (hostname).',
  'kubernetes.notReady':
    'Whether pods that are not ready are nodes too. A node that becomes ready only in its mesh must be found before.',
  'kubernetes.clusterDomain': 'The domain of the cluster.',
  'kubernetes.server':
    'The address of the API server. Default: that of this cluster. For kubectl proxy it is http://127.0.0.1:8001.',
  'kubernetes.tokenFile':
    'The file with the token. Default: that of the service account. It is read at each use, because tokens rotate.',
  'kubernetes.caFile':
    'The file with the CA certificates that sign the certificate of the server. Default: that of the service account.',
  'kubernetes.watch': 'true: changes come at once. false: the API server is queried at each interval.',

  epmd: 'The nodes that are registered with epmd. Replaces libcluster LocalEpmd and ErlangHosts, and gen_cluster epmd_all.',
  'epmd.hosts':
    'The hosts whose epmd is queried, one or several. Default: localhost, unless hostsFile is set. Nodes on localhost get the host of this node in their names, all others the host as written here.',
  'epmd.hostsFile':
    'A file with further hosts, in the syntax of .hosts.erlang. A file of that name is searched for in the working directory, $HOME and $ROOTDIR, as OTP does.',
  'epmd.match': 'Which registered names are nodes of the mesh; * stands for any characters.',
  'epmd.port': 'The port of epmd. Default: ERL_EPMD_PORT, then 4369.',

  rancher: 'The containers of a service of Rancher 1.6. Replaces libcluster Rancher.',
  'rancher.url': 'The address of the metadata service. It recognises a container by the address of the request.',
  'rancher.stack': 'The stack of the service. Default: that of this container.',
  'rancher.service': 'The service. Default: that of this container.',

  consul: 'The instances of a service of Consul. Replaces libcluster_consul.',
  'consul.url': 'The address of a Consul agent.',
  'consul.service': 'The service.',
  'consul.health':
    'any: every registered instance is a node, because health checks are about traffic. passing: only instances whose checks all pass. Maintenance mode always counts as leaving.',
  'consul.tags': 'Only instances with all of these tags are nodes.',
  'consul.filter': 'Only instances that match this filter expression of Consul are nodes, like Node.Meta.rack == "a".',
  'consul.register':
    'Whether this node registers itself as an instance of the service, with these tags. It is deregistered when it leaves, and 6 minutes after its agent has stopped.',
  'consul.datacenters': 'The datacenters that are queried. Default: that of the Consul agent.',
  'consul.token':
    'The token, with service:read and node:read, and service:write to register. Write "${CONSUL_TOKEN}", not the token itself.',
  'consul.watch': 'true: changes come at once. false: Consul is queried at each interval.',

  gossip: 'The nodes that are heard on the network, by multicast or broadcast. Replaces libcluster Gossip.',
  'gossip.port': 'The UDP port of all nodes.',
  'gossip.group':
    'The multicast group. Default: 233.252.1.32. With broadcast the address to send to, by default that of each interface.',
  'gossip.interface':
    'A network interface like eth0, or an IPv4 address of it. Default: all. The loopback is among all only if no other interface has an IPv4 address.',
  'gossip.bind': 'The local IPv4 address to bind. On Linux, only 0.0.0.0 receives multicast.',
  'gossip.ttl': 'How many routers a datagram may pass, a number; 1 stays on the network.',
  'gossip.broadcast': 'true: broadcast instead of multicast.',
  'gossip.secret':
    'The secret that all nodes share. `rollcall token` prints a good one. Without it anybody on the network can add nodes. It encrypts the datagrams, and authenticates all but those of libcluster. A node needs it to say that it leaves.',
  'gossip.cluster': 'The name of the cluster. Nodes of other clusters on the same network are ignored.',
  'gossip.heartbeat':
    'How often a node announces itself, a duration of 100ms to 30s. A new node finds all others within this time.',
  'gossip.wire': 'The format of the datagrams.',

  postgres: 'The nodes that announce themselves in a PostgreSQL database, with NOTIFY. Replaces libcluster_postgres.',
  'postgres.url':
    'The address of the database: postgres://user:password@host:5432/database. Several hosts have commas between them. Write "${DATABASE_URL}", not the address itself.',
  'postgres.channel':
    'The channel of all nodes: 1 to 63 letters, digits and _, without a digit at the beginning. Other clusters in the same database need another one.',
  'postgres.heartbeat':
    'How often a node announces itself, a duration of 100ms to 30s. A new node finds all others within this time.',
}

/** The options of text that anybody may read. A new one belongs here, or its name says that it is a secret (core/schema/redact.ts). */
export const SHOWN =
  `$schema allow any basename bind boot ca caFile cert channel cluster clusterDomain confirm connect control cookieFile cors datacenters dialTimeout
  disconnect drain endpoint file filter from grace group halfLife heartbeat host hosts hostsFile id interface interval items key last list
  listen match maxWait name namespace node nodes port query region selector server service sha256 sources stack stale state table tags timeout
  to tokenFile topologies topology ttl until url`.split(/\s+/)
