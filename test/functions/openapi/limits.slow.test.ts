// Each test reads a limit from the OpenAPI document, as a user would, and tries the app on both sides of it.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { describe, it } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { gzipSync } from 'node:zlib'
import { registeredDocumentSchema } from '../../../core/protocol/documents.ts'
import { healthDocumentSchema } from '../../../core/protocol/verdict-documents.ts'
import { parseConfig } from '../../../core/config/config.ts'
import openapi from '../../../functions/public/openapi.json' with { type: 'json' }
import { MEMBERS, refusal, setUp } from '../registry/registry-app.ts'

type App = ReturnType<typeof setUp>['app']

const { info, paths, components } = openapi
const { PlanRequest, Registration } = components.schemas
const REGISTER = paths['/v1/topologies/{topology}/members/{node}'].put
const PLAN = { self: 'a@h', connected: [], padding: '' }
const TOO_LARGE = [413, 'body_too_large']
const TOO_MANY = [429, 'too_many_requests']
const BAD_BODY = [400, 'bad_body']

/** The number that the pattern captures in the description of a part of the document. */
function stated({ description = '' }: { description?: string }, pattern: RegExp): number {
  return Number(pattern.exec(description)?.[1] ?? assert.fail(`No ${pattern} in: ${description}`))
}

/** The JSON of a body, with its empty string filled up so that it has exactly this size. */
function padded(body: object, bytes: number): string {
  const json = JSON.stringify(body)
  return json.replace('""', `"${'x'.repeat(bytes - json.length)}"`)
}

async function plan(app: App, body: string | Uint8Array<ArrayBuffer>, headers = {}): Promise<Response> {
  return await app.request('/v1/topologies/web/plan', { method: 'POST', body, headers })
}

async function assertBoundary(
  limit: number,
  send: (amount: number) => Response | Promise<Response>,
  beyond: unknown,
): Promise<void> {
  assert.equal((await send(limit)).status, 200)
  assert.deepEqual(await refusal(send(limit + 1)), beyond)
}

async function reportOf(app: App, node: string) {
  const { members } = healthDocumentSchema.parse(await (await app.request('/v1/topologies/web/health')).json())
  return members.find((member) => member.node === node)?.report ?? assert.fail(`No report of ${node}`)
}

describe('a plan request', () => {
  it('may have the documented size and no more, also after decompression', async () => {
    const { app } = setUp()
    const limit = stated(paths['/v1/topologies/{topology}/plan'].post.requestBody, /(\d+) bytes/)
    const gzip = { 'content-encoding': 'gzip' }
    await assertBoundary(limit, (bytes) => plan(app, padded(PLAN, bytes)), TOO_LARGE)
    await assertBoundary(limit, (bytes) => plan(app, gzipSync(padded(PLAN, bytes)), gzip), TOO_LARGE)
  })

  it('may have the documented number of connections and dial results, and no more', async () => {
    const { app } = setUp()
    const entries = { connected: 'b@h', ended: { node: 'b@h', ok: true } }
    for (const key of ['connected', 'ended'] as const) {
      const send = (count: number) => plan(app, JSON.stringify({ ...PLAN, [key]: Array(count).fill(entries[key]) }))
      await assertBoundary(PlanRequest.properties[key].maxItems, send, BAD_BODY)
    }
  })
})

describe('a registration', () => {
  it('may have the documented sizes with and without its report, and no more', async () => {
    const { put } = setUp()
    const report = { version: '', connected: 0 }
    const bare = stated(REGISTER.requestBody, /(\d+) bytes without/)
    const whole = stated(REGISTER.requestBody, /(\d+) bytes with it/)
    await assertBoundary(bare, (bytes) => put('a@h', padded({ id: '1', padding: '' }, bytes)), TOO_LARGE)
    await assertBoundary(whole, (bytes) => put('a@h', padded({ id: '1', report }, bytes)), TOO_LARGE)
  })

  it('may have strings of the documented lengths, and no longer ones', async () => {
    const { id, address, meta } = Registration.properties
    const fields: [limit: number, fieldOf: (text: string) => object][] = [
      [stated({ description: id.pattern }, /,(\d+)\}/), (text) => ({ id: text })],
      [address.properties.host.maxLength, (host) => ({ address: { host, port: 1 } })],
      [meta.propertyNames.maxLength, (key) => ({ meta: { [key]: 'a' } })],
      [meta.additionalProperties.maxLength, (zone) => ({ meta: { zone } })],
    ]
    const { put } = setUp()
    for (const [limit, fieldOf] of fields) {
      await assertBoundary(limit, (length) => put('a@h', { id: '1', ...fieldOf('x'.repeat(length)) }), BAD_BODY)
    }
    const named = (length: number) => put('@h'.padStart(length, 'a'), { id: '1' })
    await assertBoundary(PlanRequest.properties.self.maxLength, named, [400, 'bad_node'])
  })

  it('gets at least the documented TTL', async () => {
    const { put } = setUp()
    const least = stated(REGISTER, /ttlMs below (\d+)/)
    const granted = async (ttlMs: number) =>
      registeredDocumentSchema.parse(await (await put('a@h', { id: '1', ttlMs })).json()).ttlMs
    assert.deepEqual([await granted(least - 1), await granted(least + 1)], [least, least + 1])
  })

  it('with much meta is refused once half of the documented total is used, while a small one still fits', async () => {
    const { put, members } = setUp({ policy: { maxMembers: 20_000 } })
    const half = stated(REGISTER, /(\d+) bytes for all/) / 2
    const meta = Object.fromEntries(['a', 'b', 'c', 'd'].map((key) => [key, 'x'.repeat(1_000)]))
    let count = 0
    while ((await put(`a${count}@h`, { id: '1', meta }, { accept: 'text/plain' })).ok) count++
    // The registry also counts the escapes that AWS Lambda adds.
    const { length } = JSON.stringify(await members())
    assert.ok(length > half * 0.98 && length <= half, `${length} bytes`)
    assert.deepEqual(await refusal(put('large@h', { id: '1', meta })), [503, 'registry_full'])
    assert.equal((await put('small@h', { id: '1' })).status, 200)
  })
})

describe('a report', () => {
  it('is truncated at the documented limits', async () => {
    const { app, put } = setUp()
    const described = Registration.properties.report
    const peers = stated(described, /(\d+) entries in missing/)
    const characters = stated(described, /(\d+) characters/)
    const long = 'x'.repeat(characters + 1)
    const missing = Array.from({ length: peers + 1 }, (_, index) => ({ node: `b${index}@h`, code: long }))
    await put('a@h', { id: '1', report: { version: long, connected: 0, expected: missing.length, missing } })
    const kept = await reportOf(app, 'a@h')
    assert.equal(kept.missing?.length, peers)
    assert.deepEqual([kept.version.length, kept.missing?.[0]?.code?.length], [characters, characters])
  })

  it('is read up to the documented number of disconnects, so a malformed one after those does no harm', async () => {
    const { app, put } = setUp()
    const limit = stated(Registration.properties.report, /(\d+) entries in disconnects/)
    const malformedAfter = (length: number) => {
      const valid = Array.from({ length }, () => ({ reason: 'other', count: 1, node: 'b@h' }))
      return { id: '1', report: { version: '1', connected: 0, disconnects: [...valid, null] } }
    }
    await put('a@h', malformedAfter(limit - 1))
    await assert.rejects(reportOf(app, 'a@h'), /No report/)
    await put('a@h', malformedAfter(limit))
    assert.equal((await reportOf(app, 'a@h')).version, '1')
  })

  it('is shown without its missing peers above the documented number of members', async () => {
    const { app, put } = setUp()
    const limit = stated(paths['/v1/topologies/{topology}/health'].get, /Above (\d+) members/)
    await put('a@h', { id: '1', report: { version: '1', connected: 0, expected: 1, missing: [{ node: 'b1@h' }] } })
    for (let index = 1; index < limit; index++) await put(`b${index}@h`, { id: '1' }, { accept: 'text/plain' })
    assert.equal((await reportOf(app, 'a@h')).missing?.length, 1)
    await put('c@h', { id: '1' })
    assert.equal((await reportOf(app, 'a@h')).missing, undefined)
  })
})

it('a long poll that asks for more ends after the documented wait', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const { app } = setUp({ interval: 'never', longPoll: new AbortController().signal })
  const wait = paths['/v1/topologies/{topology}/members'].get.parameters.find(({ name }) => name === 'wait')
  const seconds = stated(wait ?? {}, /more than (\d+)s/)
  const headers = { 'if-none-match': (await app.request(MEMBERS)).headers.get('etag') ?? '' }
  const poll = app.request(`${MEMBERS}?wait=${seconds + 1}s`, { headers })
  const statusAfter = async (ms: number) => {
    t.mock.timers.tick(ms)
    return (await Promise.race([poll, setImmediate(undefined)]))?.status
  }
  assert.equal(await statusAfter(0), undefined)
  assert.equal(await statusAfter(seconds * 1_000 - 1), undefined)
  assert.equal(await statusAfter(1), 304)
})

describe('the rate limit', () => {
  const token = 'a-token-of-this-test'
  const entry = { name: 'ci', sha256: createHash('sha256').update(token).digest('hex'), verbs: ['read'] }
  const { auth } = parseConfig({ topologies: { web: { sources: [] } }, auth: [entry] }, { file: 'test', env: {} })
  const callers = [
    { who: 'Each token', headers: { authorization: `Bearer ${token}` }, status: 200 },
    { who: 'Callers without a valid token', headers: {}, status: 401 },
  ]

  for (const { who, headers, status } of callers) {
    it(`gives ${who.toLowerCase()} the documented burst and rate`, async () => {
      const { app, clock } = setUp({ auth })
      for (const pattern of [`${who}.*? up to (\\d+)`, `${who}.*? (\\d+) requests per second`]) {
        const allowed = stated(info, new RegExp(pattern))
        for (let sent = 0; sent < allowed; sent++) {
          assert.equal((await app.request('/v1/topologies', { headers })).status, status)
        }
        const refused = await app.request('/v1/topologies', { headers })
        assert.deepEqual(await refusal(refused), TOO_MANY)
        assert.equal(refused.headers.get('retry-after'), '1')
        clock.pass(1_000)
      }
    })
  }

  const small = stated(info, /more than (\d+) bytes/)
  const total = stated(info, /(\d+) bytes in total/)
  for (const [limit, bytes, count] of [
    ['number', 500_000, stated(info, /holds (\d+)/)],
    ['total size', small + 1, Math.floor(total / (small + 1))],
  ]) {
    it(`queues the documented ${limit} of large bodies, and lets smaller ones pass`, async (t) => {
      // The queue advances on a timer, so it stands still.
      t.mock.timers.enable({ apis: ['setTimeout'] })
      const { app } = setUp()
      const statusOf = async (size: number) =>
        (await Promise.race([plan(app, padded(PLAN, size)), setImmediate(undefined)]))?.status ?? 'queued'
      for (let sent = 0; sent < count; sent++) assert.equal(await statusOf(bytes), 'queued')
      assert.equal(await statusOf(bytes), 429)
      assert.equal(await statusOf(small), 200)

      t.mock.timers.tick(1)
      await setImmediate()
      assert.equal(await statusOf(bytes), 'queued')
    })
  }
})
