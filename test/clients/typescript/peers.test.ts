import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { buildApp } from '../../../functions/api/app.ts'
import { complete, failing } from '../../support/scripted.ts'
import { authFor } from '../../support/serve-process.ts'
import { isFull } from '../../support/suites.ts'
import { listed, openServices, OUTAGES, seeded, STATIC } from './services.ts'

/** A function without a registry, whose source lists services on these ports. */
function openListed(t, ports, options = {}) {
  const world = openServices(t, { topology: { sources: [STATIC] }, ...options })
  world.other.say(complete(...ports.map(listed)))
  return world
}

/** Calls `read` and moves the clock until the call has ended. */
async function readWithin({ clock }, reader, ms) {
  const reading = reader.read()
  await clock.advance(ms)
  return await Promise.race([reading, Promise.resolve('waits')])
}

describe('peers()', () => {
  it('lists the services with a read-only token and without a registry, and leaves no timer', async (t) => {
    const auth = authFor('good').map((each) => ({ ...each, topologies: '*', verbs: ['read'] }))
    const world = openListed(t, [1], { build: (options) => buildApp({ ...options, auth }) })
    assert.deepEqual(await world.reader({ token: 'good' }).client.peers(), {
      peers: [{ name: 'service-1@10.0.0.1', address: { host: '10.0.0.1', port: 1 }, meta: {} }],
      error: undefined,
    })
    assert.equal(world.clock.sleeping(), 0)
    await assert.rejects(world.reader({ token: 'bad' }).client.peers(), { code: 'unauthenticated' })
  })

  it('needs a url', (t) => {
    assert.throws(() => openServices(t).reader({ url: undefined }), { code: 'config', message: /url is not set/ })
  })

  it('asks once a second however often it is called, and gets no list that has not changed', async (t) => {
    const world = openListed(t, [1, 2])
    const reader = world.reader()
    for (let step = 0; step < 30; step++) {
      const calls = Promise.all([reader.read(), reader.read(), reader.read()])
      await world.clock.advance(100)
      for (const result of await calls) assert.deepEqual(result, [[1, 2], undefined])
    }
    assert.deepEqual(reader.statuses, [200, 304, 304])
  })

  it('gives every call the same array, which none can change', async (t) => {
    const { client } = openListed(t, [1, 2]).reader()
    const { peers } = await client.peers()
    assert.throws(() => peers.pop(), TypeError)
    assert.equal((await client.peers()).peers, peers)
  })

  it('lets other calls go on while one asks, but not with a list that is older than 1.5 s', async (t) => {
    const world = openListed(t, [1])
    const reader = world.reader()
    await reader.read()
    world.outage = OUTAGES.hangs
    await world.clock.advance(1_000)
    void reader.read()
    await world.clock.advance(500)
    assert.deepEqual(await readWithin(world, reader, 1), [[1], undefined])
    assert.equal(await readWithin(world, reader, 400), 'waits')
    await world.clock.advance(5_000)
  })

  it('takes over from a call that never ends, and ignores its late response', async (t) => {
    const world = openServices(t)
    const [first] = await world.startAll(1, 2)
    const reader = world.reader()
    const late = Promise.withResolvers()
    world.outage = (url, init) => world.fetch(url, init).then((response) => late.promise.then(() => response))
    const overtaken = reader.read()
    await world.clock.advance(1)
    world.outage = undefined
    await first.cluster.leave()
    assert.deepEqual(await readWithin(world, reader, 1_200), [[2], undefined])
    late.resolve()
    assert.deepEqual(await overtaken, [[2], undefined])
  })

  it('ignores the late failure of a request that another has overtaken', async (t) => {
    const world = openListed(t, [1])
    const reader = world.reader()
    await reader.read()
    await world.clock.advance(1_000)
    world.outage = OUTAGES.hangs
    const overtaken = reader.read()
    await world.clock.advance(1_000)
    world.outage = undefined
    await reader.read()
    await world.clock.advance(1_000)
    assert.deepEqual(await overtaken, [[1], undefined])
  })

  for (const [fault, outage] of Object.entries(OUTAGES)) {
    it(`returns the last list with an error within 2 s if the function ${fault}, and recovers`, async (t) => {
      const world = openListed(t, [1, 2])
      const reader = world.reader()
      await reader.read()
      await world.clock.advance(1_000)
      world.outage = outage
      const [ports, code] = await readWithin(world, reader, 2_000)
      assert.deepEqual([ports, typeof code], [[1, 2], 'string'])
      await world.clock.advance(2_999)
      assert.deepEqual([await reader.read(), reader.statuses.length], [[ports, code], 2])
      world.outage = undefined
      await world.clock.advance(fault === 'asks for a pause' ? 55_001 : 1)
      assert.deepEqual(await reader.read(), [[1, 2], undefined])
    })

    it(`rejects with the cause if it has no list and the function ${fault}`, async (t) => {
      const world = openListed(t, [1])
      world.outage = outage
      const reader = world.reader()
      const calls = [reader.client.peers(), reader.client.peers()]
      const rejections = calls.map((call) => assert.rejects(call, { message: /function\.test/ }))
      await Promise.all([...rejections, world.clock.advance(20_000)])
      world.outage = undefined
      await world.clock.advance(2_000)
      const [results] = await Promise.all([Promise.all([reader.read(), reader.read()]), world.clock.advance(100)])
      for (const result of results) assert.deepEqual(result, [[1], undefined])
    })
  }

  it('follows a function that always takes 3 s, with an error and without delaying more calls', async (t) => {
    const world = openListed(t, [1, 2])
    const reader = world.reader()
    await reader.read()
    await world.clock.advance(1_000)
    world.outage = (url, init) => world.clock.sleep(3_000, t.signal).then(() => world.fetch(url, init))
    world.other.say(complete(listed(2), listed(3)))
    for (let round = 0; round < 2; round++) {
      assert.equal((await readWithin(world, reader, 2_000))[1], 'timeout')
      await world.clock.advance(2_000)
      assert.equal((await readWithin(world, reader, 0))[1], 'timeout')
      await world.clock.advance(1_000)
    }
    assert.deepEqual(await readWithin(world, reader, 2_000), [[2, 3], 'timeout'])
    world.outage = undefined
    await world.clock.advance(3_000)
    assert.deepEqual(await reader.read(), [[2, 3], undefined])
  })

  it('honours a Retry-After', async (t) => {
    const world = openListed(t, [1])
    const reader = world.reader()
    await reader.read()
    world.outage = OUTAGES['asks for a pause']
    await reader.follow(59)
    assert.deepEqual(reader.statuses, [200, 429])
  })

  it('rejects instead of returning an empty list, and names the cause', async (t) => {
    for (const [members, topology, expected] of [
      [[], {}, { code: 'none_up', message: /up in the topology web/ }],
      [['shop@10.0.0.9'], {}, { code: 'no_address', message: /set port/ }],
      [[listed(1)], { hosts: ['192.168.0.0/16'] }, { code: 'none_up', message: /within the hosts of the topology/ }],
    ] as const) {
      const world = openServices(t, { topology: { sources: [STATIC], ...topology } })
      world.other.say(complete(...members))
      await assert.rejects(world.reader().client.peers(), expected)
    }
  })

  it('shows a crash within a minute', async (t) => {
    const world = openServices(t)
    const [, killed] = await world.startAll(1, 2)
    const reader = world.reader()
    killed.isCutOff = true
    assert.deepEqual(await reader.follow(60), ['1,2', '1'])
  })

  it('loses no peer through outages of any length, even if the function looks each second', async (t) => {
    const world = openServices(t, { random: seeded(), topology: { interval: '1s' } })
    await world.startAll(1, 2, 3, 4, 5, 6)
    const reader = world.reader()
    await reader.read()
    for (const seconds of isFull ? [10, 12, 14, 15, 20, 30, 45] : [12, 15, 45]) {
      world.outage = OUTAGES.refuses
      await reader.follow(seconds)
      world.outage = undefined
      assert.deepEqual(
        (await reader.follow(45)).filter((seen) => !seen.startsWith('1,2,3,4,5,6')),
        [],
        `${seconds} s`,
      )
    }
  })

  it('keeps a peer whose lease has expired for one retry, even if the function looks each second', async (t) => {
    const world = openServices(t, { topology: { interval: '1s' } })
    const [, late] = await world.startAll(1, 2)
    const reader = world.reader()
    late.isCutOff = true
    while ((await world.client.members()).members.length > 1) await reader.follow(1)
    assert.deepEqual(await reader.follow(8), ['1,2'])
  })

  for (const [before, outage] of Object.entries({ 'a success': undefined, 'a failure': OUTAGES.refuses })) {
    it(`lists no stopped service in the first call after ${before} long ago`, async (t) => {
      const world = openServices(t)
      const [old] = await world.startAll(1, 2)
      const reader = world.reader()
      await reader.read()
      world.outage = outage
      await reader.follow(2)
      world.outage = undefined
      await old.cluster.leave()
      await world.clock.advance(120_000)
      assert.deepEqual(await reader.read(), [[2], undefined])
    })
  }

  it('keeps the peers of a failing source after a long pause, with an error', async (t) => {
    const world = openServices(t, { topology: { sources: [{ registry: {} }, STATIC], policy: { stale: '1m' } } })
    world.other.say(complete(listed(9)))
    await world.startAll(1)
    const reader = world.reader()
    await reader.read()
    world.other.say(failing(new Error('no credentials')))
    await world.clock.advance(120_000)
    assert.deepEqual(await reader.read(), [[1, 9], 'stale'])
  })

  it('asks again if the clock is set back', async (t) => {
    const world = openServices(t)
    const [old] = await world.startAll(1, 2)
    let offsetMs = 0
    const reader = world.reader({ clock: { ...world.clock, now: () => world.clock.now() + offsetMs } })
    await reader.read()
    await old.cluster.leave()
    offsetMs = -3_600_000
    const [results] = await Promise.all([Promise.all([reader.read(), reader.read()]), world.clock.advance(100)])
    for (const result of results) assert.deepEqual(result, [[2], undefined])
  })
})

describe('a service that a source lists', () => {
  const topology = { sources: [{ registry: {} }, STATIC] }

  it('goes with one complete lookup, although nobody uses the registry', async (t) => {
    const world = openListed(t, [1, 2], { topology })
    const reader = world.reader()
    await reader.read()
    world.other.say(complete(listed(2)))
    assert.deepEqual(await reader.follow(7), ['1,2', '2'])
  })

  it('is replaced by the registration of its address, even while the source fails', async (t) => {
    const world = openListed(t, [1, 2], { topology: { ...topology, policy: { stale: '10s' } } })
    const reader = world.reader()
    await reader.read()
    world.other.say(failing(new Error('no credentials')))
    await world.start(1, { name: 'shop' })
    await reader.follow(20)
    const { peers } = await reader.client.peers()
    assert.deepEqual(
      peers.map(({ name }) => name),
      ['service-2@10.0.0.1', 'shop@10.0.0.1'],
    )
  })

  it('hides no dead peer that an unused registry cannot confirm', async (t) => {
    const world = openListed(t, [9], { topology })
    const [killed] = await world.startAll(1)
    const reader = world.reader()
    killed.isCutOff = true
    assert.deepEqual(await reader.follow(200), ['1,9', '1,9 stale'])
  })
})
