import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { createConsulSource } from '../../../agent/plugins/consul/source.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { openSource } from '../../../agent/plugins/open.ts'
import type { Observation } from '../../../core/model/member.ts'
import { observe, type SourceContext } from '../../../sources/source.ts'
import { flooding, nowhere, responds, serveLoopback } from '../../support/loopback.ts'
import { badBodies, parseOptions, servedFixtures, sourceContract } from '../../contract/source-contract.ts'
import { createFakeLog } from '../../support/fakes.ts'
import { createManualClock } from '../../support/manual-clock.ts'
import { type ConsulAgent, type ConsulAgentOptions, startConsulAgent } from '../../support/consul-agent.ts'
import { soon } from '../../support/until.ts'
import { codeOf, contextOf, errorOf, nodesOf, partialReasonOf } from '../../support/observations.ts'

const SELF = 'app@10.0.0.1'
const TOKEN = '3f1c9e52-token'
const INTERVAL_MS = 5_000
// The wait that the source requests with an interval of 5 s and a random value of 1. Consul may add a 16th to it.
const WAIT_MS = 4_705

const fixture = servedFixtures((url) => ({ url, service: 'web' }))

const agent =
  (given: ConsulAgentOptions, rest: object = {}, options: object = {}) =>
  async (t: TestContext) => ({
    options: { url: (await startConsulAgent(t, given)).url, service: 'web', ...options },
    ...rest,
  })

const acl = (policy: 'allow' | 'deny') => ({ policy, tokens: { [TOKEN]: 'nothing' } }) as const

sourceContract({
  name: 'consul',
  kind: 'consul',
  load: (clock) => createConsulSource(clock),
  http: { key: 'url', options: { service: 'web', timeout: '3m' } },
  methods: ['look', 'watch'],
  self: SELF,
  good: {
    service: 'web',
    url: 'https://consul:8501/',
    health: 'passing',
    tags: ['prod'],
    filter: 'Node.Meta.rack == "a"',
    register: true,
    caFile: 'ca.pem',
    datacenters: ['dc1'],
    token: TOKEN,
    basename: 'app',
    watch: false,
    timeout: '2s',
  },
  bad: {
    service: '',
    url: 'consul:8500',
    health: true,
    tags: 'prod',
    filter: '',
    register: 'yes',
    caFile: 5,
    datacenters: [],
    token: 'a b',
    basename: 5,
    watch: 1,
    timeout: 'soon',
  },
  lists: agent({ datacenters: { dc1: ['10.0.0.1', '10.0.0.2', '10.0.0.2'] } }, { nodes: [SELF, 'app@10.0.0.2'] }),
  empty: agent({ datacenters: { dc1: [] } }),
  invalidEntries: {
    'an instance whose address cannot be in a name': agent(
      { datacenters: { dc1: ['10.0.0.1', 'a b'] } },
      { nodes: [SELF] },
    ),
    'an address with a NUL byte': agent({ datacenters: { dc1: ['10.0.0.1', '\0'] } }, { nodes: [SELF] }),
    'a datacenter that is not there': agent({}, { nodes: [SELF] }, { datacenters: ['dc1', 'dc7'] }),
    'a list that ACLs have filtered': agent(
      { datacenters: { dc1: ['10.0.0.3', '10.0.0.1'] }, acl: { policy: 'deny', tokens: { [TOKEN]: 'some' } } },
      { nodes: [SELF] },
      { token: TOKEN },
    ),
  },
  failing: {
    'a 500 for want of a leader': fixture(responds('No cluster leader', 500), { code: 'http_500' }),
    'a 429': fixture(responds('Too many', 429), { code: 'http_429' }),
    'an unknown token': agent({ acl: acl('deny') }, { code: 'http_403' }, { token: 'another' }),
    'a token that may see nothing': agent({ acl: acl('deny') }, { code: 'acl_filtered' }, { token: TOKEN }),
    'no token where one is needed': agent({ acl: acl('deny') }, { code: 'acl_filtered' }),
    'no datacenter that is there': agent({}, { code: 'http_500' }, { datacenters: ['dc7', 'dc8'] }),
    'a redirect': fixture(responds('', 301, { Location: '/' }), { code: 'http_301' }),
    'a port with no listener': async () => ({
      options: { url: await nowhere(), service: 'web' },
      code: 'unreachable',
    }),
    ...badBodies((body) => fixture(responds(body), { code: 'bad_answer' })),
  },
  hangs: fixture(() => undefined),
  floods: fixture(flooding('['), { code: 'bad_answer' }),
})

/** A source that is connected to a Consul agent. Its clock does not move. */
async function setUp(
  t: TestContext,
  given: ConsulAgentOptions,
  options: Record<string, unknown> = {},
  rest: Partial<SourceContext> = {},
) {
  const consul = await startConsulAgent(t, given)
  const [clock, log] = [createManualClock(), createFakeLog()]
  const parsed = parseOptions('consul', { url: consul.url, service: 'web', ...options }) as never
  const context = contextOf('consul', { self: SELF, now: clock.now, log, ...rest })
  const source = createConsulSource(clock)
  return {
    consul,
    clock,
    log,
    look: () => observe(source, parsed, context),
    watch: () => source.watch?.(parsed, context)[Symbol.asyncIterator]() ?? assert.fail('expected a watch'),
    leave: () => source.leave?.(parsed, context),
  }
}

/** Queries a source once. */
async function look(t: TestContext, given: ConsulAgentOptions, options: Record<string, unknown> = {}) {
  const subject = await setUp(t, given, options, { now: () => 1_000 })
  return { ...subject.consul, observation: await subject.look() }
}

/** Watches a source with a clock that does not move. */
async function follow(
  t: TestContext,
  given: ConsulAgentOptions = {},
  { intervalMs = INTERVAL_MS, ...options }: Record<string, unknown> & { intervalMs?: number } = {},
) {
  const ended = new AbortController()
  const subject = await setUp(t, given, { timeout: '5s', ...options }, { signal: ended.signal, intervalMs })
  const iterator = subject.watch()
  t.after(async () => {
    ended.abort()
    await iterator.return?.()
  })
  return {
    ...subject,
    ended,
    iterator,
    next: async (): Promise<Observation> => {
      const { done, value } = await soon('an observation', iterator.next())
      return done === true ? assert.fail('expected the watch to go on, got its end') : value
    },
  }
}

/** Resolves when all earlier queries have arrived. The server receives them in the order in which they were sent. */
async function settled({ url }: ConsulAgent): Promise<void> {
  for (let count = 0; count < 3; count++) await (await fetch(`${url}/nothing`)).text()
}

describe('a lookup in Consul', () => {
  it('lists every instance without waiting, and only those whose checks pass if wanted', async (t) => {
    const instances = [
      '10.0.0.1',
      { address: '10.0.0.2', status: 'critical' },
      { address: '10.0.0.3', status: 'warning' },
    ] as const
    const passing = await look(t, { datacenters: { dc1: [...instances] } }, { health: 'passing' })
    assert.deepEqual(passing.observation, {
      source: 'consul',
      at: 1_000,
      outcome: 'complete',
      members: [{ node: SELF, status: 'up' }],
    })
    assert.equal(passing.questions[0]?.url, '/v1/health/service/web')
    const all = await look(t, { datacenters: { dc1: [...instances] } }, { basename: 'db' })
    assert.deepEqual(nodesOf(all.observation), ['db@10.0.0.1', 'db@10.0.0.2', 'db@10.0.0.3'])
  })

  it('sends its token in a header and shows it nowhere', async (t) => {
    const { observation, questions } = await look(t, { acl: acl('deny') }, { token: TOKEN })
    assert.equal(questions[0]?.token, TOKEN)
    assert.ok(!questions[0]?.url.includes(TOKEN))
    assert.ok(!JSON.stringify(observation).includes(TOKEN))
    const without = await look(t, {})
    assert.equal(without.questions[0]?.token, undefined)
  })

  it('queries every datacenter; one that fails is reported, and the others are kept', async (t) => {
    const datacenters = { dc1: ['10.0.0.1'], dc2: ['10.2.0.1', '10.0.0.1'] }
    const both = await look(t, { datacenters }, { datacenters: ['dc1', 'dc2', 'dc1'] })
    assert.equal(both.observation.outcome, 'complete')
    assert.deepEqual(nodesOf(both.observation), [SELF, 'app@10.2.0.1'])
    assert.equal(both.questions.length, 2)
    const { observation } = await look(t, { datacenters }, { datacenters: ['dc1', 'dc2', 'dc3'] })
    assert.equal(observation.outcome, 'partial')
    assert.deepEqual(nodesOf(observation), [SELF, 'app@10.2.0.1'])
    assert.match(partialReasonOf(observation), /\?dc=dc3 .*500 No path to datacenter/)
  })

  it('says what to check when a token is refused', async (t) => {
    const { observation } = await look(t, { acl: acl('deny') }, { token: 'another' })
    const message = errorOf(observation).message
    assert.match(message, /403 ACL not found.*Check token.*service:read, node:read/)
  })
})

describe('a node with two registrations in Consul', () => {
  it('is up while one of them runs, in whichever datacenter', async (t) => {
    const leaving = { address: '10.0.0.1', isLeaving: true }
    const datacenters = { dc1: [leaving, '10.0.0.1', { ...leaving, address: '10.0.0.2' }], dc2: ['10.0.0.2'] }
    const all = await look(t, { datacenters }, { datacenters: ['dc1', 'dc2'] })
    const first = await look(t, { datacenters })
    const statuses = [all, first].map(({ observation }) => observation.members?.map(({ status }) => status))
    assert.deepEqual(statuses, [
      ['up', 'up'],
      ['up', 'leaving'],
    ])
  })
})

describe('a watch of Consul', () => {
  it('gives the list at once, then each change as it happens', async (t) => {
    const { consul, next } = await follow(t)
    assert.deepEqual(nodesOf(await next()), [SELF])
    const change = next()
    await consul.holds(1)
    assert.equal(consul.questions[1]?.url, '/v1/health/service/web?index=10&wait=4705ms')
    consul.change(['10.0.0.1', '10.0.0.2'])
    const observation = await change
    assert.equal(observation.outcome, 'complete')
    assert.deepEqual(nodesOf(observation), [SELF, 'app@10.0.0.2'])
    assert.equal((await consul.question(2)).query.get('index'), '11')
  })

  it('gives the list again after its wait, which shows that the watch works', async (t) => {
    const { consul, clock, next } = await follow(t)
    const first = await next()
    for (let count = 1; count <= 5; count++) {
      await consul.holds(1)
      await clock.advance(WAIT_MS)
      consul.release()
      const again = await next()
      assert.deepEqual({ ...again, at: 0 }, { ...first, at: 0 })
      assert.equal(again.at, first.at + count * WAIT_MS)
    }
  })

  it('never asks for a wait of 0, which means 5 minutes to Consul, nor for one that is too long for fetch', async (t) => {
    for (const [intervalMs, wait] of [
      [0.5, '100ms'],
      [86_400_000, '240000ms'],
    ] as const) {
      const { consul, next } = await follow(t, {}, { intervalMs })
      await next()
      await consul.holds(1)
      assert.equal(consul.questions[1]?.query.get('wait'), wait)
    }
  })

  it('reads frequent changes at most once per interval, after the first two', async (t) => {
    const { consul, clock, next } = await follow(t)
    await next()
    for (const last of [2, 3]) {
      await consul.holds(1)
      consul.change(['10.0.0.1', `10.0.0.${last}`])
      assert.deepEqual(nodesOf(await next()), [SELF, `app@10.0.0.${last}`])
    }
    consul.change(['10.0.0.4'])
    await clock.advance(INTERVAL_MS - 1)
    await settled(consul)
    assert.equal(consul.questions.length, 3)
    await clock.advance(1)
    assert.deepEqual(nodesOf(await next()), ['app@10.0.0.4'])
  })

  it('starts again if the index goes backwards', async (t) => {
    const { consul, next } = await follow(t)
    await next()
    await consul.holds(1)
    consul.change(['10.0.0.2'], { index: 4 })
    assert.deepEqual(nodesOf(await next()), ['app@10.0.0.2'])
    assert.equal((await consul.question(2)).query.has('index'), false)
    assert.deepEqual(nodesOf(await next()), ['app@10.0.0.2'])
    assert.equal((await consul.question(3)).query.get('index'), '4')
  })

  it('takes no list for complete from a server that has lost its leader', async (t) => {
    for (const headers of [{ 'X-Consul-KnownLeader': 'false' }, { 'X-Consul-LastContact': '60000' }]) {
      const { consul, next } = await follow(t)
      await next()
      await consul.holds(1)
      consul.change([], { headers })
      const { outcome, members, ...rest } = await next()
      assert.deepEqual([outcome, members], ['partial', []])
      assert.match(JSON.stringify(rest), /stale.*leader/)
      await consul.holds(1)
      // Consul 1.15 says this in each response to a query that has waited.
      const streamed = { 'X-Consul-Query-Backend': 'streaming', 'X-Consul-KnownLeader': 'false' }
      consul.change(['10.0.0.1'], { headers: { ...streamed, 'X-Consul-LastContact': '0' } })
      assert.equal((await next()).outcome, 'complete')
    }
  })

  it('waits from index 1 if it gets 0, which would not wait', async (t) => {
    const { consul, next } = await follow(t)
    consul.change(['10.0.0.1'], { index: 0, header: '0' })
    await next()
    await consul.holds(1)
    assert.equal(consul.questions[1]?.query.get('index'), '1')
  })

  it('queries once an interval if there is no index', async (t) => {
    const { consul, clock, next } = await follow(t)
    consul.change(['10.0.0.1'], { header: null })
    for (let count = 1; count <= 3; count++) {
      assert.deepEqual(nodesOf(await next()), [SELF])
      while (clock.sleeping() === 0) await settled(consul)
      await clock.advance(INTERVAL_MS - 1)
      await settled(consul)
      assert.equal(consul.questions.length, count)
      await clock.advance(1)
    }
    assert.ok(consul.questions.every(({ query }) => !query.has('index') && !query.has('wait')))
  })

  it('reports a failure with the same words each time, queries again at its interval, and recovers', async (t) => {
    const { consul, clock, next } = await follow(t)
    await next()
    await consul.holds(1)
    consul.change([], { refuses: { status: 500, body: 'No cluster leader' } })
    const messages: string[] = []
    for (let failures = 0; failures < 4; failures++) {
      const observation = await next()
      assert.equal(codeOf(observation), 'http_500')
      messages.push(errorOf(observation).message)
      const { length } = consul.questions
      while (clock.sleeping() === 0) await settled(consul)
      await clock.advance(INTERVAL_MS - 1)
      await settled(consul)
      assert.equal(consul.questions.length, length)
      await clock.advance(1)
      assert.equal((await consul.question(length)).query.has('index'), false)
    }
    assert.equal(new Set(messages).size, 1)
    await next()
    consul.change(['10.0.0.2'])
    await clock.advance(INTERVAL_MS)
    const recovered = await next()
    assert.equal(recovered.outcome, 'complete')
    assert.deepEqual(nodesOf(recovered), ['app@10.0.0.2'])
    await consul.holds(1)
  })

  it('waits as long as Consul asks, and up to one interval more', async (t) => {
    const { consul, clock, next } = await follow(t)
    const refuses = { status: 429, body: 'too many', headers: { 'Retry-After': '12' } }
    consul.change([], { refuses })
    assert.equal(codeOf(await next()), 'http_429')
    while (clock.sleeping() === 0) await settled(consul)
    await clock.advance(12_000 + INTERVAL_MS - 1)
    await settled(consul)
    assert.equal(consul.questions.length, 1)
    await clock.advance(1)
    await consul.question(1)
  })

  it('gives up a wait that does not end, and a connection that breaks', async (t) => {
    const { consul, clock, next } = await follow(t, {}, { timeout: '2s' })
    await next()
    await consul.holds(1)
    const hung = next()
    await clock.advance(INTERVAL_MS + 2_000 - 1)
    await settled(consul)
    assert.equal(consul.held(), 1)
    await clock.advance(1)
    const observation = await hung
    assert.equal(codeOf(observation), 'timeout')
    assert.match(errorOf(observation).message, / 7000 ms .*\/web\.$/)
    consul.disconnect()
    while (clock.sleeping() === 0) await settled(consul)
    await clock.advance(INTERVAL_MS)
    assert.equal(codeOf(await next()), 'complete')
    await consul.holds(1)
    consul.disconnect()
    assert.equal(codeOf(await next()), 'unreachable')
  })

  it('waits in each datacenter; one that fails makes the response partial until it is back', async (t) => {
    const datacenters = { dc1: ['10.0.0.1'], dc2: ['10.2.0.1'] }
    const { consul, clock, next } = await follow(t, { datacenters }, { datacenters: ['dc1', 'dc2'] })
    const first = await next()
    assert.equal(first.outcome, 'complete')
    assert.deepEqual(nodesOf(first), [SELF, 'app@10.2.0.1'])
    await consul.holds(2)
    consul.change(['10.2.0.1', '10.2.0.2'], { datacenter: 'dc2' })
    const more = await next()
    assert.deepEqual(nodesOf(more), [SELF, 'app@10.2.0.1', 'app@10.2.0.2'])
    // The clock has not moved, but the observation must still count as newer.
    assert.equal(more.at, first.at + 1)
    await consul.holds(2)
    consul.change([], { datacenter: 'dc2', refuses: { status: 500, body: 'No path to datacenter' } })
    const partial = await next()
    assert.equal(partial.outcome, 'partial')
    assert.deepEqual(nodesOf(partial), [SELF])
    assert.match(partialReasonOf(partial), /dc=dc2.*No path to datacenter/)
    consul.change(['10.0.0.1', '10.0.0.3'])
    const still = await next()
    assert.equal(still.outcome, 'partial')
    assert.deepEqual(nodesOf(still), [SELF, 'app@10.0.0.3'])
    consul.change(['10.2.0.9'], { datacenter: 'dc2' })
    await consul.holds(1)
    await clock.advance(INTERVAL_MS)
    const whole = await next()
    assert.equal(whole.outcome, 'complete')
    assert.deepEqual(nodesOf(whole), [SELF, 'app@10.0.0.3', 'app@10.2.0.9'])
  })

  it('gives nothing before each datacenter has responded', async (t) => {
    const { url, asked } = await serveLoopback(t, () => undefined)
    const clock = createManualClock()
    const ended = new AbortController()
    const context = contextOf('consul', { self: SELF, signal: ended.signal, now: clock.now })
    const responses: typeof fetch = async (target, init) =>
      JSON.stringify(target).includes('dc=dc1')
        ? Response.json([], { headers: { 'X-Consul-Index': '1' } })
        : await fetch(target, init)
    const options = parseOptions('consul', { url, service: 'web', datacenters: ['dc1', 'dc2'], timeout: '5s' })
    const stream = createConsulSource(clock).watch?.(options as never, { ...context, fetch: responses })
    const iterator = stream?.[Symbol.asyncIterator]()
    const first = iterator?.next()
    await asked
    await clock.advance(5_000)
    const { value } = (await first) ?? {}
    assert.equal((value as Observation).outcome, 'partial')
    ended.abort()
    await iterator?.return?.()
  })

  it('ends with its signal during a wait, and leaves no timer', async (t) => {
    const { consul, clock, ended, next, iterator } = await follow(t)
    await next()
    await consul.holds(1)
    const last = iterator.next()
    ended.abort()
    assert.deepEqual(await last, { done: true, value: undefined })
    assert.equal(clock.sleeping(), 0)
  })

  it('is queried once an interval, and never waits, with watch: false', async (t) => {
    const consul = await startConsulAgent(t)
    const waits: number[] = []
    const clock: Clock = {
      now: () => 1_000,
      random: () => 0.5,
      async sleep(ms, signal) {
        if (ms > INTERVAL_MS) return await createManualClock().sleep(ms, signal)
        waits.push(ms)
      },
    }
    const options = parseOptions('consul', { url: consul.url, service: 'web', watch: false })
    const config = { id: 'consul', kind: 'consul', options }
    const given = { topology: 'web', intervalMs: INTERVAL_MS, self: SELF, log: createFakeLog(), clock }
    const opened = await openSource(config, given)
    for await (const { outcome } of opened.watch(new AbortController().signal)) {
      assert.equal(outcome, 'complete')
      if (consul.questions.length === 3) break
    }
    assert.deepEqual(waits, [4_500, 4_500])
    assert.deepEqual(
      consul.questions.map(({ url }) => url),
      Array.from({ length: 3 }, () => '/v1/health/service/web'),
    )
  })
})

describe('a node that registers itself in Consul', () => {
  const [DAY_MS, ID] = [86_400_000, 'web:app@10.0.0.1']
  const REGISTER = ['/service/register', `/check/pass/${encodeURIComponent(ID)}`]
  const MAINTENANCE = `/service/maintenance/${encodeURIComponent(ID)}`
  const LEAVE = [`${MAINTENANCE}?enable=true&reason=leaving`, `/service/deregister/${encodeURIComponent(ID)}`]
  const paths = ({ changes }: ConsulAgent) => changes.map(({ path }) => path)

  it('is registered before the first response, then every third of a minute, and again after a failure', async (t) => {
    let status = 200
    const options = { register: true, tags: ['prod'], token: TOKEN }
    const { consul, clock, next } = await follow(t, { changeStatus: () => status }, { ...options, intervalMs: DAY_MS })
    await next()
    // The start before this one may have been killed while it left.
    assert.deepEqual(paths(consul), [REGISTER[0], `${MAINTENANCE}?enable=false&reason=leaving`, REGISTER[1]])
    const [first] = consul.changes
    assert.equal(first?.token, TOKEN)
    const { Meta, Check, ...body } = JSON.parse(first.body) as Record<string, Record<string, string>>
    assert.deepEqual(body, { ID, Name: 'web', Tags: ['prod'], Address: '10.0.0.1' })
    assert.equal(Meta?.rollcall_node, SELF)
    assert.match(Meta?.rollcall_id ?? '', /^[\da-f-]{36}$/)
    assert.deepEqual([Check?.TTL, Check?.Status], ['60000ms', 'passing'])

    while (clock.sleeping() < 1) await settled(consul)
    await clock.advance(19_999)
    await settled(consul)
    assert.equal(consul.changes.length, 3)
    status = 500
    await clock.advance(16_001)
    await consul.changed(4)
    status = 200
    while (clock.sleeping() < 1) await settled(consul)
    await clock.advance(10_000)
    await consul.changed(6)
    assert.deepEqual(paths(consul).slice(4), REGISTER)
    assert.equal(consul.changes[4]?.body, first.body)
  })

  it('is not registered by default, nor by a lookup that only listens', async (t) => {
    for (const { consul, look } of [await setUp(t, {}), await setUp(t, {}, { register: true }, { listenOnly: true })]) {
      assert.equal((await look()).outcome, 'complete')
      assert.deepEqual(consul.changes, [])
    }
  })

  it('is told by a lookup that only listens that its token may not register it', async (t) => {
    const requests: unknown[] = []
    const { url } = await serveLoopback(t, (request, response) => {
      requests.push([request.method, request.url, request.headers['x-consul-token']])
      response.end(request.method === 'PUT' ? 'Permission denied' : '[]')
    })
    const { look } = await setUp(t, {}, { url, register: true, token: TOKEN }, { listenOnly: true })
    assert.equal(codeOf(await look()), 'http_403')
    assert.deepEqual(requests.at(-1), ['PUT', '/v1/txn', TOKEN])
  })

  it('is seen leaving for a second when it leaves, and is then deregistered and not registered again', async (t) => {
    const { consul, clock, look, leave } = await setUp(t, {}, { register: true })
    const leaving = leave()
    await consul.changed(1)
    while (clock.sleeping() === 0) await settled(consul)
    assert.equal(consul.changes.length, 1)
    await clock.advance(1_000)
    await leaving
    await look()
    assert.deepEqual(paths(consul), LEAVE)
  })

  it('is seen leaving also if the call reaches a Consul agent behind a load balancer that does not know it', async (t) => {
    let isOther = false
    const changeStatus = (path: string) => {
      if (path === REGISTER[0]) isOther = false
      return isOther ? 404 : 200
    }
    const { consul, clock, next, leave } = await follow(t, { changeStatus }, { register: true })
    await next()
    const before = consul.changes.length
    isOther = true
    const leaving = leave()
    await consul.changed(before + 3)
    while (clock.sleeping() < 2) await settled(consul)
    await clock.advance(1_000)
    await leaving
    assert.deepEqual(paths(consul).slice(before), [LEAVE[0], REGISTER[0], ...LEAVE])
  })

  it('leaves without an error if Consul does not know it', async (t) => {
    const { consul, leave } = await setUp(t, { changeStatus: () => 404 }, { register: true })
    await leave()
    assert.equal(consul.changes.length, 1)
  })

  it('still finds the others if it may not be registered, and the log says why', async (t) => {
    const { look, log } = await setUp(t, { changeStatus: () => 403 }, { register: true })
    assert.deepEqual(nodesOf(await look()), [SELF])
    assert.match(JSON.stringify(log.lines), /registration_failed .*403.*service:write/)
  })
})
