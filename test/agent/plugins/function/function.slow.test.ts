import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import type { IncomingMessage, RequestListener } from 'node:http'
import { type TestContext, test } from 'node:test'
import { createFunctionSource } from '../../../../agent/plugins/function/source.ts'
import { openSource } from '../../../../agent/plugins/open.ts'
import { describeSources } from '../../../../cli/doctor/sources.ts'
import { parseConfig } from '../../../../core/config/config.ts'
import { defaultPolicy } from '../../../../core/model/policy.ts'
import { plan } from '../../../../core/plan/plan.ts'
import type { MembersDocument } from '../../../../core/protocol/documents.ts'
import { serve } from '../../../../functions/node.ts'
import { observe } from '../../../../sources/source.ts'
import { flooding, nowhere, responds, serveLoopback } from '../../../support/loopback.ts'
import { badBodies, servedFixtures, sourceContract } from '../../../contract/source-contract.ts'
import { createFakeLog } from '../../../support/fakes.ts'
import { codeOf, contextOf, errorOf, nodesOf } from '../../../support/observations.ts'
import { createDirectory } from '../../../support/directory.ts'

const B = 'b@10.0.0.2'
const START = 1_700_000_000_000

function documentOf(changes: Partial<MembersDocument> = {}): MembersDocument {
  return {
    topology: 'web',
    revision: 'r1',
    outcome: 'complete',
    ageMs: 0,
    stale: false,
    members: [{ node: B, status: 'up' }],
    sources: [{ source: 'dns', outcome: 'complete', ageMs: 0 }],
    ...changes,
  }
}

/** A function that answers as the test says, and a source that uses it with the test's clock. */
async function setUp(t: TestContext, handler: RequestListener, options: { token?: string; timeout?: number } = {}) {
  const requests: IncomingMessage[] = []
  let handle = handler
  const { url } = await serveLoopback(t, (request, response) => {
    requests.push(request)
    handle(request, response)
  })
  const source = createFunctionSource()
  const clock = { now: START }
  const ended = new AbortController()
  const context = contextOf('function', { signal: ended.signal, now: () => clock.now })
  const given = { url: `${url}/`, topology: 'web', timeout: 180_000, register: false, ...options }
  return {
    requests,
    clock,
    ended,
    look: () => observe(source, given, context),
    reply: (next: RequestListener) => void (handle = next),
  }
}

/** Answers as a function does, with the revision and age of the document. */
function responding(changes: Partial<MembersDocument> = {}, headers: Record<string, string> = {}): RequestListener {
  const document = documentOf(changes)
  return (request, response) => {
    const etag = `W/"${document.revision}"`
    const ages = { Age: Math.floor(document.ageMs / 1_000), 'Rollcall-Age-Ms': document.ageMs }
    const isKnown = request.headers['if-none-match'] === etag
    // Nothing changes, so a request that waits stays pending.
    if (isKnown && request.url?.includes('?wait=')) return
    response.writeHead(isKnown ? 304 : 200, { 'Content-Type': 'application/json', ETag: etag, ...ages, ...headers })
    response.end(isKnown ? undefined : JSON.stringify(document))
  }
}

const refusing =
  (status: number, code: string, headers: Record<string, string> = {}): RequestListener =>
  (_request, response) => {
    response.writeHead(status, { 'Content-Type': 'application/problem+json', ...headers })
    response.end(JSON.stringify({ type: 'about:blank', title: code, status, code, detail: code }))
  }

test('it queries the topology with its token, and gives the members with the time of the query', async (t) => {
  const { look, requests } = await setUp(t, responding({ ageMs: 1_234 }), { token: 'secret' })
  assert.deepEqual(await look(), {
    source: 'function',
    at: START - 1_234,
    outcome: 'complete',
    members: [{ node: B, status: 'up' }],
  })
  assert.equal(requests[0]?.url, '/v1/topologies/web/members')
  assert.equal(requests[0]?.headers.authorization, 'Bearer secret')
})

test('without a token it sends none', async (t) => {
  const { look, requests } = await setUp(t, responding())
  await look()
  assert.equal('authorization' in (requests[0]?.headers ?? {}), false)
})

test('a 304 whose age shows no new query is the same observation', async (t) => {
  const { look, reply, clock, requests } = await setUp(t, responding({ ageMs: 1_000 }))
  const first = await look()
  clock.now += 2_000
  reply(responding({ ageMs: 3_000 }))
  const second = await look()
  assert.equal(requests[1]?.headers['if-none-match'], 'W/"r1"')
  assert.deepEqual(second, first)
})

test('a 304 whose age shows a new query is the same list at a new time', async (t) => {
  const { look, reply, clock } = await setUp(t, responding({ ageMs: 1_000 }))
  const first = await look()
  clock.now += 5_000
  reply(responding({ ageMs: 500 }))
  assert.deepEqual(await look(), { ...first, at: START + 4_500 })
})

test('the same revision in a full response counts once too', async (t) => {
  const ignoring: RequestListener = (request, response) => {
    delete request.headers['if-none-match']
    responding({ ageMs: 1_000 })(request, response)
  }
  const { look } = await setUp(t, ignoring)
  assert.deepEqual(await look(), await look())
})

test('another revision with the same age is new: one of several sources was queried again', async (t) => {
  const { look, reply, clock } = await setUp(t, responding({ ageMs: 1_000 }))
  const first = await look()
  clock.now += 1_000
  reply(responding({ revision: 'r2', ageMs: 2_000, members: [] }))
  const second = await look()
  assert.equal(second.at, first.at + 1)
  assert.deepEqual(second.members, [])
})

test('an older response of another instance keeps its older time', async (t) => {
  const { look, reply, clock } = await setUp(t, responding({ ageMs: 0 }))
  const first = await look()
  clock.now += 1_000
  reply(responding({ revision: 'r0', ageMs: 4_000 }))
  assert.ok((await look()).at < first.at)
})

test('an older response of another instance adds the nodes that registered there, and none whose lease has ended', async (t) => {
  const [kept, ended, added] = [B, 'c@10.0.0.3', 'd@10.0.0.4'].map((node) => ({ node, status: 'up' as const }))
  const { look, reply, clock } = await setUp(t, responding({ members: [kept, ended] }))
  await look()
  clock.now += 5_000
  reply(responding({ revision: 'r2', members: [kept] }))
  await look()
  reply(responding({ revision: 'r3', members: [kept, ended, added], ageMs: 3_000 }))
  assert.deepEqual((await look()).updates, [{ at: clock.now, member: added }])
})

test('the time that a cache on the way adds to Age counts', async (t) => {
  const { look } = await setUp(t, responding({ ageMs: 500 }, { Age: '7' }))
  const { at } = await look()
  assert.ok(at <= START - 7_000 && at >= START - 8_000, `${START - at} ms ago`)
})

test('a partial response stays partial, and says which source is the cause', async (t) => {
  const sources = [{ source: 'dns', outcome: 'partial' as const, ageMs: 0 }]
  const { look } = await setUp(t, responding({ outcome: 'partial', sources }))
  const observation = await look()
  assert.equal(observation.outcome === 'partial' && observation.reason, 'dns is partial')
})

test('a source that is down behind the function is reported as failing, and the other members count', async (t) => {
  const { look, reply, clock } = await setUp(t, responding())
  let state

  async function planWith(code?: string) {
    const http = { source: 'http', outcome: 'failed', ageMs: 0, error: { code, message: '' } }
    reply(responding(code && { outcome: 'partial', revision: code, sources: [...documentOf().sources, http] }))
    clock.now += 5_000
    const web = { sources: ['function'], intervalMs: 5_000, policy: defaultPolicy, observations: [await look()] }
    const made = plan(state, { self: 'a@10.0.0.1', now: clock.now, links: [], topologies: { web } })
    state = made.state
    const events = made.events.map(({ type }) => type).filter((type) => type.startsWith('source_'))
    return { events, report: made.topologies.web.sources.function, checks: describeSources({ web }, made) }
  }

  assert.deepEqual((await planWith('no_answer_yet')).events, [])
  const { events, report, checks } = await planWith('http_401')
  assert.deepEqual([events, report.listed, checks[0].code], [['source_failed'], 1, 'stale'])
  assert.match(report.error.message, /http failed \(http_401\)/)
  assert.deepEqual((await planWith('http_401')).events, [])
  const recovered = await planWith()
  assert.deepEqual([recovered.events, recovered.report.error], [['source_recovered'], undefined])
})

test('the reason for an empty list there is the reason here', async (t) => {
  const details = { reason: 'NXDOMAIN for A web.test from udp://10.0.0.53:53', code: 'dns_nxdomain' }
  const notices = [{ kind: 'empty' as const, code: details.code, message: details.reason }]
  const sources = [{ source: 'dns', outcome: 'complete' as const, ageMs: 0, ...details, notices }]
  const { look } = await setUp(t, responding({ members: [], sources }))
  const { at: _at, ...observation } = await look()
  const reason = `the discovery function reports ${details.reason} (source dns)`
  assert.deepEqual(observation, { source: 'function', outcome: 'complete', members: [], ...details, reason })
})

test('a stale response is a failure with members, and recovers', async (t) => {
  const sources = [
    { source: 'dns', outcome: 'failed' as const, ageMs: 90_000, error: { code: 'timeout', message: '' } },
  ]
  const { look, reply, clock } = await setUp(t, responding({ stale: true, ageMs: 90_000, sources, revision: 'r2' }))
  const observation = await look()
  assert.equal(observation.outcome, 'failed')
  assert.deepEqual(observation.members, [{ node: B, status: 'up' }])
  assert.match(errorOf(await look()).message, /stale \(90 s old\): dns failed \(timeout\)/)
  clock.now += 5_000
  reply(responding({ ageMs: 100 }))
  const { members } = observation
  assert.deepEqual(await look(), { source: 'function', at: clock.now - 100, outcome: 'complete', members })
})

for (const [status, code, advice] of [
  [401, 'unauthorized', /token/],
  [403, 'forbidden', /token/],
  [404, 'unknown_topology', /\btopolog/],
  [429, 'too_many', /interval/],
  [500, 'internal', /\blog/],
] as const) {
  test(`a ${status} fails with the code of the function, or http_${status} if it has none, and with advice`, async (t) => {
    const { look } = await setUp(t, refusing(status, code))
    const error = errorOf(await look())
    assert.equal(error.code, code === 'internal' ? 'http_500' : code)
    assert.match(error.message, new RegExp(`HTTP ${status} ${code}`))
    assert.match(error.message, advice)
  })
}

test('Retry-After is passed on, in seconds or as a date', async (t) => {
  const { look, reply } = await setUp(t, refusing(503, 'no_answer_yet', { 'Retry-After': '7' }))
  assert.equal(errorOf(await look()).retryAfterMs, 7_000)
  reply(refusing(503, 'no_answer_yet', { 'Retry-After': new Date(START + 30_000).toUTCString() }))
  assert.equal(errorOf(await look()).retryAfterMs, 30_000)
  reply(refusing(503, 'no_answer_yet', { 'Retry-After': 'soon' }))
  assert.equal(errorOf(await look()).retryAfterMs, undefined)
})

for (const [what, body] of Object.entries({
  'an empty list': '[]',
  'a member without a node name': JSON.stringify(documentOf({ members: [{ node: 'b', status: 'up' }] })),
})) {
  test(`${what} fails with bad_answer, and is not an empty response`, async (t) => {
    const { look } = await setUp(t, responds(body))
    assert.equal(errorOf(await look()).code, 'bad_answer')
  })
}

test('a body of more than 8 MiB is refused', async (t) => {
  const { look } = await setUp(t, responds(' '.repeat(8 * 1024 * 1024 + 1)))
  assert.match(errorOf(await look()).message, /exceeds 8388608 bytes/)
})

test('a response that does not come, or does not end, fails with timeout', async (t) => {
  const { look, reply } = await setUp(t, () => undefined, { timeout: 50 })
  assert.equal(errorOf(await look()).code, 'timeout')
  reply((_request, response) => void response.write('{'))
  assert.equal(errorOf(await look()).code, 'timeout')
})

test('a port without a server fails with unreachable, and says why', async () => {
  const options = { url: await nowhere(), topology: 'web', timeout: 180_000, register: false }
  const error = errorOf(await observe(createFunctionSource(), options, contextOf('function')))
  assert.equal(error.code, 'unreachable')
  assert.match(error.message, /ECONNREFUSED/)
})

test('the signal ends a lookup', async (t) => {
  const { promise: asked, resolve } = Promise.withResolvers<void>()
  const { look, ended } = await setUp(t, () => resolve())
  const looked = look()
  await asked
  ended.abort(new Error('enough'))
  assert.equal(errorOf(await looked).message, 'enough')
})

test('with a real function it lists the same members, and uses the name of its own topology', async (t) => {
  const topology = {
    intervalMs: 60_000,
    policy: { ...defaultPolicy },
    sources: [{ id: 'static', kind: 'static' as const, options: { nodes: [B, 'c@10.0.0.3'] } }],
  }
  const config = {
    auth: 'local',
    topologies: { web: topology },
    agent: { leaveOnExit: false },
    log: { level: 'silent' as const },
  }
  const log = createFakeLog()
  const served = await serve({ config, log, port: 0 })
  t.after(() => served.close())
  const opened = await openSource(
    { id: 'f', kind: 'function', options: { url: served.url, timeout: 180_000 } },
    { topology: 'web', intervalMs: 5_000, self: B, log },
  )
  const { signal } = new AbortController()
  const first = await opened.look(signal)
  assert.equal(first.outcome, 'complete')
  assert.deepEqual(nodesOf(first), [B, 'c@10.0.0.3'])
  assert.deepEqual(await opened.look(signal), first)
})

const fixture = servedFixtures((url) => ({ url, topology: 'web', timeout: '10s' }))
// Closes each connection, because a kept-alive connection would look like one that the source left open.
const respondingMembers = (...members: unknown[]) =>
  responding({ members: members as MembersDocument['members'] }, { Connection: 'close' })
const [UP, OTHER] = [
  { node: B, status: 'up' },
  { node: 'c@10.0.0.3', status: 'up' },
]

sourceContract({
  name: 'function',
  kind: 'function',
  load: (clock) => createFunctionSource({ ...(clock && { clock }) }),
  http: { key: 'url', options: { timeout: '3m' } },
  methods: ['look', 'watch'],
  self: B,
  good: {
    url: 'https://discovery.example.com',
    topology: 'web',
    token: 'x',
    register: { ttl: '1m', meta: { zone: 'a' } },
    timeout: '5s',
    name: 'far',
  },
  bad: { url: 'discovery.example.com', topology: 5, token: true, register: { ttl: '1ms' }, timeout: 'soon' },
  lists: fixture(respondingMembers(OTHER, UP, OTHER), { nodes: [B, 'c@10.0.0.3'] }),
  empty: fixture(respondingMembers()),
  invalidEntries: {
    'a member without a host': fixture(respondingMembers(UP, { node: 'c@', status: 'up' }), { nodes: [B] }),
    'a member of another status': fixture(respondingMembers(UP, { node: 'c@10.0.0.3', status: 'gone' }), {
      nodes: [B],
    }),
    'a member of a wrong type': fixture(respondingMembers(null, UP, 7, [[]]), { nodes: [B] }),
  },
  failing: {
    ...Object.fromEntries(
      [301, 401, 403, 404, 429, 500, 503].map((status) => [
        `a ${status}`,
        fixture(refusing(status, 'internal'), { code: `http_${status}` }),
      ]),
    ),
    ...badBodies((body) => fixture(responds(body), { code: 'bad_answer' })),
    'a 304 though nothing is known': fixture(responds('', 304), { code: 'http_304' }),
    'a connection that is cut': fixture((request) => void request.socket.destroy(), { code: 'unreachable' }),
    'a body that is cut': fixture(
      (_request, response) =>
        void response.writeHead(200, { 'Content-Length': 99 }).write('{', () => response.destroy()),
      { code: 'unreachable' },
    ),
    'a port with no listener': async () => ({ options: { url: await nowhere() }, code: 'unreachable' }),
    'no response in time': async (t) => {
      const { url } = await serveLoopback(t, () => undefined)
      return { options: { url, timeout: '50ms' }, code: 'timeout' }
    },
  },
  hangs: fixture(() => undefined),
  floods: fixture(flooding('{"members":['), { code: 'bad_answer' }),
})

test('rollcall look reports that the node cannot register, and nothing is registered', async (t) => {
  const token = 'a-token-of-this-test'
  const sha256 = createHash('sha256').update(token).digest('hex')
  const log = createFakeLog()
  const lookWith = async (verbs: string[], sources: object[]) => {
    const auth = [{ name: 'agents', sha256, verbs }]
    const config = parseConfig({ topologies: { web: { sources } }, auth }, { file: 'f', env: {} })
    const served = await serve({ config, log, port: 0 })
    t.after(() => served.close())
    const options = { url: served.url, timeout: 180_000, token, register: true }
    const given = { topology: 'web', intervalMs: 5_000, self: 'app@10.0.0.1', log, listenMs: 1 }
    const opened = await openSource({ id: 'f', kind: 'function', options }, given)
    const [observation, again] = [await opened.look(ended), await opened.look(ended)]
    assert.deepEqual([observation.members, again.members], [[{ node: B, status: 'up' }], [{ node: B, status: 'up' }]])
    return observation.outcome === 'failed' ? observation.error.code : 'registers'
  }
  const { signal: ended } = new AbortController()
  const [listed, registry] = [{ static: { nodes: [B] } }, { registry: { store: 'memory' } }]
  assert.equal(await lookWith(['read', 'register'], [listed, registry]), 'registers')
  assert.equal(await lookWith(['read'], [listed, registry]), 'verb_forbidden')
  assert.equal(await lookWith(['read', 'register'], [listed]), 'no_registry')
})

test('a new token in tokenFile counts from the next request on, also as Windows saves it', async (t) => {
  const [tokenFile, log] = [`${await createDirectory(t)}/token`, createFakeLog()]
  const auth = [{ name: 'agents', sha256: createHash('sha256').update('the-new-one').digest('hex') }]
  const raw = { topologies: { web: { sources: [{ static: { nodes: [B] } }] } }, auth }
  const { url, close } = await serve({ config: parseConfig(raw, { file: 'test', env: {} }), log, port: 0 })
  t.after(close)
  const source = { id: 'function', kind: 'function', options: { url, tokenFile, timeout: 60_000 } }
  const { look } = await openSource(source, { topology: 'web', intervalMs: 5_000, log })
  const result = async () => codeOf(await look(t.signal))
  assert.equal(await result(), 'token_unreadable')
  await writeFile(tokenFile, 'the-old-one\n')
  assert.equal(await result(), 'unauthenticated')
  await writeFile(tokenFile, '\ufeffthe-new-one\r\n')
  assert.equal(await result(), 'complete')
})
