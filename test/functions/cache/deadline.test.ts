import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { type AppOptions, createApp, type OpenStore, pageRoutes, readiness } from '../../../functions/index.ts'
import { openMemoryStore } from '../../../functions/stores/memory.ts'
import { createHttpSource } from '../../../sources/http.ts'
import { staticSource } from '../../../sources/static.ts'
import { complete, createMemoryLog, createScripted, topologiesOf } from '../../support/scripted.ts'
import { withRequest } from '../../support/request.ts'

const WEB = '/v1/topologies/web'
const TEXT = { accept: 'text/plain' }
const PUT = { method: 'PUT', body: '{"id":"1"}' }
const STATIC = { static: { nodes: ['a@h', 'b@h'] } }
const API = { http: { url: 'http://api.test/nodes', node: '{node}' } }
const REGISTRY = { registry: { store: 'memory' } }
const FREEZING = { freshWaitMs: Infinity }
const STEP_MS = 100
const CLIENT_TIMEOUT_MS = 5_000

const hang = () => new Promise<never>(() => undefined)

/** An app on mocked timers. Its `http` source queries `api`, which hangs at first. */
function setUp(t: TestContext, sources: readonly object[], options: Partial<AppOptions> = {}) {
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'], now: Date.UTC(2026, 0, 1) })
  const log = createMemoryLog()
  const api = { respond: hang as () => Promise<Response> }
  const app = withRequest(
    createApp({
      topologies: topologiesOf({ web: { sources } }),
      auth: 'none',
      loaders: { static: async () => staticSource, http: async () => createHttpSource() },
      stores: { memory: openMemoryStore },
      transports: { fetch: () => api.respond() },
      routes: { ...pageRoutes, '/readyz': readiness },
      log,
      ...options,
    }),
  )

  /** Moves the time in one jump, as a process sees it after a freeze. */
  async function jump(ms: number): Promise<void> {
    t.mock.timers.tick(ms)
    await turn()
  }

  /** Lets the time run until the response. `ms` is mocked time. */
  async function call(path: string, init?: RequestInit, limitMs = CLIENT_TIMEOUT_MS) {
    const responding = Promise.resolve(app.request(path, init))
    for (let ms = 0; ms < limitMs; ms += STEP_MS) {
      const response = await Promise.race([responding, turn()])
      if (response) return { ms, status: response.status, headers: response.headers, text: await response.text() }
      await jump(STEP_MS)
    }
    throw new Error(`no response to ${path} within ${limitMs} ms`)
  }

  /** Requests a plan, with the state of an earlier one if that is given. */
  function plan(last?: { text: string }) {
    const state = last?.text.split('\nstate ')[1] ?? 'null'
    const body = `{"self":"a@h","connected":["b@h","c@h"],"state":${state}}`
    return call(`${WEB}/plan`, { method: 'POST', headers: TEXT, body })
  }

  const hasLogged = (wanted: string) => log.lines.some(({ message }) => message === wanted)
  return { api, call, plan, jump, hasLogged }
}

/** Takes `ms` of running time, as a series of round trips does. */
async function work(ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= STEP_MS) await new Promise((resolve) => void setTimeout(resolve, STEP_MS))
}

function listingAfter(ms: number, node = 'c@h'): () => Promise<Response> {
  return () => work(ms).then(() => Response.json([{ node }]))
}

for (const [host, options] of Object.entries({ running: {}, freezing: FREEZING })) {
  describe(`the deadline on a ${host} host`, () => {
    it("gives a starting node the healthy source's members, and does not call the other one fine", async (t) => {
      const { ms, text } = await setUp(t, [STATIC, API], options).plan()
      assert.equal(ms, 1_000)
      assert.match(text, /^formed no\n.*source http failed no_answer_yet\npeers b@h\n.*recheck 1000\n/s)
    })

    it("does not repeat what the caller's state says about a source that has not responded", async (t) => {
      const warm = setUp(t, [STATIC, API], options)
      warm.api.respond = listingAfter(0)
      const last = await warm.plan()
      t.mock.timers.reset()
      const { text } = await setUp(t, [STATIC, API], options).plan(last)
      assert.match(text, /source http failed no_answer_yet\npeers b@h c@h\n/)
    })

    it('waits for the first source that responds', async (t) => {
      const { api, plan } = setUp(t, [API, REGISTRY], { ...options, stores: { memory: hang } })
      api.respond = listingAfter(2_000)
      const { ms, text } = await plan()
      assert.equal(ms, 2_000)
      assert.match(text, /peers c@h\n/)
    })

    const routes: [path: string, init: RequestInit, besideHealthy: number, alone: number][] = [
      [`${WEB}/members`, {}, 200, 503],
      [`${WEB}/members?wait=25s`, {}, 200, 503],
      [`${WEB}/members/a@h`, {}, 200, 503],
      [`${WEB}/members/a@h`, PUT, 200, 503],
      [`${WEB}/members/a@h?id=1`, { method: 'DELETE' }, 200, 503],
      [`${WEB}/plan`, { method: 'POST', body: '{"self":"a@h","connected":[]}' }, 200, 200],
      ['/', {}, 200, 200],
      ['/readyz', {}, 503, 503],
    ]
    for (const [path, init, besideHealthy, alone] of routes) {
      it(`holds for ${init.method ?? 'GET'} ${path} while a source hangs`, async (t) => {
        const { call } = setUp(t, [STATIC, REGISTRY, API], options)
        for (const instance of ['cold', 'warm']) assert.equal((await call(path, init)).status, besideHealthy, instance)
      })

      it(`holds for ${init.method ?? 'GET'} ${path} while the store hangs`, async (t) => {
        const stores = { memory: async () => ({ read: hang, change: hang }) }
        const { call } = setUp(t, [REGISTRY], { ...options, stores })
        for (const instance of ['cold', 'warm']) assert.equal((await call(path, init)).status, alone, instance)
      })
    }

    it('covers a slow store and a hanging source together', async (t) => {
      const memory: OpenStore = (given) => work(3_500).then(() => openMemoryStore(given))
      const { call } = setUp(t, [REGISTRY, API], { ...options, stores: { memory } })
      const { status, ms } = await call(`${WEB}/members/a@h`, PUT)
      assert.deepEqual([status, ms], [200, 4_000])
    })

    it('is not needed for a registration in text', async (t) => {
      const { ms, text } = await setUp(t, [REGISTRY, API], options).call(`${WEB}/members/a@h`, {
        ...PUT,
        headers: TEXT,
      })
      assert.deepEqual([ms, text], [0, 'ttl 30000\n'])
    })

    it('ends with a failure for a source that starts to hang, and that ends with its repair', async (t) => {
      const { api, plan, jump } = setUp(t, [STATIC, API], options)
      api.respond = listingAfter(0)
      let last = await plan()
      api.respond = hang
      for (let round = 0; round < 3; round++) {
        await jump(60_000)
        last = await plan(last)
      }
      assert.match(last.text, /source http failed timeout\npeers b@h c@h\n/)
      api.respond = listingAfter(0)
      await jump(60_000)
      await jump(5_000)
      assert.match((await plan(last)).text, /source http complete/)
    })
  })
}

describe('a running host', () => {
  it('waits only once for a query that hangs', async (t) => {
    const { plan } = setUp(t, [STATIC, API])
    assert.equal((await plan(await plan())).ms, 0)
  })

  it('ends a long poll in time while a source hangs', async (t) => {
    const { call } = setUp(t, [STATIC, API], { longPoll: new AbortController().signal })
    const { status } = await call(`${WEB}/members?wait=25s`, { headers: { 'if-none-match': '*' } }, 30_000)
    assert.equal(status, 304)
  })

  it("gives up on a topology's owner that hangs, but not during a long poll", async (t) => {
    const { call } = setUp(t, [STATIC], { ownerOf: () => listingAfter(25_000) })
    assert.match((await call(`${WEB}/members`)).text, /store_unavailable/)
    assert.equal((await call(`${WEB}/members?wait=25s`, {}, 30_000)).status, 200)
  })

  it('logs a write that fails after the deadline, and registers again after a read that never ends', async (t) => {
    let isHanging = true
    const memory: OpenStore = async (given) => {
      const store = await openMemoryStore(given)
      return { ...store, read: (signal) => (isHanging ? hang() : store.read(signal)) }
    }
    const { call, jump, hasLogged } = setUp(t, [REGISTRY], { stores: { memory } })
    assert.match((await call(`${WEB}/members/a@h`, PUT)).text, /store_unavailable/)
    await jump(5_000)
    assert.ok(hasLogged('registry write failed'))
    isHanging = false
    assert.equal((await call(`${WEB}/members/a@h`, PUT)).status, 200)
  })
})

describe('a freezing host', () => {
  it('gets the response of a source that needs several requests, with its true age', async (t) => {
    const { api, plan, jump, hasLogged } = setUp(t, [STATIC, API], FREEZING)
    api.respond = listingAfter(8_500)
    let last = await plan()
    for (let round = 0; round < 2; round++) {
      await jump(60_000)
      last = await plan(last)
    }
    assert.match(last.text, /source http complete\npeers b@h c@h\n.*recheck 5000\n/s)
    assert.ok(Number(last.headers.get('age')) >= 120)
    assert.ok(!hasLogged('source failed'))
  })

  it('repeats a lookup whose connection did not survive the freeze', async (t) => {
    const { api, plan, jump, hasLogged } = setUp(t, [STATIC, API], FREEZING)
    api.respond = () => work(1_100).then(() => Promise.reject(new TypeError('fetch failed')))
    const first = await plan()
    api.respond = listingAfter(3_000)
    await jump(60_000)
    assert.match((await plan(first)).text, /source http complete/)
    assert.ok(!hasLogged('source failed'))
  })

  it('reports an error that the freeze cannot have caused', async (t) => {
    const { api, plan, jump } = setUp(t, [STATIC, API], FREEZING)
    api.respond = () => work(1_100).then(() => new Response('', { status: 403 }))
    await plan()
    await jump(2_000)
    assert.match((await plan()).text, /source http failed http_403/)
  })

  it('dates a frozen response from before the freeze, also if its source does not', async (t) => {
    const scripted = createScripted((context) => work(4_100).then(() => complete('b@h')(context)))
    const { plan, jump } = setUp(t, [STATIC], { ...FREEZING, loaders: { static: async () => scripted.source } })
    await plan()
    scripted.say(hang)
    await jump(60_000)
    assert.ok(Number((await plan()).headers.get('age')) >= 60)
  })

  it('does not give a starting node the old response of its only source if a new one comes in time', async (t) => {
    const { api, plan, jump } = setUp(t, [API], FREEZING)
    api.respond = listingAfter(0)
    await plan()
    await jump(3_600_000)
    api.respond = listingAfter(2_000, 'new@h')
    assert.match((await plan()).text, /peers new@h\n/)
  })

  it('waits only briefly after a full wait in vain', async (t) => {
    const { call } = setUp(t, [STATIC, API], FREEZING)
    assert.equal((await call(`${WEB}/members`)).ms, 4_000)
    assert.equal((await call(`${WEB}/members`)).ms, 1_000)
  })

  it('does not expire the leases of a frozen read', async (t) => {
    let readMs = 0
    const memory: OpenStore = async (given) => {
      const store = await openMemoryStore(given)
      return { ...store, read: (signal) => store.read(signal).then((leases) => work(readMs).then(() => leases)) }
    }
    const { call, plan, jump } = setUp(t, [STATIC, REGISTRY], { ...FREEZING, stores: { memory } })
    await call(`${WEB}/members/c@h`, { ...PUT, headers: TEXT })
    readMs = 1_100
    await plan()
    await jump(120_000)
    assert.match((await plan()).text, /peers b@h c@h\n/)
  })
})
