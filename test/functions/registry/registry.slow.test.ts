import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { describe, it } from 'node:test'
import { inspect } from 'node:util'
import { RollcallError } from '../../../core/common/error.ts'
import { membersDocumentSchema, registeredDocumentSchema } from '../../../core/protocol/documents.ts'
import type { AppOptions } from '../../../functions/api/app-options.ts'
import { openMemoryStore } from '../../../functions/stores/memory.ts'
import type { OpenStore, StoreOptions } from '../../../functions/stores/store.ts'
import { MEMBERS, refusal, setUp } from './registry-app.ts'
import { complete, createScripted, topologiesOf } from '../../support/scripted.ts'

const TOKEN = 'x'.repeat(43)

function authOf(...entries: object[]): AppOptions['auth'] {
  const sha256 = createHash('sha256').update(TOKEN).digest('hex')
  return entries.map((entry) => ({ name: 'it', sha256, topologies: '*', verbs: ['register'], nodes: '*', ...entry }))
}

/** A store that counts how often it is read. */
function createCountingStore(): { reads: number; open: OpenStore } {
  const counting = {
    reads: 0,
    async open(options: StoreOptions) {
      const store = await openMemoryStore(options)
      const read: typeof store.read = (signal) => {
        counting.reads++
        return store.read(signal)
      }
      return { ...store, read }
    },
  }
  return counting
}

describe('a registration', () => {
  it('is visible at once, even right after a query, and a renewal causes no query', async () => {
    const store = createCountingStore()
    const { put, members } = setUp({ stores: { memory: store.open } })
    assert.deepEqual(await members(), [])
    await put('a@h', { id: '1' })
    assert.deepEqual(await members(), [{ node: 'a@h', status: 'up', id: '1' }])
    const before = store.reads
    await put('a@h', { id: '1' })
    assert.equal((await members()).length, 1)
    assert.equal(store.reads, before)
    await put('a@h', { id: '1', status: 'leaving' })
    assert.deepEqual(await members(), [{ node: 'a@h', status: 'leaving', id: '1' }])
  })

  it('is not hidden by a query that began before it', async () => {
    const { promise: held, resolve } = Promise.withResolvers<void>()
    let reads = 0
    const slow: OpenStore = async (options) => {
      const store = await openMemoryStore(options)
      return {
        ...store,
        async read(signal) {
          const kept = await store.read(signal)
          if (++reads === 3) await held
          return kept
        },
      }
    }
    const { app, put, members, clock } = setUp({ stores: { memory: slow }, freshWaitMs: 1 })
    await put('a@h', { id: '1' })
    clock.pass(5_000)
    const early = app.request(MEMBERS)
    const { revision } = registeredDocumentSchema.parse(await (await put('b@h', { id: '1' })).json())
    assert.equal((await members()).length, 2)
    resolve()
    await early
    const document = membersDocumentSchema.parse(await (await app.request(MEMBERS)).json())
    assert.deepEqual([reads, document.members.length, document.revision], [3, 2, revision])
  })

  it('at a function that has just started causes two queries, however many nodes register at once', async () => {
    const store = createCountingStore()
    const { put } = setUp({ stores: { memory: store.open } })
    const nodes = Array.from({ length: 100 }, (_, index) => `n${index}@h`)
    const responses = await Promise.all(nodes.map(async (node) => await put(node, { id: '1' })))
    assert.ok(responses.every(({ status }) => status === 200))
    assert.equal(store.reads, 2, 'one counts the nodes, and one lists them')
  })

  it('ends if it is not renewed, which is visible an interval later at most', async () => {
    const { put, clock, members } = setUp()
    for (let passed = 0; passed <= 40_000; passed += 5_000) {
      if (passed === 0) await put('a@h', { id: '1' })
      await put('b@h', { id: '1' })
      clock.pass(5_000)
    }
    assert.deepEqual(
      (await members()).map(({ node }) => node),
      ['b@h'],
    )
  })

  it('lasts as long as requested within the granted time, and refuses an invalid time', async () => {
    const { put } = setUp()
    const granted = async (ttl: string) => {
      const response = await put('a@h', `{"id":"1","ttlMs":${ttl}}`)
      if (response.status !== 200) return await refusal(response)
      return registeredDocumentSchema.parse(await response.json()).ttlMs
    }
    assert.equal(await granted('0.5'), 1_000)
    assert.equal(await granted('5000'), 5_000)
    assert.equal(await granted('1e300'), 30_000)
    for (const wrong of ['0', '-1', '1e999', 'null', '"30s"', '[1]']) {
      assert.deepEqual(await granted(wrong), [400, 'bad_body'], wrong)
    }
    assert.deepEqual(await granted('NaN'), [400, 'bad_body'])
  })

  it('refuses invalid ids, and meta and addresses beyond their limits', async () => {
    const { put, members } = setUp()
    const bodies: unknown[] = [
      {},
      { id: '' },
      { id: 7 },
      { id: 'x'.repeat(256) },
      { id: 'line\nbreak' },
      { id: 'nul\0' },
      { id: 'é' },
      { id: '1', status: 'gone' },
      { id: '1', address: { host: 'h', port: 0 } },
      { id: '1', address: { host: 'x'.repeat(256), port: 1 } },
      { id: '1', meta: { ['k'.repeat(256)]: 'v' } },
      { id: '1', meta: { k: 'v'.repeat(1_025) } },
      { id: '1', meta: { k: 1 } },
      '',
      'null',
      '[]',
      '{"id":',
      `${'['.repeat(2_000)}${']'.repeat(2_000)}`,
    ]
    for (const body of bodies)
      assert.deepEqual(await refusal(put('a@h', body)), [400, 'bad_body'], JSON.stringify(body))
    assert.deepEqual(await members(), [])
  })

  it('accepts the names of prototypes in meta as ordinary keys', async () => {
    const { put, members } = setUp()
    const body = '{"id":"1","meta":{"__proto__":"x","constructor":"y","toString":"z"},"__proto__":{"status":"leaving"}}'
    assert.equal((await put('a@h', body)).status, 200)
    const [member] = await members()
    assert.equal(member?.status, 'up')
    assert.deepEqual(Object.keys(member.meta ?? {}), ['constructor', 'toString'])
    assert.equal(Object.hasOwn(Object.prototype, 'status'), false)
    assert.equal((await put('__proto__@h', { id: '1' })).status, 200)
    assert.equal((await members()).length, 2)
  })

  it('accepts a body of 4,096 bytes, and none with a byte more', async () => {
    const { put } = setUp()
    const body = '{"id":"1"}'
    assert.equal((await put('a@h', body.padEnd(4_096))).status, 200)
    assert.deepEqual(await refusal(put('a@h', body.padEnd(4_097))), [413, 'body_too_large'])
  })

  it('is one of at most maxNodes for its token, as long as the other nodes are there', async () => {
    const { put, clock } = setUp({ auth: authOf({ maxNodes: 2 }) })
    const authorization = { authorization: `Bearer ${TOKEN}` }
    const statusOf = async (node: string) => (await put(node, { id: '1' }, authorization)).status
    assert.deepEqual([await statusOf('a@h'), await statusOf('b@h'), await statusOf('a@h')], [200, 200, 200])
    assert.deepEqual(await refusal(put('c@h', { id: '1' }, authorization)), [503, 'registry_full'])
    clock.pass(120_000)
    assert.equal(await statusOf('c@h'), 200)
  })

  it('refuses 10 MB with or without a Content-Length, and reads only the 4 MiB that a report may have', async () => {
    const { app, put } = setUp()
    assert.deepEqual(await refusal(put('a@h', `{"id":"${'x'.repeat(10_000_000)}"}`)), [413, 'body_too_large'])
    let pulled = 0
    const endless = new ReadableStream({
      pull(controller) {
        pulled++
        controller.enqueue(new Uint8Array(1_024))
      },
    })
    const init = { method: 'PUT', body: endless, duplex: 'half' }
    assert.deepEqual(await refusal(await app.request(`${MEMBERS}/a@h`, init as RequestInit)), [413, 'body_too_large'])
    assert.ok(pulled < 4_096 + 20, `${pulled} chunks`)
  })

  it('refuses an invalid node name, however it is escaped in the path', async () => {
    const { put, members } = setUp()
    for (const node of ['a', '@', 'a@', '@h', 'a@b@c', 'a%00@h', 'a%0d%0a@h', 'a%20b@h', 'a@h%C3%A9', '%2e%2e']) {
      const [status] = await refusal(put(node, { id: '1' }))
      assert.ok(status === 400 || status === 404 || status === 405, `${node}: ${status}`)
    }
    for (const node of ['..', '.', '', 'a@h/../../other', 'a@h/b']) {
      const { status } = await put(node, { id: '1' })
      assert.ok(status === 404 || status === 405, `${node}: ${status}`)
    }
    assert.deepEqual(await members(), [])
    // These are unusual but valid names. An invalid percent-encoding is not decoded.
    for (const node of ['..@h', '%ff@h']) assert.equal((await put(node, { id: '1' })).status, 200, node)
    assert.deepEqual(
      (await members()).map(({ node }) => node),
      ['%ff@h', '..@h'],
    )
  })

  it('is allowed only with a token for that node', async () => {
    const headers = { authorization: `Bearer ${TOKEN}` }
    const inPattern = setUp({ auth: authOf({ nodes: 'app@10.*' }) })
    assert.equal((await inPattern.put('app@10.0.0.1', { id: '1' }, headers)).status, 200)
    for (const node of ['app@11.0.0.1', 'xapp@10.0.0.1', 'app@1%30', 'APP@10.0.0.1']) {
      assert.deepEqual(await refusal(inPattern.put(node, { id: '1' }, headers)), [403, 'node_forbidden'], node)
    }
    const gone = await inPattern.app.request(`${MEMBERS}/app@11.0.0.1?id=1`, { method: 'DELETE', headers })
    assert.deepEqual(await refusal(gone), [403, 'node_forbidden'])
    // The pattern applies to the normalised name that is listed, not to the notation in the request.
    const bracketed = setUp({ auth: authOf({ nodes: 'app@fd00::1' }) })
    assert.equal((await bracketed.put('app@[FD00:0::1]', { id: '1' }, headers)).status, 200)
    for (const entry of [{ verbs: ['read', 'plan'] }, { topologies: ['other'] }]) {
      const { put } = setUp({ auth: authOf(entry) })
      assert.equal((await put('a@h', { id: '1' }, headers)).status, 403)
      assert.deepEqual(await refusal(put('a@h', { id: '1' })), [401, 'unauthenticated'])
    }
  })

  it('says that the store cannot be reached, and says why only in the log', async () => {
    const cause = new Error('AKIA-secret')
    const unwritable: OpenStore = async () => ({
      read: async () => ({ clock: { since: 0, lastWriteAt: 0, extendedMs: 0 }, leases: [] }),
      change: async () => {
        throw new RollcallError('store_unavailable', 'Cannot reach the store.', { cause })
      },
    })
    const unreadable: OpenStore = async (options) => ({
      ...(await openMemoryStore(options)),
      read: async () => {
        throw new RollcallError('timeout', 'The store timed out after 5000 ms.', { cause })
      },
    })
    for (const memory of [unwritable, unreadable]) {
      const { put, log } = setUp({ stores: { memory } })
      const response = await put('a@h', { id: '1' })
      assert.equal(response.status, 503)
      assert.match(response.headers.get('retry-after') ?? '', /^\d+$/)
      const text = await response.text()
      assert.match(text, /store_unavailable/)
      assert.doesNotMatch(text, /secret/)
      const failure = log.lines.find(({ message }) => message === 'request failed')
      assert.match(inspect(failure?.fields), /secret/)
    }
  })
})

describe('a topology with a registry', () => {
  it('merges it with its other sources, and has only one', async () => {
    const other = createScripted(complete('s@h'))
    const sources = [{ registry: { name: 'leases' } }, { static: { nodes: [] } }]
    const { put, members } = setUp({
      topologies: topologiesOf({ web: { sources } }),
      loaders: { static: async () => other.source },
    })
    await put('a@h', { id: '1' })
    assert.deepEqual(
      (await members()).map(({ node }) => node),
      ['a@h', 's@h'],
    )
    assert.throws(() => topologiesOf({ web: { sources: [{ registry: {} }, { registry: { name: 'b' } }] } }), {
      code: 'config',
      message: /sources\[1\]\.registry: .*one registry/,
    })
  })

  it('is refused if the host has no such store, or if the options belong to another one', () => {
    assert.throws(() => setUp({ stores: {} }), { code: 'config', message: /store memory \(supported: none\)/ })
    const wrong: [object, RegExp][] = [
      [{ store: 'dynamodb' }, /^(?=.*\btable\b).*store: dynamodb/],
      [{ table: 't' }, /^(?=.*\btable\b).*store: dynamodb/],
      [{ region: 'eu-west-1' }, /^(?=.*region).*store: dynamodb/],
      [{ caFile: 'ca.pem' }, /^(?=.*caFile).*dynamodb or postgres/],
      [{ store: 'postgres' }, /^(?=.*\burl\b).*store: postgres/],
      [{ store: 'sqlite', url: 'postgres://h/d' }, /^(?=.*\burl\b).*store: postgres/],
      [{ store: 'postgres', url: 'mysql://h/d' }, /url: .*postgres:\/\//],
      [{ store: 'dynamodb', table: 't', endpoint: 'nowhere' }, /endpoint/],
      [{ store: 'redis' }, /memory, sqlite, durable-object, dynamodb or postgres/],
      [{ ttl: '10ms' }, /ttl: .*\b1s\b/],
    ]
    for (const [registry, message] of wrong) {
      assert.throws(() => topologiesOf({ web: { sources: [{ registry }] } }), { code: 'config', message })
    }
  })
})

describe('the rate limit', () => {
  const auth = authOf({ verbs: ['read', 'register'] })
  const headers = { authorization: `Bearer ${TOKEN}` }

  it('applies to each token, with a problem that says when to call again, and recovers with time', async () => {
    const { app, clock, put } = setUp({ auth })
    const ask = async () => (await app.request(MEMBERS, { headers })).status
    // An idle token saves up no more than the burst.
    clock.pass(3_600_000)
    for (let count = 0; count < 10_000; count++) assert.equal(await ask(), 200)
    const refused = await put('a@h', { id: '1' }, headers)
    assert.equal(refused.headers.get('retry-after'), '1')
    assert.deepEqual(await refusal(refused), [429, 'too_many_requests'])
    assert.equal((await app.request('/healthz')).status, 200)
    clock.pass(1)
    const responses = await Promise.all(Array.from({ length: 6 }, ask))
    assert.equal(responses.filter((status) => status === 200).length, 5)
  })

  it('applies to all unknown callers together, and they cannot block a known one', async () => {
    const { app, clock } = setUp({ auth })
    const ask = async (token: string) =>
      (await app.request(MEMBERS, { headers: { authorization: `Bearer ${token}` } })).status
    for (let count = 0; count < 1_000; count++) assert.equal(await ask(`guess${count}`), 401)
    assert.equal(await ask('guess'), 429)
    assert.equal((await app.request(MEMBERS)).status, 429)
    assert.equal(await ask(TOKEN), 200)
    clock.pass(-60_000)
    assert.equal(await ask('guess'), 429, 'a clock that was set back gives nothing')
    clock.pass(10)
    assert.deepEqual([await ask('guess'), await ask('guess')], [401, 429])
  })
})

describe('deregistration', () => {
  it('of a node whose successor has registered is not a warning', async () => {
    const { app, put, log } = setUp()
    await put('a@h', { id: 'new' })
    await app.request(`${MEMBERS}/a@h?id=old`, { method: 'DELETE' })
    assert.equal(log.lines.find(({ fields }) => fields.status === 409).level, 'info')
  })

  it('requires the id of the registration, and returns the revision that shows it', async () => {
    const { app, put, members } = setUp()
    await put('a@h', { id: '1' })
    const remove = (query: string) => app.request(`${MEMBERS}/a@h${query}`, { method: 'DELETE' })
    for (const query of ['', '?id=', '?id=a%20b', `?id=${'x'.repeat(300)}`]) {
      assert.deepEqual(await refusal(remove(query)), [400, 'bad_query'], query)
    }
    assert.deepEqual(await refusal(remove('?id=2')), [409, 'replaced'])
    const gone = registeredDocumentSchema.parse(await (await remove('?id=1')).json())
    const document = membersDocumentSchema.parse(await (await app.request(MEMBERS)).json())
    assert.equal(document.revision, gone.revision)
    assert.deepEqual(await members(), [{ node: 'a@h', status: 'leaving', id: '1' }])
  })
})
