// The rules of a crash, on a clock that the test moves. test/lab/crashes/ has the faults of real processes.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { buildApp } from '../../../functions/api/app.ts'
import { statusPage } from '../../../functions/page/status-page.ts'
import { createMemoryLog } from '../../support/scripted.ts'
import { openLiveServices, PUSH_MS } from './live-services.ts'
import { openServices } from './services.ts'

const RENEWAL_MS = 12_000
const RECHECK_MS = 500 + PUSH_MS
const nameOf = (port) => `service-${port}@10.0.0.1`
const portsOf = (services) => services.map((service) => service.ports().join())
const removedBy = (services) => services.flatMap(({ removed }) => removed)

/** Four services, of which the last is the one to fail. `world.log` is the function's. */
async function openFleet(t, { victim: given, ...options } = {}) {
  const log = createMemoryLog()
  const world = openLiveServices(t, { build: (parts) => buildApp({ ...parts, log }), ...options })
  const victim = await world.start(4, given)
  const others = await world.startAll(1, 2, 3)
  const events = () => log.lines.flatMap(({ fields: { node, type } }) => (node === nameOf(4) && type) || [])
  const entry = async (port = 4) => (await world.client.members()).members.find(({ node }) => node === nameOf(port))
  return Object.assign(world, { victim, others, log, events, entry })
}

/** Builds an app whose store awaits `before` ahead of each change. */
function withSlowStore(before) {
  async function open(openStore, options) {
    const store = await openStore(options)
    async function change(node, decide) {
      await before(node)
      return await store.change(node, decide)
    }
    return { ...store, change }
  }
  return (parts) => buildApp({ ...parts, stores: { memory: (options) => open(parts.stores.memory, options) } })
}

async function crash(world, port = 4) {
  world.kill(port)
  await world.clock.advance(PUSH_MS)
}

async function verdictOf({ client }) {
  const { status, reasons } = await client.health()
  return [status, ...reasons.map(({ code }) => code)].join(' ')
}

describe('a live service that crashes', () => {
  it('leaves the lists at once, and the list and the log call it a crash', async (t) => {
    const world = await openFleet(t)
    const reader = world.reader()
    await reader.read()
    await crash(world)
    assert.deepEqual(portsOf(world.others), ['2,3', '1,3', '1,2'])
    const { status, crashed } = await world.entry()
    assert.deepEqual([status, crashed], ['leaving', true])
    assert.deepEqual(world.events(), ['node_registered', 'node_crashed'])
    await world.clock.advance(1_500)
    assert.deepEqual(await reader.read(), [[1, 2, 3], undefined])
  })

  for (const state of ['silent', 'EHOSTUNREACH']) {
    it(`leaves them within half a second if its host is gone too (${state})`, async (t) => {
      const world = await openFleet(t)
      world.kill(4, state)
      await world.clock.advance(500 + PUSH_MS)
      assert.deepEqual(removedBy(world.others), [4, 4, 4])
    })
  }

  it('leaves them although its port was open for a moment longer', async (t) => {
    const world = await openFleet(t)
    world.cut(4)
    await world.clock.advance(200)
    world.closed.set(4, 'ECONNREFUSED')
    await world.clock.advance(50 + PUSH_MS)
    assert.deepEqual(removedBy(world.others), [4, 4, 4])
  })

  it('leaves them although two of its witnesses do not answer', async (t) => {
    const world = await openFleet(t)
    for (const port of [1, 2]) world.linkOf(port).isHalfOpen = true
    world.kill(4)
    await world.clock.advance(250 + PUSH_MS)
    assert.deepEqual(world.others[2].removed, [4])
  })

  it('leaves them after its witnesses were replaced', async (t) => {
    const world = await openFleet(t)
    const successors = await world.startAll(5, 6)
    for (const { cluster } of world.others) await cluster.leave()
    await world.clock.advance(PUSH_MS)
    await crash(world)
    assert.deepEqual(portsOf(successors), ['6', '5'])
  })

  it('leaves them if the function has hibernated', async (t) => {
    const world = await openFleet(t)
    world.linkOf(4).isOpen = false
    world.evict()
    world.linkOf(4).isOpen = true
    await crash(world)
    assert.deepEqual(removedBy(world.others), [4, 4, 4])
  })

  it('leaves them once a failing store takes the write', async (t) => {
    let isDown = false
    const world = await openFleet(t, { build: withSlowStore(() => isDown && Promise.reject(new Error('full'))) })
    isDown = true
    await crash(world)
    assert.deepEqual(removedBy(world.others), [])
    isDown = false
    await world.clock.advance(RECHECK_MS)
    assert.deepEqual(removedBy(world.others), [4, 4, 4])
  })

  it('leaves them although its last renewal is stored only after its socket was lost', async (t) => {
    let isDue = false
    async function killDuringWrite(node) {
      if (!isDue || node !== nameOf(4)) return
      isDue = false
      world.kill(4)
      await world.clock.sleep(50, t.signal)
    }
    const world = await openFleet(t, { build: withSlowStore(killDuringWrite) })
    isDue = true
    await world.clock.advance(RENEWAL_MS + 100)
    assert.deepEqual(portsOf(world.others), ['2,3', '1,3', '1,2'])
  })

  it('leaves them after the only member that could reach it was replaced', async (t) => {
    const world = await openFleet(t)
    world.ports.probed.length = 0
    world.ports.stateOf = (port) => (port !== 5 || world.ports.probed.length === 1 ? 'open' : 'ECONNREFUSED')
    await world.startAll(5, 6)
    world.ports.stateOf = () => 'open'
    await world.startAll(7)
    const [witness, ...more] = world.linkOf(5).attachment.witnesses
    assert.deepEqual(more, [])
    world.links.find(({ attachment }) => attachment.serial === witness).close()
    await world.clock.advance(PUSH_MS)
    world.ports.stateOf = (port) => (port === 5 ? 'ECONNREFUSED' : 'open')
    await crash(world, 5)
    assert.equal((await world.entry(5)).crashed, true)
  })

  it('does not make a drain long, and neither does its restart', async (t) => {
    const world = await openFleet(t)
    const drained = []
    await crash(world)
    void world.others[0].cluster.drain().then(() => drained.push(1))
    await world.clock.advance(2_100)
    assert.deepEqual(drained, [1])
    // Only the first renewal of the successor goes over HTTP.
    world.cutOff.delete(4)
    await world.start(5, { name: nameOf(4) })
    world.cutOff.add(4)
    void world.others[1].cluster.drain().then(() => drained.push(2))
    await world.clock.advance(2_100)
    assert.deepEqual([drained, world.others[2].ports()], [[1, 2], [5]])
  })

  it('is probed no longer once its lease has expired', async (t) => {
    const world = await openFleet(t)
    await crash(world)
    await world.clock.advance(31_000)
    world.ports.probed.length = 0
    await world.clock.advance(60_000)
    assert.deepEqual([world.ports.probed, await world.entry()], [[], undefined])
  })
})

describe('the health after a crash', () => {
  it('is degraded at once, and still calls it a crash after the lease has expired and a restart', async (t) => {
    const world = await openFleet(t)
    await crash(world)
    const { lost, expired, members } = await world.client.health()
    assert.deepEqual([lost[0].crashed, expired, members.length], [true, [nameOf(4)], 3])
    assert.equal(await verdictOf(world), 'degraded service_crashed')
    await world.clock.advance(120_000)
    world.restart()
    await world.clock.advance(RENEWAL_MS)
    assert.equal(await verdictOf(world), 'degraded service_crashed')
  })

  it('is connected once a new service has replaced it, but not for one that has started before', async (t) => {
    const world = openLiveServices(t)
    await world.startAll(1, 2)
    await world.start(4)
    await world.start(5)
    await world.clock.advance(1_000)
    await crash(world)
    assert.equal(await verdictOf(world), 'degraded service_crashed')
    await world.start(6)
    assert.equal(await verdictOf(world), 'connected')
  })

  it('names both of two services that crash together, although one is much younger', async (t) => {
    const world = await openFleet(t)
    await world.start(5)
    await world.clock.advance(1_000)
    world.kill(5)
    await crash(world)
    assert.deepEqual((await world.client.health()).expired, [nameOf(4), nameOf(5)])
  })

  it('is connected once it is acknowledged, and a service that still runs can return', async (t) => {
    const world = await openFleet(t)
    await crash(world)
    const response = await world.fetch('http://function.test/v1/topologies/web/lost', { method: 'DELETE' })
    assert.deepEqual(await response.json(), { acknowledged: [nameOf(4)] })
    assert.equal(await verdictOf(world), 'connected')
    world.cutOff.clear()
    await world.clock.advance(RENEWAL_MS)
    assert.deepEqual(portsOf(world.others), ['2,3,4', '1,3,4', '1,2,4'])
  })

  it('is on the status page, which does not list the service as a member', async (t) => {
    const world = await openFleet(t, { build: (parts) => buildApp({ ...parts, routes: { '/': statusPage } }) })
    await crash(world)
    const page = await (await world.fetch('http://function.test/', { headers: { accept: 'text/html' } })).text()
    assert.match(page, /Crashed <span class="count">1<[^]*Members <span class="count">3</)
  })
})

describe('a running service', () => {
  it('is probed three times at its start, and never at rest', async (t) => {
    const world = await openFleet(t)
    await world.startAll(5, 6, 7)
    assert.deepEqual(
      world.ports.probed.toSorted((a, b) => a - b),
      [1, 2, 3, 4, 5, 6, 7].flatMap((port) => [port, port, port]),
    )
  })

  it('is not probed if it is a gateway', async (t) => {
    const world = await openFleet(t)
    const sent = t.mock.method(world.linkOf(1).far, 'send').mock
    await world.start(0, { address: null })
    await world.clock.advance(10_000)
    assert.doesNotMatch(sent.calls.map((call) => call.arguments).join(), /"probe"/)
  })

  it('stays if it loses its socket, which costs two probes of each witness', async (t) => {
    const world = await openFleet(t)
    world.ports.probed.length = 0
    world.cut(4)
    await world.clock.advance(10_000)
    assert.deepEqual([removedBy(world.others), world.ports.probed], [[], [4, 4, 4, 4, 4, 4]])
  })

  it('stays if nobody has ever connected to it, and is soon probed no more', async (t) => {
    const world = await openFleet(t)
    world.closed.set(5, 'ECONNREFUSED')
    await world.startAll(5, 6)
    await crash(world, 5)
    await world.clock.advance(10_000)
    assert.deepEqual([removedBy(world.others), world.ports.probed.filter((port) => port === 5).length], [[], 12])
  })

  it('stays if its witnesses cannot tell', async (t) => {
    const world = await openFleet(t)
    world.kill(4, 'EMFILE')
    await world.clock.advance(10_000)
    assert.deepEqual(removedBy(world.others), [])
  })

  it('stays if one witness connects', async (t) => {
    const world = await openFleet(t)
    world.ports.stateOf = () => (world.ports.probed.length % 3 === 2 ? 'open' : 'ECONNREFUSED')
    world.cut(4)
    await world.clock.advance(10_000)
    assert.deepEqual(removedBy(world.others), [])
  })

  it('stays if it has closed its socket on purpose', async (t) => {
    const world = await openFleet(t)
    world.closed.set(4, 'ECONNREFUSED')
    world.linkOf(4).close()
    await world.clock.advance(1_000)
    assert.deepEqual(removedBy(world.others), [])
  })

  it('that counts as crashed returns as soon as a witness connects', async (t) => {
    const world = await openFleet(t, { victim: { meta: { zone: 'a' } } })
    await crash(world)
    await world.clock.advance(6_000)
    world.closed.clear()
    await world.clock.advance(RECHECK_MS)
    assert.deepEqual(world.others[0].cluster.peers.at(-1).meta, { zone: 'a' })
    assert.deepEqual(world.events(), ['node_registered', 'node_crashed', 'node_registered'])
    assert.equal(await verdictOf(world), 'connected')
  })

  it('that counts as crashed returns also if its witnesses know it only from a push', async (t) => {
    const world = await openFleet(t)
    await world.start(5)
    await crash(world, 5)
    await world.start(6)
    world.linkOf(6).isHalfOpen = true
    await world.clock.advance(RECHECK_MS)
    world.closed.clear()
    await world.clock.advance(RECHECK_MS)
    assert.deepEqual(world.others[0].ports(), [2, 3, 4, 5, 6])
  })

  it('that counts as crashed returns with its next renewal, and stays', async (t) => {
    const world = await openFleet(t)
    await crash(world)
    world.cutOff.clear()
    await world.clock.advance(RENEWAL_MS)
    assert.deepEqual(portsOf(world.others), ['2,3,4', '1,3,4', '1,2,4'])
    await world.clock.advance(60_000)
    assert.deepEqual(removedBy(world.others), [4, 4, 4])
  })

  it('that counts as crashed can still leave, and is then not lost', async (t) => {
    const world = await openFleet(t)
    await crash(world)
    world.cutOff.clear()
    await world.victim.cluster.leave()
    assert.deepEqual([(await world.entry()).crashed, await verdictOf(world)], [undefined, 'connected'])
  })

  it('is not probed on behalf of a name that the prober does not list', async (t) => {
    const world = await openFleet(t)
    world.ports.probed.length = 0
    world.linkOf(1).far.send('{"probe":"service-9@10.0.0.1","address":{"host":"10.0.0.1","port":9}}\n')
    await world.clock.advance(PUSH_MS)
    assert.deepEqual(world.ports.probed, [])
  })
})

it('a service whose check fails can crash too, and is failing again if that is taken back', async (t) => {
  const world = await openFleet(t, { victim: { check: () => false } })
  const marks = async () => world.entry().then(({ failing, crashed }) => ({ failing, crashed }))
  await crash(world)
  assert.deepEqual(await marks(), { failing: undefined, crashed: true })
  assert.equal(await verdictOf(world), 'degraded service_crashed')
  world.closed.clear()
  await world.clock.advance(RECHECK_MS)
  assert.deepEqual(await marks(), { failing: true, crashed: undefined })
})

it('the attachment of a socket fits into 2,048 bytes with the longest names', async (t) => {
  const world = openLiveServices(t)
  for (const port of [1, 2, 3, 4]) await world.start(port, { name: `${port}${'"'.repeat(245)}@10.0.0.1` })
  await world.clock.advance(1_000)
  for (const { attachment } of world.links) {
    const json = JSON.stringify({ ...attachment, id: 'i'.repeat(255) })
    assert.deepEqual([attachment.witnesses.length, json.length < 2_048 - 512], [3, true])
  }
})

describe('suspect', () => {
  /** A caller that is not live, and its peer 1. */
  async function openCaller(t) {
    const world = openLiveServices(t)
    const [caller, other] = [await world.start(8, { live: false }), await world.start(9, { live: false })]
    const peer = await world.start(1, { live: false })
    await world.clock.advance(40_000)

    async function suspect(ms = PUSH_MS) {
      caller.cluster.suspect({ name: nameOf(1) })
      await world.clock.advance(ms)
    }

    return Object.assign(world, { caller, other, peer, suspect })
  }

  it('hides a peer from this caller alone while its port is closed, also without the function', async (t) => {
    const world = await openCaller(t)
    const { caller, other } = world
    world.closed.set(1, 'silent')
    await world.suspect(500 + PUSH_MS)
    assert.deepEqual([portsOf([caller, other]), caller.removed], [['9', '1,8'], [1]])
    await world.clock.advance(3 * RENEWAL_MS)
    assert.deepEqual(caller.removed, [1])
    world.outage = () => Promise.reject(new TypeError('fetch failed'))
    world.closed.clear()
    await world.clock.advance(1_600)
    assert.deepEqual(caller.ports(), [1, 9])
  })

  for (const state of ['open', 'EMFILE']) {
    it(`keeps a peer whose port is not known to be closed (${state}), and probes once for many calls`, async (t) => {
      const world = await openCaller(t)
      world.closed.set(1, state)
      await Promise.all([world.suspect(), world.suspect(0)])
      await world.clock.advance(5_000)
      assert.deepEqual([world.caller.removed, world.ports.probed], [[], [1]])
    })
  }

  const ends = {
    'the peer has left': ({ peer }) => peer.cluster.leave(),
    'the caller has left': ({ caller }) => caller.cluster.leave(),
  }
  for (const [name, end] of Object.entries(ends)) {
    it(`stops probing once ${name}`, async (t) => {
      const world = await openCaller(t)
      world.closed.set(1, 'ECONNREFUSED')
      await world.suspect()
      await end(world)
      await world.clock.advance(RENEWAL_MS + 2_000)
      world.ports.probed.length = 0
      await world.suspect(10_000)
      assert.deepEqual([world.ports.probed, world.caller.ports()], [[], [9]])
    })
  }

  it('does not hide a successor with the same name and another address', async (t) => {
    const world = await openCaller(t)
    world.closed.set(1, 'ECONNREFUSED')
    world.cutOff.add(1)
    await world.suspect()
    await world.client.register({ node: nameOf(1), id: 'next', address: { host: '10.0.0.1', port: 2 } })
    await world.clock.advance(RENEWAL_MS)
    assert.deepEqual(world.caller.ports(), [2, 9])
  })

  it('refuses anything but a peer, and does nothing in a service that runs alone', async (t) => {
    const world = openServices(t)
    const { cluster } = await world.start(1)
    for (const given of [undefined, nameOf(2)]) assert.throws(() => cluster.suspect(given), { code: 'config' })
    const alone = await world.start(2, { url: '' })
    assert.equal(alone.cluster.suspect({ name: nameOf(1) }), undefined)
  })
})
