import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { parseConfig } from '../../../../core/index.ts'
import { createApp, createClient } from '../../../../functions/index.ts'
import { createMemoryLog } from '../../../support/scripted.ts'

const WEB = '/v1/topologies/web'
const PUT = { method: 'PUT', body: '{"id":"1"}' }

/** Adds the function to a program's app, as the guide does. */
function mount(app, { at = '/d', raw = {}, ...options } = {}) {
  const topologies = { web: { sources: [{ registry: { store: 'memory' } }] } }
  const config = parseConfig({ topologies, auth: 'none', ...raw })
  const discovery = createApp({ ...config, basePath: at, log: createMemoryLog(), ...options })
  return app.all(`${at}/*`, (c) => discovery.fetch(c.req.raw))
}

// The first is rollcall's own copy.
for (const hono of ['hono', 'hono-oldest']) {
  const { Hono } = await import(hono)
  const { RegExpRouter } = await import(`${hono}/router/reg-exp-router`)

  describe(`a function that is mounted in an app of ${hono}`, () => {
    const hosts = {
      'at a path': ['/discovery', () => mount(new Hono(), { at: '/discovery' })],
      'at the root': ['', () => mount(new Hono(), { at: '' })],
      'inside a mounted app': ['/a/d', () => new Hono().route('/a', mount(new Hono(), { basePath: '/a/d' }))],
      'without strict paths': ['/d', () => mount(new Hono({ strict: false }))],
      'with only the fastest router': ['/d', () => mount(new Hono({ router: new RegExpRouter() }))],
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

    it("leaves other paths to the program's routes", async () => {
      const app = mount(new Hono()).all('*', (c) => c.text('mine'))
      for (const path of ['/', '/docs', WEB]) assert.equal(await (await app.request(path)).text(), 'mine', path)
    })

    it('checks tokens, and responds with its own errors', async () => {
      const app = mount(new Hono(), { raw: { auth: [{ name: 'agents', sha256: 'ab'.repeat(32) }] } })
      const response = await app.request(`/d${WEB}/members/app@10.0.0.1`, PUT)
      assert.deepEqual([response.status, (await response.json()).code], [401, 'unauthenticated'])
      assert.equal((await app.request('/d/')).status, 401)
    })

    it('responds to a CORS preflight request of a listed origin only', async () => {
      const app = mount(new Hono(), { raw: { cors: ['https://admin.test'] } })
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
      const app = mount(new Hono(), { longPoll: ending.signal })
      const headers = { 'If-None-Match': (await app.request(`/d${WEB}/members`)).headers.get('etag') }
      const poll = app.request(`/d${WEB}/members?wait=30s`, { headers })
      await app.request(`/d${WEB}/members/app@10.0.0.1`, PUT)
      assert.equal((await (await poll).json()).members[0].node, 'app@10.0.0.1')
    })

    it('names the cause if a middleware of the program has read the body', async () => {
      const app = new Hono().use(async (c, next) => {
        await c.req.arrayBuffer()
        await next()
      })
      const errors = []
      mount(app, { log: { ...createMemoryLog(), error: ({ err }) => errors.push(err?.message) } })
      assert.equal((await app.request(`/d${WEB}/members/app@10.0.0.1`, PUT)).status, 500)
      assert.match(errors[0], /already read.*middleware/)
    })
  })
}

describe('a function on Workers, with a source that takes longer than freshWaitMs', () => {
  /** Resolves when the source has responded once, and its next query is due. That one lists a second node. */
  async function openSlow(t) {
    t.mock.getter(navigator, 'userAgent', () => 'Cloudflare-Workers')
    t.mock.timers.enable({ apis: ['setTimeout', 'Date'] })
    const slow = Promise.withResolvers()
    const responses = [Response.json([{ node: 'app@10.0.0.1' }]), slow.promise]
    const http = { url: 'https://list.test/', node: '{node}' }
    const config = parseConfig({ topologies: { web: { sources: [{ http }] } }, auth: 'none' })
    const transports = { fetch: async () => await responses.shift() }
    const { fetch } = createApp({ ...config, transports, log: createMemoryLog() })
    const members = async (...rest) => await fetch(new Request(`http://host${WEB}/members`), ...rest)
    await members()
    t.mock.timers.tick(config.topologies.web.intervalMs)
    return { members, respond: () => slow.resolve(Response.json([{ node: 'app@10.0.0.1' }, { node: 'app@10.0.0.2' }])) }
  }

  async function pass(t, ms) {
    await setImmediate()
    t.mock.timers.tick(ms)
    await setImmediate()
  }

  it('responds after the query, which would end with the request', async (t) => {
    const { members, respond } = await openSlow(t)
    const responded = t.mock.fn()
    const responding = members().then(responded)
    await pass(t, 2_000)
    assert.equal(responded.mock.callCount(), 0)
    respond()
    await responding
    assert.equal((await (await members()).json()).members.length, 2)
  })

  it('responds at once if it has the execution context, and gives the query to that', async (t) => {
    const { members, respond } = await openSlow(t)
    const queries = []
    const responding = members({}, { waitUntil: (query) => queries.push(query) })
    await pass(t, 2_000)
    assert.equal((await (await responding).json()).members.length, 1)
    assert.equal(queries.length, 1)
    respond()
    await queries[0]
  })
})
