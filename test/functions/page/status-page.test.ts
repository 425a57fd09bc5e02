import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import type { Config } from '../../../core/config/config.ts'
import { up } from '../../../core/model/member.ts'
import { defaultPolicy } from '../../../core/model/policy.ts'
import { buildApp } from '../../../functions/api/app.ts'
import { pageRoutes } from '../../../functions/hosts/host-routes.ts'
import { ASSETS } from '../../../runtime/page/assets.ts'
import { statusPage } from '../../../functions/page/status-page.ts'
import { openMemoryStore } from '../../../functions/stores/memory.ts'
import { createFakeLog, looking } from '../../support/fakes.ts'
import { functionOf } from '../../support/function-views.ts'
import { reportOf } from '../../support/reports.ts'
import { topologiesOf } from '../../support/scripted.ts'
import { setUp } from '../registry/registry-app.ts'

const TOKEN = 'reader'
const EVIL = '<script>alert(1)</script>@h'

const strange = looking(async (_options, { now }) => {
  const members = [up(EVIL), up('b@h')]
  return { source: 'dns', at: now(), outcome: 'partial', reason: '<b>cut</b>', members }
})

const pageOf = async (app, q = '') => await (await app.request(`/?q=${encodeURIComponent(q)}`)).text()
const rowsOf = (page: string) => page.match(/(?<=<li data-key=")[^"]+@[^"]+/g)

function appWith(auth: Config['auth'], source = strange) {
  const topology = {
    intervalMs: 5_000,
    policy: { ...defaultPolicy },
    sources: [{ id: 'dns', kind: 'static', options: {} }],
  }
  return buildApp({
    topologies: { web: topology, secret: topology },
    auth,
    loaders: { static: async () => source },
    log: createFakeLog(),
    routes: pageRoutes,
  })
}

test('the page of a function shows each topology with its sources and members, and escapes all of them', async () => {
  const response = await appWith('none').request('/')
  const body = await response.text()
  assert.equal(response.status, 200)
  assert.match(
    response.headers.get('content-security-policy') ?? '',
    /^default-src 'none'; style-src 'self'; script-src 'self'/,
  )
  for (const part of [
    'web',
    'secret',
    '2 members',
    '&#60;script&#62;alert(1)&#60;/script&#62;@h',
    '&#60;b&#62;cut&#60;/b&#62;',
  ])
    assert.ok(body.includes(part), part)
  assert.doesNotMatch(body, /<script>|<b>cut/)
})

test('of a large topology the page lists 100 members, and the search finds the others', async () => {
  const members = Array.from({ length: 507 }, (_, index) => up(`n${index}@h`))
  const source = looking(async (_options, { now }) => ({ source: 'dns', at: now(), outcome: 'complete', members }))
  const body = await (await appWith('none', source).request('/')).text()
  assert.match(body, /507 members.*and 407 more/s)
  assert.equal(body.match(/<b class="wait">n\d+@h/g)?.length, 2 * 100)
  assert.doesNotMatch(body, /n499@h/)
  assert.match(await (await appWith('none', source).request('/?q=N499')).text(), /">n499@h/)
})

test('a member has its age and its meta, and the search finds it by them', async () => {
  const app = buildApp({
    topologies: topologiesOf({ web: { sources: [{ registry: {} }] } }),
    auth: 'none',
    loaders: {},
    log: createFakeLog(),
    stores: { memory: openMemoryStore },
    routes: { '/': statusPage },
    now: () => Date.now() - 3 * 3_600_000,
  })
  for (const [node, meta] of [
    ['a@h', { zone: '<a>' }],
    ['b@h', {}],
  ] as const) {
    await app.request(`/v1/topologies/web/members/${node}`, { method: 'PUT', body: JSON.stringify({ id: '1', meta }) })
  }
  const body = await (await app.request('/?q=zone%3D')).text()
  assert.match(body, /a@h.*listed for 3 h.*zone=&#60;a&#62;/)
  assert.doesNotMatch(body, /data-key="b@h/)
})

test('a topology without a registry has no command to register', async () => {
  const source = looking(async (_options, { now }) => ({ source: 'dns', at: now(), outcome: 'complete', members: [] }))
  assert.match(await (await appWith('none', source).request('/')).text(), /0 members(?!.*curl)/s)
})

test('one member is not written as a plural', async () => {
  const source = looking(async (_options, { now }) => ({
    source: 'dns',
    at: now(),
    outcome: 'complete',
    members: [up('b@h')],
  }))
  assert.match(await (await appWith('none', source).request('/')).text(), /1 member,/)
})

test('the picture has both sides of a split, although a report names only ten missing peers', async () => {
  const body = await (await (await functionOf({ count: 60, fault: 'split' })).request('/')).text()
  const rows = body
    .match(/<li><i>.*?<\/li>/g)
    .map((row) => /(\d+ nodes).*"missing" d="(.*?)".*(side \d)/.exec(row).slice(1))
  assert.deepEqual(rows, [
    ['36 nodes', 'M24 0v1h-24V0z', 'side 1'],
    ['24 nodes', 'M60 0v1h-36V0z', 'side 2'],
  ])
})

test('the picture does not connect a node without a report to both sides of a split', async () => {
  const body = await (await (await functionOf({ count: 60, fault: 'split', oldClients: 1 })).request('/')).text()
  const unknown = body.match(/<li><i>.*?<\/li>/g).map((row) => /"unknown" d="(.*?)"/.exec(row)?.[1])
  assert.deepEqual(unknown, ['M60 0v1h-1V0z', 'M60 0v1h-1V0z', 'M60 0v1h-60V0z'])
})

test('the picture shows no connection between two nodes that send no report', async () => {
  const body = await (await (await functionOf({ count: 3, oldClients: 2 })).request('/')).text()
  const lines = (kind: string) => new RegExp(`<path class="${kind}" d="([^"]+)"`).exec(body)?.[1].match(/M/g).length
  assert.deepEqual([lines('there'), lines('unknown'), lines('missing')], [2, 1, undefined])
})

test('the ring agrees with the list while the members have yet to hear of a new node', async () => {
  const body = await (await (await functionOf({ count: 3, newcomer: 'shop@10.0.0.9' })).request('/')).text()
  const lines = (kind: string) => new RegExp(`<path class="${kind}" d="([^"]+)"`).exec(body)?.[1].match(/M/g).length
  assert.deepEqual([lines('there'), lines('unknown'), lines('missing')], [3, 3, undefined])
  assert.deepEqual(body.match(/(?<=<g class=")\w+/g), ['wait', 'ok', 'ok', 'ok'])
  assert.deepEqual(body.match(/(?<=<b class=")\w+(?=">shop@)/g), ['wait', 'ok', 'ok', 'ok'])
  assert.match(body, /Connections: .*connected.*missing.*unknown/)
})

test('the page sorts addresses by number', async () => {
  const sorted = ['a@10.0.0.9', 'a@10.0.0.10', 'a@10.0.2.1', 'b@fd00::9', 'b@fd00::a', 'b@fd00::10', 'c@w-2', 'c@w-10']
  const members = sorted.toSorted().map(up)
  const source = looking(async (_options, { now }) => ({ source: 'dns', at: now(), outcome: 'complete', members }))
  const body = await (await appWith('none', source).request('/')).text()
  assert.deepEqual(rowsOf(body).slice(0, sorted.length), sorted)
})

test('the title has the verdict and the host', async () => {
  for (const [verdict, cluster] of Object.entries({
    '✓ connected': {},
    '! unknown': { oldClients: 1 },
    '✕ degraded': { fault: 'out' },
  })) {
    const body = await (await (await functionOf({ count: 3, ...cluster })).request('https://shop.test/')).text()
    assert.equal(/<title>(.*)<\/title>/.exec(body)[1], `${verdict}: rollcall at shop.test`)
  }
})

test('with auth the page asks for a token, and shows only the topologies of that token', async () => {
  const sha256 = createHash('sha256').update(TOKEN).digest('hex')
  const app = appWith([{ name: 'web', sha256, topologies: ['web'], verbs: ['read'], nodes: '*' }])
  const ask = async (authorization?: string) => {
    const response = await app.request('/', { headers: authorization === undefined ? {} : { authorization } })
    return [response.status, await response.text()] as const
  }
  const [stranger, form] = await ask()
  assert.equal(stranger, 401)
  assert.match(form, /type="password"/)
  assert.doesNotMatch(form, /web|role="alert">[^<]/)
  assert.match((await ask('Bearer wrong')).join(), /^401,.*role="alert">Unknown token.*not its sha256/s)
  assert.match((await ask(`Bearer "${TOKEN}"`)).join(), /^401,.*role="alert">[^<]*without quotes/s)
  assert.deepEqual(await ask('Basic cHJveHk6c2VjcmV0'), [401, form])
  const [status, page] = await ask(`Bearer ${TOKEN}`)
  assert.equal(status, 200)
  assert.match(page, /<h2>web</)
  assert.doesNotMatch(page, /secret/)
})

test('a refused request for the members shows its own error, and not the health', async () => {
  const app = await functionOf({ count: 3 })
  const refusal = () => Response.json({ code: 'rate_limited', detail: 'Too many requests.' }, { status: 429 })
  const get = async (path: string) => (path.includes('/members') ? refusal() : await app.request(path))
  const { body } = await statusPage([], { request: new Request('http://localhost/'), authorization: undefined, get })
  assert.match(body, /class="bad">Too many requests/)
  assert.match(body, /<title>! unknown/)
  const search = await statusPage([], { request: new Request('http://localhost/?q=a'), authorization: undefined, get })
  assert.match(search.body, /Could not search the members of web/)
})

test('without auth in the config the page says so', async () => {
  const response = await appWith(undefined).request('/')
  assert.equal(response.status, 503)
  assert.match(await response.text(), /config has no auth/)
})

test('a Worker serves the same files of the page as every other host: npm run build writes them', async () => {
  for (const [path, { body }] of Object.entries(ASSETS)) {
    assert.equal(await readFile(new URL(`../../../functions/public${path}`, import.meta.url), 'utf8'), body, path)
    assert.equal(await (await appWith('none').request(path)).text(), body)
  }
})

test('the page shows the address of a member as text, and misses no report of a JavaScript service', async () => {
  const { app, put } = setUp({ routes: pageRoutes })
  const page = async () => await (await app.request('/')).text()
  assert.doesNotMatch(await page(), /cookie|register option/)
  await put('api@h', { id: '1', address: { host: '<b>', port: 3000 }, connectionless: true })
  assert.match(await page(), /api@h<\/b><span>&\S+;b&\S+;:3000, listed for/)
  await put('shop@h', { id: '1', address: { host: 'h', port: 9100 } })
  assert.match(await page(), /shop@h<\/b><span>h:9100, no report/)
})

test('the search finds a member by its address or its port', async () => {
  const { app, put } = setUp({ routes: pageRoutes })
  await put('a@h', { id: '1', address: { host: 'localhost', port: 4001 }, connectionless: true })
  await put('b@h', { id: '1', address: { host: 'localhost', port: 4002 }, connectionless: true })
  for (const search of ['localhost:4002', '4002']) {
    assert.deepEqual(rowsOf(await pageOf(app, search)), ['b@h'])
  }
})

/** A registry in which, of these services, only the first `running` ones have renewed in the last minute. */
async function afterCrash(nodes: string[], running: number, policy = {}) {
  const { app, clock, put } = setUp({ routes: pageRoutes, policy })
  for (let round = 0; round < 12; round++) {
    clock.pass(10_000)
    for (const [index, node] of nodes.slice(0, round < 6 ? undefined : running).entries()) {
      await put(node, { id: '1', address: { host: 'h', port: 4001 + index }, connectionless: true })
    }
  }
  return app
}

test('a lost node comes before the members, with its address and its last renewal', async () => {
  const page = await pageOf(await afterCrash(['a@h', 'b@h'], 1))
  assert.match(page, /<title>✕ degraded/)
  assert.match(page, /"bad">b@h<\/b><span>h:4002, lost, last renewed 60 s ago.*"ok">a@h/s)
})

test('a loss that is only a remark is not red', async () => {
  const page = await pageOf(await afterCrash(['a@h', 'b@h'], 1, { minPeers: 0 }))
  assert.match(page, /connected, 1 lost, 1 member<.*"wait">b@h/s)
})

test('a topology whose members have all died lists them in numeric order, and does not look new', async () => {
  const nodes = ['api-2@h', 'api-9@h', 'api-10@h']
  const app = await afterCrash(nodes, 0)
  assert.deepEqual(rowsOf(await pageOf(app)), nodes)
  assert.doesNotMatch(await pageOf(app), /Register the first node|<title>✓/)
  assert.deepEqual(rowsOf(await pageOf(app, 'h:4002')), ['api-9@h'])
})

test('an empty registry does not look new while its health cannot be read', async () => {
  const { app } = setUp()
  const caches = [{ topology: 'web', config: { sources: [{ kind: 'registry', options: {} }] } }]
  const get = async (path: string) => (path.includes('/health') ? Response.error() : await app.request(path))
  const { body } = await statusPage(caches, { request: new Request('http://localhost/'), get })
  assert.match(body, /<title>! unknown.*health could not be read/s)
  assert.doesNotMatch(body, /Register the first node/)
})

test('a search without a match says so, and keeps the state of each topology', async () => {
  const page = await pageOf(await functionOf({ count: 3, fault: 'out' }), 'nothing')
  assert.match(page, /degraded, 3 members.*No node matches/s)
})

test('a node that is still connected without a lease is listed, and not called lost', async () => {
  const { app, clock, put } = setUp({ routes: pageRoutes })
  for (let round = 0; round < 60; round++) {
    clock.pass(10_000)
    await put('a@h', { id: '1', report: { ...reportOf('a@h', ['a@h']), delisted: ['b@h'] } })
  }
  assert.match(await pageOf(app), /"wait">b@h<\/b><span>no lease</)
})
