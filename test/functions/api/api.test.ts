import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { describe, test } from 'node:test'
import { parseConfig } from '../../../core/config/config.ts'
import type { AppOptions } from '../../../functions/api/app-options.ts'
import { buildApp } from '../../../functions/api/app.ts'
import { metrics } from '../../../functions/api/metrics.ts'
import { openMemoryStore } from '../../../functions/stores/memory.ts'
import { createClient } from '../../../clients/typescript/client.ts'
import { until } from '../../support/until.ts'
import { complete, createClock, createMemoryLog, createScripted, failing } from '../../support/scripted.ts'

const MEMBERS = '/v1/topologies/web/members'
const entry = (token: string, more = {}) => ({
  name: 'agents',
  sha256: createHash('sha256').update(token).digest('hex'),
  ...more,
})
const bearer = (token: string) => ({ headers: { authorization: `Bearer ${token}` } })

function start(settings = {}, options: Partial<AppOptions> = {}) {
  const [clock, log, scripted] = [createClock(), createMemoryLog(), createScripted(complete('first@h'))]
  const topologies = {
    web: { hosts: 'any', sources: [{ static: { nodes: [] } }, { registry: { store: 'memory', ttl: '30s' } }] },
    jobs: { sources: [] },
  }
  const app = buildApp({
    ...parseConfig({ topologies, auth: 'none', ...settings }, { file: 'test', env: {} }),
    log,
    now: clock.now,
    loaders: { static: async () => scripted.source },
    stores: { memory: openMemoryStore },
    routes: { '/metrics': metrics },
    ...options,
  })
  const call = async (path: string, init?: RequestInit) => await app.request(path, init)
  const get = async (path: string) => JSON.parse(await (await call(`${MEMBERS}${path}`)).text())
  const put = (node: string, body: object) => call(`${MEMBERS}/${node}`, { method: 'PUT', body: JSON.stringify(body) })
  return { clock, log, scripted, call, get, put }
}

describe('one member', () => {
  test('is there since its start registered, and each renewal moves its end', async () => {
    const { clock, call, get, put } = start()
    const client = createClient({ url: 'http://test', topology: 'web', times: true, fetch: call as typeof fetch })
    const since = clock.now()
    await put('a@h', { id: '1' })
    clock.pass(11_000)
    await put('a@h', { id: '1' })
    assert.deepEqual(await get('/a@h'), { node: 'a@h', status: 'up', id: '1', since, ends: since + 41_000 })
    assert.deepEqual((await client.members()).members[0], await get('/a@h'))
    assert.deepEqual((await get('')).members[0], { node: 'a@h', status: 'up', id: '1' })
    await put('a@h', { id: '2' })
    assert.equal((await get('/a@h')).since, since + 11_000)
  })

  test('of another source has a start only if the function saw it appear', async () => {
    const { clock, scripted, get } = start()
    assert.deepEqual([(await get('/new@h')).code, (await get('/no-name')).code], ['not_listed', 'bad_node'])
    scripted.say(complete('first@h', 'new@h'))
    const since = clock.now() + 5_000
    for (let turn = 0; turn < 2; turn++) {
      clock.pass(5_000)
      assert.deepEqual(await get('/new@h'), { node: 'new@h', status: 'up', since })
    }
    assert.deepEqual(await get('/first@h'), { node: 'first@h', status: 'up' })
  })
})

test('a query selects members by status and meta, also as text', async () => {
  const { call, get, put } = start()
  await put('a@h', { id: '1', meta: { zone: 'a', role: 'web api' } })
  await put('b@h', { id: '1', meta: { zone: 'a' }, status: 'leaving' })
  await put('c@h', { id: '1', meta: { zone: 'c' } })
  for (const [query, nodes] of Object.entries({
    'meta.zone=a': 'a@h,b@h',
    'meta.zone=a&status=up': 'a@h',
    'meta.zone=a&meta.zone=c': 'a@h,b@h,c@h',
    'meta.zone=a&meta.role=web+api': 'a@h',
    'meta.constructor=': '',
  })) {
    assert.equal((await get(`?${query}`)).members.map(({ node }: { node: string }) => node).join(), nodes, query)
  }
  const text = await call(`${MEMBERS}?status=leaving`, { headers: { accept: 'text/plain' } })
  assert.equal(await text.text(), 'outcome partial\nmember b@h leaving 1\n')
  assert.equal((await get('?status=down')).code, 'bad_query')
})

test('only a page of a listed origin may call, and it can read a refusal too', async () => {
  const page = 'https://admin.example.com'
  const ask = async (settings: object, method: string, origin: string) => {
    const { call } = start({ auth: [entry('old one')], ...settings })
    const { status, headers } = await call(MEMBERS, { method, headers: { origin } })
    return [status, headers.get('access-control-allow-origin'), headers.get('vary')]
  }
  const cors = ['https://Admin.example.com:443/']
  assert.deepEqual(await ask({ cors }, 'OPTIONS', page), [204, page, 'Accept, Origin'])
  assert.deepEqual(await ask({ cors }, 'GET', page), [401, page, 'Accept, Origin'])
  assert.deepEqual(await ask({ cors }, 'OPTIONS', `${page}.test`), [405, null, 'Accept, Origin'])
  assert.deepEqual(await ask({}, 'GET', page), [401, null, 'Accept'])
  for (const wrong of ['*', 'example.com', `${page}/app`])
    assert.throws(() => start({ cors: [wrong] }), /an origin like/)
})

test('a token works to the end of its last day, its successor all the time, and the log has only their name', async () => {
  const { clock, log, call } = start({ auth: [entry('old-one', { until: '2026-01-01' }), entry('new-one')] })
  const statuses = () =>
    Promise.all(['old-one', 'new-one'].map(async (token) => (await call(MEMBERS, bearer(token))).status))
  clock.pass(86_399_999)
  assert.deepEqual(await statuses(), [200, 200])
  clock.pass(1)
  assert.deepEqual(await statuses(), [401, 200])
  assert.deepEqual(
    new Set(log.lines.filter(({ message }) => message === 'request').map(({ fields }) => fields['token'])),
    new Set(['agents']),
  )
  assert.doesNotMatch(JSON.stringify(log.lines), /-one/)
  for (const until of ['2027-02-30', '2027-13-01', '31.03.2027', '2027-03-31T18:00', 2027]) {
    assert.throws(() => start({ auth: [entry('old-one', { until })] }), { code: 'config', message: /\.until: / })
  }
})

describe('the metrics', () => {
  test('count requests, members, leases and waiting callers, and notice a failure without another call', async (t) => {
    const ending = new AbortController()
    t.after(() => ending.abort())
    const { clock, scripted, call, put } = start({}, { longPoll: ending.signal })
    const scrape = async () => await (await call('/metrics')).text()
    await put('a@h', { id: '1' })
    await call('/invented')
    void call(`${MEMBERS}?wait=25s`, { headers: { 'if-none-match': '*' } })
    await until('a caller that waits', async () => (await scrape()).includes('waiting_callers{topology="web"} 1'))
    scripted.say(failing(new Error('down')))
    clock.pass(7_000)
    const text = await scrape()
    for (const line of [
      'requests_total{route="PUT /v1/topologies/:topology/members/:node",status="200"} 1',
      'requests_total{route="other",status="404"} 1',
      'source_outcome{topology="web",source="static",outcome="failed"} 1',
      'source_outcome{topology="web",source="static",outcome="complete"} 0',
      'source_age_seconds{topology="web",source="static"} 7',
      'members{topology="web"} 2',
      'leases{topology="web"} 1',
    ]) {
      assert.ok(text.includes(`\nrollcall_function_${line}\n`), `${line} in ${text}`)
    }
    clock.pass(60_000)
    assert.match(await scrape(), /leases\{topology="web"\} 0/)
  })

  test('have only the topologies of the token', async () => {
    const { scripted, call } = start({ auth: [entry('of-jobs', { topologies: ['jobs'] })] })
    assert.equal((await call('/metrics')).status, 401)
    const text = await (await call('/metrics', bearer('of-jobs'))).text()
    assert.deepEqual([text.includes('"jobs"'), text.includes('"web"'), scripted.asked()], [true, false, 0])
  })

  test('are one line of the log a minute on a host that cannot be scraped', async () => {
    const { clock, log, get } = start({}, { logsFigures: true })
    for (let calls = 0; calls < 7; calls++) {
      clock.pass(20_000)
      await get('')
    }
    const sources = [
      { source: 'static', outcome: 'complete', ageMs: 0 },
      { source: 'registry', outcome: 'partial', ageMs: 0 },
    ]
    const line = {
      requests: { 'GET /v1/topologies/:topology/members': { 200: 3 } },
      topologies: [{ topology: 'web', members: 1, leases: 0, waiting: 0, sources, health: 'unknown' }],
    }
    assert.deepEqual(
      log.lines.flatMap(({ message, fields }) => (message === 'metrics' ? fields : [])),
      [line, line],
    )
  })
})
