import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { join } from '../../../clients/typescript/index.ts'
import { complete, createMemoryLog, failing } from '../../support/scripted.ts'
import { buildApp } from '../../../functions/api/app.ts'
import { authFor } from '../../support/serve-process.ts'
import { isFull } from '../../support/suites.ts'
import { OPTIONS, openServices, OUTAGES, seeded, STATIC } from './services.ts'

const RENEWAL_MS = 12_000

const messagesOf = ({ log }) => log.lines.map(({ message }) => message)

/** Builds a function that accepts only the token `good`, by default with all scopes. */
function withToken(entry = {}) {
  const auth = authFor('good').map((each) => ({ topologies: '*', nodes: '*', ...each, ...entry }))
  return (options) => buildApp({ ...options, auth })
}

describe('the start of a service', () => {
  it('resolves with the other services that have an address', async (t) => {
    const world = openServices(t)
    await world.client.register({ node: 'shop@10.0.0.9', id: '1' })
    await world.start(1, { name: 'api', meta: { zone: 'a' } })
    await world.start(2, { url: ` ${OPTIONS.url}/\r\n`, name: '', address: { host: '[FD00:0::1]\n', port: ' 2\r' } })
    const { cluster, log } = await world.start(3)
    assert.deepEqual(cluster.peers, [
      { name: 'api@10.0.0.1', address: { host: '10.0.0.1', port: 1 }, meta: { zone: 'a' } },
      { name: 'service-2@fd00::1', address: { host: 'fd00::1', port: 2 }, meta: {} },
    ])
    assert.equal(cluster.error, undefined)
    assert.match(messagesOf({ log }).join('\n'), /^Members are listed without an address.*$/)
  })

  for (const url of [undefined, null, '', ' \n']) {
    it(`runs alone with the url ${JSON.stringify(url)}, validates nothing else, and says so once`, async () => {
      const log = createMemoryLog()
      const cluster = await join({ url, log, address: { host: '0.0.0.0' }, token: url })
      await cluster.leave()
      assert.deepEqual([cluster.self, cluster.peers, cluster.error], [undefined, [], undefined])
      assert.deepEqual(messagesOf({ log }), ['no url is set, so this service runs alone'])
    })
  }

  it('rejects a token without a url, and does not show the token', async () => {
    const message = /^(?!.*secret).*url is not set\. Pass url and token/
    await assert.rejects(join({ ...OPTIONS, url: ' ', token: 'secret' }), { code: 'config', message })
  })

  it('rejects an option that can never work, and shows no secret', async () => {
    const hosts = ['0.0.0.0', '::', '[::]', '224.0.0.1', '10.0.0.1:80', 'http://a', 'a b', '', undefined]
    const wrong: [string, object][] = [
      ...hosts.map((host) => ['address.host', { address: { host, port: 1 } }]),
      ...[0, 65_536, 1.5, Number.NaN, 'http', undefined].map((port) => [
        'address.port',
        { address: { host: 'a', port } },
      ]),
      ...['a.test', 'ftp://a', 'http://me:secret@a', 'http://a?secret', 'http://a:99999'].map((url) => [
        'url',
        { url },
      ]),
      ...['secret\nmore', 'secret…', () => 'secret'].map((token) => ['token', { token }]),
      ...[{ a: 'x'.repeat(1_025) }, 'a'].map((meta) => ['meta', { meta }]),
      ...[1, undefined].map((zone) => ['meta.zone', { meta: { a: 'a', zone } }]),
      ['address.host', { address: {} }],
      ['address.host', { address: undefined }],
      ['topology', { topology: undefined }],
      ['name', { name: 'my api' }],
      ['live', { live: 'false' }],
      ['onChange', { onChange: {} }],
      ['check', { check: false }],
      ['address', { address: null, check() {} }],
    ]
    for (const [option, change] of wrong) {
      const message = new RegExp(`^Cannot join: ${option} is (?!.*secret).*\\. Pass `)
      await assert.rejects(join({ ...OPTIONS, fetch: OUTAGES.refuses, ...change }), { code: 'config', message })
    }
  })

  it('gives the service as its peers list it, whatever the program does with that', async (t) => {
    const world = openServices(t)
    const { cluster } = await world.start(1, { address: { host: '[FD00:0::1]', port: '1' }, meta: { zone: 'a' } })
    const self = structuredClone(cluster.self)
    cluster.self.address.port = 9
    cluster.self.meta.zone = 'b'
    const [peer] = await world.startAll(2)
    assert.deepEqual(peer.cluster.peers, [self])
  })

  it('rejects meta that has few enough characters, but too many bytes for the function', async (t) => {
    const world = openServices(t)
    const metaOf = (count) => ({ a: '語'.repeat(1_000), b: '語'.repeat(count) })
    assert.equal((await world.start(1, { meta: metaOf(300) })).cluster.error, undefined)
    const message = /has 4\d{3} bytes, .* 4096\. Shorten meta/
    await assert.rejects(world.start(2, { meta: metaOf(500) }), { code: 'config', message })
  })

  it('rejects an unknown option, also if it would run alone', async () => {
    for (const options of [{ ...OPTIONS, fetch: OUTAGES.refuses, node: 'api@10.0.0.1' }, { URL: OPTIONS.url }]) {
      await assert.rejects(join(options), { code: 'config', message: /unknown option (node|URL)\. .* url, / })
    }
  })

  for (const [code, change, entry, topology] of [
    ['unauthenticated', { token: undefined }],
    ['unauthenticated', { token: 'revoked' }],
    ['verb_forbidden', {}, { verbs: ['read'] }],
    ['topology_forbidden', {}, { topologies: ['jobs'] }],
    ['node_forbidden', {}, { nodes: 'api@*' }],
    ['unknown_topology', { topology: 'wbe' }],
    ['no_registry', {}, {}, { sources: [STATIC] }],
  ] as const) {
    it(`rejects at once with ${code} for ${JSON.stringify({ ...change, ...entry })}, and sends no more`, async (t) => {
      const world = openServices(t, { topology, build: withToken(entry) })
      const fetch = t.mock.fn(world.fetch)
      await assert.rejects(world.start(1, { token: 'good', fetch, ...change }), { code })
      await world.clock.advance(60_000)
      assert.equal(fetch.mock.callCount(), 1)
    })
  }

  it('rejects a token that may register but not read, and withdraws the registration', async (t) => {
    const world = openServices(t, { build: withToken({ verbs: ['register'] }) })
    const fetch = t.mock.fn(world.fetch)
    await assert.rejects(world.start(1, { token: 'good', fetch }), { code: 'verb_forbidden' })
    const statuses = fetch.mock.calls.map(async (call) => `${call.arguments[1].method} ${(await call.result).status}`)
    assert.deepEqual(await Promise.all(statuses), ['PUT 200', 'GET 403', 'DELETE 200'])
  })

  it("resolves after 5 s if a proxy refuses it with the function's status", async (t) => {
    for (const status of [401, 403, 404]) {
      const world = openServices(t)
      world.outage = async () => new Response('<h1>No</h1>', { status })
      const [service] = await Promise.all([world.start(1), world.clock.advance(5_000)])
      assert.equal(service.cluster.error.code, `http_${status}`)
    }
  })

  for (const [fault, outage] of Object.entries(OUTAGES)) {
    it(`resolves after 5 s if the function ${fault}, says why once, and keeps trying`, async (t) => {
      const world = openServices(t)
      world.outage = outage
      const starts = Promise.all([world.start(1), world.start(2)])
      await world.clock.advance(4_999)
      assert.equal(await Promise.race([starts, Promise.resolve('waits')]), 'waits')
      await world.clock.advance(1)
      const [service] = await starts
      assert.match(service.cluster.error.message, /function\.test/)
      await world.clock.advance(60_000)
      assert.deepEqual([service.ports(), service.log.lines.length], [[], 1])
      world.outage = undefined
      await world.clock.advance(60_000)
      assert.deepEqual([service.ports(), service.cluster.error], [[2], undefined])
    })
  }

  it('keeps running if its token is revoked later, and takes a new one from readToken', async (t) => {
    const world = openServices(t, { build: withToken() })
    await world.start(1, { token: 'good\r\n' })
    let token = 'good'
    const service = await world.start(2, { readToken: async () => token })
    token = 'revoked'
    await world.clock.advance(RENEWAL_MS)
    assert.deepEqual([service.cluster.error.code, service.ports()], ['unauthenticated', [1]])
    token = 'good'
    await world.clock.advance(RENEWAL_MS)
    assert.deepEqual([service.cluster.error, service.ports()], [undefined, [1]])
  })
})

describe('the peers of a service', () => {
  it('show a start and a leave within one renewal, and a crash within a minute', async (t) => {
    const world = openServices(t)
    const first = await world.start(1)
    const [leaving, killed] = [await world.start(2), await world.start(3)]
    await world.clock.advance(RENEWAL_MS)
    assert.deepEqual(first.ports(), [2, 3])
    await leaving.cluster.leave()
    killed.isCutOff = true
    await world.clock.advance(RENEWAL_MS)
    assert.deepEqual(first.ports(), [3])
    await world.clock.advance(60_000 - RENEWAL_MS)
    assert.deepEqual([first.ports(), first.log.lines, leaving.log.lines], [[], [], []])
  })

  it('show a leave that follows a restart between two renewals', async (t) => {
    const world = openServices(t)
    const [first, old] = await world.startAll(1, 2)
    old.isCutOff = true
    const restarted = await world.start(2)
    await restarted.cluster.leave()
    await world.clock.advance(RENEWAL_MS)
    assert.deepEqual(first.removed, [2])
  })

  it('cost at most 6 renewals a minute, and no other request', async (t) => {
    const world = openServices(t, { random: () => 0 })
    const service = await world.start(1)
    await world.clock.advance(599_000)
    assert.deepEqual(service.requests, Array(60).fill('PUT'))
  })

  const OUTAGE_SECONDS = [5, 10, 11, 12, 13, 14, 15, 20, 30, 45, 110, 130]
  for (const [kind, [fault, outage]] of Object.entries(OUTAGES).entries()) {
    // In the usual run, the four kinds of outage share the lengths.
    const lengths = OUTAGE_SECONDS.filter((_, index) => isFull || index % 4 === kind)
    it(`stay through outages of any length in which the function ${fault}`, async (t) => {
      const world = openServices(t, { random: seeded() })
      const services = await world.startAll(1, 2, 3, 4, 5, 6)
      for (const seconds of lengths) {
        world.outage = outage
        await world.clock.advance(seconds * 1_000)
        world.outage = undefined
        await world.clock.advance(110_000)
        const removed = services.flatMap((service) => service.removed)
        assert.deepEqual(removed, [], `after ${seconds} s`)
      }
    })
  }

  it('stay if one lookup lacks them', async (t) => {
    const world = openServices(t)
    const [first, late] = await world.startAll(1, 2)
    late.isCutOff = true
    await world.clock.advance(32_000)
    assert.equal((await world.client.members()).members.length, 1)
    late.isCutOff = false
    await world.clock.advance(60_000)
    assert.deepEqual(first.removed, [])
  })

  it('stay while a restarted function has yet to hear from them', async (t) => {
    const world = openServices(t)
    const [first, late] = await world.startAll(1, 2)
    world.restart()
    late.isCutOff = true
    await world.clock.advance(40_000)
    assert.deepEqual(first.ports(), [2])
  })

  const edits = {
    'is older than they are': (list) => ({
      members: [list.members[0]],
      sources: [{ ...list.sources[0], ageMs: 120_000 }],
    }),
    'cannot be read whole': ({ members }) => ({ members: [members[0], { node: 2 }] }),
    'is older than they are, and has the leave notice of an earlier start': ({ members, sources }) => ({
      members: [members[0], { ...members[1], status: 'leaving', id: 'earlier' }],
      sources: [{ ...sources[0], ageMs: 120_000 }],
    }),
    'is partial, and has the leave notice of an earlier start': ({ members, sources }) => ({
      members: [members[0], { ...members[1], status: 'leaving', id: 'earlier' }],
      sources: [{ ...sources[0], outcome: 'partial' }],
    }),
  }
  for (const [fault, edit] of Object.entries(edits)) {
    it(`stay if the list ${fault}`, async (t) => {
      const world = openServices(t)
      const [first] = await world.startAll(1, 2)
      const list = await world.client.members()
      world.outage = () => Response.json({ ...list, ...edit(list), ttlMs: 30_000 })
      await world.clock.advance(60_000)
      assert.deepEqual([first.ports(), first.cluster.error], [[2], undefined])
    })
  }

  for (const name of ['registry', 'renamed']) {
    const topology = { sources: [{ registry: { name } }, STATIC], policy: { stale: '1m' } }

    it(`lose a dead one while another source fails, but keep those of that source (${name})`, async (t) => {
      const world = openServices(t, { topology })
      world.other.say(complete({ node: 'shop@10.0.0.9', status: 'up', address: { host: '10.0.0.9', port: 9 } }))
      const [first, killed] = await world.startAll(1, 2, 3)
      world.other.say(failing(new Error('no credentials')))
      killed.isCutOff = true
      await world.clock.advance(180_000)
      assert.deepEqual([first.ports(), first.cluster.error.code], [[3, 9], 'stale'])
      assert.deepEqual(messagesOf(first), ["The discovery function's source static is down: no credentials"])
    })

    it(`stay while the registry cannot be read, and another source responds (${name})`, async (t) => {
      const world = openServices(t, { topology })
      const [first] = await world.startAll(1, 2)
      world.isStoreUnreadable = true
      await world.clock.advance(180_000)
      assert.deepEqual((await world.client.members()).members, [])
      assert.deepEqual([first.ports(), first.cluster.error.code], [[2], 'stale'])
    })
  }

  it('exclude an address outside hosts, and both sides say so once', async (t) => {
    const world = openServices(t, { topology: { hosts: ['10.0.0.0/24'] } })
    const outsider = await world.start(9, { name: 'api@10.0.0.1', address: { host: '203.0.113.9', port: 9 } })
    const [first] = await world.startAll(1, 2)
    assert.deepEqual(first.ports(), [2])
    for (const each of [first, outsider]) assert.match(messagesOf(each).join('\n'), /^.* outside .*subnet's range.*$/)
  })

  it('keep a name that two services have, and both of those warn', async (t) => {
    const world = openServices(t)
    const [first, ...twins] = await world.startAll(1, 2, 2)
    await world.clock.advance(60_000)
    for (const { log } of twins) {
      assert.ok(log.lines.some(({ level, fields }) => level === 'warn' && fields.code === 'duplicate_name'))
    }
    await twins[1].cluster.leave()
    await world.clock.advance(60_000)
    assert.deepEqual([first.ports(), first.removed], [[2], []])
  })
})

describe('onChange', () => {
  it('gets the list and who came and went, and can use the result of join from its first call', async (t) => {
    const world = openServices(t)
    await world.start(2, { name: 'api' }).then((old) => (old.isCutOff = true))
    const calls = []
    function onChange(peers, { added, removed }) {
      calls.push([cluster.peers, peers, added, removed].map((list) => list.map(({ address }) => address.port)))
    }
    const { cluster } = await world.start(1, { onChange })
    await world.start(3, { name: 'api' })
    await world.clock.advance(60_000)
    assert.deepEqual(calls, [
      [[2], [2], [2], []],
      [[3], [3], [3], [2]],
    ])
  })

  const handlers = {
    throws: [2, () => assert.fail('oops')],
    rejects: [2, () => Promise.reject(new Error('oops'))],
    'never settles': [0, OUTAGES.hangs],
    'changes its arguments': [0, (peers) => Object.assign(peers[0], { circular: peers.splice(0) })],
  }
  for (const [fault, [errors, handler]] of Object.entries(handlers)) {
    it(`harms nothing if it ${fault}`, async (t) => {
      const world = openServices(t)
      const onChange = t.mock.fn(handler)
      await world.start(2)
      const service = await world.start(1, { onChange })
      await world.startAll(3)
      assert.deepEqual([service.ports(), service.cluster.error, onChange.mock.callCount()], [[2, 3], undefined, 2])
      assert.deepEqual(messagesOf(service), Array(errors).fill('the onChange handler failed'))
    })
  }
})

describe('leave', () => {
  it('sends one notice, even while a renewal hangs, and stops every timer', async (t) => {
    const world = openServices(t)
    const { cluster, requests, log } = await world.start(1)
    world.outage = OUTAGES.hangs
    await world.clock.advance(RENEWAL_MS)
    world.outage = undefined
    await Promise.all([cluster.leave(), cluster.leave()])
    assert.deepEqual([requests, world.clock.sleeping(), log.lines], [['PUT', 'PUT', 'DELETE'], 0, []])
    assert.equal(cluster.error, undefined)
  })

  it('is silent if a successor has taken the name', async (t) => {
    const world = openServices(t)
    const old = await world.start(1)
    await world.start(1)
    await old.cluster.leave()
    assert.deepEqual([old.log.lines, (await world.start(2)).ports()], [[], [1]])
  })

  for (const [fault, outage] of Object.entries(OUTAGES)) {
    it(`resolves within 2 s if the function ${fault}, and says so`, async (t) => {
      const world = openServices(t)
      const service = await world.start(1)
      world.outage = outage
      const left = service.cluster.leave()
      await world.clock.advance(1_999)
      assert.equal(await Promise.race([left, Promise.resolve('waits')]), undefined)
      assert.match(messagesOf(service).join('\n'), /^cannot deregister.*$/)
    })
  }
})

describe('the health of services', () => {
  async function verdictOf({ client }) {
    const { status, reasons } = await client.health()
    return [status, ...reasons.map(({ code }) => code)]
  }

  it('is connected once the list is complete, and says that connections are not checked', async (t) => {
    const world = openServices(t)
    await world.start(1)
    assert.deepEqual(await verdictOf(world), ['unknown', 'incomplete_list'])
    const [second] = await world.startAll(2)
    assert.deepEqual(await verdictOf(world), ['connected'])
    assert.equal((await world.client.health()).message, 'All 2 members are registered. Connections are not checked.')
    await second.cluster.leave()
    assert.equal((await world.client.health()).message, 'The only member is registered. Connections are not checked.')
    world.outage = OUTAGES.refuses
    await world.clock.advance(20_000)
    assert.deepEqual(await verdictOf(world), ['unknown', 'incomplete_list'])
  })

  it('needs reports from all while one member has not declared that it keeps no connections', async (t) => {
    const world = openServices(t)
    await world.startAll(1, 2)
    const silent = { node: 'shop@10.0.0.9', id: '1' }
    await world.client.register({ ...silent, connectionless: true })
    assert.deepEqual(await verdictOf(world), ['connected'])
    await world.client.register(silent)
    assert.deepEqual(await verdictOf(world), ['unknown', 'no_report'])
    assert.equal((await world.client.health()).reasons[0].nodes.length, 3)
  })

  it('is unknown if another source still lists a service whose lease has expired', async (t) => {
    const world = openServices(t, { topology: { sources: [{ registry: {} }, STATIC] } })
    world.other.say(complete('service-2@10.0.0.1'))
    const [, killed] = await world.startAll(1, 2)
    killed.isCutOff = true
    await world.clock.advance(35_000)
    assert.deepEqual(await verdictOf(world), ['unknown', 'no_report'])
  })

  for (const [verdict, topology, ports] of [
    [['unknown', 'too_few_members'], { policy: { minPeers: 2 } }, [1, 2]],
    [['unknown', 'outside_hosts'], { hosts: ['192.168.0.0/16'] }, [1, 2]],
    [['degraded', 'duplicate_name'], {}, [1, 1]],
  ]) {
    it(`still reports ${verdict[1]}`, async (t) => {
      const world = openServices(t, { topology })
      await world.startAll(...ports)
      await world.clock.advance(60_000)
      assert.deepEqual(await verdictOf(world), verdict)
    })
  }
})
