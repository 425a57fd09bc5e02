import assert from 'node:assert/strict'
import { after, before, suite, test, type TestContext } from 'node:test'
import { createAgent } from '../../../agent/agent.ts'
import { parseConfig } from '../../../core/config/config.ts'
import { type Clock, systemClock } from '../../../runtime/clock.ts'
import { createConsulSource } from '../../../agent/plugins/consul/source.ts'
import type { Observation } from '../../../core/model/member.ts'
import { instanceId, registrationBody } from '../../../core/sources/consul-registration.ts'
import { hostOf } from '../../../core/model/node-name.ts'
import { openSource } from '../../../agent/plugins/open.ts'
import { observe, type Source } from '../../../sources/source.ts'
import { createFakeLog } from '../../support/fakes.ts'
import { parseOptions } from '../../contract/source-contract.ts'
import { certificateFiles, withoutTls } from '../../support/tls-servers.ts'
import { type Consul, startConsul } from './consul.ts'
import { freePort } from '../../support/free-ports.ts'
import { missingPrograms } from '../../support/programs.ts'
import { until } from '../../support/until.ts'

const SELF = 'app@10.0.0.1'
const TOKEN = '11111111-1111-1111-1111-111111111111'

/** A source whose node stays `leaving` until `release` or the end of the test, even past the agent's deadline for the leave notice. */
function holdLeaving(t: TestContext): { source: Source<unknown>; release: () => void } {
  const { promise: released, resolve: release } = Promise.withResolvers<void>()
  t.after(() => release())
  // Only the wait between maintenance mode and deregistration gets this signal.
  const { signal: leaving } = new AbortController()
  const sleep: Clock['sleep'] = (ms, signal) => (signal === leaving ? released : systemClock.sleep(ms, signal))
  const source: Source<unknown> = createConsulSource({ ...systemClock, sleep })
  const leave: typeof source.leave = async (options, context) =>
    await source.leave?.(options, { ...context, signal: leaving })
  return { source: { ...source, leave }, release }
}

suite('The consul source beside a real Consul', { skip: missingPrograms('consul'), timeout: 600_000 }, () => {
  let open: Consul
  let closed: Consul

  before(async () => {
    open = await startConsul({ datacenter: 'dc1' })
    closed = await startConsul({ datacenter: 'dc2', join: open.wan, token: TOKEN })
    await register(open, 'web', '10.0.0.1')
    await register(closed, 'web', '10.2.0.1')
  })
  after(async () => {
    await open.kill()
    await closed.kill()
  })

  const register = (consul: Consul, service: string, address: string, rest: object = {}) =>
    consul.call('PUT', '/v1/agent/service/register', {
      ID: `${service}-${address}`,
      Name: service,
      Address: address,
      Port: 4_000,
      ...rest,
    })
  const deregister = (consul: Consul, id: string) => consul.call('PUT', `/v1/agent/service/deregister/${id}`)

  function contextOf(signal: AbortSignal, intervalMs: number) {
    return { source: 'consul', self: SELF, signal, now: systemClock.now, intervalMs, log: createFakeLog(), fetch }
  }

  async function look(consul: Consul, options: Record<string, unknown> = {}, rest: object = {}): Promise<Observation> {
    const config = {
      id: 'consul',
      kind: 'consul',
      options: parseOptions('consul', { url: consul.url, service: 'web', ...options }),
    }
    const context = { topology: 'web', intervalMs: 5_000, self: SELF, log: createFakeLog(), ...rest }
    return await (await openSource(config, context)).look(new AbortController().signal)
  }

  /** Reads a watch until an observation matches. */
  function follow(
    t: TestContext,
    url: string,
    { intervalMs = 5_000, ...options }: Record<string, unknown> & { intervalMs?: number },
  ) {
    const ended = new AbortController()
    const parsed = parseOptions('consul', { url, ...options })
    const source = createConsulSource()
    const iterator = source.watch?.(parsed as never, contextOf(ended.signal, intervalMs))[Symbol.asyncIterator]()
    t.after(async () => {
      ended.abort()
      await iterator?.return?.()
    })
    return async (isWanted: (observation: Observation) => boolean = () => true): Promise<Observation> => {
      for (;;) {
        const { done, value } = (await iterator?.next()) ?? {}
        if (done !== false || value === undefined) return assert.fail('expected the watch to go on')
        if (isWanted(value)) return value
      }
    }
  }

  const nodesOf = ({ members = [] }: Observation) => members.map(({ node }) => node)
  const codeOf = (observation: Observation) =>
    observation.outcome === 'failed' ? observation.error.code : observation.outcome

  test('lists the registered instances, by service or node address, and none of an unknown service', async () => {
    await register(open, 'plain', '', { ID: 'plain-1' })
    await register(open, 'plain', 'fd00:0::2')
    assert.deepEqual(nodesOf(await look(open, { service: 'plain' })), ['app@127.0.0.1', 'app@fd00::2'])
    const none = await look(open, { service: 'nobody' })
    assert.deepEqual([none.outcome, none.members], ['complete', []])
  })

  test('lists instances whose checks do not pass, unless only passing ones are wanted', async () => {
    await register(open, 'checked', '10.0.0.1')
    await register(open, 'checked', '10.0.0.2', { Check: { TTL: '1h', Status: 'critical' } })
    assert.deepEqual(nodesOf(await look(open, { service: 'checked' })), [SELF, 'app@10.0.0.2'])
    assert.deepEqual(nodesOf(await look(open, { service: 'checked', health: 'passing' })), [SELF])
  })

  test('lists ten instances whether none, one, nine or ten of them are unhealthy', async () => {
    const all = Array.from({ length: 10 }, (_, index) => `10.0.1.${index + 10}`)
    for (const unhealthy of [0, 1, 9, 10]) {
      for (const [index, address] of all.entries()) {
        await register(open, 'unhealthy', address, {
          Check: { TTL: '1h', Status: index < unhealthy ? 'critical' : 'passing' },
        })
      }
      const seen = await look(open, { service: 'unhealthy' })
      assert.deepEqual([seen.outcome, nodesOf(seen)], ['complete', all.map((address) => `app@${address}`)])
    }
  })

  test('lists an instance in maintenance mode as leaving, and takes tags and filters as Consul does', async () => {
    const meta = (rack: string) => ({ Meta: { rack }, Tags: rack === 'a' ? ['prod', 'blue'] : ['prod'] })
    for (const [address, rack] of [
      ['10.0.2.1', 'a'],
      ['10.0.2.2', 'b'],
    ] as const)
      await register(open, 'tagged', address, meta(rack))
    const find = async (options: object) => nodesOf(await look(open, { service: 'tagged', ...options }))
    assert.deepEqual(await find({ tags: ['prod'] }), ['app@10.0.2.1', 'app@10.0.2.2'])
    assert.deepEqual(await find({ tags: ['prod', 'blue'] }), ['app@10.0.2.1'])
    assert.deepEqual(await find({ filter: 'Service.Meta.rack == "b"' }), ['app@10.0.2.2'])
    const wrong = await look(open, { service: 'tagged', filter: 'rack is b' })
    assert.match(wrong.outcome === 'failed' ? wrong.error.message : '', / [45]00 .* boolean expression .*Check filter/)
    await open.call('PUT', '/v1/agent/service/maintenance/tagged-10.0.2.1?enable=true')
    for (const health of ['any', 'passing']) {
      const { members } = await look(open, { service: 'tagged', health })
      assert.deepEqual(
        members?.map(({ status }) => status),
        ['leaving', 'up'],
      )
    }
  })

  /** Starts an agent that is a node itself, and finds the others in this service. */
  async function startAgent(
    t: TestContext,
    node: string,
    { port, source, ...consul }: Record<string, unknown> & { port: number; source?: Source<unknown> },
  ) {
    const listen = `127.0.0.1:${await freePort()}`
    const raw = {
      node,
      distribution: { beam: { mode: 'member', cookie: 'consul', epmd: { port } } },
      topologies: {
        web: {
          interval: '100ms',
          sources: [{ consul: { url: open.url, ...consul } }],
          policy: { disconnect: 'absent', minPeers: 1, grace: '500ms', confirm: '1s' },
        },
      },
      agent: { listen },
    }
    const seams = { log: createFakeLog(), ...(source && { loadSource: async () => source }) }
    const agent = createAgent(parseConfig(raw, { file: 'test', env: {} }), seams)
    t.after(() => agent.stop())
    await agent.start()
    const links = async () =>
      ((await (await fetch(`http://${listen}/v1/plan`)).json()) as { links: string[] }).links.join()
    return { agent, listen, links }
  }

  test('lets two nodes form their cluster whose check is their own readiness, and keeps it while both are unhealthy', async (t) => {
    const [port, service] = [await freePort(), 'ready']
    const nodes = ['a@127.0.0.51', 'b@127.0.0.52']
    const agents = await Promise.all(nodes.map((node) => startAgent(t, node, { port, service })))
    // The instances have the names that register: true gives them, because two nodes of one machine cannot both be called app.
    const named = (node: string) => ({ Port: 0, Meta: { rollcall_node: node } })
    for (const [index, node] of nodes.entries()) {
      const Check = { HTTP: `http://${agents[index]?.listen}/readyz`, Interval: '1s' }
      await register(open, service, hostOf(node), { Check, ...named(node) })
    }
    const states = async () => {
      const checks = JSON.parse(await open.call('GET', `/v1/health/checks/${service}`)) as { Status: string }[]
      return checks.map(({ Status }) => Status).join()
    }
    await until('both to be ready', async () => (await states()) === 'passing,passing')

    for (const node of nodes) {
      const path = `/v1/agent/check/deregister/service:${service}-${hostOf(node)}`
      await open.call('PUT', path)
      await register(open, service, hostOf(node), { Check: { TTL: '1h', Status: 'critical' }, ...named(node) })
    }
    await until('both to be unhealthy', async () => (await states()) === 'critical,critical')
    const unhealthyAt = Date.now()
    // Three times as long as an absent node is kept in so small a cluster.
    const askedAt = () => agents[0]?.agent.plan()?.topologies['web']?.sources['consul']?.at ?? 0
    await until('more responses', () => askedAt() > unhealthyAt + 3_000)
    const links = await Promise.all(agents.map((each) => each.links()))
    assert.deepEqual(links, nodes.toReversed())
  })

  test('registers its node, which others see at once, see leaving, and see no more', async (t) => {
    const [port, service] = [await freePort(), 'own']
    const options = { port, service, register: true, tags: ['prod'] }
    const next = follow(t, open.url, { service, tags: ['prod'], intervalMs: 200 })
    await next()
    const one = await startAgent(t, 'a@127.0.0.53', options)
    assert.deepEqual(nodesOf(await next(({ members = [] }) => members.length === 1)), ['a@127.0.0.53'])
    const { source, release } = holdLeaving(t)
    const two = await startAgent(t, 'b@127.0.0.54', { ...options, source })
    const links = () => Promise.all([one.links(), two.links()])
    await until('both to be connected', async () => String(await links()) === 'b@127.0.0.54,a@127.0.0.53')
    const statuses = ({ members = [] }: Observation) => members.map(({ node, status }) => `${node} ${status}`).join()
    const left = two.agent.leave()
    const leaving = await next((observation) => statuses(observation).includes('leaving'))
    assert.equal(statuses(leaving), 'a@127.0.0.53 up,b@127.0.0.54 leaving')
    release()
    await left
    assert.equal(statuses(await next(({ members = [] }) => members.length === 1)), 'a@127.0.0.53 up')
  })

  test('lists a node as up whose last start was killed while it left, and one whose old registration is in maintenance mode', async (t) => {
    const [port, service, node] = [await freePort(), 'again', 'a@127.0.0.55']
    const leaves = (id: string) => open.call('PUT', `/v1/agent/service/maintenance/${id}?enable=true&reason=leaving`)
    await open.call('PUT', '/v1/agent/service/register', registrationBody({ service, tags: [], node, id: 'old' }))
    await leaves(instanceId({ service, node }))
    const members = async () => (await look(open, { service })).members?.map((each) => `${each.node} ${each.status}`)
    assert.deepEqual(await members(), [`${node} leaving`])
    await startAgent(t, node, { port, service, register: true })
    await until('it to be up', async () => String(await members()) === `${node} up`)

    for (const ID of ['release-7', 'release-8']) await register(open, service, '10.0.4.1', { ID })
    await leaves('release-7')
    assert.deepEqual(await members(), [`${node} up`, 'app@10.0.4.1 up'])
  })

  test('renews the registration of a node without waking those who wait for changes', async (t) => {
    const context = contextOf(new AbortController().signal, 5_000)
    const source = createConsulSource()
    const options = parseOptions('consul', { url: open.url, service: 'quiet', register: true })
    await observe(source, options, context)
    const index = async () => (await fetch(`${open.url}/v1/health/service/quiet`)).headers.get('x-consul-index')
    const before = await index()
    for (let count = 0; count < 3; count++) await observe(source, options, context)
    assert.equal(await index(), before)
    // Consul's servers learn of a change with a delay, so a change by another program comes after all of these.
    const next = follow(t, open.url, { service: 'quiet', intervalMs: 240_000 })
    await next()
    await register(open, 'quiet', '10.0.3.9')
    assert.equal((await next()).members?.length, 2)
  })

  test('gets a change at once, however long its interval', async (t) => {
    const next = follow(t, open.url, { service: 'pushed', intervalMs: 240_000 })
    await next()
    await register(open, 'pushed', '10.0.0.7')
    assert.deepEqual(nodesOf(await next(({ members = [] }) => members.length === 1)), ['app@10.0.0.7'])
    await deregister(open, 'pushed-10.0.0.7')
    const gone = await next(({ members = [] }) => members.length === 0)
    assert.equal(gone.outcome, 'complete')
  })

  test('gives the same list again within each interval', async (t) => {
    const next = follow(t, open.url, { service: 'web', intervalMs: 500 })
    let last = await next()
    for (let count = 0; count < 4; count++) {
      const again = await next()
      assert.deepEqual(nodesOf(again), [SELF])
      assert.ok(again.at > last.at)
      last = again
    }
  })

  test('distinguishes an unknown token, one without permissions, and none, from an empty service', async () => {
    assert.equal(codeOf(await look(closed, { token: '22222222-2222-2222-2222-222222222222' })), 'http_403')
    assert.equal(codeOf(await look(closed)), 'acl_filtered')
    const policy = { Name: 'other', Rules: 'service "other" { policy = "read" }' }
    await closed.call('PUT', '/v1/acl/policy', policy)
    const created = JSON.parse(await closed.call('PUT', '/v1/acl/token', { Policies: [{ Name: 'other' }] })) as {
      SecretID: string
    }
    assert.equal(codeOf(await look(closed, { token: created.SecretID })), 'acl_filtered')
    assert.deepEqual(nodesOf(await look(closed, { token: TOKEN })), ['app@10.2.0.1'])
  })

  test('tells rollcall look that the token may not register, and registers nothing', async () => {
    const before = await closed.call('GET', '/v1/agent/services')
    const policy = { Name: 'reader', Rules: 'service_prefix "" { policy = "read" } node_prefix "" { policy = "read" }' }
    await closed.call('PUT', '/v1/acl/policy', policy)
    const created = await closed.call('PUT', '/v1/acl/token', { Policies: [{ Name: policy.Name }] })
    const { SecretID: token } = JSON.parse(created) as { SecretID: string }
    const asPerson = { listenMs: 1 }
    assert.equal(codeOf(await look(closed, { token }, asPerson)), 'complete')
    const refused = await look(closed, { token, register: true }, asPerson)
    assert.deepEqual([codeOf(refused), nodesOf(refused)], ['http_403', ['app@10.2.0.1']])
    assert.equal(codeOf(await look(closed, { token: TOKEN, register: true }, asPerson)), 'complete')
    assert.equal(codeOf(await look(open, { register: true }, asPerson)), 'complete')
    assert.equal(await closed.call('GET', '/v1/agent/services'), before)
  })

  test('is read behind a private CA with caFile, and its certificate is explained without it', {
    skip: withoutTls,
  }, async (t) => {
    const { ca, key, certificates } = certificateFiles()
    const secured = await startConsul({ datacenter: 'dc4', tls: { cert: certificates.good, key } })
    t.after(() => secured.kill())
    await register(secured, 'web', '10.4.0.1')
    const { secureUrl: url } = secured
    assert.deepEqual(nodesOf(await look(secured, { url, caFile: ca })), ['app@10.4.0.1'])
    const refused = await look(secured, { url })
    assert.match(refused.outcome === 'failed' ? refused.error.message : '', /not trusted.*Set caFile/)
  })

  test('queries several datacenters through one agent, and is partial if one of them fails', async () => {
    const both = { datacenters: ['dc1', 'dc2'], token: TOKEN }
    await until('dc2 to be joined', async () => (await look(open, both)).outcome === 'complete')
    assert.deepEqual(nodesOf(await look(open, both)), [SELF, 'app@10.2.0.1'])
    const observation = await look(open, { ...both, datacenters: ['dc1', 'dc7'] })
    assert.equal(observation.outcome, 'partial')
    assert.deepEqual(nodesOf(observation), [SELF])
    assert.match(observation.outcome === 'partial' ? observation.reason : '', /dc=dc7.*500 No path to datacenter/)
    assert.equal(codeOf(await look(open, { datacenters: ['dc7'] })), 'http_500')
  })

  test('fails if the agent dies during a wait, and lists again with a new one, whose index is lower', async (t) => {
    const port = await freePort()
    const first = await startConsul({ datacenter: 'dc3', port })
    t.after(() => first.kill())
    for (let count = 1; count <= 20; count++) await register(first, 'web', `10.3.0.${count}`)
    const next = follow(t, first.url, { service: 'web', intervalMs: 1_000 })
    assert.equal((await next(({ members = [] }) => members.length === 20)).outcome, 'complete')
    await first.kill()
    const failed = await next(({ outcome }) => outcome === 'failed')
    assert.equal(codeOf(failed), 'unreachable')
    const second = await startConsul({ datacenter: 'dc3', port })
    t.after(() => second.kill())
    await register(second, 'web', '10.3.0.1')
    const back = await next(({ members = [] }) => members.length === 1)
    assert.deepEqual([back.outcome, nodesOf(back)], ['complete', ['app@10.3.0.1']])
  })
})
