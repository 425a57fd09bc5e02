import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { complete } from '../../support/scripted.ts'
import { openLiveServices, PUSH_MS } from './live-services.ts'
import { listed, openServices, OUTAGES, seeded, STATIC } from './services.ts'

const GATEWAY = { address: null }
const messagesOf = ({ log }) => log.lines.map(({ message }) => message)
const stateOf = ({ ports, cluster }) => [ports(), cluster.error?.code]

describe('check', () => {
  /** Three live services and a gateway. `checks` has the check of each port, which passes by default. */
  async function openChecked(t) {
    const world = openLiveServices(t)
    const checks = {}
    const services = []
    for (const port of [1, 2, 3]) services.push(await world.start(port, { check: (signal) => checks[port]?.(signal) }))
    const gateway = await world.start(0, GATEWAY)
    await world.clock.advance(40_000)
    return { world, checks, services, gateway }
  }

  const faults = {
    throws: [() => assert.fail('the database is down'), /database is down/],
    'rejects without a reason': [() => Promise.reject(), /undefined/],
    'returns false': [async () => false, /returned false/],
    hangs: [OUTAGES.hangs, /Timed out after 2000 ms waiting for the check/],
  }
  for (const [fault, [check, cause]] of Object.entries(faults)) {
    it(`takes a service out within 6 s if it ${fault}, and brings it back`, async (t) => {
      const { world, checks, services, gateway } = await openChecked(t)
      checks[1] = check
      await world.clock.advance(6_000 + PUSH_MS)
      assert.deepEqual([stateOf(gateway), services[1].ports()], [[[2, 3], undefined], [3]])
      assert.deepEqual(await world.reader().read(), [[2, 3], undefined])
      assert.match(String(services[0].log.lines[0].fields.err), cause)
      await world.clock.advance(120_000)
      assert.deepEqual(
        [gateway.ports(), services[0].ports()],
        [
          [2, 3],
          [2, 3],
        ],
      )
      delete checks[1]
      await world.clock.advance(8_000)
      assert.deepEqual([gateway.ports(), gateway.removed], [[1, 2, 3], [1]])
      assert.match(messagesOf(services[0]).join('\n'), /^the check fails.*\nthe check passes again$/)
    })
  }

  it('aborts the signal of a check that is late', async (t) => {
    const { world, checks } = await openChecked(t)
    const signals = []
    checks[1] = (signal) => new Promise(() => signals.push(signal))
    await world.clock.advance(4_000)
    assert.deepEqual(
      signals.map(({ aborted }) => aborted),
      [true, false],
    )
  })

  for (const [behaviour, results, ports] of [
    ['ignores single failures', [false, true], [1, 2, 3]],
    ['keeps a service out that never passes three times in a row', [false, false, true, true], [2, 3]],
  ]) {
    it(behaviour, async (t) => {
      const { world, checks, gateway } = await openChecked(t)
      let calls = 0
      checks[1] = () => results[calls++ % results.length]
      await world.clock.advance(60_000)
      assert.deepEqual([gateway.ports(), gateway.removed.length], [ports, 3 - ports.length])
    })
  }

  it('never lists a service whose first check fails, and lets it start', async (t) => {
    const { world, gateway } = await openChecked(t)
    const service = await world.start(4, { check: async () => false })
    await world.clock.advance(30_000)
    assert.deepEqual([gateway.ports(), gateway.removed, stateOf(service)], [[1, 2, 3], [], [[1, 2, 3], undefined]])
  })

  it('empties no list if all fail, and prefers the first that passes', async (t) => {
    const { world, checks, services, gateway } = await openChecked(t)
    checks[1] = checks[2] = checks[3] = () => false
    await world.clock.advance(60_000)
    assert.deepEqual(
      [stateOf(gateway), stateOf(services[0])],
      [
        [[1, 2, 3], 'none_up'],
        [[2, 3], 'none_up'],
      ],
    )
    assert.deepEqual(await world.reader().read(), [[1, 2, 3], 'none_up'])
    delete checks[1]
    await world.clock.advance(8_000)
    assert.deepEqual(
      [stateOf(gateway), stateOf(services[0])],
      [
        [[1], undefined],
        [[], undefined],
      ],
    )
  })

  it('removes a failing service that drains, and stops checking it', async (t) => {
    const { world, checks, services, gateway } = await openChecked(t)
    checks[1] = t.mock.fn(() => false)
    checks[2] = checks[3] = () => false
    await world.clock.advance(10_000)
    void services[0].cluster.drain()
    checks[1].mock.resetCalls()
    await world.clock.advance(PUSH_MS)
    assert.deepEqual(gateway.ports(), [2, 3])
    await world.clock.advance(20_000)
    assert.equal(checks[1].mock.callCount(), 0)
  })

  it('treats an unhealthy instance of a source in the same way', async (t) => {
    const world = openServices(t, { topology: { sources: [STATIC] } })
    const unhealthy = (port) => ({ ...listed(port), status: 'leaving', failing: true })
    const reader = world.reader()
    world.other.say(complete(unhealthy(1), listed(2)))
    assert.deepEqual(await reader.read(), [[2], undefined])
    world.other.say(complete(unhealthy(1), unhealthy(2)))
    assert.deepEqual(await reader.follow(7), ['2', '1,2 none_up'])
  })
})

describe('a list without any service', () => {
  async function openFleet(t) {
    const world = openServices(t, { random: seeded() })
    const gateway = await world.start(0, GATEWAY)
    const services = []
    for (let port = 1; port <= 6; port++) {
      services.push(await world.start(port))
      await world.clock.advance(2_000)
    }
    await world.clock.advance(40_000)
    const reader = world.reader()
    await reader.read()
    const cutOff = (isCutOff) => services.forEach((service) => Object.assign(service, { isCutOff }))
    return { world, gateway, reader, cutOff }
  }

  it('removes nobody if the fleet cannot renew, and has an error until it can', async (t) => {
    const { world, gateway, reader, cutOff } = await openFleet(t)
    const all = [1, 2, 3, 4, 5, 6]
    cutOff(true)
    await reader.follow(180)
    assert.deepEqual((await world.client.members()).members, [])
    for (const state of [stateOf(gateway), await reader.read()]) assert.deepEqual(state, [all, 'none_up'])
    assert.match(messagesOf(gateway).join('\n'), /^No service is up.*$/)
    cutOff(false)
    await reader.follow(25)
    for (const state of [stateOf(gateway), await reader.read()]) assert.deepEqual(state, [all, undefined])
  })

  it('keeps a crashed fleet only until a new service is listed', async (t) => {
    const { world, gateway, reader, cutOff } = await openFleet(t)
    cutOff(true)
    await reader.follow(90)
    await world.start(7)
    await reader.follow(30)
    for (const state of [stateOf(gateway), await reader.read()]) assert.deepEqual(state, [[7], undefined])
  })

  it('ends with the push of the first service', async (t) => {
    const world = openLiveServices(t)
    const gateway = await world.start(0, GATEWAY)
    await world.start(1)
    assert.deepEqual(stateOf(gateway), [[1], undefined])
  })

  it('does not keep services that have left', async (t) => {
    const world = openServices(t)
    const gateway = await world.start(0, GATEWAY)
    const services = await world.startAll(1, 2, 3)
    await Promise.all(services.map(({ cluster }) => cluster.leave()))
    await world.clock.advance(12_000)
    assert.deepEqual(stateOf(gateway), [[], undefined])
  })
})

describe('the error of a service', () => {
  it('is no_address if that is why it has no peer', async (t) => {
    const world = openServices(t, { topology: { sources: [{ registry: {} }, STATIC] } })
    world.other.say(complete('shop@10.0.0.9'))
    const gateway = await world.start(0, GATEWAY)
    await world.clock.advance(60_000)
    assert.deepEqual([stateOf(gateway), gateway.log.lines.length], [[[], 'no_address'], 1])
  })

  /** A clock whose timers and time a test can stop and move on their own. */
  function faultyClock({ clock }) {
    const faulty = {
      ...clock,
      offsetMs: 0,
      thawed: undefined,
      now: () => clock.now() + faulty.offsetMs,
      sleep: (ms, signal) => clock.sleep(ms, signal).then(() => faulty.thawed),
    }
    return faulty
  }

  it('is stale while it is frozen, and its first list after that has no stopped service', async (t) => {
    const world = openServices(t)
    const [old] = await world.startAll(1, 2)
    const clock = faultyClock(world)
    const gateway = await world.start(0, { ...GATEWAY, clock })
    const { promise, resolve: thaw } = Promise.withResolvers()
    clock.thawed = promise
    await old.cluster.leave()
    await world.clock.advance(15_001)
    assert.deepEqual(stateOf(gateway), [[1, 2], 'stale'])
    assert.match(gateway.cluster.error.message, /use peers\(\)/)
    await world.clock.advance(120_000)
    thaw()
    await world.clock.advance(1)
    assert.deepEqual(stateOf(gateway), [[2], undefined])
  })

  it('is stale after a response from before it was frozen', async (t) => {
    const world = openServices(t)
    const clock = faultyClock(world)
    const gateway = await world.start(0, { ...GATEWAY, clock })
    world.outage = (url, init) => {
      clock.offsetMs = 60_000
      world.outage = OUTAGES.hangs
      return world.fetch(url, init)
    }
    await world.clock.advance(12_000)
    assert.equal(gateway.cluster.error?.code, 'stale')
  })

  it('keeps no dead peer if the clock is set back after a failed request', async (t) => {
    const world = openServices(t)
    const [killed] = await world.startAll(1, 2)
    const clock = faultyClock(world)
    const gateway = await world.start(0, { ...GATEWAY, clock })
    gateway.isCutOff = true
    await world.clock.advance(12_000)
    gateway.isCutOff = false
    await world.clock.advance(12_000)
    clock.offsetMs = -3_600_000
    killed.isCutOff = true
    await world.clock.advance(60_000)
    assert.deepEqual(stateOf(gateway), [[2], undefined])
  })
})
