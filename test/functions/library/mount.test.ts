import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { parseConfig } from '../../../core/index.ts'
import { createApp, createClient } from '../../../functions/index.ts'
import { createMemoryLog } from '../../support/scripted.ts'

const WEB = '/v1/topologies/web'
const PUT = { method: 'PUT', body: '{"id":"1"}' }

function discovery(raw = {}, options = {}) {
  const config = parseConfig({
    topologies: { web: { sources: [{ registry: { store: 'memory' } }] } },
    auth: 'none',
    ...raw,
  })
  return createApp({ ...config, log: createMemoryLog(), ...options })
}

// The first is rollcall's own copy.
for (const hono of ['hono', 'hono-oldest', 'hono-newest']) {
  const { Hono } = await import(hono)
  const { RegExpRouter } = await import(`${hono}/router/reg-exp-router`)

  describe(`a function that is mounted in an app of ${hono}`, () => {
    const hosts = {
      'at a path': ['/discovery', () => new Hono().route('/discovery', discovery())],
      'at the root': ['', () => new Hono().route('/', discovery())],
      'inside a mounted app': ['/a/b', () => new Hono().route('/a', new Hono().route('/b', discovery()))],
      'below a parameter': ['/acme/d', () => new Hono().route('/:tenant/d', discovery())],
      'with its own base path': ['/a/b', () => new Hono().route('/a', discovery({}, { basePath: '/b' }))],
      'without strict paths': ['/d', () => new Hono({ strict: false }).route('/d', discovery())],
      'with only the fastest router': ['/d', () => new Hono({ router: new RegExpRouter() }).route('/d', discovery())],
    }

    for (const [how, [path, create]] of Object.entries(hosts)) {
      const url = `http://host${String(path)}`

      it(`serves a client ${how}`, async () => {
        const app = create()
        const client = createClient({ url, topology: 'web', fetch: async (...given) => await app.request(...given) })
        const registration = { node: 'app@10.0.0.1', id: '1' }
        await client.register(registration)
        const { connect } = await client.plan({ self: 'app@10.0.0.2', connected: [] })
        assert.equal(connect[0].node, 'app@10.0.0.1')
        await client.leave(registration)
        assert.equal((await client.members()).members[0].status, 'leaving')
      })

      it(`serves the page, all that it links to, and a description of its own URL ${how}`, async () => {
        const app = create()
        await app.request(`${url}${WEB}/members/app@10.0.0.1`, PUT)
        if (path !== '') assert.equal(new URL((await app.request(url)).headers.get('location'), url).href, `${url}/`)
        const page = await (await app.request(`${url}/`)).text()
        assert.match(page, /app@10\.0\.0\.1/)
        const links = [...page.matchAll(/(?:href|src)="([^"#]+)"/g)].map(([, link]) => new URL(link, `${url}/`).href)
        assert.ok(links.includes(`${url}/status.js`) && links.includes(`${url}/openapi.json`), links.join())
        for (const link of links) assert.equal((await app.request(link)).status, 200, link)
        const { servers = [{ url: '/' }] } = await (await app.request(`${url}/openapi.json`)).json()
        assert.equal(new URL(servers[0].url, `${url}/openapi.json`).href, `${url}/`)
      })
    }

    it("leaves other paths and methods to the program's routes", async () => {
      const app = new Hono().route('/', discovery()).all('*', (c) => c.text('mine'))
      for (const [method, path] of [
        ['GET', '/shop/'],
        ['POST', '/'],
        ['OPTIONS', `${WEB}/plan`],
        ['GET', '/v1/users'],
      ]) {
        assert.equal(await (await app.request(path, { method })).text(), 'mine', `${method} ${path}`)
      }
    })

    it('checks tokens, and responds with its own errors', async () => {
      const app = new Hono().route('/d', discovery({ auth: [{ name: 'agents', sha256: 'ab'.repeat(32) }] }))
      const response = await app.request(`/d${WEB}/members/app@10.0.0.1`, PUT)
      assert.deepEqual([response.status, (await response.json()).code], [401, 'unauthenticated'])
      assert.equal((await app.request('/d/')).status, 401)
    })

    it('responds to a CORS preflight request of a listed origin only', async () => {
      const app = new Hono().route('/d', discovery({ cors: ['https://admin.test'] }))
      const allowed = async (origin) => {
        const { ok, headers } = await app.request(`/d${WEB}/members/app@10.0.0.1`, {
          method: 'OPTIONS',
          headers: { origin },
        })
        return [ok, headers.get('access-control-allow-origin')]
      }
      assert.deepEqual(await allowed('https://admin.test'), [true, 'https://admin.test'])
      assert.deepEqual(await allowed('https://other.test'), [false, null])
    })

    it('holds a long poll until a node registers', async (t) => {
      const ending = new AbortController()
      t.after(() => ending.abort())
      const app = new Hono().route('/d', discovery({}, { longPoll: ending.signal }))
      const headers = { 'If-None-Match': (await app.request(`/d${WEB}/members`)).headers.get('etag') }
      const poll = app.request(`/d${WEB}/members?wait=30s`, { headers })
      await app.request(`/d${WEB}/members/app@10.0.0.1`, PUT)
      assert.equal((await (await poll).json()).members[0].node, 'app@10.0.0.1')
    })

    it('takes a body that a middleware of the program has read', async () => {
      const app = new Hono().use(async (c, next) => {
        await c.req.arrayBuffer()
        await next()
      })
      app.route('/d', discovery())
      assert.equal((await app.request(`/d${WEB}/members/app@10.0.0.1`, PUT)).status, 200)
    })

    for (const path of [`/d${WEB}/members`, '/d/']) {
      it(`gives the query of ${path} to the execution context, so that a Worker does not cancel it`, async () => {
        const queries = []
        const execution = { waitUntil: (query) => queries.push(query) }
        await new Hono()
          .route('/d', discovery())
          .fetch(new Request(`http://host${path}`), { MY_BINDING: {} }, execution)
        assert.equal(queries.length, 1)
      })
    }

    it("serves a program's own route for / without a redirect", async () => {
      const routes = { '/': () => ({ status: 200, headers: {}, body: 'mine' }) }
      assert.equal(await (await new Hono().route('/d', discovery({}, { routes })).request('/d')).text(), 'mine')
    })
  })
}
