import assert from 'node:assert/strict'
import { once } from 'node:events'
import { request } from 'node:http'
import { connect } from 'node:net'
import { networkInterfaces } from 'node:os'
import { text } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import { CLUSTER_ROLE } from '../../../agent/state/role.ts'
import { serveHealth } from '../../../agent/server/http.ts'
import { RollcallError } from '../../../core/common/error.ts'
import { plan } from '../../../core/plan/plan.ts'
import { type Plan } from '../../../core/plan/types.ts'
import { defaultPolicy } from '../../../core/model/policy.ts'
import { complete, createFakeSurvey, createFakeView, type FakeView } from '../../support/fakes.ts'

const SELF = 'a@10.0.0.1'
const TOKEN = 'the token of this test'.replaceAll(' ', '-')
const [B, C, D] = ['b@10.0.0.2', 'c@10.0.0.3', 'd@10.0.0.4'] as const

function planOf(): Plan {
  const observations = [complete('dns', 1_000, [SELF, B, C])]
  const web = { sources: ['dns', 'ec2'], intervalMs: 5_000, policy: { ...defaultPolicy }, observations }
  return plan(undefined, { self: SELF, now: 2_000, links: [B], topologies: { web } })
}

async function setUp(
  t: TestContext,
  { host = '127.0.0.1', token, ...given }: Partial<FakeView> & { host?: string; token?: string } = {},
) {
  const ended = new AbortController()
  t.after(() => ended.abort())
  const known = planOf()
  const view = createFakeView({ plan: () => known, links: new Set([D, B]), ...given })
  const { url, closed } = await serveHealth(`${host}:0`, { view, signal: ended.signal, token: () => token })
  return { url, closed, ended }
}

/** Sends a request, with `from` as the local address. `fetch` does not allow a test to set the Host header. */
async function ask(url: string, { host, method, origin, from, token }: Record<string, string | undefined> = {}) {
  const headers = {
    ...(host && { host }),
    ...(origin && { origin }),
    ...(token && { authorization: `Bearer ${token}` }),
  }
  const [response] = await once(request(url, { method, headers, agent: false, localAddress: from }).end(), 'response')
  return { status: response.statusCode, type: response.headers['content-type'], body: await text(response) }
}

/** The status of a response, and the code of its problem. */
async function outcomeOf(...asked: Parameters<typeof ask>) {
  const { status, body } = await ask(...asked)
  return [status, JSON.parse(body).code]
}

test('healthz is 200 while the process runs', async (t) => {
  const { url } = await setUp(t, { plan: () => undefined })
  assert.deepEqual(await ask(`${url}/healthz`), { status: 200, type: 'application/json', body: '{"status":"ok"}' })
})

test('readyz is 503 and says what is missing', async (t) => {
  const { url } = await setUp(t, { outFor: ['topology: web', 'topology: jobs'] })
  const { status, type, body } = await ask(`${url}/readyz`)
  assert.equal(status, 503)
  assert.equal(type, 'application/problem+json')
  const { code, missing, detail } = JSON.parse(body)
  assert.deepEqual({ code, missing }, { code: 'not_ready', missing: ['topology: web', 'topology: jobs'] })
  assert.match(detail, /topology: web.* topology: jobs/)
})

test('readyz with a node says whether it is in the cluster, and if not, why', async (t) => {
  const message = `${C} and ${D} cannot connect to each other.`
  const lastError = { code: 'pair_apart', message, at: 0, attempt: 1, since: 0 }
  const known = planOf()
  const hold = [
    { node: C, reason: 'backoff' as const, lastError },
    { node: D, reason: 'leaving' as const },
  ]
  const { url } = await setUp(t, { role: CLUSTER_ROLE, plan: () => ({ ...known, connect: [], hold }) })
  async function readiness(path: string, origin?: string) {
    const { status, body } = await ask(`${url}/readyz/${path}`, { origin })
    const { code, detail } = JSON.parse(body)
    return [status, code, detail?.includes(D)]
  }
  assert.deepEqual(await readiness(B), [200, undefined, undefined])
  assert.deepEqual(await readiness(encodeURIComponent(B)), [200, undefined, undefined])
  assert.deepEqual(await readiness(C), [503, 'pair_apart', true])
  assert.deepEqual(
    await readiness(C, 'http://elsewhere'),
    [503, 'pair_apart', false],
    'an unauthorized caller learns no other name',
  )
  assert.deepEqual(await readiness('nobody@10.0.0.9'), [503, 'not_listed', false])
  assert.deepEqual(await readiness(SELF), [503, 'not_listed', false], 'a controller is not a node')
  for (const path of ['', 'nobody', '%zz']) assert.equal((await readiness(path))[0], 404)
})

test('at a sidecar, readyz with the name of its node is the readiness of that node', async (t) => {
  const { url } = await setUp(t, { outFor: ['web: 0 of 2'] })
  assert.match((await ask(`${url}/readyz/${SELF}`)).body, /"status":503,"code":"not_ready",.*web: 0 of 2/)
  assert.equal((await ask(`${url}/readyz/${B}`)).status, 200)
  const leaving = { ...planOf(), disconnect: [{ node: B, reason: 'leaving' as const }] }
  const other = await setUp(t, { plan: () => leaving })
  assert.match((await ask(`${other.url}/readyz/${B}`)).body, /"code":"leaving"/)
  // A node that is leaving dials no peer.
  const gone = await setUp(t, { plan: () => ({ ...planOf(), connect: [], hold: [] }) })
  assert.match((await ask(`${gone.url}/readyz/${C}`)).body, /"code":"leaving"/)
  const young = await setUp(t, { plan: () => undefined })
  assert.match((await ask(`${young.url}/readyz/${B}`)).body, /"code":"no_plan_yet"/)
})

test('while the node does not respond, no peer is ready, whatever the last list says', async (t) => {
  const { url } = await setUp(t, { linksError: { code: 'not_registered', message: 'The node is down.' } })
  assert.deepEqual(await outcomeOf(`${url}/readyz/${B}`), [503, 'not_registered'])
})

test('/v1/plan gives the plan without its state, and the connections beside it', async (t) => {
  const { url } = await setUp(t)
  const { status, body } = await ask(`${url}/v1/plan?pretty`)
  assert.equal(status, 200)
  const told = JSON.parse(body)
  assert.deepEqual(told.links, [B, D])
  assert.deepEqual(
    told.connect.map(({ node }: { node: string }) => node),
    [C],
  )
  assert.equal('state' in told, false)
})

test('/v1/mesh gives the connections of all members, and fresh ones on request', async (t) => {
  const report = { at: 5, by: SELF, missingConnections: 1, nodes: [{ node: B, missing: [C] }] }
  const wanted: unknown[] = []
  const survey = { ...createFakeSurvey(report), report: async (given: unknown) => (wanted.push(given), report) }
  const { url } = await setUp(t, { survey })
  assert.deepEqual(JSON.parse((await ask(`${url}/v1/mesh`)).body), report)
  await ask(`${url}/v1/mesh?fresh`)
  assert.deepEqual(wanted, [{ fresh: false }, { fresh: true }])
})

test('/v1/mesh says why there is no report', async (t) => {
  const error = new RollcallError('survey_unsupported', 'This distribution cannot ask other nodes.')
  const { url } = await setUp(t, { survey: { report: () => Promise.reject(error) } })
  const { status, body } = await ask(`${url}/v1/mesh`)
  assert.deepEqual([status, JSON.parse(body).code, JSON.parse(body).detail], [503, error.code, error.message])
})

test('before the first plan /v1/plan says why there is none', async (t) => {
  const first = await setUp(t, { plan: () => undefined })
  const { status, body } = await ask(`${first.url}/v1/plan`)
  assert.deepEqual([status, JSON.parse(body).code], [503, 'no_plan_yet'])
  assert.match(JSON.parse(body).detail, /not listed the connections yet/)

  const error = { code: 'epmd_unreachable', message: 'Cannot reach epmd at 127.0.0.1 (ECONNREFUSED).' }
  const { url } = await setUp(t, { plan: () => undefined, linksError: error })
  const told = JSON.parse((await ask(`${url}/v1/plan`)).body)
  assert.deepEqual([told.code, told.error], ['no_plan_yet', error])
  assert.ok(told.detail.includes(error.message), told.detail)
})

test('an outdated plan says why it is outdated', async (t) => {
  const error = { code: 'closed', message: 'The node closed the connection.' }
  const { url } = await setUp(t, { linksError: error })
  const { status, body } = await ask(`${url}/v1/plan`)
  assert.deepEqual([status, JSON.parse(body).error], [200, error])
})

test('metrics have the text format of Prometheus', async (t) => {
  const { url } = await setUp(t)
  const { status, type, body } = await ask(`${url}/metrics`)
  assert.deepEqual([status, type], [200, 'text/plain; version=0.0.4; charset=utf-8'])
  assert.ok(body.split('\n').includes('rollcall_links 2'), body)
})

test('on loopback, a foreign Host header is refused', async (t) => {
  const { url } = await setUp(t)
  for (const host of ['evil.example', 'evil.example:8788', '10.0.0.1', '127.0.0.1.evil.example']) {
    assert.deepEqual(await outcomeOf(`${url}/v1/plan`, { host }), [403, 'host_forbidden'], host)
  }
  for (const host of ['localhost', 'LOCALHOST:1', '127.0.0.1:8788', '[::1]:8788']) {
    assert.equal((await ask(`${url}/v1/plan`, { host })).status, 200, host)
  }
})

test('another path or method gets a problem in JSON', async (t) => {
  const { url } = await setUp(t)
  for (const path of ['/v1/plan/', '/status.txt', '/constructor', '/__proto__']) {
    assert.deepEqual(await outcomeOf(`${url}${path}`), [404, 'not_found'], path)
  }
  assert.deepEqual(await outcomeOf(`${url}/healthz`, { method: 'POST' }), [405, 'method_not_allowed'])
  assert.deepEqual((await ask(`${url}/healthz`, { method: 'HEAD' })).body, '')
})

test('a port in use is an error that says what to do', async (t) => {
  const { url } = await setUp(t)
  const { signal } = new AbortController()
  await assert.rejects(serveHealth(new URL(url).host, { view: createFakeView(), signal }), {
    code: 'port_in_use',
    message: /127\.0\.0\.1:\d+.*EADDRINUSE.*another port in agent\.listen/,
  })
})

test('an address of another machine is an error', async () => {
  const { signal } = new AbortController()
  await assert.rejects(serveHealth('192.0.2.1:0', { view: createFakeView(), signal }), { code: 'listen' })
})

test('IPv6 in brackets is an address too', async (t) => {
  const { url } = await setUp(t, { host: '[::1]' })
  assert.equal((await ask(`${url}/healthz`)).status, 200)
})

test('the signal closes the server and every connection', async (t) => {
  const { url, closed, ended } = await setUp(t)
  await ask(`${url}/healthz`)
  ended.abort()
  await closed
  await assert.rejects(ask(`${url}/healthz`), { code: 'ECONNREFUSED' })
})

test('the port accepts no commands, and points to the control socket', async (t) => {
  const { url } = await setUp(t)
  for (const path of ['/v1/leave', '/v1/discover', '/v1/pause', '/v1/resume', '/v1/plan', '/']) {
    const { status, body } = await ask(`${url}${path}`, { method: 'POST' })
    assert.deepEqual([path, status], [path, 405])
    assert.match(JSON.parse(body).detail, /read-only.*leave, discover, pause and resume.*agent\.control/)
  }
})

const PUBLIC_PATHS = ['/healthz', '/readyz', '/metrics']
const PRIVATE_PATHS = ['/v1/plan', '/v1/mesh', '/v1/status', '/v1/events']

// The address of a network card, as another machine would use it. The request itself stays on this machine.
const [outward] = Object.values(networkInterfaces()).flatMap((addresses = []) =>
  addresses.filter(({ family, internal }) => family === 'IPv4' && !internal).map(({ address }) => address),
)

// A service mesh forwards the requests of other machines from 127.0.0.6.
for (const [from, to] of [
  ['127.0.0.6', '127.0.0.1'],
  [outward, outward],
] as const) {
  const skip = from === undefined && 'this machine has only loopback'
  const who = to === '127.0.0.1' ? from : 'another address'
  test(`a request from ${who} gets the health of the node, and nothing else without the token`, { skip }, async (t) => {
    const { url } = await setUp(t, { host: '0.0.0.0', token: TOKEN })
    const near = url.replace('0.0.0.0', to ?? '')
    for (const path of PUBLIC_PATHS) assert.equal((await ask(`${near}${path}`, { from })).status, 200, path)
    for (const path of PRIVATE_PATHS) {
      for (const given of [{}, { host: 'localhost' }, { token: 'a wrong token of 26 bytes' }]) {
        assert.deepEqual(await outcomeOf(`${near}${path}`, { from, ...given }), [403, 'caller_forbidden'], path)
      }
      // The events have no end.
      if (path === '/v1/events') continue
      assert.equal((await ask(`${near}${path}`, { from, token: TOKEN })).status, 200, path)
    }
    for (const [given, status] of [
      [{}, 401],
      [{ token: 'a wrong token of 26 bytes' }, 401],
      [{ token: TOKEN }, 200],
    ] as const)
      assert.equal((await ask(near, { from, ...given })).status, status)
    for (const path of ['/v1/leave', '/v1/discover', '/v1/pause', '/v1/resume']) {
      assert.equal((await ask(`${near}${path}`, { from, method: 'POST', token: TOKEN })).status, 405, path)
    }
  })
}

test('with a token, a local caller needs it too, because it may be a proxy', async (t) => {
  const { url } = await setUp(t, { token: TOKEN })
  for (const path of PUBLIC_PATHS) assert.equal((await ask(`${url}${path}`)).status, 200, path)
  assert.notEqual((await ask(`${url}/readyz/${B}`)).status, 403)
  for (const path of PRIVATE_PATHS) assert.deepEqual(await outcomeOf(`${url}${path}`), [403, 'caller_forbidden'], path)
  assert.equal((await ask(url)).status, 401)
  assert.equal((await ask(`${url}/v1/plan`, { token: TOKEN })).status, 200)
})

test('a node that listens everywhere gives its plan to programs on its machine, and to no web page', async (t) => {
  const { url } = await setUp(t, { host: '0.0.0.0' })
  const plan = `${url.replace('0.0.0.0', '127.0.0.1')}/v1/plan`
  assert.equal((await ask(plan)).status, 200)
  assert.equal((await ask(plan, { origin: new URL(plan).origin })).status, 200)
  for (const path of [plan, new URL('/', plan).href]) {
    assert.equal((await ask(path, { host: 'evil.example' })).status, 403)
  }
  for (const origin of ['https://evil.example', 'null']) assert.equal((await ask(plan, { origin })).status, 403)
})

test('a connection that sends nothing is closed', { timeout: 60_000 }, async (t) => {
  const { url } = await setUp(t)
  const socket = connect(Number(new URL(url).port), '127.0.0.1')
  await once(socket.resume(), 'close')
})
