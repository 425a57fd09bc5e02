import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { join } from '../../../clients/typescript/index.ts'
import { complete, createMemoryLog } from '../../support/scripted.ts'
import { openLiveServices, PUSH_MS } from './live-services.ts'

const messagesOf = ({ log }) => log.lines.map(({ message }) => message)
const addressAt = (port) => ({ host: '10.0.0.1', port })

/** Drains a service, and returns how many seconds that has taken. */
async function drainOf({ clock }, { cluster }) {
  const startedAt = clock.now()
  let endedAt
  void cluster.drain().then(() => (endedAt = clock.now()))
  const isOver = () => endedAt !== undefined || clock.now() > startedAt + 60_000
  while (!isOver()) await clock.advance(100)
  return (endedAt - startedAt) / 1_000
}

describe('a drain takes 2 s', () => {
  it('if all are live, and then no peer and no gateway lists the service', async (t) => {
    const world = openLiveServices(t)
    const gateway = await world.start(0, { address: null })
    const [first, second, third] = await world.startAll(1, 2, 3)
    assert.equal(await drainOf(world, first), 2)
    assert.deepEqual([gateway.ports(), second.ports(), first.log.lines], [[2, 3], [3], []])
    assert.equal(await drainOf(world, second), 2)
    assert.equal(await drainOf(world, third), 2)
  })

  it('if others drain at the same time, or start meanwhile', async (t) => {
    const world = openLiveServices(t)
    const [first, second] = await world.startAll(1, 2, 3)
    void second.cluster.drain()
    void world.clock.sleep(500, t.signal).then(() => world.start(4))
    assert.equal(await drainOf(world, first), 2)
  })

  it('after an eviction of the Durable Object', async (t) => {
    const world = openLiveServices(t)
    const [first] = await world.startAll(1, 2, 3)
    world.evict()
    assert.equal(await drainOf(world, first), 2)
  })

  it('if a successor has taken its name, which it leaves alone', async (t) => {
    const world = openLiveServices(t)
    const [peer] = await world.startAll(1)
    const old = await world.start(2, { name: 'api' })
    await world.start(3, { name: 'api' })
    assert.equal(await drainOf(world, old), 2)
    assert.deepEqual([peer.ports(), peer.removed], [[3], [2]])
    const [{ status, address }] = (await world.client.members()).members
    assert.deepEqual([status, address.port], ['up', 3])
  })
})

describe('a drain takes 18 s', () => {
  const postgres = { registry: { store: 'postgres', url: 'postgres://db.test/app' } }
  const situations = {
    'if one peer is not live': { meanwhile: (world) => world.start(9, { live: false }) },
    'if a gateway is not live': { meanwhile: (world) => world.start(0, { live: false, address: null }) },
    'if a peer has crashed': {
      meanwhile: (world) => world.client.register({ node: 'dead@h', id: '1', address: addressAt(9) }),
    },
    'if other instances may share the store': { topology: { sources: [postgres] } },
    'if another source lists a member': {
      topology: { sources: [{ registry: {} }, { static: { nodes: ['a@h'] } }] },
      meanwhile: (world) => {
        world.other.say(complete({ node: 'a@h', status: 'up', address: addressAt(9) }))
        return world.clock.advance(12_000)
      },
    },
  }
  for (const [name, { topology, meanwhile }] of Object.entries(situations)) {
    it(`${name}, and says why it waits`, async (t) => {
      const world = openLiveServices(t, { topology })
      const [first, second] = await world.startAll(1, 2)
      const other = await meanwhile?.(world)
      assert.equal(await drainOf(world, first), 18)
      assert.deepEqual([second.removed, other?.removed ?? [1]], [[1], [1]])
      assert.deepEqual(messagesOf(first), ['not every service has confirmed the drain, so it may take 18 s'])
    })
  }

  it('if a successor has taken its name at another address, and a peer is not live', async (t) => {
    const world = openLiveServices(t)
    await world.startAll(1)
    const old = await world.start(2, { name: 'api' })
    await world.start(4, { live: false })
    await world.start(3, { name: 'api' })
    assert.equal(await drainOf(world, old), 18)
  })

  it('while the registry is new, and may not know every service', async (t) => {
    const world = openLiveServices(t)
    assert.equal(await drainOf(world, await world.start(1)), 18)
  })

  for (const [fault, outage] of Object.entries({
    refuses: () => Promise.reject(new TypeError('fetch failed')),
    hangs: () => new Promise(() => {}),
  })) {
    it(`if the function ${fault}, and warns`, async (t) => {
      const world = openLiveServices(t)
      const [first] = await world.startAll(1, 2)
      world.restart()
      world.outage = outage
      assert.equal(await drainOf(world, first), 18)
      assert.ok(messagesOf(first).includes('cannot announce the drain, so peers may still call this service'))
    })
  }
})

describe('a drain', () => {
  it('does not end before a peer with a half-open socket knows, whenever that renews', async (t) => {
    const world = openLiveServices(t)
    // An HTTP connection that the peer keeps is half-open too, and swallows its next request.
    let keepsConnection = false
    world.outage = (url, init) => {
      if (!url.includes('service-1%40') || init.method !== 'PUT') return world.fetch(url, init)
      const isLost = keepsConnection
      keepsConnection = !isLost && init.headers.Connection !== 'close'
      return isLost ? new Promise(() => {}) : world.fetch(url, init)
    }
    const [peer] = await world.startAll(1)
    for (let port = 2; port < 14; port++) {
      const service = await world.start(port)
      // By then, its last socket has carried a renewal.
      await world.clock.advance(12_000 + port * 1_000)
      world.linkOf(1).isHalfOpen = true
      await drainOf(world, service)
      assert.deepEqual(peer.ports(), [])
    }
  })

  it('waits for each worker of a peer', async (t) => {
    const world = openLiveServices(t)
    const [first] = await world.startAll(1, 2)
    await world.client.register({ node: 'api@h', id: 'worker', workerGroup: 'group', address: addressAt(3) })
    assert.equal(await drainOf(world, first), 18)
  })

  it('of a worker is confirmed while another one serves, and not for the last one', async (t) => {
    const { client } = openLiveServices(t)
    const worker = (id) => ({ node: 'api@h', id, workerGroup: 'group', address: addressAt(3) })
    const isDrained = async (id) =>
      (await client.register({ ...worker(id), status: 'leaving', draining: true })).drained
    for (const id of 'ab') await client.register(worker(id))
    assert.deepEqual([await isDrained('a'), await isDrained('b')], [true, false])
  })

  it('keeps the list of the service current, also without live', async (t) => {
    const world = openLiveServices(t)
    const [second] = await world.startAll(2, 3)
    const first = await world.start(1, { live: false })
    await world.start(4, { live: false })
    void first.cluster.drain()
    await world.clock.advance(8_000)
    await second.cluster.leave()
    await world.clock.advance(1_000)
    assert.deepEqual(first.ports(), [3, 4])
  })

  it('goes on for 2 s after the function has learned of it', async (t) => {
    const world = openLiveServices(t)
    const first = await world.start(1, { live: false })
    await world.startAll(2)
    world.outage = () => Promise.reject(new TypeError('fetch failed'))
    void world.clock.sleep(500, t.signal).then(() => (world.outage = undefined))
    assert.equal(await drainOf(world, first), 3)
  })

  it('outlasts the list of a reader, however short the ttl is', async (t) => {
    const world = openLiveServices(t, { topology: { interval: '1s', sources: [{ registry: { ttl: '1s' } }] } })
    await world.start(2, { live: false })
    assert.equal(await drainOf(world, await world.start(1)), 3)
  })

  it('follows the ttl and the interval of the topology', async (t) => {
    const world = openLiveServices(t, { topology: { interval: '1s', sources: [{ registry: { ttl: '10s' } }] } })
    assert.equal(await drainOf(world, await world.start(1)), 6)
  })

  it('ends with a leave, after which no timer runs', async (t) => {
    const world = openLiveServices(t)
    const [first] = await world.startAll(1)
    const { id } = (await world.client.members()).members[0]
    assert.equal(first.cluster.drain(), first.cluster.drain())
    await drainOf(world, first)
    await assert.rejects(world.client.register({ node: first.cluster.self.name, id }), { code: 'left' })
    await world.clock.advance(PUSH_MS)
    assert.equal(world.clock.sleeping(), 0)
  })

  it('ends at once after leave, for a gateway, and without a url', async (t) => {
    const world = openLiveServices(t)
    const [left, interrupted] = [await world.start(1), await world.start(2)]
    await left.cluster.leave()
    void interrupted.cluster.drain()
    void interrupted.cluster.leave()
    const alone = { cluster: await join({ log: createMemoryLog() }) }
    for (const service of [left, interrupted, await world.start(0, { address: null }), alone]) {
      assert.equal(await drainOf(world, service), 0)
    }
    assert.deepEqual(interrupted.log.lines, [])
  })
})
