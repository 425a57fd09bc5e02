import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { parseConfig } from '../../../../core/index.ts'
import { createApp, createMinimalApp, createReadOnlyApp, portableSources, stores } from '../../../../functions/index.ts'
import { defaultStores } from '../../../../functions/hosts/library/defaults.ts'
import { createMemoryLog } from '../../../support/scripted.ts'
import { certificateFiles, serveTls, withoutTls } from '../../../support/tls-servers.ts'
import { HANG_MS } from '../../../support/until.ts'
import { withRequest } from '../../../support/request.ts'

const MEMBERS = '/v1/topologies/web/members'
const topologies = { web: { sources: [{ static: { nodes: ['app@10.0.0.1'] } }, { registry: { store: 'memory' } }] } }
const configAt = (level) => parseConfig({ topologies, auth: 'none', log: { level } })

describe('createApp with only a config', () => {
  it('serves its sources, a registry, the page and the description', async () => {
    const app = withRequest(createApp(configAt('silent')))
    await app.request(`${MEMBERS}/app@10.0.0.2`, { method: 'PUT', body: '{"id":"1"}' })
    const { members } = await (await app.request(MEMBERS)).json()
    assert.deepEqual(
      members.map(({ node }) => node),
      ['app@10.0.0.1', 'app@10.0.0.2'],
    )
    for (const path of ['/', '/status.css', '/openapi.json']) assert.equal((await app.request(path)).status, 200, path)
  })

  it('has every store of stores', () => {
    assert.deepEqual(Object.keys(defaultStores), Object.keys(stores))
  })

  it("logs to the console at the config's level", async (t) => {
    const { mock } = t.mock.method(console, 'info', () => undefined)
    await withRequest(createApp(configAt('warn'))).request('/healthz')
    assert.equal(mock.callCount(), 0)
    await withRequest(createApp(configAt('info'))).request('/healthz')
    assert.equal(JSON.parse(mock.calls[0].arguments[0]).path, '/healthz')
  })

  it('trusts the CA in the caFile of a source', { skip: withoutTls }, async (t) => {
    const { url } = await serveTls(t, 'good', (_request, response) => response.end('[{"name":"app@10.0.0.1"}]'))
    const http = { url, caFile: certificateFiles().ca, node: '{name}', timeout: `${HANG_MS}ms` }
    const config = parseConfig({ topologies: { web: { sources: [{ http }] } }, auth: 'none', log: { level: 'silent' } })
    const { members } = await (
      await withRequest(createApp({ ...config, freshWaitMs: HANG_MS })).request(MEMBERS)
    ).json()
    assert.deepEqual(members, [{ node: 'app@10.0.0.1', status: 'up' }])
  })

  it('says to call parseConfig if the config is not parsed', () => {
    assert.throws(() => createApp({ topologies }), { code: 'config', message: /parseConfig/ })
  })

  it('refuses every caller if the config has no auth', async () => {
    const response = await withRequest(createApp(parseConfig({ topologies, log: { level: 'silent' } }))).request(
      MEMBERS,
    )
    assert.equal((await response.json()).code, 'auth_not_configured')
  })
})

describe('createApp with options', () => {
  it('uses a logger that has a level, as pino does', async () => {
    const log = { level: 'silent', debug() {}, warn() {}, error() {}, info: (fields) => paths.push(fields.path) }
    const paths = []
    await withRequest(createApp({ ...configAt('silent'), log })).request('/healthz')
    assert.deepEqual(paths, ['/healthz'])
  })

  it('has the page and the description also with loaders', async () => {
    const app = withRequest(createApp({ ...configAt('silent'), loaders: portableSources }))
    for (const path of ['/', '/openapi.json']) assert.equal((await app.request(path)).status, 200, path)
  })
})

for (const create of [createApp, createMinimalApp, createReadOnlyApp]) {
  it(`${create.name} takes a parsed config with loaders`, async () => {
    const config = parseConfig({ topologies: { web: { sources: ['none'] } }, log: { level: 'silent' } })
    assert.equal((await withRequest(create({ ...config, loaders: {} })).request('/healthz')).status, 200)
  })
}

it('createMinimalApp has no store unless it is given one', () => {
  const options = { ...configAt('silent'), loaders: portableSources, log: createMemoryLog() }
  assert.throws(() => createMinimalApp(options), { code: 'config' })
})

it('parseConfig without an environment refuses a variable, also one with a default, and says what to pass', () => {
  for (const node of ['${NODE}', '${NODE:-app@10.0.0.1}']) {
    assert.throws(() => parseConfig({ node, topologies }), { code: 'config', message: /NODE.*env: process\.env/ })
  }
})
