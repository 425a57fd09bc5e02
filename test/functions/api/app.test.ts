import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { describe, it } from 'node:test'
import { gunzipSync, gzipSync } from 'node:zlib'
import * as fc from 'fast-check'
import { RollcallError } from '../../../core/common/error.ts'
import { membersDocumentSchema, problemSchema } from '../../../core/protocol/documents.ts'
import { planDocumentSchema, topologiesDocumentSchema } from '../../../core/protocol/verdict-documents.ts'
import type { AppOptions } from '../../../functions/api/app-options.ts'
import { buildApp, buildReadOnlyApp } from '../../../functions/api/app.ts'
import { description, readiness } from '../../../functions/hosts/host-routes.ts'
import openapi from '../../../functions/public/openapi.json' with { type: 'json' }
import {
  complete,
  createClock,
  createMemoryLog,
  createScripted,
  failing,
  topologiesOf,
} from '../../support/scripted.ts'

const DOWN = failing(new RollcallError('dns_unreachable', 'No DNS server responded.'))
const MEMBERS = '/v1/topologies/web/members'
const PLAN = '/v1/topologies/web/plan'

function setUp(options: Partial<AppOptions> & { patience?: number } = {}) {
  const clock = createClock()
  const log = createMemoryLog()
  const scripted = createScripted(complete('a@h', 'b@h'))
  const sources = [{ static: { nodes: [] } }]
  const app = buildApp({
    topologies: topologiesOf({ web: { sources, policy: { disconnect: 'absent' } }, secretplan: { sources } }),
    auth: 'none',
    loaders: { static: async () => scripted.source },
    routes: { '/openapi.json': description },
    now: clock.now,
    log,
    ...options,
  })
  const post = (path: string, body: string | Uint8Array<ArrayBuffer>, headers = {}) =>
    app.request(path, { method: 'POST', body, headers })
  const plan = async (body: object) => planDocumentSchema.parse(await (await post(PLAN, JSON.stringify(body))).json())
  return { app, clock, log, scripted, post, plan }
}

async function problemOf(response: Response): Promise<{ status: number; code: string; text: string }> {
  assert.equal(response.headers.get('content-type'), 'application/problem+json')
  assert.equal(response.headers.get('cache-control'), 'no-store')
  const text = await response.text()
  const { status, code, detail } = problemSchema.parse(JSON.parse(text))
  assert.equal(status, response.status)
  assert.match(detail, /^\S.*\.$/)
  return { status, code, text }
}

async function refusal(response: Response): Promise<[number, string]> {
  const { status, code } = await problemOf(response)
  return [status, code]
}

describe('the members of a topology', () => {
  it('have their revision as ETag and their age, and a cache must revalidate them', async () => {
    const { app, clock } = setUp()
    await app.request(MEMBERS)
    clock.pass(2_500)
    const response = await app.request(MEMBERS)
    assert.equal(response.status, 200)
    const document = membersDocumentSchema.parse(await response.json())
    assert.deepEqual(document, {
      topology: 'web',
      revision: document.revision,
      outcome: 'complete',
      ageMs: 2_500,
      stale: false,
      members: [
        { node: 'a@h', status: 'up' },
        { node: 'b@h', status: 'up' },
      ],
      sources: [{ source: 'static', outcome: 'complete', ageMs: 2_500, holdsMs: 5_000 }],
    })
    const { headers } = response
    assert.equal(headers.get('etag'), `W/"${document.revision}"`)
    assert.deepEqual([headers.get('age'), headers.get('rollcall-age-ms')], ['2', '2500'])
    assert.equal(headers.get('cache-control'), 'private, no-cache')
    assert.equal(headers.get('access-control-allow-origin'), null)
  })

  it('are 304 while the caller has the current revision, with an age that shows a new response', async () => {
    const { app, clock, scripted } = setUp()
    const etag = (await app.request(MEMBERS)).headers.get('etag') ?? ''
    const again = (ifNoneMatch: string) => app.request(MEMBERS, { headers: { 'if-none-match': ifNoneMatch } })
    clock.pass(4_000)
    const early = await again(etag)
    assert.deepEqual([early.status, early.headers.get('rollcall-age-ms'), await early.text()], [304, '4000', ''])
    assert.equal(early.headers.get('etag'), etag)
    clock.pass(1_000)
    const late = await again(`"other", ${etag.slice(2)}`)
    assert.deepEqual([late.status, late.headers.get('rollcall-age-ms'), late.headers.get('age')], [304, '0', '0'])
    assert.equal((await again('*')).status, 304)
    assert.equal((await again('W/"other"')).status, 200)
    scripted.say(complete('a@h'))
    clock.pass(5_000)
    assert.equal((await again(etag)).status, 200)
  })

  it('are sent at once under ?wait if the host has no long polling, and say so', async () => {
    const { app } = setUp()
    const etag = (await app.request(MEMBERS)).headers.get('etag') ?? ''
    const response = await app.request(`${MEMBERS}?wait=25s`, { headers: { 'if-none-match': etag } })
    assert.deepEqual([response.status, response.headers.get('rollcall-wait')], [304, 'no'])
    assert.equal((await app.request(MEMBERS)).headers.get('rollcall-wait'), null)
  })

  it('are 503 with Retry-After until a source has responded, not an empty list', async () => {
    const { app, clock, scripted } = setUp()
    scripted.say(DOWN)
    const response = await app.request(MEMBERS)
    assert.equal(response.headers.get('retry-after'), '1')
    assert.deepEqual(await refusal(response), [503, 'no_answer_yet'])
    clock.pass(400)
    assert.equal((await app.request(MEMBERS)).headers.get('retry-after'), '1', 'whole seconds, never 0')
    scripted.say(complete())
    clock.pass(100)
    const empty = await app.request(MEMBERS)
    assert.deepEqual([empty.status, membersDocumentSchema.parse(await empty.json()).members], [200, []])
  })

  it('are compressed once for all callers of a long list, if they take gzip', async () => {
    let compressed = 0
    const compress = (text: string) => {
      compressed++
      return gzipSync(text)
    }
    const { app, clock, scripted } = setUp({ compress })
    scripted.say(complete(...Array.from({ length: 200 }, (_, index) => `app@10.0.0.${index}`)))
    const get = async (encoding: string) => await app.request(MEMBERS, { headers: { 'Accept-Encoding': encoding } })
    const responses = [await get('gzip'), await get('gzip'), await get('gzip, deflate'), await get('br, gzip;q=0.5')]
    const encodings = responses.map(({ headers }) => headers.get('content-encoding'))
    assert.deepEqual(encodings, [null, null, 'gzip', 'gzip'], 'the first callers may be the only ones')
    const texts = responses.map(async (response, index) => {
      const bytes = new Uint8Array(await response.arrayBuffer())
      return encodings[index] === null ? new TextDecoder().decode(bytes) : gunzipSync(bytes).toString()
    })
    assert.deepEqual(new Set(await Promise.all(texts)).size, 1)
    assert.equal(compressed, 1)
    for (const encoding of ['gzip;q=0', 'identity']) {
      const response = await get(encoding)
      assert.equal(response.headers.get('content-encoding'), null)
      assert.equal(response.headers.get('vary'), 'Accept, Accept-Encoding')
    }
    clock.pass(1_000)
    const { ageMs } = JSON.parse(gunzipSync(await (await get('gzip')).arrayBuffer()).toString())
    assert.deepEqual([ageMs, compressed], [1_000, 2])
  })
})

describe('a plan', () => {
  it('connects to every member and disconnects no node if the caller sends no state', async () => {
    const { post, scripted } = setUp()
    scripted.say(complete('a@h', 'b@h'))
    const response = await post(PLAN, JSON.stringify({ self: 'a@h', connected: ['x@h', 'y@h'] }))
    assert.equal(response.status, 200)
    assert.equal(response.headers.get('cache-control'), 'no-store')
    assert.equal(response.headers.get('rollcall-age-ms'), '0')
    const { connect, disconnect, leave } = planDocumentSchema.parse(await response.json())
    assert.deepEqual(
      connect.map(({ node, reason }) => [node, reason]),
      [['b@h', 'new']],
    )
    assert.deepEqual([disconnect, leave], [[], false])
  })

  it('removes a node that the source has not listed for long enough, with the state that the caller sends', async () => {
    const { clock, scripted, plan } = setUp()
    const everybody = ['a@h', 'b@h', 'c@h', 'd@h', 'e@h']
    const call = (state?: object) => plan({ self: 'a@h', connected: everybody.slice(1), state })
    scripted.say(complete(...everybody))
    let reply = await call()
    scripted.say(complete(...everybody.slice(0, 4)))
    let rounds = 0
    while (reply.disconnect.length === 0 && rounds < 20) {
      clock.pass(5_000)
      reply = await call(reply.state)
      rounds++
    }
    assert.deepEqual(reply.disconnect, [{ node: 'e@h', reason: 'absent' }])
    assert.ok(rounds >= 12, `grace is a minute, got ${rounds} rounds of 5 s`)
  })

  it('removes no node because of a source that fails, whatever the state contains', async () => {
    const { clock, scripted, plan } = setUp()
    const body = { self: 'a@h', connected: ['b@h'] }
    let { state } = await plan(body)
    scripted.say(DOWN)
    for (let round = 0; round < 100; round++) {
      clock.pass(5_000)
      const reply = await plan({ ...body, state })
      assert.deepEqual([reply.disconnect, reply.leave], [[], false])
      state = reply.state
    }
  })

  it('changes nothing for other callers, whatever the request says', async () => {
    const { app, post, plan } = setUp()
    const seen = async () => [
      await (await app.request(MEMBERS)).text(),
      await (await post(PLAN, '{"self":"b@h","connected":[]}')).text(),
    ]
    const before = await seen()
    const first = { self: 'a@h', connected: ['b@h', 'evil@h'] }
    const { state } = await plan(first)
    const said = JSON.stringify({ ...first, state }).replaceAll('b@h', 'evil@h')
    assert.equal((await post(PLAN, said)).status, 200)
    assert.deepEqual(await seen(), before)
  })

  it('starts afresh, with an event, if the state is from another node or version', async () => {
    const { plan } = setUp()
    const own = (await plan({ self: 'a@h', connected: [] })).state
    for (const state of [
      { ...own, self: 'z@h' },
      { ...own, version: 2 },
    ]) {
      const { events } = await plan({ self: 'a@h', connected: [], state })
      assert.ok(events.some(({ type }) => type === 'state_discarded'))
    }
  })

  it('says what is wrong with a body, and where', async () => {
    const { post } = setUp()
    const table: [object, RegExp][] = [
      [[], /body: expected a map/],
      [{ connected: [] }, /: self: expected (text|a string)/],
      [{ self: 'a@h', connected: ['b@h', 1] }, /: connected\[1\]: expected (text|a string)/],
      [{ self: 'a@h', connected: [], ended: [{ node: 'b' }] }, /: ended\[0\]\.node: .*node name/],
      [{ self: 'a@h', connected: Array(50_001).fill('a@h') }, /: connected: .*50000/],
    ]
    for (const [body, detail] of table) {
      const said = (await (await post(PLAN, JSON.stringify(body))).json()) as { detail: string }
      assert.match(said.detail, detail)
    }
  })

  it('refuses hostile and wrong bodies, each with its own problem', async () => {
    const { app, post, plan } = setUp()
    const good = { self: 'a@h', connected: [] }
    const own = (await plan(good)).state
    const deep = `${'['.repeat(100_000)}${']'.repeat(100_000)}`
    const table: [string, string, number, string][] = [
      ['nothing', '', 400, 'bad_body'],
      ['not JSON', '{"self":', 400, 'bad_body'],
      ['not UTF-8 JSON', '\u0000', 400, 'bad_body'],
      ['null', 'null', 400, 'bad_body'],
      ['a list', '[]', 400, 'bad_body'],
      ['deep JSON', deep, 400, 'bad_body'],
      ['5 MB', JSON.stringify({ ...good, pad: 'x'.repeat(5 * 1024 * 1024) }), 413, 'body_too_large'],
      ['no self', '{"connected":[]}', 400, 'bad_body'],
      ['a name with a newline', JSON.stringify({ ...good, self: 'a@h\nb@h' }), 400, 'bad_body'],
      ['a long name', JSON.stringify({ ...good, self: `${'a'.repeat(300)}@h` }), 400, 'bad_body'],
      [
        'too many links',
        JSON.stringify({ ...good, connected: Array.from({ length: 50_001 }, () => 'a@h') }),
        400,
        'bad_body',
      ],
      ['a state that is text', JSON.stringify({ ...good, state: 'x' }), 400, 'bad_state'],
      ['a state of nothing', JSON.stringify({ ...good, state: {} }), 400, 'bad_state'],
      ['a state of rubbish', JSON.stringify({ ...good, state: { ...own, peers: { 'b@h': 1 } } }), 400, 'bad_state'],
      ['a deep state', `{"self":"a@h","connected":[],"state":{"version":1,"peers":${deep}}}`, 400, 'bad_state'],
      [
        'endless numbers',
        JSON.stringify({ ...good, state: own }).replace(/"clock":\d+/, '"clock":1e999'),
        400,
        'bad_state',
      ],
    ]
    for (const [name, body, status, code] of table) {
      assert.deepEqual(await refusal(await post(PLAN, body)), [status, code], name)
    }
    const broken = new ReadableStream({
      pull(controller) {
        controller.error(new Error('ECONNRESET'))
      },
    })
    const request = new Request(`http://localhost${PLAN}`, { method: 'POST', body: broken, duplex: 'half' })
    assert.deepEqual(await refusal(await app.request(request)), [400, 'bad_body'])
    const declared = await post(PLAN, 'x', { 'content-length': String(5 * 1024 * 1024) })
    assert.deepEqual(await refusal(declared), [413, 'body_too_large'])
  })

  it('skips connections with invalid node names, and takes null for no state', async () => {
    const { plan } = setUp()
    const connected = ['b@h', 'a@h\r\n', 'b', 'nonode@nohost', 'b@0.0.0.0', '']
    const { connect, topologies } = await plan({ self: 'a@h', connected, state: null })
    assert.deepEqual([connect, topologies.web?.formed], [[], true])
  })

  it('takes the results of dials that ended: a node whose dial failed waits, and is not dialled meanwhile', async () => {
    const { clock, plan } = setUp()
    const planWith = (rest: object) => plan({ self: 'a@h', connected: [], ...rest })
    const { state } = await planWith({})
    const [dialling] = (await planWith({ state })).hold
    assert.deepEqual([dialling?.node, dialling?.reason], ['b@h', 'dialling'])
    const failed = await planWith({ state, ended: [{ node: 'b@h', ok: false, code: 'cookie_rejected' }] })
    assert.deepEqual([failed.hold[0]?.node, failed.hold[0]?.reason], ['b@h', 'backoff'])
    assert.ok((failed.hold[0]?.until ?? 0) > clock.now())
  })

  it('takes a body in gzip, and limits what it inflates to', async () => {
    const { post } = setUp()
    const body = { self: 'a@h', connected: ['b@h'], pad: '' }
    const send = (bytes: Uint8Array<ArrayBuffer>, name = 'gzip') => post(PLAN, bytes, { 'content-encoding': name })
    const zipped = gzipSync(JSON.stringify(body))
    for (const name of ['gzip', 'GZIP', 'x-gzip']) assert.equal((await send(zipped, name)).status, 200, name)
    const bomb = gzipSync(JSON.stringify({ ...body, pad: 'x'.repeat(5 * 1024 * 1024) }))
    assert.ok(bomb.length < 10_000)
    assert.deepEqual(await refusal(await send(bomb)), [413, 'body_too_large'])
    assert.deepEqual(await refusal(await send(zipped.subarray(0, -9))), [400, 'bad_body'])
    assert.deepEqual(await refusal(await send(new TextEncoder().encode('{}'))), [400, 'bad_body'])
  })

  it('waits in the fair queue if its body is large, so that other callers wait for one plan at most', async () => {
    const { post } = setUp()
    const connected = Array.from({ length: 5_000 }, (_, index) => `app@10.1.${index >> 8}.${index & 255}`)
    const body = JSON.stringify({ self: 'a@h', connected })
    const codes: number[] = []
    const calls = Array.from({ length: 70 }, async () => codes.push((await post(PLAN, body)).status))
    const perRound: number[] = []
    while (codes.length < 70) {
      const before = codes.filter((code) => code === 200).length
      await new Promise((resolve) => {
        setTimeout(resolve, 0)
      })
      perRound.push(codes.filter((code) => code === 200).length - before)
    }
    await Promise.all(calls)
    assert.equal(codes.filter((code) => code === 200).length, 70)
    assert.ok(Math.max(...perRound) <= 2, perRound.join(' '))
  })

  it('accepts a valid state in which every number is absurd', async () => {
    const { post, plan } = setUp()
    const good = { self: 'a@h', connected: ['c@h'] }
    const { state } = await plan(good)
    const postWith = async (number: string) => {
      const text = JSON.stringify(state).replace(/:\d+([,}])/g, (whole, end) =>
        whole === ':1,' ? whole : `:${number}${end}`,
      )
      return await post(PLAN, `{"self":"a@h","connected":["c@h"],"state":${text}}`)
    }
    for (const number of ['1e308', '-1e308', '9007199254740993']) {
      assert.deepEqual(await refusal(await postWith(number)), [400, 'bad_state'], number)
    }
    for (const number of ['-1', '0', '0.5', '8.6e15', '-8.6e15']) {
      const response = await postWith(number)
      assert.equal(response.status, 200, number)
      assert.deepEqual(planDocumentSchema.parse(await response.json()).disconnect, [], number)
    }
  })
})

describe('a plan request with one changed value', () => {
  const anything = fc.oneof(
    fc.jsonValue(),
    fc.constantFrom(-1, 0, 1e308, '__proto__', 'constructor', 'a@h', [], {}, [['a@h']]),
  )

  it('is served or refused, whatever the value is', async () => {
    const { post, clock, scripted, plan } = setUp()
    const body = { self: 'a@h', connected: ['c@h'] }
    const first = await plan(body)
    scripted.say(complete('a@h', 'b@h', { node: 'd@h', status: 'leaving', id: '1' }))
    clock.pass(5_000)
    const { state } = await plan({ ...body, state: first.state })
    const places = placesIn({ ...body, state })
    assert.ok(places.length > 30, 'a state with something in it')
    await fc.assert(
      fc.asyncProperty(fc.constantFrom(...places), anything, async (place, value) => {
        const response = await post(PLAN, JSON.stringify(replaced({ ...body, state }, place, value)))
        assert.ok([200, 400].includes(response.status), `${response.status} ${await response.text()}`)
      }),
      { numRuns: 100, seed: 20_261_226 },
    )
  })

  function placesIn(value: unknown): string[][] {
    if (typeof value !== 'object' || value === null) return []
    return Object.entries(value).flatMap(([key, part]) => [[key], ...placesIn(part).map((place) => [key, ...place])])
  }

  function replaced(value: unknown, [key, ...rest]: string[], replacement: unknown): unknown {
    if (key === undefined) return replacement
    const copy = structuredClone(value) as Record<string, unknown>
    copy[key] = replaced(copy[key], rest, replacement)
    return copy
  }
})

describe('authorization', () => {
  const tokens = { reader: 'reader-token', planner: 'planner-token' }
  const auth = [
    { name: 'reader', verbs: ['read' as const], topologies: ['web'], nodes: '*' },
    { name: 'planner', verbs: ['plan' as const], topologies: ['web', 'gone'], nodes: 'app@*' },
  ].map((entry) => ({
    ...entry,
    sha256: createHash('sha256').update(`${entry.name}-token`).digest('hex'),
  }))
  const bearer = (token: string) => ({ authorization: `Bearer ${token}` })

  it('depends on the verb, the topology and the node pattern, and an error reveals nothing else', async () => {
    const { app, post, scripted } = setUp({ auth })
    const get = (path: string, token?: string) =>
      app.request(path, token === undefined ? {} : { headers: bearer(token) })
    const plan = (self: string, token: string, path = PLAN) =>
      post(path, JSON.stringify({ self, connected: [] }), bearer(token))
    assert.equal((await get(MEMBERS, tokens.reader)).status, 200)
    assert.equal((await plan('app@h', tokens.planner)).status, 200)
    const asked = scripted.asked()
    const table: [Promise<Response> | Response, number, string][] = [
      [get(MEMBERS), 401, 'unauthenticated'],
      [get(MEMBERS, 'guess'), 401, 'unauthenticated'],
      [get('/v1/topologies'), 401, 'unauthenticated'],
      [get('/v1/topologies/nope/members'), 401, 'unauthenticated'],
      [post(PLAN, '{}'), 401, 'unauthenticated'],
      [get(MEMBERS, tokens.planner), 403, 'verb_forbidden'],
      [get('/v1/topologies', tokens.planner), 403, 'verb_forbidden'],
      [plan('app@h', tokens.reader), 403, 'verb_forbidden'],
      [plan('db@h', tokens.planner), 403, 'node_forbidden'],
      [get('/v1/topologies/secretplan/members', tokens.reader), 403, 'topology_forbidden'],
      [get('/v1/topologies/nope/members', tokens.reader), 403, 'topology_forbidden'],
      [plan('app@h', tokens.planner, '/v1/topologies/gone/plan'), 404, 'unknown_topology'],
    ]
    for (const [index, [response, status, code]] of table.entries()) {
      const reply = await response
      assert.equal(reply.headers.get('www-authenticate'), status === 401 ? 'Bearer realm="rollcall"' : null)
      const found = await problemOf(reply)
      assert.deepEqual([found.status, found.code], [status, code], `row ${index}`)
      assert.doesNotMatch(found.text, /secretplan/)
    }
    assert.equal(scripted.asked(), asked, 'nobody who may not is worth a question')
  })

  it('is checked before a call reaches the owner of its topology', async () => {
    let handed = 0
    const ownerOf = () => async () => {
      handed++
      return new Response('{}')
    }
    const { app, post } = setUp({ auth, ownerOf })
    const register = { method: 'PUT', body: '{"id":"1"}' }
    for (const headers of [{}, bearer('guess')]) {
      const calls = [
        app.request(MEMBERS, { headers }),
        post(PLAN, '{}', headers),
        app.request(`${MEMBERS}/a@h`, { ...register, headers }),
        app.request(`${MEMBERS}/a@h?id=1`, { method: 'DELETE', headers }),
      ]
      for (const call of calls) assert.deepEqual(await refusal(await call), [401, 'unauthenticated'])
    }
    const readerPuts = app.request(`${MEMBERS}/a@h`, { ...register, headers: bearer(tokens.reader) })
    assert.deepEqual(await refusal(await readerPuts), [403, 'verb_forbidden'])
    assert.equal(handed, 0)
    await app.request(MEMBERS, { headers: bearer(tokens.reader) })
    assert.equal(handed, 1)
  })

  it('is given to no caller if the config does not say', async () => {
    const { app, post } = setUp({ auth: undefined })
    assert.deepEqual(await refusal(await app.request(MEMBERS)), [503, 'auth_not_configured'])
    assert.deepEqual(await refusal(await app.request('/v1/topologies')), [503, 'auth_not_configured'])
    assert.deepEqual(await refusal(await post(PLAN, '{}')), [503, 'auth_not_configured'])
  })

  it('is not needed for health, readiness and the description, which contain no names', async () => {
    for (const auth of [undefined, []]) {
      const { app } = setUp({ auth, routes: { '/openapi.json': description, '/readyz': readiness } })
      for (const path of ['/healthz', '/readyz', '/openapi.json']) {
        const response = await app.request(path)
        assert.equal(response.status, 200, path)
        assert.doesNotMatch(await response.text(), /secretplan|a@h/)
      }
    }
  })
})

describe('the app', () => {
  it('lists topologies with the last outcome of each source, and queries none for it', async () => {
    const { app, scripted } = setUp()
    await app.request(MEMBERS)
    const response = await app.request('/v1/topologies')
    assert.deepEqual(topologiesDocumentSchema.parse(await response.json()), {
      topologies: [
        { topology: 'web', sources: [{ source: 'static', outcome: 'complete' }] },
        { topology: 'secretplan', sources: [{ source: 'static' }] },
      ],
    })
    assert.equal(scripted.asked(), 1)
  })

  it('is ready when every source has responded, and has no such route on a host that cannot know', async () => {
    const { app, clock, scripted } = setUp({ routes: { '/readyz': readiness } })
    scripted.say(DOWN)
    assert.deepEqual(await refusal(await app.request('/readyz')), [503, 'not_ready'])
    scripted.say(complete())
    clock.pass(5_000)
    assert.equal((await app.request('/readyz')).status, 200)
    assert.deepEqual(await refusal(await setUp().app.request('/readyz')), [404, 'not_found'])
  })

  it('serves its OpenAPI document', async () => {
    const response = await setUp().app.request('/openapi.json')
    assert.equal(response.headers.get('content-type'), 'application/json')
    assert.deepEqual(await response.json(), openapi)
  })

  it('answers an unknown path with a problem', async () => {
    const { app, post } = setUp()
    assert.deepEqual(await refusal(await app.request('/nope')), [404, 'not_found'])
    assert.deepEqual(await refusal(await app.request('/v1/topologies/nope/members')), [404, 'unknown_topology'])
    assert.deepEqual(await refusal(await app.request('/v1/topologies/__proto__/members')), [404, 'unknown_topology'])
    assert.deepEqual(await refusal(await app.request('/v1/topologies/%E0%A4%A/members')), [404, 'unknown_topology'])
    const wrong = await post(MEMBERS, '')
    assert.equal(wrong.headers.get('allow'), 'GET, HEAD')
    assert.deepEqual(await refusal(wrong), [405, 'method_not_allowed'])
    assert.equal((await post('/v1/topologies', '')).headers.get('allow'), 'GET, HEAD')
    const preflight = await app.request(PLAN, { method: 'OPTIONS', headers: { origin: 'https://evil.test' } })
    assert.equal(preflight.headers.get('access-control-allow-origin'), null)
    assert.deepEqual(await refusal(preflight), [405, 'method_not_allowed'])
  })

  it('answers HEAD as GET without a body', async () => {
    const response = await setUp().app.request(MEMBERS, { method: 'HEAD' })
    assert.deepEqual([response.status, await response.text()], [200, ''])
    assert.ok(response.headers.get('etag'))
  })

  it('gives every request an id, that of the caller if it is harmless, and logs one line for it', async () => {
    const { app, log } = setUp()
    const own = await app.request('/healthz', { headers: { 'x-request-id': 'ci-42' } })
    assert.equal(own.headers.get('x-request-id'), 'ci-42')
    const odd = await app.request(`/${'x'.repeat(2_000)}`, { headers: { 'x-request-id': 'a b"c' } })
    assert.match(odd.headers.get('x-request-id') ?? '', /^[0-9a-f-]{36}$/)
    const [first, second, ...rest] = log.lines
    assert.deepEqual(first, {
      level: 'info',
      message: 'request',
      fields: { id: 'ci-42', method: 'GET', path: '/healthz', status: 200, ms: 0 },
    })
    assert.deepEqual([second?.level, second?.fields.status, String(second?.fields.path).length], ['warn', 404, 256])
    assert.deepEqual(rest, [])
  })

  it('shows callers nothing of an internal error, and logs it', async () => {
    const { app, log } = setUp({
      guard: () => {
        throw new Error('the password is hunter2')
      },
    })
    const { status, code, text } = await problemOf(await app.request('/healthz'))
    assert.deepEqual([status, code], [500, 'internal'])
    assert.doesNotMatch(text, /hunter2/)
    assert.ok(log.lines.some(({ fields }) => fields.err instanceof Error && fields.err.message.includes('hunter2')))
  })

  it('refuses at the start what it can never serve', () => {
    const served = (sources: object[]) => () => setUp({ topologies: topologiesOf({ web: { sources } }) })
    const loaders = { static: async () => createScripted(DOWN).source, dns: async () => createScripted(DOWN).source }
    assert.throws(served([{ exec: { command: ['ls'] } }]), {
      code: 'config',
      message: /source exec.*\(supported: static\)/,
    })
    const nameless = () =>
      setUp({ loaders, topologies: topologiesOf({ web: { sources: [{ dns: { query: 'x.test' } }] } }) })
    assert.throws(nameless, { code: 'config', message: /basename is required/ })
  })

  it('lets a host keep the process alive for queries that last longer than the response', async () => {
    const { app } = setUp()
    const kept: Promise<void>[] = []
    await app.request(MEMBERS, {}, { waitUntil: (ask: Promise<void>) => kept.push(ask) })
    assert.equal(kept.length, 1)
  })
})

it('an app that only reads serves members and plans, has no long polling, and takes no registration', async () => {
  const { scripted, log } = setUp()
  const given = { auth: 'none', loaders: { static: async () => scripted.source }, log } as const
  const app = buildReadOnlyApp({
    ...given,
    topologies: topologiesOf({ web: { sources: [{ static: { nodes: [] } }] } }),
  })
  const members = MEMBERS
  const read = await app.request(`${members}?wait=25s`)
  assert.deepEqual([read.status, read.headers.get('rollcall-wait')], [200, 'no'])
  assert.equal((await app.request(PLAN, { method: 'POST', body: '{"self":"a@h","connected":[]}' })).status, 200)
  const put = await app.request(`${members}/a@h`, { method: 'PUT', body: '{"id":"1"}' })
  assert.equal((await problemOf(put)).code, 'method_not_allowed')
  const registered = topologiesOf({ web: { sources: [{ registry: {} }] } })
  assert.throws(() => buildReadOnlyApp({ ...given, topologies: registered }), { code: 'config' })
})
