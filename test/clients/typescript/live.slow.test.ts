import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { buildApp } from '../../../functions/api/app.ts'
import { authFor } from '../../support/serve-process.ts'
import { until } from '../../support/until.ts'
import { openLiveServices, PUSH_MS } from './live-services.ts'
import { openServices } from './services.ts'

const RENEWAL_MS = 12_000
const buildWithoutSockets = (given) => buildApp({ ...given, sockets: undefined })
const messagesOf = ({ log }) => log.lines.map(({ message }) => message)

/** Asserts that these services see a start and a leave within `ms`. */
async function assertSeeChanges(world, services, ms = PUSH_MS) {
  const listsNewcomer = () => services.map((service) => service.ports().includes(99))
  const newcomer = await world.start(99)
  await world.clock.advance(ms)
  assert.deepEqual(listsNewcomer(), Array(services.length).fill(true))
  await newcomer.cluster.leave()
  await world.clock.advance(ms)
  assert.deepEqual(listsNewcomer(), Array(services.length).fill(false))
}

describe('a live service', () => {
  it('sees a start and a leave at once, and sends only its first renewal over HTTP', async (t) => {
    const world = openLiveServices(t)
    const services = await world.startAll(1, 2, 3)
    assert.deepEqual([world.requests, world.links.length], [[1, 2, 3], 3])
    await assertSeeChanges(world, services)
    assert.deepEqual(services.flatMap(messagesOf), [])
  })

  it('removes a crashed peer only after two complete lists, whatever is pushed', async (t) => {
    const world = openLiveServices(t)
    const [first] = await world.startAll(1, 2)
    await world.client.register({ node: 'zombie@h', id: '1', address: { host: '10.0.0.1', port: 9 } })
    while ((await world.client.members()).members.length === 3) await world.clock.advance(1_000)
    for (let count = 0; count < 3; count++) await assertSeeChanges(world, [first])
    assert.deepEqual(first.ports(), [2, 9])
    await world.clock.advance(2 * RENEWAL_MS)
    assert.deepEqual(first.ports(), [2])
  })

  it('keeps the peers that pushes do not mention', async (t) => {
    const world = openLiveServices(t)
    const [first] = await world.startAll(1, 2)
    for (let port = 10; port < 40; port++) {
      await world.client.register({ node: 'busy@h', id: '1', meta: { port: String(port) } })
      await world.clock.advance(1_000)
    }
    assert.deepEqual(first.removed, [])
  })

  it('sees a restart and a leave that share one push, also just after its renewal', async (t) => {
    const world = openLiveServices(t)
    const [first] = await world.startAll(1)
    for (let port = 10; port < 22; port++) {
      const own = { node: `n${port}@h`, address: { host: '10.0.0.1', port } }
      await world.client.register({ ...own, id: 'old' })
      await world.clock.advance(13_000)
      await world.client.register({ ...own, id: 'new' })
      await world.client.leave({ ...own, id: 'new' })
      await world.clock.advance(PUSH_MS)
      assert.deepEqual(first.ports(), [])
    }
  })

  it('keeps its process alive also without a socket, unlike a service that is not live', async (t) => {
    const world = openServices(t)
    const timers = t.mock.method(globalThis, 'setTimeout').mock
    const renewalTimer = () => timers.calls.find(({ arguments: [, ms] }) => ms > 9_000)?.result
    for (const live of [true, false]) {
      timers.resetCalls()
      await world.start(1, { live, clock: undefined })
      await until('the timer of the next renewal', () => renewalTimer() !== undefined)
      assert.equal(renewalTimer().hasRef(), live)
    }
  })

  it('does not let an older response undo a push', async (t) => {
    const world = openLiveServices(t)
    const [first, second] = await world.startAll(1, 2)
    const { far } = world.linkOf(1)
    const { send } = far
    const responses = []
    far.send = (message) => (message.includes('"status":200') ? responses.push(message) : send(message))
    while (responses.length === 0) await world.clock.advance(100)
    await second.cluster.leave()
    await world.clock.advance(PUSH_MS)
    send(responses[0])
    await world.clock.advance(PUSH_MS)
    assert.deepEqual([first.ports(), first.removed], [[], [2]])
  })

  it('gets the changes of a burst in few messages', async (t) => {
    const world = openLiveServices(t)
    const [first] = await world.startAll(1, 2, 3, 4)
    const pushes = t.mock.method(world.linkOf(1).far, 'send').mock
    for (let port = 10; port < 60; port++) {
      await world.client.register({ node: `n${port}@h`, id: '1', address: { host: '10.0.0.1', port } })
      await world.clock.advance(0.1)
    }
    await world.clock.advance(PUSH_MS)
    assert.deepEqual([first.ports().length, pushes.callCount() <= 4], [53, true])
  })

  it('repeats a renewal once over HTTP if its socket does not respond', async (t) => {
    const world = openLiveServices(t)
    await world.startAll(1)
    world.linkOf(1).isHalfOpen = true
    await world.clock.advance(RENEWAL_MS + 2_000)
    assert.deepEqual(world.requests, [1, 1])
  })

  const withoutSocket = {
    'between two attempts to open a socket': { upgrade: 'refused', expected: [false, false, true, false] },
    'to a host without sockets': { build: buildWithoutSockets, expected: [false, true, true, true] },
  }
  for (const [name, { build, upgrade, expected }] of Object.entries(withoutSocket)) {
    it(`keeps its HTTP connection ${name}`, async (t) => {
      const world = Object.assign(openLiveServices(t, { build }), { upgrade })
      const keeps = []
      world.outage = (url, init) => {
        keeps.push(init.headers.Connection !== 'close')
        return world.fetch(url, init)
      }
      await world.start(1)
      while (keeps.length < expected.length) await world.clock.advance(1_000)
      assert.deepEqual(keeps, expected)
    })
  }

  it('ignores rubbish on its socket', async (t) => {
    const world = openLiveServices(t)
    const [first] = await world.startAll(1, 2)
    for (const rubbish of ['', 'null\n', '7\n{}', '{}\n{"members":7}', '{"status":"no"}\n', '{"ticket":7}\n']) {
      world.linkOf(1).far.send(rubbish)
      await world.clock.advance(2 * RENEWAL_MS)
    }
    assert.deepEqual([first.removed, first.cluster.error], [[], undefined])
    await assertSeeChanges(world, [first])
  })

  it('closes its socket and stops every timer when it leaves', async (t) => {
    const world = openLiveServices(t)
    const { cluster } = await world.start(1)
    await cluster.leave()
    await world.clock.advance(PUSH_MS)
    assert.deepEqual([world.openSockets(), world.clock.sleeping()], [0, 0])
  })
})

describe('no running peer is removed, and all become live again,', () => {
  const faults = {
    'after a restart of the function': (world) => world.restart(),
    'after an eviction': (world) => world.evict(),
    'if all sockets are half-open': (world) => world.links.forEach((link) => (link.isHalfOpen = true)),
    'if a proxy closes some sockets': (world) => world.links.slice(2).forEach((link) => link.far.close()),
    async 'after an outage of 20 s'(world) {
      world.restart()
      world.outage = () => Promise.reject(new TypeError('fetch failed'))
      await world.clock.advance(20_000)
      world.outage = undefined
    },
  }
  for (const [name, fault] of Object.entries(faults)) {
    it(name, async (t) => {
      const world = openLiveServices(t)
      const services = await world.startAll(1, 2, 3, 4)
      await fault(world)
      await world.clock.advance(RENEWAL_MS + 2_000)
      assert.equal(world.openSockets(), 4)
      await assertSeeChanges(world, services)
      await world.clock.advance(90_000)
      for (const { removed } of services) assert.deepEqual(removed, [99])
      if (!name.includes('outage')) assert.deepEqual(services.flatMap(messagesOf), [])
    })
  }
})

it('a Durable Object pushes to the sockets that have outlasted its eviction', async (t) => {
  const world = openLiveServices(t)
  const services = await world.startAll(1, 2)
  world.evict()
  await assertSeeChanges(world, services)
  await world.clock.advance(RENEWAL_MS)
  assert.deepEqual(world.requests, [1, 2, 99, 99])
})

it('a revoked token gets no more changes, and its service keeps its peers', async (t) => {
  const world = openLiveServices(t)
  const withTokens = (...tokens) => authFor(...tokens).map((entry) => ({ ...entry, topologies: '*', nodes: '*' }))
  world.auth = withTokens('kept', 'revoked')
  world.restart()
  await world.start(1, { token: 'kept' })
  const revoked = await world.start(2, { token: 'revoked' })
  world.auth = withTokens('kept')
  world.evict()
  await world.clock.advance(RENEWAL_MS)
  await world.start(3, { token: 'kept' })
  assert.deepEqual(
    [revoked.ports(), revoked.cluster.error.code, world.linkOf(2).isOpen],
    [[1], 'unauthenticated', false],
  )
})

describe('a service that cannot be live works with renewals, and says so once,', () => {
  const obstacles = {
    'if a proxy refuses the upgrade': [/passes on the Upgrade header/, { upgrade: 'refused' }],
    'if the upgrade hangs': [/passes on the Upgrade header/, { upgrade: 'hangs' }],
    'if a proxy drops all messages': [/passes on the Upgrade header/, { upgrade: 'mute' }],
    'on a host without sockets': [/offers no WebSocket/, { build: buildWithoutSockets }],
    'on a runtime without WebSocket': [/runtime has no WebSocket/, { lacksWebSocket: true }],
    'with the fetch option': [/bypass the fetch option/, { hasFetch: true }],
  }
  for (const [name, [message, { upgrade, build, lacksWebSocket, hasFetch }]] of Object.entries(obstacles)) {
    it(name, async (t) => {
      const world = openLiveServices(t, { build })
      world.upgrade = upgrade
      if (lacksWebSocket) globalThis.WebSocket = undefined
      await world.start(2, { live: false })
      const service = await world.start(1, hasFetch ? { fetch: world.fetch } : {})
      await world.clock.advance(40 * RENEWAL_MS)
      assert.ok(world.links.length <= 8, `${world.links.length} attempts`)
      await assertSeeChanges(world, [service], RENEWAL_MS)
      assert.deepEqual([service.removed, service.cluster.error, service.log.lines.length], [[99], undefined, 1])
      assert.match(messagesOf(service)[0], message)
    })
  }
})

it('a service becomes live once the obstacle has gone', async (t) => {
  const world = openLiveServices(t)
  world.upgrade = 'refused'
  const services = await world.startAll(1, 2)
  world.upgrade = undefined
  await world.clock.advance(8 * RENEWAL_MS)
  await assertSeeChanges(world, services)
})

for (const upgrade of ['refused', 'hangs', 'mute']) {
  it(`a service whose socket has worked does not blame the proxy for a later upgrade (${upgrade})`, async (t) => {
    const world = openLiveServices(t)
    const [first] = await world.startAll(1, 2)
    world.upgrade = upgrade
    world.restart()
    await world.clock.advance(10 * RENEWAL_MS)
    assert.ok(world.links.filter(({ port }) => port === 1).length > 3)
    assert.deepEqual(messagesOf(first), [])
  })
}

it('a service is live with its first renewal after a partition, however many sockets it had lost', async (t) => {
  const world = openLiveServices(t)
  const [service] = await world.startAll(1, 2)
  for (let lost = 0; lost < 2; lost++) {
    const link = world.linkOf(1)
    link.reset()
    while (world.linkOf(1) === link) await world.clock.advance(100)
  }
  world.cut(1)
  while (service.cluster.error === undefined) await world.clock.advance(100)
  world.cutOff.delete(1)
  while (service.cluster.error !== undefined) await world.clock.advance(100)
  await assertSeeChanges(world, [service])
})
