import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runRound } from '../../../agent/once.ts'
import { createFunctionSource } from '../../../agent/plugins/function/source.ts'
import { createClient } from '../../../clients/typescript/client.ts'
import { parseConfig } from '../../../core/config/config.ts'
import { FAILING } from '../../../core/model/member.ts'
import { openMemoryStore } from '../../../functions/stores/memory.ts'
import { createFakeMesh } from '../../support/fakes.ts'
import { serviceAt } from '../../support/listed-services.ts'
import { createMemoryLog, createScripted, topologiesOf } from '../../support/scripted.ts'
import { MEMBERS, refusal, setUp } from '../registry/registry-app.ts'

const [A, B] = [serviceAt('10.0.0.1', 80), serviceAt('10.0.0.2', 80)]
const CLOUDMAP = { cloudmap: { namespace: 'prod', service: 'orders', port: 'listed' } }
const WITH_REGISTRY = [CLOUDMAP, { registry: {} }]
const URL = 'http://function.test'

/** A function whose `cloudmap` source lists these members. */
function openFunction(listed, { sources = WITH_REGISTRY, hosts, ...options } = {}) {
  const cloudmap = createScripted(async ({ source, now }) => ({
    source,
    at: now(),
    outcome: 'complete',
    members: listed,
  }))
  const topologies = topologiesOf({ web: { sources, hosts } })
  const parts = setUp({ topologies, loaders: { cloudmap: async () => cloudmap.source }, ...options })
  const client = createClient({ url: URL, topology: 'web', fetch: parts.app.request, retries: 0 })
  const register = (node, { address }, more = {}) =>
    parts.put(node, { id: '1', address, connectionless: true, ...more })
  const names = async () => (await parts.members()).map(({ node }) => node)
  return { ...parts, client, register, names }
}

describe('a registration', () => {
  it('replaces the listed service with its address at once, and no other', async () => {
    const neighbour = serviceAt('10.0.0.1', 81)
    const { app, register, names } = openFunction([A, B, neighbour])
    assert.equal((await names()).length, 3)
    await register('shop@10.0.0.1', A)
    assert.deepEqual(await names(), [B.node, neighbour.node, 'shop@10.0.0.1'])
    assert.deepEqual(await refusal(app.request(`${MEMBERS}/${A.node}`)), [404, 'not_listed'])
  })

  it('replaces it whatever the spelling of the host', async () => {
    const { register, names } = openFunction([serviceAt('fd00::1', 80), serviceAt('orders.test', 80)])
    await register('a@h', { address: { host: 'FD00:0::1', port: 80 } })
    await register('b@h', { address: { host: 'Orders.Test', port: 80 } })
    assert.deepEqual(await names(), ['a@h', 'b@h'])
  })

  it('wins over a listed service of the same name, whether that is up or unhealthy', async () => {
    for (const listed of [A, { ...A, ...FAILING }]) {
      for (const { address } of [A, B]) {
        const { register, members } = openFunction([listed])
        await members()
        await register(A.node, { address })
        assert.deepEqual(await members(), [{ ...A, address, id: '1' }])
      }
    }
  })

  it('has the replaced service among the changes since a revision', async () => {
    const { put, client } = openFunction([A, B])
    const prefer = { Prefer: 'return=representation' }
    await put('gateway@h', { id: '1', gateway: true }, prefer)
    const { revision } = await client.members()
    const response = await put(`shop@10.0.0.1?since=${revision}`, { id: '1', address: A.address }, prefer)
    const { gone, members } = await response.json()
    assert.deepEqual([gone, members.map(({ node }) => node)], [[A.node], ['shop@10.0.0.1']])
  })

  it('hides the listed service while it drains and after it has left, until its notice expires', async () => {
    const { register, client, clock, members, names } = openFunction([A])
    const statuses = async () => (await members()).map(({ node, status }) => `${node} ${status}`)
    await register('shop@10.0.0.1', A)
    await register('shop@10.0.0.1', A, { status: 'leaving', draining: true })
    assert.deepEqual(await statuses(), ['shop@10.0.0.1 leaving'])
    await client.leave({ node: 'shop@10.0.0.1', id: '1' })
    assert.deepEqual(await statuses(), ['shop@10.0.0.1 leaving'])
    clock.pass(600_000)
    assert.deepEqual(await names(), [A.node])
  })

  it('does not replace a member of a source without port', async () => {
    const sources = [{ cloudmap: { namespace: 'prod', service: 'orders', basename: 'app' } }, { registry: {} }]
    const { register, names } = openFunction([A], { sources })
    await register('shop@10.0.0.1', A)
    assert.deepEqual(await names(), [A.node, 'shop@10.0.0.1'])
  })
})

describe('a drain', () => {
  it('is not confirmed by the listing of the service itself, while the registry cannot be read', async () => {
    let isReadable = true
    async function memory(options) {
      const store = await openMemoryStore(options)
      return { ...store, read: (signal) => (isReadable ? store.read(signal) : Promise.reject(new Error('down'))) }
    }
    const { register, clock, members } = openFunction([A], { stores: { memory } })
    await register(A.node, A)
    isReadable = false
    clock.pass(24 * 3_600_000)
    assert.deepEqual(await members(), [A])
    const response = await register(A.node, A, { status: 'leaving', draining: true })
    assert.equal((await response.json()).drained, false)
  })
})

describe('a topology with listed services', () => {
  it('gives a client the failing ones, and their meta', async () => {
    const listed = [{ ...A, ...FAILING, meta: { zone: 'a' } }, B]
    assert.deepEqual((await openFunction(listed).client.members()).members, listed)
  })

  it('is connected without a registry, and does not call them registered', async () => {
    const { status, message, members } = await openFunction([A, B], { sources: [CLOUDMAP] }).client.health()
    assert.equal(status, 'connected')
    assert.match(message, /^All 2 members are listed/)
    assert.deepEqual(members[0], { node: A.node, status: 'connected', address: A.address })
  })

  it('is connected if only some of them register', async () => {
    const { register, clock, client } = openFunction([A, B])
    for (let round = 0; round < 6; round++) {
      await register('shop@10.0.0.1', A)
      clock.pass(9_000)
    }
    const { status, members } = await client.health()
    assert.deepEqual([status, members.length], ['connected', 2])
  })

  it('allows a public address by default, also beside a registry', async () => {
    for (const sources of [[CLOUDMAP], WITH_REGISTRY]) {
      const { members, hosts } = await openFunction([serviceAt('203.0.113.9', 80)], { sources }).client.members()
      assert.deepEqual([members.length, hosts], [1, undefined])
    }
  })

  it('tells its clients and its health of one that is outside hosts', async () => {
    const { client } = openFunction([A, B], { sources: [CLOUDMAP], hosts: ['10.0.0.1'] })
    assert.deepEqual((await client.members()).hosts, ['10.0.0.1'])
    assert.match((await client.health()).message, /service-80@10\.0\.0\.2 is outside/)
  })

  it('has no plan for a node', async () => {
    const planning = openFunction([A]).client.plan({ self: 'app@10.0.0.9', connected: [] })
    await assert.rejects(planning, { code: 'lists_services', message: /cannot dial/ })
  })

  it("fails an agent's function source, but not rollcall look", async () => {
    const { app } = openFunction([A], { sources: [CLOUDMAP] })
    const context = { source: 'function', log: createMemoryLog(), now: Date.now, fetch: app.request }
    const options = { url: URL, topology: 'web', timeout: 60_000 }
    const look = (more) => createFunctionSource().look(options, { ...context, signal: AbortSignal.any([]), ...more })
    const { outcome, error, members } = await look({ self: 'app@10.0.0.9' })
    assert.deepEqual([outcome, error.code, members], ['failed', 'lists_services', undefined])
    assert.deepEqual((await look({ listenOnly: true })).members, [A])
  })

  it('is refused by an agent, which says what to do', async () => {
    const config = parseConfig({ topologies: { web: { sources: [{ dns: { query: 'a.test', port: 80 } }] } } })
    const loadSource = () => assert.fail('expected no source to be loaded')
    const round = runRound(config, { log: createMemoryLog(), distribution: createFakeMesh('app@10.0.0.9'), loadSource })
    await assert.rejects(round, { code: 'config', message: /topologies\.web: source dns has port.*rollcall serve/ })
  })
})

it('a source with neither basename nor port is refused, and the error names both', () => {
  const sources = [{ cloudmap: { namespace: 'prod', service: 'orders' } }]
  assert.throws(() => openFunction([], { sources }), { code: 'config', message: /basename is required.*set port/ })
})
