import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { describe, it } from 'node:test'
import { parseConfig } from '../../../core/config/config.ts'
import { createApp, createClient, description, pageRoutes, portableSources, stores } from '../../../functions/index.ts'
import { createHandler } from '../../../functions/lambda-host.ts'
import { serve } from '../../../functions/node.ts'
import { serveSigningProxy } from '../../support/loopback.ts'
import { createMemoryLog, topologiesOf } from '../../support/scripted.ts'
import { withRequest } from '../../support/request.ts'

const MEMBERS = '/v1/topologies/web/members'
const TOKEN = 'the-token-of-this-test'
const JWT = 'eyJhbGciOiJIUzI1NiJ9.eyJyb2xlIjoiYW5vbiJ9.c2lnbmF0dXJl'
const STATIC = { web: { sources: [{ static: { nodes: ['app@10.0.0.1'] } }] } }

function configWith(token: string) {
  const auth = [{ name: 'agents', sha256: createHash('sha256').update(token).digest('hex') }]
  return parseConfig({ topologies: STATIC, auth }, { file: 'test', env: {} })
}

function appOf({ registry = { store: 'memory' }, ...options } = {}) {
  const log = createMemoryLog()
  const topologies = topologiesOf({ web: { sources: [{ registry }] } })
  const routes = { ...pageRoutes, '/openapi.json': description }
  return {
    log,
    app: withRequest(
      createApp({ topologies, auth: 'none', loaders: portableSources, stores, routes, log, ...options }),
    ),
  }
}

describe('an app with a base path', () => {
  for (const basePath of ['/a/rollcall', 'a/rollcall', '/a/rollcall/']) {
    it(`has its API below ${basePath}`, async () => {
      const { app } = appOf({ basePath })
      const put = { method: 'PUT', body: '{"id":"1"}' }
      const response = await app.request(`/a/rollcall${MEMBERS}/app@10.0.0.1`, put)
      assert.equal(response.status, 200)
      const client = createClient({
        url: 'http://host/a/rollcall',
        topology: 'web',
        fetch: async (...given) => await app.request(...given),
      })
      const { connect } = await client.plan({ self: 'app@10.0.0.2', connected: [] })
      assert.equal(connect[0].node, 'app@10.0.0.1')
    })
  }

  it('refuses other paths with its own, and other methods as usual', async () => {
    const { app } = appOf({ basePath: '/rollcall' })
    for (const path of [MEMBERS, `/rollcalls${MEMBERS}`, '/']) {
      const { code, detail } = await (await app.request(path)).json()
      assert.deepEqual([code, detail.includes('/rollcall/openapi.json')], ['not_found', true], path)
    }
    assert.equal((await app.request(`/rollcall${MEMBERS}`, { method: 'POST' })).headers.get('allow'), 'GET, HEAD')
  })

  it('has a page and a description whose links also work where a proxy removes a prefix', async () => {
    const { app } = appOf({ basePath: '/rollcall' })
    const outside = 'https://host/functions/v1/rollcall'
    assert.equal(new URL((await app.request('/rollcall')).headers.get('location'), outside).href, `${outside}/`)
    assert.match(await (await app.request('/rollcall/')).text(), /localhost\/rollcall<\/span>\/v1\/topologies\/web/)
    assert.equal((await app.request('/rollcall/status.css')).status, 200)
    const { servers } = await (await app.request('/rollcall/openapi.json')).json()
    assert.equal(new URL(servers[0].url, `${outside}/openapi.json`).href, `${outside}/`)
  })

  it('is not made for a URL or a pattern', () => {
    for (const basePath of ['https://host/rollcall', '/rollcall/*', '/:name', '/rollcall ']) {
      assert.throws(() => appOf({ basePath }), { code: 'config', message: /basePath/ })
    }
  })

  it('answers an event of an API mapping on Lambda', async () => {
    const ROLLCALL_CONFIG = JSON.stringify({ topologies: STATIC, auth: 'none', log: { level: 'silent' } })
    const handler = await createHandler({ ROLLCALL_CONFIG }, { basePath: '/mapping' })
    const requestContext = { domainName: 'api.example.com', stage: 'prod' }
    const { body } = await handler({
      version: '1.0',
      httpMethod: 'GET',
      path: `/mapping${MEMBERS}`,
      headers: {},
      requestContext,
    })
    assert.equal(JSON.parse(body).members[0].node, 'app@10.0.0.1')
  })
})

describe('the token', () => {
  const call = (headers, token = TOKEN) =>
    appOf({ auth: configWith(token).auth }).app.request('/v1/topologies', { headers })

  it('counts in Rollcall-Token, whatever Authorization has', async () => {
    for (const token of [TOKEN, `Bearer ${TOKEN}`]) {
      assert.equal((await call({ 'rollcall-token': token, authorization: `Bearer ${JWT}` })).status, 200)
    }
    assert.equal((await call({ 'rollcall-token': '', authorization: `Bearer ${TOKEN}` })).status, 200)
    assert.equal((await call({ 'rollcall-token': 'another', authorization: `Bearer ${TOKEN}` })).status, 401)
  })

  it('may look like a JSON Web Token', async () => {
    assert.equal((await call({ authorization: `Bearer ${JWT}` }, JWT)).status, 200)
  })

  for (const [authorization, got] of [
    [undefined, 'no token'],
    ['AWS4-HMAC-SHA256 Credential=secret', 'header with AWS4-HMAC-SHA256'],
    ['Basic secret', 'header with Basic'],
    [`Bearer ${JWT}${'secret'.repeat(100)}`, 'a JSON Web Token'],
    ['secret', 'header with no scheme'],
    ['secret word', 'header with an unknown scheme'],
    ['Bearer "secret"', 'a token that is empty, too long or has invalid characters'],
  ]) {
    it(`is reported as "${got}", without the value of the header`, async () => {
      const response = await call(authorization ? { authorization } : {})
      const { code, detail } = await response.json()
      const notice = got.startsWith('a token that') ? null : 'missing'
      assert.deepEqual([code, response.headers.get('rollcall-token')], ['unauthenticated', notice])
      assert.ok(detail.includes(got) && !detail.includes('secret'), detail)
    })
  }

  async function served(t) {
    const { url, close } = await serve({ config: configWith(TOKEN), port: 0, log: createMemoryLog() })
    t.after(close)
    return url
  }

  it('is sent in the second header by a client, from the moment that a proxy has replaced the first', async (t) => {
    const { url, tokens } = await serveSigningProxy(t, await served(t))
    const client = createClient({ url, topology: 'web', token: TOKEN, retries: 0 })
    for (const _ of [1, 2]) assert.equal((await client.members()).members.length, 1)
    assert.deepEqual(tokens, [undefined, TOKEN, TOKEN])
    await assert.rejects(createClient({ url, topology: 'web', token: JWT }).members(), { code: 'unauthenticated' })
    assert.deepEqual(tokens.slice(3), [undefined, JWT])
  })

  it('is sent once, and only in Authorization, if it arrives and is wrong', async (t) => {
    const seconds = []
    function spy(url, init) {
      seconds.push(new Headers(init.headers).get('rollcall-token'))
      return fetch(url, init)
    }
    const client = createClient({ url: await served(t), topology: 'web', token: 'another', fetch: spy })
    await assert.rejects(client.members(), { code: 'unauthenticated' })
    assert.deepEqual(seconds, [null])
  })
})

describe('createApp', () => {
  it('refuses a registry without a store, of which each instance would have its own', () => {
    for (const registry of [{}, { file: 'leases.db' }]) {
      const config = parseConfig({ auth: 'none', topologies: { web: { sources: [{ registry }] } } })
      const message = /has no store.*store: memory \(one instance only\).*store: postgres/
      assert.throws(() => createApp({ ...config, log: createMemoryLog() }), { code: 'config', message })
    }
  })

  it('refuses auth: local, because it does not know where its callers are', () => {
    assert.throws(() => appOf({ auth: 'local' }), { code: 'config', message: /only with rollcall serve/ })
  })
})
