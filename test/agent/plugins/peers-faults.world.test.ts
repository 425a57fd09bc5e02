import assert from 'node:assert/strict'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import type { RequestListener } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { buffer } from 'node:stream/consumers'
import { decode, encode } from 'dns-packet'
import { createAgent } from '../../../agent/agent.ts'
import { allSources } from '../../../agent/plugins/open.ts'
import { parseConfig, type SourceConfig } from '../../../core/config/config.ts'
import { ownEntry } from '../../../core/plan/state.ts'
import { observe, type Source } from '../../../sources/source.ts'
import { BAD_BODIES, flooding, serveLoopback } from '../../support/loopback.ts'
import { createFakeLog, createFakeMesh } from '../../support/fakes.ts'
import { createManualClock } from '../../support/manual-clock.ts'
import { joinGroup } from '../../support/multicast-group.ts'

// The results of libcluster, gen_cluster and dns_cluster for the same responses were measured, or read in their code.

const SELF = 'app@10.0.0.1'
const [B, C] = ['app@10.0.0.2', 'app@10.0.0.3'] as const
const HOSTS = ['10.0.0.1', '10.0.0.2', '10.0.0.3']
const STEP_MS = 10_000

/** A service that lists nodes. A test can change its response. */
interface FakeService {
  readonly kind: string
  readonly options: Record<string, unknown>
  say(what: Reply): Promise<void>
}

/** The listed hosts, or another response: a body with any status, a special response, or none at all. */
type Reply =
  { hosts: readonly string[]; odd?: boolean } | { status?: number; body: string } | { handle: RequestListener } | 'gone'

type Opens = (t: TestContext) => Promise<FakeService>

const json = (value: unknown) => JSON.stringify(value)

/** A service with HTTP. `listing` creates the body of a response with these hosts, and with one invalid entry if `odd` is set. */
function http(
  kind: string,
  {
    options = {},
    headers = {},
    listing,
  }: {
    options?: object
    headers?: Record<string, string>
    listing: (hosts: readonly string[], odd: boolean) => string
  },
): Opens {
  return async (t) => {
    let reply: Reply = { hosts: HOSTS }
    const { url } = await serveLoopback(t, (request, response) => {
      if (reply === 'gone') return void request.socket.destroy()
      if ('handle' in reply) return reply.handle(request, response)
      if ('body' in reply) return void response.writeHead(reply.status ?? 200).end(reply.body)
      response.writeHead(200, { 'Content-Type': 'application/json', ...headers })
      response.end(listing(reply.hosts, reply.odd ?? false))
    })
    const address = kind === 'kubernetes' ? { server: url } : { url }
    return {
      kind,
      options: { ...address, ...options },
      async say(next) {
        reply = next
      },
    }
  }
}

const rancher = http('rancher', {
  listing: (hosts, odd) =>
    json({
      name: 'web',
      containers: [
        ...hosts.map((host) => ({ name: `web-${host}`, uuid: host, state: 'running', ips: [host] })),
        ...(odd ? [{ name: 'web-odd', uuid: 'odd', state: 'running', ips: ['no address'] }] : []),
      ],
    }),
})

const kubernetes = http('kubernetes', {
  options: { service: 'web', namespace: 'default', watch: false },
  listing: (hosts, odd) =>
    json({
      kind: 'EndpointSliceList',
      apiVersion: 'discovery.k8s.io/v1',
      metadata: { resourceVersion: '7' },
      items:
        hosts.length === 0
          ? []
          : [
              {
                metadata: { name: 'web-1', namespace: 'default', uid: 'u', resourceVersion: '7' },
                addressType: 'IPv4',
                endpoints: [
                  ...hosts.map((host) => ({ addresses: [host], conditions: { ready: true } })),
                  ...(odd ? [{ addresses: ['no address'], conditions: { ready: true } }] : []),
                ],
              },
            ],
    }),
})

const consul = http('consul', {
  options: { service: 'web', watch: false },
  headers: { 'X-Consul-Index': '7' },
  listing: (hosts, odd) =>
    json([
      ...hosts.map((host) => ({
        Node: { Node: 'n', Address: host },
        Service: { ID: host, Service: 'web', Address: host },
        Checks: [],
      })),
      ...(odd ? [{ Node: { Node: 'n' }, Service: 5 }] : []),
    ]),
})

const rollcall = http('function', {
  listing: (hosts, odd) =>
    json({
      topology: 'web',
      // The revision changes with the response, as when a function has asked its source again.
      revision: `r${hosts.join()}${odd}`,
      outcome: 'complete',
      ageMs: 0,
      stale: false,
      members: [
        ...hosts.map((host) => ({ node: `app@${host}`, status: 'up' })),
        ...(odd ? [{ node: 'app@', status: 'up' }] : []),
      ],
      sources: [{ source: 'dns', outcome: 'complete', ageMs: 0 }],
    }),
})

/** A DNS server over HTTP. Answers with another status or body are not DNS, so a DNS failure has its own response. */
const dns: Opens = async (t) => {
  let reply: Reply = { hosts: HOSTS }
  const { url } = await serveLoopback(t, (request, response) => {
    if (reply === 'gone') return void request.socket.destroy()
    if ('handle' in reply) return reply.handle(request, response)
    if ('body' in reply) return void response.writeHead(reply.status ?? 200).end(reply.body)
    const { hosts, odd } = reply
    const targets = odd ? [...hosts.map(hostname), `${'x'.repeat(63)}.`.repeat(4).slice(0, 252)] : hosts.map(hostname)
    respondDns(targets)(request, response)
  })
  return {
    kind: 'dns',
    options: { query: 'web.test', types: ['SRV'], server: url },
    async say(next) {
      reply = next
    },
  }
}

const hostname = (host: string) => `h${host.replaceAll('.', '-')}.test`

/** Answers a query with these targets and this response code. */
function respondDns(targets: readonly string[], rcode = 0): RequestListener {
  return (request, response) => {
    void (async () => {
      const { id = 0, questions = [] } = decode(await buffer(request))
      const name = questions[0]?.name ?? ''
      const answers = targets.map((target) => ({ type: 'SRV' as const, name, data: { target, port: 4369 } }))
      response.setHeader('Content-Type', 'application/dns-message')
      response.end(encode({ type: 'response', id, flags: 0x0480 | rcode, questions, answers }))
    })()
  }
}

/** A program that prints a file. */
const exec: Opens = async (t) => {
  const directory = await mkdtemp(join(tmpdir(), 'rollcall-faults-'))
  t.after(() => rm(directory, { recursive: true }))
  const file = join(directory, 'nodes')
  const say = async (reply: Reply) => {
    if (reply === 'gone') await rm(file)
    else if ('hosts' in reply)
      await writeFile(file, json([...reply.hosts.map((host) => `app@${host}`), ...(reply.odd ? ['app@'] : [])]))
    else if ('body' in reply) await writeFile(file, reply.body)
  }
  await say({ hosts: HOSTS })
  return { kind: 'exec', options: { command: ['cat', file] }, say }
}

/** An agent in a formed mesh whose only source uses the service. It has the test's clock and a real network. */
async function setUp(t: TestContext, opens: Opens) {
  const service = await opens(t)
  const { kind, options } = service
  const names = kind === 'dns' ? HOSTS.map((host) => `app@${hostname(host)}`) : [SELF, B, C]
  const [self = '', ...others] = names
  const raw = { node: self, topologies: { web: { interval: '5s', sources: [{ [kind]: options }] } } }
  const clock = createManualClock({ random: () => 0.5 })
  const log = createFakeLog()
  const mesh = createFakeMesh(self)
  const underWay = new Set<Promise<unknown>>()

  /** Polls the real source. The clock does not move during a request, because the network is not on this clock. */
  async function loadSource(config: SourceConfig): Promise<Source<unknown>> {
    const source = await ownEntry(allSources, config.kind)?.()
    assert.ok(source)
    return {
      options: source.options,
      async look(given, context) {
        const one = observe(source, given, context)
        underWay.add(one)
        try {
          return await one
        } finally {
          underWay.delete(one)
        }
      },
    }
  }

  const agent = createAgent(parseConfig(raw, { file: 'rollcall.yaml', env: {} }), {
    log,
    clock,
    distribution: mesh,
    loadSource,
  })
  t.after(() => agent.stop())
  const events: string[] = []
  agent.on('*', ({ type }) => void events.push(type))

  async function untilLookupsEnd(): Promise<void> {
    while (underWay.size > 0) {
      await Promise.allSettled(underWay)
      await turn()
    }
  }

  async function pass(ms: number): Promise<void> {
    for (let passed = 0; passed < ms; passed += STEP_MS) {
      await clock.advance(STEP_MS)
      await untilLookupsEnd()
    }
    await clock.advance(0)
  }

  await agent.start()
  await untilLookupsEnd()
  await pass(STEP_MS)
  assert.deepEqual([...mesh.links].sort(), others)

  return {
    service,
    pass,
    events,
    lines: log.lines,
    links: () => [...mesh.links],
    /** Checks that no node was disconnected, and that the agent still wants all connections. */
    assertWhole: () => {
      assert.deepEqual([...mesh.links].sort(), others)
      assert.deepEqual(
        mesh.calls.filter((call) => call.startsWith('disconnect') || call === 'leave'),
        [],
      )
      assert.deepEqual([agent.plan()?.disconnect, agent.plan()?.leave], [[], false])
    },
    report: () => agent.plan()?.topologies.web?.sources[kind],
  }
}

const services: [string, Opens][] = [
  ['dns', dns],
  ['rancher', rancher],
  ['kubernetes', kubernetes],
  ['consul', consul],
  ['function', rollcall],
  ['exec', exec],
]

const DISCONNECTS = 'libcluster: disconnects everybody'
const noHosts: Reply = { hosts: [] }
const oneOdd: Reply = { hosts: HOSTS, odd: true }
const refuses = (status: number): Reply => ({
  status,
  body: json({ kind: 'Status', status: 'Failure', message: 'no', code: status }),
})

const faults: [service: string, opens: Opens, fault: string, reply: Reply, elsewhere: string, expected: string][] = [
  ['dns', dns, 'SERVFAIL', { handle: respondDns([], 2) }, DISCONNECTS, 'failed dns_servfail'],
  ['dns', dns, 'REFUSED', { handle: respondDns([], 5) }, DISCONNECTS, 'failed dns_refused'],
  ['dns', dns, 'a resolver that is gone', 'gone', DISCONNECTS, 'failed'],
  ['dns', dns, 'NXDOMAIN', { handle: respondDns([], 3) }, DISCONNECTS, 'complete doubted'],
  ['dns', dns, 'no records', noHosts, DISCONNECTS, 'complete doubted'],
  ['dns', dns, 'one bad record', oneOdd, 'no counterpart', 'partial'],
  ['rancher', rancher, 'a 500', refuses(500), DISCONNECTS, 'failed http_500'],
  ['rancher', rancher, 'a 404', refuses(404), DISCONNECTS, 'failed http_404'],
  ['rancher', rancher, 'a service that is gone', 'gone', DISCONNECTS, 'failed unreachable'],
  ['rancher', rancher, 'an empty list', { body: '[]' }, DISCONNECTS, 'failed no_service'],
  ['rancher', rancher, 'no containers', noHosts, DISCONNECTS, 'complete doubted'],
  ['rancher', rancher, 'no word of containers', { body: '{}' }, DISCONNECTS, 'failed bad_answer'],
  ['rancher', rancher, 'one bad container', oneOdd, 'libcluster: crashes', 'partial'],
  ['kubernetes', kubernetes, 'a 403', refuses(403), DISCONNECTS, 'failed http_403'],
  ['kubernetes', kubernetes, 'a 401', refuses(401), 'libcluster: keeps them', 'failed http_401'],
  ['kubernetes', kubernetes, 'a 500', refuses(500), 'libcluster: keeps them', 'failed http_500'],
  ['kubernetes', kubernetes, 'a server that is gone', 'gone', 'libcluster: keeps them', 'failed unreachable'],
  ['kubernetes', kubernetes, 'an empty list', noHosts, DISCONNECTS, 'complete doubted'],
  ['kubernetes', kubernetes, 'no JSON', { body: '<html>' }, 'libcluster: crashes', 'failed bad_answer'],
  ['kubernetes', kubernetes, 'one bad endpoint', oneOdd, 'libcluster: crashes', 'partial'],
  ['consul', consul, 'a 500', refuses(500), 'libcluster_consul: disconnects everybody', 'failed http_500'],
  ['consul', consul, 'an agent that is gone', 'gone', 'libcluster_consul: disconnects everybody', 'failed unreachable'],
  ['consul', consul, 'an empty list', noHosts, 'libcluster_consul: disconnects everybody', 'complete doubted'],
  ['consul', consul, 'one bad instance', oneOdd, 'no counterpart', 'partial'],
  ['function', rollcall, 'a 503', refuses(503), 'no counterpart', 'failed http_503'],
  ['function', rollcall, 'a function that is gone', 'gone', 'no counterpart', 'failed unreachable'],
  ['function', rollcall, 'an empty list', noHosts, 'no counterpart', 'complete doubted'],
  ['function', rollcall, 'one bad member', oneOdd, 'no counterpart', 'partial'],
  ['exec', exec, 'an exit of 1', 'gone', 'no counterpart', 'failed program_failed'],
  ['exec', exec, 'an empty list', noHosts, 'no counterpart', 'complete doubted'],
  ['exec', exec, 'one bad line', oneOdd, 'no counterpart', 'partial'],
]

describe('a fault of a source removes no node while it lasts, and is reported', () => {
  for (const [service, opens, fault, reply, elsewhere, expected] of faults) {
    it(`${service}: ${fault} (${elsewhere})`, { timeout: 600_000 }, async (t) => {
      const { service: asked, pass, report, assertWhole, lines } = await setUp(t, opens)
      await asked.say(reply)
      // Much longer than the grace (1 min) and `confirm` (5 min).
      await pass(15 * 60_000)
      assertWhole()
      const { outcome, error, doubted } = report() ?? {}
      const got = [outcome, error?.code, doubted && 'doubted'].filter(Boolean).join(' ')
      assert.ok(got.startsWith(expected), `expected ${expected}, got ${got}`)
      const observed = lines.filter((line) => line.startsWith('warn'))
      if (outcome === 'failed') assert.match(observed.join('\n'), /warn source_failed/)
      if (doubted) assert.match(observed.join('\n'), /warn source_doubted/)
      await asked.say({ hosts: HOSTS })
      await pass(60_000)
      assertWhole()
      assert.equal(report()?.outcome, 'complete')
    })
  }
})

describe('a correct response still counts', () => {
  for (const [name, opens] of services) {
    it(`${name}: a missing node is removed, and no other`, { timeout: 600_000 }, async (t) => {
      const { service, pass, links } = await setUp(t, opens)
      await service.say({ hosts: HOSTS.slice(0, 2) })
      await pass(15 * 60_000)
      assert.deepEqual(links().length, 1)
    })
  }
})

describe('whatever arrives from outside, the agent does not throw and removes no node', () => {
  const wrongTypes = {
    kind: 7,
    metadata: [],
    items: {},
    containers: 7,
    members: {},
    sources: 5,
    revision: [],
    endpoints: '',
  }
  const bodies: Record<string, string> = {
    ...BAD_BODIES,
    'a map of wrong types': json(wrongTypes),
    'NUL bytes in names': json(['app@10.0.0.2\0', 'app@\0']),
  }
  for (const [name, opens] of services) {
    it(`${name}, one after the other`, { timeout: 600_000 }, async (t) => {
      const { service, pass, report, assertWhole, events } = await setUp(t, opens)
      for (const [what, body] of Object.entries(bodies)) {
        await service.say({ body })
        await pass(60_000)
        assertWhole()
        // An empty output of a program means that there are no nodes. Everything else is a failure.
        const isEmpty = name === 'exec' && body === ''
        assert.equal(report()?.outcome, isEmpty ? 'complete' : 'failed', what)
        if (isEmpty) assert.equal(report()?.doubted, true)
        else assert.match(report()?.error?.code ?? '', /^(?!internal$)[a-z][a-z0-9_]*$/, what)
      }
      assert.ok(!events.includes('plan_failed'))
      await service.say({ hosts: HOSTS })
      await pass(60_000)
      assertWhole()
      assert.equal(report()?.outcome, 'complete')
    })

    if (name === 'exec') continue
    it(`${name}, a response of 100 MB and more`, { timeout: 600_000 }, async (t) => {
      const { service, pass, report, assertWhole } = await setUp(t, opens)
      await service.say({ handle: flooding('[') })
      await pass(60_000)
      assertWhole()
      assert.equal(report()?.outcome, 'failed')
    })
  }
})

describe('one malformed datagram, at which libcluster crashes', () => {
  it('gossip: whatever arrives on its port, others are heard and no node is removed', {
    timeout: 600_000,
  }, async (t) => {
    const group = await joinGroup(t)
    const mesh = createFakeMesh(SELF)
    const gossip = { interface: '127.0.0.1', port: group.port, wire: 'libcluster' }
    const raw = { node: SELF, topologies: { web: { sources: [{ gossip }] } } }
    const log = createFakeLog()
    const agent = createAgent(parseConfig(raw, { file: 'rollcall.yaml', env: {} }), { log, distribution: mesh })
    t.after(() => agent.stop())
    const seen: string[] = []
    agent.on('*', ({ type, node }) => void seen.push(`${type} ${node}`))
    const linked = (node: string) =>
      new Promise<void>((resolve) => {
        agent.on('nodeup', (event) => void (event.node === node && resolve()))
      })
    const [one, other] = [linked(B), linked(C)]
    await agent.start()
    await group.receive()
    await group.send(heartbeat(B))
    await one
    const good = heartbeat(C)
    const malformed = [
      Buffer.alloc(0),
      Buffer.alloc(1_400),
      Buffer.from('heartbeat::'),
      Buffer.from('heartbeat::\x83'),
      good.subarray(0, -1),
      Buffer.concat([good, Buffer.from('more')]),
      heartbeat('nobody'),
      heartbeat('a@b@c'),
      heartbeat(`${B}\0`),
      Buffer.concat([Buffer.from('heartbeat::'), Buffer.from([0x83]), Buffer.alloc(1_300, 0x6c)]),
      Buffer.from(`heartbeat::${'<html>'.repeat(200)}`),
    ]
    for (const datagram of malformed) await group.send(datagram)
    await group.send(good)
    await other
    assert.deepEqual([...mesh.links].sort(), [B, C])
    assert.deepEqual(
      mesh.calls.filter((call) => call.startsWith('disconnect')),
      [],
    )
    assert.deepEqual(
      seen.filter((event) => /plan_failed|source_failed|nodedown/.test(event)),
      [],
    )
    assert.match(log.lines.join('\n'), /warn .*gossip/)
  })
})

/** A heartbeat of libcluster: `heartbeat::` and a map with the node's name as an atom, in the external term format. */
function heartbeat(node: string): Buffer {
  const atom = (text: string) => Buffer.concat([Buffer.from([0x77, Buffer.byteLength(text)]), Buffer.from(text)])
  const map = Buffer.from([0x83, 0x74, 0, 0, 0, 1])
  return Buffer.concat([Buffer.from('heartbeat::'), map, atom('node'), atom(node)])
}
