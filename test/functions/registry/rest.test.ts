import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { RollcallError } from '../../../core/common/error.ts'
import { buildApp } from '../../../functions/api/app.ts'
import { openMemoryStore } from '../../../functions/stores/memory.ts'
import {
  complete,
  createClock,
  createMemoryLog,
  createScripted,
  failing,
  topologiesOf,
} from '../../support/scripted.ts'
import { MEMBERS } from './registry-app.ts'

const [A, B, C] = ['a@h', 'b@h', 'c@h']
const REGISTRY = { registry: { store: 'dynamodb', table: 'leases' } }
const WITH_SECOND = { sources: [REGISTRY, { static: { nodes: [] } }] }
const DOWN = failing(new RollcallError('unreachable', 'The source is down.'))

/** Instances of a function that share a store, and the node A. Responses are maps of their lines by first word. */
function setUp() {
  const clock = createClock()
  const second = createScripted(complete())
  const store = { reads: 0, beforeRead: async () => {} }
  let opened
  let state

  async function openShared(given) {
    const shared = await (opened ??= openMemoryStore(given))
    async function read(signal) {
      store.reads++
      await store.beforeRead()
      return await shared.read(signal)
    }
    return { ...shared, read }
  }

  function instance(web = {}) {
    const topologies = topologiesOf({ web: { sources: [REGISTRY], ...web } })
    const loaders = { static: async () => second.source }
    const app = buildApp({
      topologies,
      auth: 'none',
      loaders,
      stores: { dynamodb: openShared, postgres: openShared },
      now: clock.now,
      log: createMemoryLog(),
    })

    async function call(method: string, path: string, body?: object) {
      clock.pass(1)
      const response = await app.request(path, {
        method,
        headers: { accept: 'text/plain' },
        body: JSON.stringify(body),
      })
      const lines = (await response.text()).matchAll(/^(\S+) ?(.*)\n/gm)
      return Object.fromEntries(lines.map(([, word, rest]) => [word, rest]))
    }

    const renew = (node: string, query = '?revision=true') => call('PUT', `${MEMBERS}/${node}${query}`, { id: '1' })

    async function plan(connected = [], more = {}) {
      const lines = await call('POST', '/v1/topologies/web/plan', { self: A, connected, state, ...more })
      state = JSON.parse(lines.state)
      return lines
    }

    /** Lets 40 s pass, in which these nodes renew and A plans. */
    async function run(nodes: string[], connected = nodes) {
      for (let round = 0; round < 4; round++) {
        clock.pass(10_000)
        for (const node of nodes) await renew(node)
        await plan(connected)
      }
      return await plan(connected)
    }

    return { renew, plan, run, leave: (node: string) => call('DELETE', `${MEMBERS}/${node}?id=1`) }
  }

  return { clock, second, store, instance }
}

describe('the revision in a renewal', () => {
  it('is sent only on request, because older clients accept one line', async () => {
    assert.deepEqual(await setUp().instance().renew(A, ''), { ttl: '30000' })
  })

  it("is the plan's at every instance, until the members, a source or a rule change", async () => {
    const { instance, second, clock } = setUp()
    const one = instance(WITH_SECOND)
    const { revision } = await one.run([A, B])
    assert.deepEqual(await instance(WITH_SECOND).renew(A), { ttl: '30000', revision })
    const seen = [revision]
    for (const rule of [{ policy: { minPeers: 2 } }, { hosts: ['h'] }, { mesh: { degree: 4 } }]) {
      seen.push((await instance({ ...WITH_SECOND, ...rule }).renew(A)).revision)
    }
    for (const lookup of [complete(C), complete('d@h'), complete(B), DOWN]) {
      second.say(lookup)
      clock.pass(5_000)
      seen.push((await one.renew(A)).revision)
    }
    assert.equal(new Set(seen).size, 8)
  })

  it('is the same with and without the last response of a failing source', async () => {
    const { instance, second } = setUp()
    const one = instance(WITH_SECOND)
    second.say(complete(C))
    await one.run([A])
    second.say(DOWN)
    const { revision } = await one.run([A])
    assert.equal((await instance(WITH_SECOND).renew(A)).revision, revision)
  })
})

describe('a plan', () => {
  it('lets a lone node rest, also an older client', async () => {
    const { rest, recheck } = await setUp().instance().run([A])
    assert.deepEqual([rest, recheck], ['1800000 5000', '60000'])
  })

  it('names a peer that has deregistered, and rests beside it', async () => {
    const { run, leave, plan } = setUp().instance()
    await run([A, B])
    await leave(B)
    const { left, rest, recheck } = await plan()
    assert.deepEqual([left, rest, recheck], [B, '1800000 5000', '60000'])
  })

  it('rests until a leave notice expires', async () => {
    const { run, plan } = setUp().instance()
    await run([A, B])
    const { left, rest } = await plan([], { farewells: { [B]: 100_000 } })
    assert.deepEqual([left, rest], [B, '200000 5000'])
  })

  it('leaves the retries of a dial to the node, within maxWait', async () => {
    const { run } = setUp().instance({ policy: { maxWait: '1m' } })
    assert.equal((await run([A, B, C], [B])).rest, `1800000 30000 ${C}`)
  })

  it('rests at once beside a lost peer that the node has redialled by itself', async () => {
    const { run, plan } = setUp().instance()
    await run([A, B, C])
    assert.equal((await plan([B], { ended: [{ node: C, ok: false }] })).rest, `1800000 5000 ${C}`)
  })

  it('checks each new member against hosts, and keeps the oldest first', async () => {
    const { run, renew, plan } = setUp().instance({ hosts: ['h'] })
    await run([A, C])
    await renew(B)
    await renew('b@elsewhere')
    assert.equal((await plan([C, 'b@elsewhere'])).peers, `${C} ${B}`)
  })

  it('names a delisted peer, and does not rest during its grace period', async () => {
    const { run } = setUp().instance()
    await run([A, B, C])
    const { delisted, rest } = await run([A, B], [B, C])
    assert.deepEqual([delisted, rest], [C, undefined])
  })

  it('does not rest on a response that is older than the last one', async () => {
    const { instance } = setUp()
    const [one, other] = [instance(), instance()]
    await one.run([A, B])
    await other.plan([B])
    assert.equal((await one.plan([B])).rest, undefined)
  })
})

describe('a node that has no peer yet', () => {
  for (const registry of [REGISTRY.registry, { store: 'postgres', url: 'postgres://db.test/leases' }]) {
    it(`gets the nodes that have registered at another instance with ${registry.store}, in its first two plans`, async () => {
      const { instance } = setUp()
      const web = { sources: [{ registry }] }
      const [one, other] = [instance(web), instance(web)]
      await one.renew(A)
      await other.renew(B)
      assert.equal((await one.plan()).peers, B)
      await other.renew(C)
      assert.equal((await one.plan(['shell@h'])).peers, `${B} ${C}`)
    })
  }

  it('shares its read with the nodes that start with it, and a member needs none', async () => {
    const { instance, store } = setUp()
    const { run, plan } = instance()
    await run([A, B])
    store.reads = 0
    store.beforeRead = turn
    await Promise.all(Array.from({ length: 50 }, () => plan()))
    await plan([B])
    assert.equal(store.reads, 2)
  })

  it('is not told that it is alone while the store hangs', async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const { instance, store } = setUp()
    const { renew, plan } = instance()
    await renew(A)
    store.beforeRead = () => new Promise(() => {})
    const planning = plan()
    for (let second = 0; second < 4; second++) {
      await turn()
      t.mock.timers.tick(1_000)
    }
    const { source, rest, recheck } = await planning
    assert.deepEqual([source, rest, recheck], ['registry failed no_answer_yet', undefined, '1000'])
  })

  it('gets its peers a second after the store has failed', async () => {
    const { instance, store, clock } = setUp()
    await instance().renew(B)
    const { plan } = instance()
    store.beforeRead = () => Promise.reject(new RollcallError('http_500', 'Failed.'))
    assert.equal((await plan()).source, 'registry failed http_500')
    store.beforeRead = async () => {}
    clock.pass(1_000)
    assert.equal((await plan()).peers, B)
  })
})
