import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { buildApp } from '../../../functions/api/app.ts'
import { openMemoryStore } from '../../../functions/stores/memory.ts'
import { createClock, createMemoryLog, topologiesOf } from '../../support/scripted.ts'
import { MEMBERS } from './registry-app.ts'

const [SELF, B, C] = ['a@10.0.0.1', 'b@10.0.0.2', 'c@10.0.0.3']

/** Two instances of a function with one store, and a node that keeps the state of its plans. */
function setUp({ topology = {}, ...options } = {}) {
  const clock = createClock()
  const store = { isReadable: true }
  let opened: ReturnType<typeof openMemoryStore> | undefined
  async function memory(given) {
    opened ??= openMemoryStore(given)
    const opening = await opened
    return {
      ...opening,
      read: (signal) => (store.isReadable ? opening.read(signal) : Promise.reject(new Error('down'))),
    }
  }
  const topologies = topologiesOf({ web: { sources: [{ registry: { store: 'memory' } }], ...topology } })
  const shared = { topologies, auth: 'none', loaders: {}, stores: { memory }, now: clock.now, log: createMemoryLog() }
  let state

  function instance() {
    const app = buildApp({ ...shared, ...options })
    const ask = (connected, headers) =>
      app.request('/v1/topologies/web/plan', {
        method: 'POST',
        headers,
        body: JSON.stringify({ self: SELF, connected, state }),
      })
    return {
      register: (node, id = '1') => app.request(`${MEMBERS}/${node}`, { method: 'PUT', body: JSON.stringify({ id }) }),
      leave: (node, id = '1') => app.request(`${MEMBERS}/${node}?id=${id}`, { method: 'DELETE' }),
      async plan(connected = []) {
        const made = await (await ask(connected)).json()
        state = made.state
        const events = made.events.filter(({ type }) => type.startsWith('member_'))
        return {
          connect: made.connect.map(({ node }) => node),
          events: events.map(({ type, node }) => `${type} ${node}`),
          source: state.topologies.web.sources.registry,
        }
      },
      async recheckMs() {
        const text = await (await ask([B], { accept: 'text/plain' })).text()
        state = JSON.parse(/^state (.*)$/m.exec(text)[1])
        return Number(/^recheck (\d+)$/m.exec(text)[1])
      },
    }
  }

  return { clock, store, one: instance(), other: instance() }
}

describe('a plan between two queries of the registry', () => {
  it('connects each node that has registered since, also within one millisecond', async () => {
    const { one } = setUp()
    assert.deepEqual((await one.plan()).connect, [])
    await one.register(B)
    assert.deepEqual((await one.plan()).connect, [B])
    await one.register(C)
    assert.deepEqual((await one.plan([B])).connect, [C])
  })

  it('knows that a node has left, and connects its next start', async () => {
    const { one } = setUp()
    await one.register(B)
    await one.plan([B])
    await one.leave(B)
    assert.deepEqual((await one.plan([B])).events, [`member_leaving ${B}`])
    assert.deepEqual((await one.plan()).connect, [])
    await one.register(B, '2')
    const { connect, events } = await one.plan()
    assert.deepEqual([connect, events], [[B], [`member_renewed ${B}`]])
  })

  it('counts no further miss for a node that the response does not list, however many others register', async () => {
    const { one, clock } = setUp()
    await one.register(B)
    for (let round = 0; round < 8; round++) {
      await one.register(C)
      await one.plan([B, C])
      clock.pass(5_000)
    }
    const { [B]: before } = (await one.plan([B, C])).source.missing
    assert.ok(before.misses > 0)
    for (let count = 0; count < 4; count++) {
      clock.pass(1_000)
      await one.register(`new${count}@10.0.0.9`)
      const { connect, source } = await one.plan([B, C])
      assert.deepEqual([connect.at(-1), source.missing[B]], [`new${count}@10.0.0.9`, before])
    }
  })

  it('has the registrations of its instance, also if the caller has a newer response of another one', async () => {
    const { one, other, clock } = setUp()
    await one.register(SELF)
    clock.pass(1_000)
    await other.register(C)
    await other.plan([C])
    clock.pass(1_000)
    await one.register(B)
    const { connect, source } = await one.plan([C])
    assert.deepEqual([connect, source.listed], [[B], [SELF, B, C]])
  })

  it('does not bring back what a newer response of another instance has replaced', async () => {
    const { one, other, clock } = setUp()
    await one.plan()
    await one.register(B)
    clock.pass(1_000)
    await other.leave(B)
    await other.plan([B])
    const { events, source } = await one.plan([B])
    assert.deepEqual([events, Object.keys(source.leavingClocks)], [[], [B]])
  })

  it('has a deregistration although the next query failed', async () => {
    const { one, store, clock } = setUp()
    await one.register(B)
    await one.plan([B])
    await one.leave(B)
    store.isReadable = false
    clock.pass(5_000)
    const { events, source } = await one.plan([B])
    assert.deepEqual([events, source.outcome], [[`member_leaving ${B}`], 'failed'])
  })

  it('connects no registered node outside hosts', async () => {
    const { one } = setUp({ topology: { hosts: ['10.0.0.2'] } })
    await one.plan()
    await one.register(B)
    await one.register(C)
    const { connect, events } = await one.plan()
    assert.deepEqual([connect, events], [[B], [`member_listed ${B}`]])
  })

  it('lists no more than maxMembers, although two instances have each accepted a node', async () => {
    const { one, other } = setUp({ topology: { policy: { maxMembers: 2 } } })
    await one.register(SELF)
    await other.plan()
    await one.register(B)
    await other.register(C)
    await one.plan()
    assert.deepEqual((await other.plan()).source.listed, [SELF, B])
  })
})

describe('a node that has just started', () => {
  async function rechecksOf({ one, clock }) {
    // A new registry is partial for its first ttl, and a list without a peer is suspect. Both shorten the wait too.
    for (let renewal = 0; renewal < 4; renewal++) {
      clock.pass(11_000)
      await one.register(SELF)
      await one.register(B)
    }
    const rechecks = []
    for (let round = 0; round < 3; round++, clock.pass(5_000)) rechecks.push(await one.recheckMs())
    return rechecks
  }

  it('plans again at the next two intervals if the host cannot tell it of other registrations', async () => {
    assert.deepEqual(await rechecksOf(setUp()), [5_000, 5_000, 60_000])
  })

  it('does not if it can wait for them', async () => {
    assert.deepEqual(await rechecksOf(setUp({ longPoll: new AbortController().signal })), [60_000, 60_000, 60_000])
  })
})
