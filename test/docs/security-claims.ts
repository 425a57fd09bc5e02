// Each input limit of SECURITY.md, with its constant and its test. security.test.ts checks that this file, the page and
// the code agree. test/lab/mutants/bounds.ts checks that each limit's test enforces it.

/** One limit on an input. */
export interface Limit {
  /** The limit in words. It starts with the number, and `KiB`, `MiB` or `s` if that is its unit. */
  readonly text: string
  /** The constant or option that holds the number. */
  readonly name: string
  readonly file: string
  /** The test file that exceeds the limit. */
  readonly test: string
}

/** For each row of the table in SECURITY.md, its limits. */
export const LIMITS: Readonly<Record<string, readonly Limit[]>> = {
  'API request': [
    {
      text: '4 MiB, also decompressed',
      name: 'MAX_BODY_BYTES',
      file: 'functions/http/json-body.ts',
      test: 'test/functions/api/app.test.ts',
    },
    {
      text: '4,096 bytes per registration, without its report',
      name: 'MAX_REGISTRATION_BYTES',
      file: 'core/protocol/limits.ts',
      test: 'test/functions/registry/registry.slow.test.ts',
    },
  ],
  'Plan request': [
    {
      text: '50,000 connections or dial results',
      name: 'MAX_NODES',
      file: 'functions/api/plan-request.ts',
      test: 'test/functions/api/app.test.ts',
    },
  ],
  'API token': [
    {
      text: '5,000 requests per second',
      name: 'perSecond',
      file: 'functions/http/rate-limit.ts',
      test: 'test/functions/openapi/limits.slow.test.ts',
    },
    {
      text: '10,000 in a burst',
      name: 'burst',
      file: 'functions/http/rate-limit.ts',
      test: 'test/functions/openapi/limits.slow.test.ts',
    },
  ],
  Registry: [
    {
      text: '5,000,000 bytes',
      name: 'MAX_REGISTERED_BYTES',
      file: 'functions/registry/quota.ts',
      test: 'test/functions/registry/quota.test.ts',
    },
  ],
  'Lost nodes': [
    {
      text: '10,000 per topology',
      name: 'MAX_LOSSES',
      file: 'functions/registry/lost-nodes.ts',
      test: 'test/functions/health/many-losses.slow.test.ts',
    },
  ],
  'Workers of a service': [
    {
      text: '256 per lease',
      name: 'MAX_WORKERS',
      file: 'core/registry/workers.ts',
      test: 'test/functions/registry/workers.test.ts',
    },
  ],
  'Long poll': [
    {
      text: '30 s',
      name: 'MAX_WAIT_MS',
      file: 'core/protocol/limits.ts',
      test: 'test/functions/cache/long-poll.test.ts',
    },
  ],
  WebSocket: [
    {
      text: '20,000 per topology and instance',
      name: 'MAX_SOCKETS',
      file: 'functions/live/sockets.ts',
      test: 'test/functions/live/sockets.slow.test.ts',
    },
    {
      text: '64 KiB per message',
      name: 'MAX_MESSAGE_BYTES',
      file: 'functions/live/sockets.ts',
      test: 'test/functions/live/sockets.slow.test.ts',
    },
    {
      text: '8 MiB unsent, on Node.js',
      name: 'MAX_UNSENT_BYTES',
      file: 'functions/hosts/node/websockets.ts',
      test: 'test/functions/hosts/node/websockets.slow.test.ts',
    },
  ],
  'Health report': [
    {
      text: '10 missing peers, and as many silent, unsynced and delisted ones, and other groups',
      name: 'MAX_MISSING',
      file: 'core/health/report.ts',
      test: 'test/core/health/health.test.ts',
    },
    {
      text: '10 disconnect reasons',
      name: 'MAX_DISCONNECT_REASONS',
      file: 'core/health/report.ts',
      test: 'test/core/health/health.test.ts',
    },
    {
      text: '64 characters per version or error code',
      name: 'MAX_TEXT_LENGTH',
      file: 'core/health/report.ts',
      test: 'test/core/health/health.test.ts',
    },
  ],
  'Disconnect metrics': [
    {
      text: '20 reasons per topology',
      name: 'MAX_COUNTED_REASONS',
      file: 'functions/health/disconnect-counter.ts',
      test: 'test/functions/health/disconnect-counter.test.ts',
    },
  ],
  'Any source': [
    {
      text: '10,000 members by default (`maxMembers`)',
      name: 'maxMembers',
      file: 'core/model/policy.ts',
      test: 'test/core/plan/plan.test.ts',
    },
  ],
  '`http` source': [
    {
      text: '32 MiB in total',
      name: 'MAX_BYTES',
      file: 'sources/http.ts',
      test: 'test/agent/plugins/bounds.slow.test.ts',
    },
    { text: '100 pages', name: 'MAX_PAGES', file: 'sources/http.ts', test: 'test/sources/http.slow.test.ts' },
    { text: '50,000 entries', name: 'MAX_ENTRIES', file: 'sources/http.ts', test: 'test/sources/http.slow.test.ts' },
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
      file: 'clients/typescript/caller.ts',
      test: 'test/agent/plugins/function/function.slow.test.ts',
    },
    {
      text: '32 MiB from Consul',
      name: 'MAX_BYTES',
      file: 'agent/plugins/consul/source.ts',
      test: 'test/agent/plugins/consul.slow.test.ts',
    },
    {
      text: '32 MiB from Rancher',
      name: 'MAX_BYTES',
      file: 'agent/plugins/rancher/plugin.ts',
      test: 'test/agent/plugins/rancher.slow.test.ts',
    },
    {
      text: "8 MiB for a plugin's request, by default",
      name: 'MAX_BYTES',
      file: 'agent/plugins/request.ts',
      test: 'test/agent/plugins/interface.test.ts',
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
      test: 'test/agent/plugins/exec.slow.test.ts',
    },
  ],
  Gossip: [
    {
      text: '1,400 bytes per datagram',
      name: 'MAX_BYTES',
      file: 'agent/plugins/gossip/plugin.ts',
      test: 'test/agent/plugins/gossip.slow.test.ts',
    },
    {
      text: '20,000 datagrams per heartbeat',
      name: 'MAX_DATAGRAMS',
      file: 'agent/plugins/gossip/plugin.ts',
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
  Handshake: [
    {
      text: '4,096 bytes per frame',
      name: 'MAX_HANDSHAKE_BYTES',
      file: 'beam/handshake.ts',
      test: 'test/beam/handshake.test.ts',
    },
    { text: '7 s per step', name: 'STEP_TIMEOUT_MS', file: 'beam/socket.ts', test: 'test/beam/handshake.test.ts' },
  ],
  'Pending connections': [
    {
      text: '256 handshakes',
      name: 'MAX_PENDING_HANDSHAKES',
      file: 'beam/acceptor.ts',
      test: 'test/beam/member-hostile.world.test.ts',
    },
    { text: '1,024 to epmd', name: 'MAX_WAITING', file: 'beam/epmd/server.ts', test: 'test/beam/epmd-server.test.ts' },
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
      text: '1 MiB per name list',
      name: 'MAX_NAMES_REPLY_BYTES',
      file: 'beam/epmd/client.ts',
      test: 'test/beam/epmd.test.ts',
    },
  ],
  'Config file': [
    { text: '4 MiB', name: 'MAX_BYTES', file: 'agent/config/yaml.ts', test: 'test/agent/config/read.slow.test.ts' },
    {
      text: '10,000 uses of an anchor',
      name: 'MAX_ALIASES',
      file: 'agent/config/yaml.ts',
      test: 'test/agent/config/read.slow.test.ts',
    },
  ],
}

/** The rows of the Erlang client. Their numbers are checked against its source, but they have no mutants. */
export const ERLANG_LIMITS: Readonly<Record<string, readonly Omit<Limit, 'test'>[]>> = {
  'Erlang client': [
    { text: '16 MiB per response', name: 'MAX_BYTES', file: 'clients/erlang/rollcall/src/rollcall_http_socket.erl' },
    { text: '10,000 lines per plan', name: 'MAX_LINES', file: 'clients/erlang/rollcall/src/rollcall_text.erl' },
  ],
  "Erlang client's atoms": [
    { text: '100,000 node names', name: 'MAX_NAMES', file: 'clients/erlang/rollcall/src/rollcall_view.erl' },
  ],
}
