import assert from 'node:assert/strict'
import manifest from '../../package.json' with { type: 'json' }
import { createHash } from 'node:crypto'
import { after, before, describe, it } from 'node:test'
import { gzipSync } from 'node:zlib'
import { type MembersDocument, membersDocumentSchema, problemSchema } from '../../core/protocol/documents.ts'
import { planDocumentSchema, topologiesDocumentSchema } from '../../core/protocol/verdict-documents.ts'
import { revisionOf } from '../../core/protocol/revision.ts'
import openapi from '../../functions/public/openapi.json' with { type: 'json' }
import { describeRegistry } from './registry-contract.ts'
import { startUpstream, type Upstream } from '../support/upstream.ts'

/** A running function. */
export interface Host {
  /** `path` starts with a slash and has no origin. */
  fetch: (path: string, init?: RequestInit) => Promise<Response>
  close: () => Promise<void>
}

export interface ContractOptions {
  /** The host's name, for the titles of the tests. */
  name: string
  /** Starts the function with this config, as plain data. */
  start: (config: object) => Promise<Host>
  /** The options of the registry source that select this host's store. */
  registry: object
  /** For which topologies a caller may wait for a change. */
  waits: 'everywhere' | 'registry' | 'nowhere'
  /** The reason to skip the tests, in one line, or false. */
  skip?: string | false
}

export const TOKEN = 'b0Q5zq8nX3vC7kJ1sR9mW4yT6uL2pF0aHdGeIiNoKxE'
/** A token that is only valid for nodes named app@10.…. */
export const NODE_TOKEN = 'h7Lk2Vw9cY4nB8xQ1zM6tR3sJ5dF0gPaUeIoKyNvTbw'
/** A token that may only read. */
export const READER_TOKEN = 'Qm3Zt8Kx5Vb1Nc7Ls4Wd9Rf2Yg6Hj0PaEiUoTkMvSxq'
const CALLERS = 1_000

/** The behaviour of a function over HTTP. Every host must pass these tests on its real runtime. */
export function describeContract({ name, start, registry, waits, skip = false }: ContractOptions): void {
  describe(`the function on ${name}`, { skip }, () => {
    let upstream: Upstream
    let host: Host

    before(async () => {
      upstream = await startUpstream()
      host = await start(configFor(upstream.server, registry))
    })

    after(async () => {
      await host?.close()
      await upstream?.close()
    })

    const get = (path: string, headers: Record<string, string> = {}) =>
      host.fetch(path, { headers: { authorization: `Bearer ${TOKEN}`, ...headers } })
    const post = (path: string, body: string, headers: Record<string, string> = {}) =>
      host.fetch(path, { method: 'POST', headers: { authorization: `Bearer ${TOKEN}`, ...headers }, body })
    const membersOf = async (topology: string) => {
      const response = await get(`/v1/topologies/${topology}/members`)
      assert.equal(response.status, 200)
      return membersDocumentSchema.parse(await response.json())
    }

    /**
     * Polls until the document matches. This takes real time, including the interval of `brisk`. On a busy machine, any response of its
     * source may come too late.
     */
    async function briskUntil(isWanted: (document: MembersDocument) => boolean) {
      for (;;) {
        const response = await get('/v1/topologies/brisk/members')
        const body = await response.json()
        if (response.status !== 200) assert.equal(response.status, 503)
        else if (isWanted(membersDocumentSchema.parse(body))) return membersDocumentSchema.parse(body)
      }
    }
    const failsWith = (wanted: string) => (document: MembersDocument) => document.sources[0]?.error?.code === wanted

    it('serves /healthz and /openapi.json to every caller', async () => {
      const health = await host.fetch('/healthz')
      assert.deepEqual([health.status, await health.json()], [200, { status: 'ok', version: manifest.version }])
      const description = await host.fetch('/openapi.json')
      assert.deepEqual([description.status, await description.json()], [200, openapi])
    })

    it('gives an uptime monitor the verdict as an uncached status, for GET and HEAD', async () => {
      const expected = {
        'dead/health?strict': 424,
        'dead/health': 424,
        'dead/health?strict=false': 200,
        'empty/health': 200,
      }
      const headers = { authorization: `Bearer ${READER_TOKEN}` }
      for (const [path, status] of Object.entries(expected)) {
        for (const method of ['GET', 'HEAD']) {
          const response = await host.fetch(`/v1/topologies/${path}`, { method, headers })
          const actual = [response.status, response.headers.get('cache-control'), (await response.text()) === '']
          assert.deepEqual(actual, [status, 'no-store', method === 'HEAD'], `${method} ${path}`)
        }
      }
    })

    it('queries no source for callers without a known token', async () => {
      const members = '/v1/topologies/steady/members'
      for (const headers of [{}, { authorization: 'Bearer guess' }]) {
        const calls = [
          host.fetch(members, { headers }),
          host.fetch('/', { headers }),
          host.fetch('/v1/topologies/steady/plan', { method: 'POST', headers, body: '{"self":"a@h","connected":[]}' }),
          host.fetch(`${members}/a@h`, { method: 'PUT', headers, body: '{"id":"1"}' }),
        ]
        for (const { status } of await Promise.all(calls)) assert.equal(status, 401)
      }
      assert.equal(upstream.asked('steady.test'), 0)
    })

    it('queries its source once for a thousand callers, and gives them all the same response', async () => {
      upstream.say('steady.test', ['10.0.0.2', '10.0.0.1'])
      const path = '/v1/topologies/steady/members'
      // On a busy machine, the query may outlast a caller's deadline.
      const getServed = async (): Promise<Response> => {
        const response = await get(path)
        if (response.status !== 503) return response
        assert.deepEqual(await refusal(response), [503, 'no_answer_yet'])
        return await getServed()
      }
      const responses = await Promise.all(Array.from({ length: CALLERS }, getServed))
      const documents = await Promise.all(
        responses.map(async (response) => membersDocumentSchema.parse(await response.json())),
      )
      assert.equal(upstream.asked('steady.test'), 1)
      assert.equal(new Set(documents.map(({ revision }) => revision)).size, 1)
      const [document] = documents
      assert.deepEqual([document?.outcome, document?.stale], ['complete', false])
      assert.deepEqual(document?.members, [
        { node: 'app@10.0.0.1', status: 'up' },
        { node: 'app@10.0.0.2', status: 'up' },
      ])
    })

    it('returns 304 with an age to a caller with the current revision, and says if it has no long polling', async () => {
      const first = await get('/v1/topologies/fixed/members')
      const etag = first.headers.get('etag') ?? ''
      const { revision } = membersDocumentSchema.parse(await first.json())
      assert.equal(etag, `W/"${revision}"`)
      const second = await get('/v1/topologies/fixed/members?wait=50ms', { 'if-none-match': etag })
      assert.deepEqual([second.status, await second.text()], [304, ''])
      assert.equal(second.headers.get('rollcall-wait'), waits === 'everywhere' ? null : 'no')
      for (const { headers } of [first, second]) {
        assert.match(headers.get('age') ?? '', /^\d+$/)
        assert.match(headers.get('rollcall-age-ms') ?? '', /^\d+$/)
        assert.equal(headers.get('cache-control'), 'private, no-cache')
        assert.match(headers.get('x-request-id') ?? '', /./)
      }
    })

    it('gives equal members the same revision on every host', async () => {
      const members = ['app@10.0.0.1', 'app@10.0.0.2'].map((node) => ({ node, status: 'up' as const }))
      const revision = revisionOf(members, [{ source: 'static', outcome: 'complete' }])
      assert.equal((await membersOf('fixed')).revision, revision)
    })

    it('returns 503 with Retry-After while its source has never responded', async () => {
      const response = await get('/v1/topologies/broken/members')
      assert.match(response.headers.get('retry-after') ?? '', /^[1-9]\d*$/)
      assert.deepEqual(await refusal(response), [503, 'no_answer_yet'])
    })

    it('keeps the last response of a source that fails, marks it stale, and takes the next that comes', async () => {
      upstream.say('brisk.test', ['10.0.0.1'])
      const { revision } = await briskUntil(({ outcome }) => outcome === 'complete')
      upstream.say('brisk.test', 'servfail')
      const stale = await briskUntil(failsWith('dns_servfail'))
      assert.deepEqual([stale.outcome, stale.stale], ['failed', true])
      assert.deepEqual(stale.members, [{ node: 'app@10.0.0.1', status: 'up' }])
      assert.notEqual(stale.revision, revision)
      upstream.say('brisk.test', ['10.0.0.1'])
      assert.equal((await briskUntil((document) => !document.stale)).revision, revision)
    })

    it('does not wait long for a source that hangs', async () => {
      upstream.say('brisk.test', ['10.0.0.1'])
      await briskUntil(({ outcome }) => outcome === 'complete')
      upstream.say('brisk.test', 'silence')
      const stale = await briskUntil(failsWith('dns_timeout'))
      assert.deepEqual([stale.stale, stale.members.length], [true, 1])
      upstream.say('brisk.test', 'servfail')
    })

    for (const topology of ['mixed', 'mixedRegistry']) {
      it(`plans with the healthy sources of ${topology} while another has never responded`, async () => {
        upstream.say('silent.test', 'silence')
        const body = JSON.stringify({ self: 'app@10.0.0.1', connected: [] })
        const text = await (await post(`/v1/topologies/${topology}/plan`, body, { accept: 'text/plain' })).text()
        assert.match(text, /^formed no\n.*source dns failed no_answer_yet\n.*connect app@10\.0\.0\.2 new\n/s)
      })
    }

    it('responds to waiting callers even if the first caller of the query has gone', async () => {
      upstream.say('held.test', 'silence')
      const gone = new AbortController()
      const path = '/v1/topologies/held/members'
      const headers = { authorization: `Bearer ${TOKEN}` }
      const first = host.fetch(path, { headers, signal: gone.signal })
      const refused = assert.rejects(first)
      await upstream.whenAsked('held.test', 1)
      const others = Array.from({ length: 10 }, () => get(path))
      gone.abort()
      await refused
      upstream.say('held.test', ['10.0.0.9'])
      for (const response of await Promise.all(others)) assert.equal(response.status, 200)
      assert.equal(upstream.asked('held.test'), 1)
    })

    it('plans connections to the members, and never disconnects a node that no source has listed', async () => {
      const body = JSON.stringify({ self: 'app@10.0.0.1', connected: ['shell@10.0.0.99'] })
      const response = await post('/v1/topologies/fixed/plan', body)
      assert.equal(response.status, 200)
      const first = planDocumentSchema.parse(await response.json())
      assert.deepEqual(
        first.connect.map(({ node }) => node),
        ['app@10.0.0.2'],
      )
      assert.deepEqual(first.disconnect, [])
      const connected = ['app@10.0.0.2', 'shell@10.0.0.99']
      const again = await post(
        '/v1/topologies/fixed/plan',
        JSON.stringify({ self: 'app@10.0.0.1', connected, state: first.state }),
      )
      const second = planDocumentSchema.parse(await again.json())
      assert.deepEqual([second.connect, second.disconnect, second.leave], [[], [], false])
      assert.equal(second.topologies.fixed?.formed, true)
    })

    it('responds in plain text where the caller prefers it, one record per line', async () => {
      const accept = { accept: 'text/plain' }
      const members = await get('/v1/topologies/fixed/members', accept)
      assert.match(members.headers.get('vary') ?? '', /accept/i)
      assert.equal(await members.text(), 'outcome complete\nmember app@10.0.0.1 up\nmember app@10.0.0.2 up\n')
      const body = gzipSync(JSON.stringify({ self: 'app@10.0.0.1', connected: [], state: null }))
      const headers = {
        ...accept,
        authorization: `Bearer ${TOKEN}`,
        'content-encoding': 'gzip',
        'content-type': 'application/octet-stream',
      }
      const plan = await host.fetch('/v1/topologies/fixed/plan', { method: 'POST', headers, body })
      assert.equal(plan.headers.get('rollcall-revision'), (await membersOf('fixed')).revision)
      assert.match(
        await plan.text(),
        /^formed no\nsource static complete\nconnect app@10\.0\.0\.2 new\npeers app@10\.0\.0\.2\npolicy - yes\nlag 300000\nrevision \w+\nrest \d+ \d+ app@10\.0\.0\.2\nrecheck \d+\nstate \{.+\}\n$/,
      )
      const refused = await host.fetch('/v1/topologies/fixed/members', { headers: accept })
      assert.deepEqual([refused.status, (await refused.text()).split(' ')[0]], [401, 'unauthenticated'])
    })

    it('lets caches on the way keep members only if they revalidate them, and a plan not at all', async () => {
      const path = '/v1/topologies/fixed'
      const table: [Promise<Response>, number, string][] = [
        [get('/v1/topologies'), 200, 'private, no-cache'],
        [get(`${path}/members`), 200, 'private, no-cache'],
        [get(`${path}/members`, { 'if-none-match': '*' }), 304, 'private, no-cache'],
        [post(`${path}/plan`, '{"self":"a@h","connected":[]}'), 200, 'no-store'],
        [get('/healthz'), 200, 'no-store'],
        [get('/v1/topologies/other/members'), 403, 'no-store'],
        [get('/v1/nowhere'), 404, 'no-store'],
        [get('/v1/topologies/broken/members'), 503, 'no-store'],
        [post(`${path}/members`, ''), 405, 'no-store'],
        [host.fetch(`${path}/members`), 401, 'no-store'],
      ]
      for (const [asked, status, cacheControl] of table) {
        const response = await asked
        await response.text()
        assert.deepEqual([response.status, response.headers.get('cache-control')], [status, cacheControl])
      }
    })

    it('lists only the topologies of the token', async () => {
      const { topologies } = topologiesDocumentSchema.parse(await (await get('/v1/topologies')).json())
      assert.deepEqual(
        topologies.map(({ topology }) => topology),
        [
          'steady',
          'brisk',
          'held',
          'broken',
          'fixed',
          'mixed',
          'mixedRegistry',
          'registered',
          'crowded',
          'dead',
          'empty',
        ],
      )
    })

    it('refuses unknown callers and forbidden calls, each with a problem', async () => {
      const bare = await host.fetch('/v1/topologies/fixed/members')
      assert.equal(bare.headers.get('www-authenticate'), 'Bearer realm="rollcall"')
      assert.deepEqual(await refusal(bare), [401, 'unauthenticated'])
      assert.deepEqual(await refusal(await get('/v1/topologies', { authorization: 'Bearer guess' })), [
        401,
        'unauthenticated',
      ])
      assert.deepEqual(await refusal(await get('/v1/topologies/hidden/members')), [403, 'topology_forbidden'])
      assert.deepEqual(await refusal(await get('/v1/topologies/nowhere/members')), [403, 'topology_forbidden'])
      assert.deepEqual(await refusal(await get('/nowhere')), [404, 'not_found'])
      assert.deepEqual(await refusal(await post('/v1/topologies/fixed/members', '')), [405, 'method_not_allowed'])
    })

    it('shows a status page to a caller with a token, with its style from the same origin', async () => {
      const page = await get('/')
      assert.deepEqual([page.status, page.headers.get('content-type')], [200, 'text/html; charset=utf-8'])
      assert.match(await page.text(), /href="status\.css".+<h2>steady</s)
      assert.equal((await host.fetch('/')).status, 401)
      const style = await host.fetch('/status.css')
      assert.deepEqual([style.status, style.headers.get('content-type')], [200, 'text/css; charset=utf-8'])
    })

    it('refuses hostile bodies, and keeps serving', async () => {
      const table: [string, number, string][] = [
        ['{"self":', 400, 'bad_body'],
        [JSON.stringify({ self: 'app@h\nevil', connected: [] }), 400, 'bad_body'],
        [JSON.stringify({ self: 'app@h', connected: [], state: {} }), 400, 'bad_state'],
        [`${'['.repeat(500_000)}${']'.repeat(500_000)}`, 400, 'bad_body'],
        [JSON.stringify({ self: 'app@h', connected: [], pad: 'x'.repeat(5 * 1024 * 1024) }), 413, 'body_too_large'],
      ]
      for (const [body, status, code] of table) {
        assert.deepEqual(await refusal(await post('/v1/topologies/fixed/plan', body)), [status, code])
      }
      assert.equal((await host.fetch('/healthz')).status, 200)
    })

    it('takes JSON under its own type and under those that clients send by default, and no other type', async () => {
      const body = JSON.stringify({ self: 'app@10.0.0.1', connected: [] })
      const send = (type: string) => post('/v1/topologies/fixed/plan', body, { 'content-type': type })
      const taken = ['application/json; charset=utf-8', 'application/merge-patch+json', 'Application/JSON']
      // The first one is from `curl -d`, the second one from `fetch`.
      for (const type of [...taken, 'application/x-www-form-urlencoded', 'text/plain;charset=UTF-8']) {
        const response = await send(type)
        await response.text()
        assert.equal(response.status, 200, type)
      }
      for (const type of ['application/xml', 'text/html', 'multipart/form-data; boundary=x', 'application/jsonp']) {
        assert.deepEqual(await refusal(await send(type)), [415, 'unsupported_media_type'], type)
      }
    })

    describeRegistry({ host: () => host, waits: waits !== 'nowhere' })
  })
}

/** The status and code of an error response. */
export async function refusal(response: Response): Promise<[number, string]> {
  assert.equal(response.headers.get('content-type'), 'application/problem+json')
  const { status, code } = problemSchema.parse(await response.json())
  assert.equal(status, response.status)
  return [status, code]
}

function configFor(server: string, store: object): object {
  // No lease ends during a test, however slow the host is.
  const registry = { ttl: '10m', ...store }
  const topology = (query: string, interval: string, options = {}) => ({
    interval,
    sources: [{ dns: { query, server, types: ['A'], basename: 'app', ...options } }],
  })
  const fixed = { interval: '1h', sources: [{ static: { nodes: ['app@10.0.0.1', 'app@10.0.0.2'] } }] }
  const mixed = [...fixed.sources, ...topology('silent.test', '1h', { timeout: '2m' }).sources]
  const topologies = {
    // The DNS server shares its process with the callers, and may answer late. A query that times out is not repeated for an hour.
    steady: topology('steady.test', '1h', { timeout: '2m' }),
    brisk: topology('brisk.test', '100ms', { timeout: '400ms' }),
    held: topology('held.test', '1h'),
    broken: topology('broken.test', '1h'),
    fixed,
    mixed: { interval: '1h', sources: mixed },
    // On Workers, a Durable Object serves this one.
    mixedRegistry: { interval: '1h', sources: [...mixed, { registry }] },
    registered: { interval: '1h', sources: [{ registry }] },
    crowded: { interval: '1h', sources: [{ registry }], policy: { maxMembers: 2 } },
    dead: { interval: '1h', sources: [{ registry }] },
    empty: { sources: ['none'], policy: { minPeers: 0 } },
    hidden: { interval: '1h', sources: [{ registry }] },
  }
  const visible = Object.keys(topologies).filter((topology) => topology !== 'hidden')
  const entry = (token: string, options: object) => ({
    sha256: createHash('sha256').update(token).digest('hex'),
    topologies: visible,
    ...options,
  })
  const auth = [
    entry(TOKEN, { name: 'contract', verbs: ['read', 'plan', 'register'] }),
    entry(NODE_TOKEN, { name: 'nodes', verbs: ['register'], nodes: 'app@10.*' }),
    entry(READER_TOKEN, { name: 'reader', verbs: ['read'] }),
  ]
  return { topologies, auth, log: { level: 'silent' } }
}
