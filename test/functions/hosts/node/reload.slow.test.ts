import assert from 'node:assert/strict'
import { once } from 'node:events'
import { request } from 'node:http'
import { it, type TestContext } from 'node:test'
import { membersDocumentSchema } from '../../../../core/protocol/documents.ts'
import { healthDocumentSchema } from '../../../../core/protocol/verdict-documents.ts'
import { parseConfig } from '../../../../core/config/config.ts'
import { createReloadableApp } from '../../../../functions/hosts/node/reloadable-app.ts'
import { startServer } from '../../../../functions/hosts/node/server.ts'
import { createSqliteStores } from '../../../../functions/stores/sqlite.ts'
import { temporaryDirectory } from '../../../support/cli-process.ts'
import { serveLoopback } from '../../../support/loopback.ts'
import { apart, nodesOf, reportOf } from '../../../support/reports.ts'
import { createMemoryLog } from '../../../support/scripted.ts'
import { settledHeap } from '../../../support/settled-heap.ts'
import { until } from '../../../support/until.ts'

const REGISTRY = { registry: { store: 'memory', ttl: '1h' } }
const listing = (...nodes: string[]) => ({ static: { nodes } })

function configOf(sources: object[], web: object = {}) {
  return parseConfig({ auth: 'local', topologies: { web: { interval: '1h', hosts: 'any', sources, ...web } } })
}

async function start(t: TestContext, ...given: Parameters<typeof configOf>) {
  const directory = await temporaryDirectory()
  const log = createMemoryLog()
  const server = await startServer({ config: configOf(...given), log, port: 0, folder: directory.path })
  t.after(server.close)
  t.after(() => directory.remove())
  const url = `${server.url}/v1/topologies/web`
  const members = async () => membersDocumentSchema.parse(await (await fetch(`${url}/members`)).json())
  return {
    url,
    log,
    members,
    reload: (...next: Parameters<typeof configOf>) => server.reload(configOf(...next)),
    nodes: async () => (await members()).members.map(({ node }) => node),
    metrics: async () => await (await fetch(`${server.url}/metrics`)).text(),
    put: (node: string, report?: unknown) =>
      fetch(`${url}/members/${node}`, { method: 'PUT', body: JSON.stringify({ id: '1', report }) }),
  }
}

for (const store of ['memory', 'sqlite', undefined]) {
  it(`a reload applies an edited list, and keeps the leases in the ${store ?? 'default'} store`, async (t) => {
    const registry = { registry: { store, ttl: '1h' } }
    const { put, nodes, reload } = await start(t, [registry, listing('old@h')])
    await put('a@h')
    reload([registry, listing('new@h')])
    await put('b@h')
    reload([registry, listing('new@h')], { interval: '2h' })
    assert.deepEqual(await nodes(), ['a@h', 'b@h', 'new@h'])
  })
}

it('a registry that was removed by mistake comes back with its leases', async (t) => {
  const { put, nodes, reload } = await start(t, [REGISTRY])
  await put('a@h')
  reload([listing('b@h')])
  assert.deepEqual(await nodes(), ['b@h'])
  assert.match(await (await put('c@h')).text(), /no_registry/)
  reload([REGISTRY])
  assert.deepEqual(await nodes(), ['a@h'])
})

it('a full registry follows a new maxMembers', async (t) => {
  const { put, reload } = await start(t, [REGISTRY], { policy: { maxMembers: 1 } })
  await put('a@h')
  assert.match(await (await put('b@h')).text(), /registry_full/)
  reload([REGISTRY], { policy: { maxMembers: 2 } })
  assert.equal((await put('b@h')).status, 200)
})

it('a refused reload names its cause, and changes nothing', async (t) => {
  const { put, nodes, reload } = await start(t, [REGISTRY])
  await put('a@h')
  const refused: [object[], RegExp][] = [
    [[{ registry: { store: 'sqlite' } }], /topologies\.web: .*ttl and store needs a restart/],
    [[{ registry: { ...REGISTRY.registry, name: 'other' } }], /name needs a restart/],
    [[REGISTRY, { exec: { command: ['true'] } }], /does not support exec/],
  ]
  for (const [sources, message] of refused) {
    assert.throws(() => reload(sources, { policy: { maxMembers: 1 } }), { code: 'config', message })
  }
  await put('b@h')
  assert.deepEqual(await nodes(), ['a@h', 'b@h'])
})

it('a reload cannot drop auth from a server that other machines reach', () => {
  const parts = { host: '0.0.0.0', log: createMemoryLog(), sqlite: createSqliteStores() }
  const app = createReloadableApp({ ...configOf([]), auth: [] }, parts)
  assert.throws(() => app.reload(configOf([])), { code: 'auth_not_configured' })
})

it('a failing source follows a new interval, and keeps its last response until its options change', async (t) => {
  let status = 200
  const api = await serveLoopback(t, (_request, response) => response.writeHead(status).end('[{"name":"a@h"}]'))
  const http = { url: api.url, node: '{name}' }
  const { members, nodes, reload, log } = await start(t, [{ http }])
  await until('the first response', async () => (await nodes()).length === 1)
  status = 404
  reload([{ http }], { interval: '2h' })
  await until('the failure', async () => (await members()).stale)
  reload([{ http }, listing('b@h')])
  assert.deepEqual(await nodes(), ['a@h', 'b@h'])
  assert.equal((await members()).stale, true)
  assert.equal(log.lines.filter(({ message }) => message === 'source failed').length, 1)
  reload([{ http: { ...http, query: { other: 1 } } }, listing('b@h')])
  assert.deepEqual(await nodes(), ['b@h'])
})

it('a registration that spans a reload is listed at once', async (t) => {
  const { url, nodes, reload } = await start(t, [REGISTRY])
  const put = request(`${url}/members/a@h`, { method: 'PUT', headers: { Expect: '100-continue' } })
  await once(put, 'continue')
  reload([REGISTRY])
  assert.deepEqual(await nodes(), [])
  const [response] = await once(put.end('{"id":"1"}'), 'response')
  assert.equal(response.resume().statusCode, 200)
  assert.deepEqual(await nodes(), ['a@h'])
})

for (const carrier of ['renewals', 'plan requests']) {
  it(`a reload keeps the health that ${carrier} have reported`, async (t) => {
    t.mock.timers.enable({ apis: ['Date'], now: Date.now() })
    const all = nodesOf(3)
    const sources = [carrier === 'renewals' ? { registry: { store: 'memory' } } : listing(...all)]
    const { url, put, reload } = await start(t, sources, { interval: '5s' })
    const plan = (self: string, report: unknown) =>
      fetch(`${url}/plan`, { method: 'POST', body: JSON.stringify({ self, connected: [], report }) })
    const send = carrier === 'renewals' ? put : plan
    const health = async () => healthDocumentSchema.parse(await (await fetch(`${url}/health`)).json())
    const wiring = apart([all.slice(2)], { code: 'cookie_rejected', unexpected: true })
    for (let round = 0; round < 10; round++) {
      t.mock.timers.tick(5_000)
      for (const node of all) await send(node, reportOf(node, all, wiring))
    }
    const before = await health()
    assert.equal(before.status, 'degraded')
    reload(sources, { interval: '6s' })
    assert.deepEqual(await health(), before)
  })
}

it('200 reloads keep the request counts, and no list of an earlier config', async (t) => {
  const { nodes, reload, metrics } = await start(t, [REGISTRY])
  async function heapAfter(reloads: number): Promise<number> {
    for (let round = 0; round < reloads; round++) {
      reload([REGISTRY, listing(...Array.from({ length: 300 }, (_, index) => `app${index}@host${round}`))])
      await nodes()
    }
    return await settledHeap()
  }
  const before = await heapAfter(50)
  const growth = (await heapAfter(200)) - before
  t.diagnostic(`the heap grew by ${growth} bytes`)
  assert.ok(growth < 4_000_000)
  assert.match(await metrics(), /members",status="200"} 250$/m)
})
