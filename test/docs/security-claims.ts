// The evidence for SECURITY.md: a test for everything that an attacker cannot do, and the constant and the test behind every input limit.
// security.test.ts checks that this file, the page and the code agree. test/lab/mutants/bounds.ts checks that each limit's test enforces it.

/** A test, by its file and its title as written in the source. */
export type TestReference = readonly [file: string, title: string]

/** One limit on an input. */
export interface Limit {
  /** The wording in SECURITY.md. It starts with the number, and `KiB` or `MiB` if that is its unit. */
  readonly text: string
  /** The constant or option that holds the number. */
  readonly name: string
  readonly file: string
  /** The test file that exceeds the limit. */
  readonly test: string
}

/** For each attacker in SECURITY.md, what it cannot do, and the tests that try it. */
export const GUARANTEES: Readonly<Record<string, Readonly<Record<string, readonly TestReference[]>>>> = {
  'Has a `read` or `plan` token': {
    'see other topologies or register nodes': [
      [
        'test/functions/api/app.test.ts',
        'depends on the verb, the topology and the node pattern, and an error reveals nothing else',
      ],
    ],
    "affect other callers' plans": [
      ['test/functions/api/app.test.ts', 'changes nothing for other callers, whatever the request says'],
    ],
  },
  'Has a `register` token': {
    'change nodes outside `nodes`': [
      ['test/functions/registry/registry.slow.test.ts', 'is allowed only with a token for that node'],
    ],
    'read the members without the `read` or `plan` scope': [
      ['test/functions/http/auth.test.ts', 'learns nothing about other nodes, whatever headers it sends'],
    ],
  },
  'Is dialled by a node or controller': {
    'enter the dialler itself by reflecting its challenge': [
      ['test/beam/relay.test.ts', 'a host that sends a node its own challenge back does not get in'],
      [
        'test/agent/distributions/controller/boot.slow.test.ts',
        'a dialled host cannot have the controller answer the challenge of its boot listener',
      ],
    ],
    'enter any node that uses TLS': [
      [
        'test/beam/relay.test.ts',
        'with TLS, a dialled host gets into no node: the dialler does not answer a host without a certificate',
      ],
    ],
    'read the cookie': [['test/beam/relay.test.ts', 'a dialled host gets a digest of the cookie, and not the cookie']],
  },
  'Controls a source, such as DNS or its PostgreSQL database': {
    'make a node dial outside `hosts`': [
      [
        'test/core/model/allowlist.test.ts',
        'a plan skips a node outside hosts with an event, once, and dials the others',
      ],
    ],
    'disconnect nodes with errors, empty responses or rotating subsets': [
      ['test/core/plan/failures.test.ts', 'F1 an error or a timeout removes no node and reports the source once'],
      ['test/core/plan/failures.test.ts', 'F2 a successful but empty answer is doubted and removes no node'],
      ['test/core/plan/failures.test.ts', 'a flapping source is recognised by the nodes that it brings back'],
    ],
    'make a BEAM node dial an invalid name': [
      ['test/core/plan/failures.test.ts', 'F6 one malformed record is skipped and reported, and the rest is kept'],
      [
        'test/peers/erlang/controller/kinds.world.test.ts',
        'the Erlang nodes of a list that also has other names, and none of these becomes an atom',
      ],
    ],
    'inject code into text plans, `exec` programs or status pages': [
      [
        'test/functions/http/plain-text.test.ts',
        'names only Erlang nodes in the plan of an Erlang node, also with a state that has others',
      ],
      [
        'test/agent/distributions/exec.test.ts',
        'a program is not started with a name or an address that could be an option or shell code',
      ],
      ['test/page/page.world.test.ts', 'shows markup in names, errors and events as text, and runs none of it'],
    ],
    'block other sources': [
      [
        'test/agent/agent.test.ts',
        'a source that fails, sends garbage, hangs, ends or floods does not block the other sources',
      ],
    ],
  },
  'Has the cookie': {
    'on a JavaScript node, call unexposed functions': [
      [
        'test/beam/member.test.ts',
        'other nodes can call exposed functions only, and by default only erlang:nodes(connected)',
      ],
    ],
    'bypass its `allow` or `tls`': [
      ['test/beam/member.test.ts', 'allow restricts incoming connections by name, and does not restrict outgoing ones'],
      [
        'test/peers/erlang/protocol/member.world.test.ts',
        'each side refuses a peer with a certificate of another CA, without one, or without TLS',
      ],
    ],
    'crash it with a message': [
      ['test/beam/member-hostile.world.test.ts', '${what} from a peer with the cookie ends only its own socket'],
    ],
  },
  'Is on the local network': {
    'lock out nodes with unfinished handshakes': [
      [
        'test/beam/member-hostile.world.test.ts',
        '1,000 unfinished handshakes, some with the name of a friend, lock no node out: the oldest are dropped',
      ],
    ],
    'make a controller dial it with a boot call': [
      [
        'test/beam/boot-listener.test.ts',
        'strangers are not held, and their unfinished handshakes neither lock out nor release a caller',
      ],
    ],
    'remove or silence a node by gossip': [
      [
        'test/agent/plugins/gossip.slow.test.ts',
        'without a secret no datagram removes or silences a node, whatever it says and whenever',
      ],
    ],
    'read or change encrypted gossip, or replay it after 5 minutes': [
      [
        'test/agent/plugins/gossip.slow.test.ts',
        'of rollcall differ each time, and one changed bit in an encrypted one is noticed',
      ],
      [
        'test/agent/plugins/gossip.slow.test.ts',
        'a heartbeat that was recorded more than 5 minutes ago does not bring its node back',
      ],
    ],
    'register with or stop epmd': [
      [
        'test/peers/erlang/protocol/epmd.world.test.ts',
        'lets another machine look up names, but not register, dump or kill',
      ],
    ],
    "read an agent's plan without `agent.token`, or change anything, even behind a service mesh": [
      [
        'test/agent/server/http.test.ts',
        'a request from ${who} gets the health of the node, and nothing else without the token',
      ],
    ],
  },
  'Is another user on the machine': {
    'control the agent': [
      [
        'test/agent/server/control-socket.test.ts',
        'the socket is for its user only from its first instant, and so is a directory that is made for it',
      ],
    ],
    'read its state file or the SQLite store': [
      ['test/agent/loop/state-file.test.ts', 'a written state can be read again, and only its owner may read it'],
      [
        'test/functions/stores/sqlite.slow.test.ts',
        'the function loses no acknowledged registration when it is killed while many nodes register, and only its user may read them',
      ],
    ],
  },
  'Reads logs, plans, state or member lists': {
    'learn any part of a secret in the config': [
      [
        'test/cli/secrets.world.test.ts',
        'whatever a secret is made of, nothing that rollcall prints, writes or serves has a part of it',
      ],
    ],
  },
  'Has a web page open on the machine': {
    "read an agent's plan": [
      [
        'test/agent/server/http.test.ts',
        'a node that listens everywhere gives its plan to programs on its machine, and to no web page',
      ],
    ],
    'use a function without `auth`': [
      [
        'test/functions/hosts/node-hostile.test.ts',
        'without auth, a web page cannot call through a host name of its own (DNS rebinding)',
      ],
    ],
  },
}

/** For each input in SECURITY.md, its limits. */
export const LIMITS: Readonly<Record<string, readonly Limit[]>> = {
  Handshake: [
    {
      text: '4,096 bytes per frame',
      name: 'MAX_HANDSHAKE_BYTES',
      file: 'beam/handshake.ts',
      test: 'test/beam/handshake.test.ts',
    },
    { text: '7,000 ms per step', name: 'STEP_TIMEOUT_MS', file: 'beam/socket.ts', test: 'test/beam/handshake.test.ts' },
    {
      text: '256 in progress',
      name: 'MAX_PENDING_HANDSHAKES',
      file: 'beam/acceptor.ts',
      test: 'test/beam/member-hostile.world.test.ts',
    },
  ],
  Distribution: [
    {
      text: '64 MiB per frame',
      name: 'maxFrameBytes',
      file: 'beam/connection.ts',
      test: 'test/beam/connection.test.ts',
    },
    {
      text: '256 MiB unsent',
      name: 'MAX_UNSENT_BYTES',
      file: 'beam/connection.ts',
      test: 'test/beam/member-hostile.world.test.ts',
    },
    {
      text: '100,000 monitors, links and calls per peer',
      name: 'MAX_REMEMBERED',
      file: 'beam/node.ts',
      test: 'test/beam/member-hostile.world.test.ts',
    },
  ],
  'Erlang term': [
    { text: '512 levels', name: 'MAX_DEPTH', file: 'beam/etf/codec.ts', test: 'test/beam/etf.test.ts' },
    {
      text: '1 MiB decompressed',
      name: 'MAX_INFLATED_BYTES',
      file: 'beam/etf/codec.ts',
      test: 'test/beam/etf.test.ts',
    },
  ],
  epmd: [
    {
      text: '3,057 bytes per request',
      name: 'MAX_REQUEST_BYTES',
      file: 'beam/epmd/names.ts',
      test: 'test/beam/epmd-server.test.ts',
    },
    { text: '1,024 names', name: 'MAX_NAMES', file: 'beam/epmd/names.ts', test: 'test/beam/epmd-server.test.ts' },
    {
      text: '1,024 unregistered connections',
      name: 'MAX_WAITING',
      file: 'beam/epmd/server.ts',
      test: 'test/beam/epmd-server.test.ts',
    },
    {
      text: '1 MiB per name list',
      name: 'MAX_NAMES_REPLY_BYTES',
      file: 'beam/epmd/client.ts',
      test: 'test/beam/epmd.test.ts',
    },
  ],
  DNS: [
    {
      text: '1,000 queries per lookup',
      name: 'MAX_QUERIES',
      file: 'sources/dns/client.ts',
      test: 'test/sources/dns/dns.test.ts',
    },
    {
      text: '16 chained aliases',
      name: 'MAX_ALIASES',
      file: 'core/sources/dns.ts',
      test: 'test/core/sources/dns.test.ts',
    },
    {
      text: '65,535 bytes per HTTPS response',
      name: 'MAX_RESPONSE_BYTES',
      file: 'sources/dns/over-https.ts',
      test: 'test/sources/dns/dns.test.ts',
    },
  ],
  Gossip: [
    {
      text: '1,400 bytes per datagram',
      name: 'MAX_BYTES',
      file: 'agent/plugins/gossip/source.ts',
      test: 'test/agent/plugins/gossip.slow.test.ts',
    },
    {
      text: '20,000 datagrams per heartbeat',
      name: 'MAX_DATAGRAMS',
      file: 'agent/plugins/gossip/source.ts',
      test: 'test/agent/plugins/gossip.slow.test.ts',
    },
    {
      text: '20,000 nodes',
      name: 'MAX_ENTRIES',
      file: 'core/sources/gossip.ts',
      test: 'test/core/sources/gossip.test.ts',
    },
  ],
  PostgreSQL: [
    {
      text: '20,000 nodes',
      name: 'MAX_ENTRIES',
      file: 'core/sources/gossip.ts',
      test: 'test/core/sources/gossip.test.ts',
    },
  ],
  Kubernetes: [
    {
      text: '32 MiB per page',
      name: 'MAX_PAGE_BYTES',
      file: 'agent/plugins/kubernetes/api.ts',
      test: 'test/agent/plugins/kubernetes/kubernetes.slow.test.ts',
    },
    {
      text: '4 MiB per event',
      name: 'MAX_LINE_BYTES',
      file: 'agent/plugins/kubernetes/api.ts',
      test: 'test/agent/plugins/kubernetes/kubernetes.slow.test.ts',
    },
    {
      text: '500 pages',
      name: 'MAX_PAGES',
      file: 'agent/plugins/kubernetes/reflector.ts',
      test: 'test/agent/plugins/kubernetes/kubernetes.slow.test.ts',
    },
    {
      text: '50,000 endpoints',
      name: 'MAX_ENTRIES',
      file: 'agent/plugins/kubernetes/object-store.ts',
      test: 'test/agent/plugins/kubernetes/kubernetes.slow.test.ts',
    },
    {
      text: '64 JSON levels',
      name: 'MAX_DEPTH',
      file: 'agent/plugins/kubernetes/json.ts',
      test: 'test/agent/plugins/kubernetes/kubernetes.slow.test.ts',
    },
  ],
  'Other responses': [
    {
      text: '8 MiB from a discovery function',
      name: 'MAX_BYTES',
      file: 'clients/typescript/client.ts',
      test: 'test/agent/plugins/function/function.test.ts',
    },
    {
      text: '32 MiB from Consul',
      name: 'MAX_BYTES',
      file: 'agent/plugins/consul/source.ts',
      test: 'test/agent/plugins/consul.test.ts',
    },
    {
      text: '32 MiB from Rancher',
      name: 'MAX_BYTES',
      file: 'agent/plugins/rancher.ts',
      test: 'test/agent/plugins/rancher.test.ts',
    },
    {
      text: '32 MiB from EC2 or Cloud Map',
      name: 'MAX_BYTES',
      file: 'sources/aws/service.ts',
      test: 'test/sources/aws/ec2.slow.test.ts',
    },
    {
      text: '8 MiB from `exec`',
      name: 'MAX_OUTPUT_BYTES',
      file: 'runtime/run-program.ts',
      test: 'test/agent/plugins/exec.test.ts',
    },
  ],
  '`http` source': [
    {
      text: '32 MiB in total',
      name: 'MAX_BYTES',
      file: 'sources/http.ts',
      test: 'test/agent/plugins/bounds.slow.test.ts',
    },
    { text: '100 pages', name: 'MAX_PAGES', file: 'sources/http.ts', test: 'test/sources/http.test.ts' },
    { text: '50,000 entries', name: 'MAX_ENTRIES', file: 'sources/http.ts', test: 'test/sources/http.test.ts' },
  ],
  'Discovery function': [
    {
      text: '4 MiB per plan request, also decompressed',
      name: 'maxBytes',
      file: 'functions/api/plan-request.ts',
      test: 'test/functions/api/app.test.ts',
    },
    {
      text: '50,000 connections or dial results in it',
      name: 'MAX_NODES',
      file: 'functions/api/plan-request.ts',
      test: 'test/functions/api/app.test.ts',
    },
    {
      text: '4,096 bytes per registration',
      name: 'maxBytes',
      file: 'functions/api/registry-routes.ts',
      test: 'test/functions/registry/registry.slow.test.ts',
    },
    {
      text: '30,000 ms per long poll',
      name: 'MAX_WAIT_MS',
      file: 'functions/api/registry-app.ts',
      test: 'test/functions/cache/long-poll.test.ts',
    },
  ],
  'Any source': [
    { text: '10,000 members', name: 'maxMembers', file: 'core/model/policy.ts', test: 'test/core/plan/plan.test.ts' },
  ],
}
