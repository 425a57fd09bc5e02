// Cloudflare ends an idle Durable Object, so here each request gets a new one on the same storage.
import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { RegistryObject } from '../../../../functions/hosts/cloudflare/durable-object.ts'
import { createStorage } from './object-storage.ts'

const [A, B] = ['a@10.0.0.1', 'b@10.0.0.2']
const REGISTRY = { registry: { store: 'durable-object' } }
// With a renewal every 200 s, an hour takes 18 restarts.
const LONG_REGISTRY = { registry: { store: 'durable-object', ttl: '10m' } }
const HTTP = { http: { url: 'https://list.test/', node: '{node}' } }

function setUp(t: TestContext, web: object, stepS = 10) {
  t.mock.timers.enable({ apis: ['Date'], now: Date.UTC(2026, 0, 1) })
  const logged: string[] = []
  for (const method of ['log', 'warn', 'error', 'info'] as const) {
    t.mock.method(console, method, (line) => logged.push(JSON.stringify(line)))
  }
  const list = t.mock.method(globalThis, 'fetch', async () => Response.json([{ node: B }])).mock
  const storage = createStorage()
  const queries = t.mock.method(storage.sql, 'exec').mock

  function construct(): RegistryObject {
    const env = { ROLLCALL_CONFIG: JSON.stringify({ auth: 'none', topologies: { web } }) }
    return new RegistryObject({ storage, id: { name: 'web' } }, env)
  }

  async function call(method: string, path: string, body?: object) {
    const request = new Request(`http://function.test/v1/topologies/web/${path}`, {
      method,
      body: JSON.stringify(body),
    })
    return await (await construct().fetch(request)).json()
  }

  /** Renews the lease of A at each step, and returns the revisions. */
  async function run(seconds: number, report?: object): Promise<Set<string>> {
    const revisions = new Set<string>()
    for (let passed = 0; passed < seconds; passed += stepS) {
      t.mock.timers.tick(stepS * 1_000)
      revisions.add((await call('PUT', `members/${A}`, { id: '1', report })).revision)
    }
    return revisions
  }

  const count = (text: string) => logged.filter((line) => line.includes(text)).length
  const savedKeys = () =>
    storage.sql
      .exec('SELECT key FROM saved')
      .toArray()
      .map(({ key }) => key)
  return { storage, call, run, list, queries, count, savedKeys, alarm: () => construct().alarm() }
}

describe('a Durable Object that restarts for each request', () => {
  it('keeps a complete list and its revision, and writes its clock only once per ttl', async (t) => {
    const { call, run, queries } = setUp(t, { sources: [REGISTRY] })
    await run(40)
    queries.resetCalls()
    assert.equal((await run(150)).size, 1)
    assert.equal((await call('GET', 'members')).outcome, 'complete')
    const keys = queries.calls.flatMap(({ arguments: [query, key] }) => (query.startsWith('INSERT') ? key : []))
    assert.equal(keys.filter((key) => key === '#clock').length, 4)
  })

  it('writes no long row, whose lease each restart would lengthen', async (t) => {
    const { run, queries } = setUp(t, { sources: [REGISTRY] })
    await run(60)
    assert.ok(!queries.calls.some(({ arguments: [, , row] }) => row?.includes('grantedMs')))
  })

  it("keeps a source's interval, and its last response when it fails", async (t) => {
    const { call, run, list, count } = setUp(t, { sources: [REGISTRY, HTTP], interval: '1m' })
    await run(120)
    assert.equal(list.callCount(), 2)
    list.mockImplementation(async () => new Response('', { status: 500 }))
    await run(120)
    const { members, stale } = await call('GET', 'members')
    assert.deepEqual([members.map(({ node }) => node), stale, count('source failed')], [[A, B], true, 1])
  })

  it('does not use the response of a source whose options have changed', async (t) => {
    const web = { sources: [REGISTRY, HTTP] }
    const { call, run, list } = setUp(t, web)
    await run(10)
    web.sources = [REGISTRY, { http: { ...HTTP.http, url: 'https://other.test/' } }]
    list.mockImplementation(async () => Response.json([]))
    assert.equal((await call('GET', 'members')).members.length, 1)
  })

  it('does not use a response that was saved in another format', async (t) => {
    const { storage, call, run, list } = setUp(t, { sources: [REGISTRY, HTTP], interval: '1m' })
    const listed = async () => (await call('GET', 'members')).members.map(({ node }) => node)
    await run(10)
    list.mockImplementation(async () => Response.json([]))
    assert.deepEqual(await listed(), [A, B])
    storage.sql.exec("UPDATE saved SET value = json_set(value, '$.version', '99.0.0')")
    assert.deepEqual(await listed(), [A])
  })

  it('keeps the report of a node without a lease, until it is too old', async (t) => {
    const { call, run } = setUp(t, { sources: [REGISTRY, HTTP] })
    const report = { version: '1', connected: 1, expected: 1 }
    await call('POST', 'plan', { self: B, connected: [A], report })
    await run(60, report)
    assert.equal((await call('GET', 'health')).status, 'connected')
    await run(60, report)
    assert.equal((await call('GET', 'health')).status, 'unknown')
  })

  it('logs its metrics and a degraded cluster once a minute', async (t) => {
    const { run, count } = setUp(t, { sources: [REGISTRY, HTTP] })
    await run(180, { version: '1', connected: 0, expected: 1, missing: [{ node: B, unexpected: true }] })
    assert.deepEqual([count('metrics'), count('cluster_degraded')], [3, 3])
  })

  it('logs a fault, an expiry and the recovery once each, and keeps no row for them afterwards', async (t) => {
    const { call, run, count, savedKeys, alarm } = setUp(t, { sources: [LONG_REGISTRY] }, 200)
    const alone = { version: '1', connected: 0, expected: 0 }
    await run(1_200, alone)
    const atRest = savedKeys()
    await call('PUT', `members/${B}`, { id: '1' })
    await run(400, { ...alone, expected: 1, missing: [{ node: B, unexpected: true }] })
    await run(600, alone)
    t.mock.timers.tick(200_000)
    await alarm()
    await run(5_000, alone)
    const texts = [
      'node_registered',
      'cluster is degraded: b@',
      'cluster is degraded: Expired',
      'node_expired',
      'health_recovered',
    ]
    assert.deepEqual(texts.map(count), [2, 1, 1, 1, 1])
    assert.deepEqual(savedKeys(), atRest)
  })

  it('names an expired node for an hour', async (t) => {
    const { call, run } = setUp(t, { sources: [LONG_REGISTRY] }, 200)
    await run(1_200)
    await call('PUT', `members/${B}`, { id: '1' })
    await run(4_000)
    assert.deepEqual((await call('GET', 'health')).expired, [B])
    await run(200)
    assert.equal((await call('GET', 'health')).expired, undefined)
  })

  it('logs the expiry of its last node from the alarm, and sets no further one after an hour', async (t) => {
    const { storage, run, count, alarm } = setUp(t, { sources: [REGISTRY] })
    await run(10)
    for (let alarms = 1; alarms <= 31; alarms++) {
      t.mock.timers.setTime(storage.alarm)
      storage.alarm = null
      await alarm()
      assert.equal(count('node_expired'), alarms < 2 ? 0 : 1)
    }
    assert.equal(storage.alarm, null)
    assert.equal(count(String.raw`\"topology\":\"web\",\"node\":\"a@10.0.0.1\",\"type\":\"node_expired`), 1)
  })

  it('logs an expiry that is long past when the next request comes', async (t) => {
    const { call, run, count } = setUp(t, { sources: [REGISTRY] })
    await run(10)
    t.mock.timers.tick(100_000)
    for (let renewals = 0; renewals < 5; renewals++) {
      await call('PUT', `members/${B}`, { id: '1' })
      t.mock.timers.tick(10_000)
    }
    assert.equal(count('node_expired'), 1)
  })

  it('logs no expiry after an outage, although its overdue alarm comes first', async (t) => {
    const { run, count, alarm } = setUp(t, { sources: [REGISTRY] })
    await run(60)
    t.mock.timers.tick(600_000)
    await alarm()
    await run(60)
    await alarm()
    assert.deepEqual([count('node_expired'), count('without having restarted')], [0, 1])
  })
})
