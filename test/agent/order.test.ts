// What must happen in which order between the loop and the world. A sequence of `await`s gives these for free, and a state machine does not.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createAgent } from '../../agent/agent.ts'
import { configOf, createFakeLog, createFakeMesh, listing } from '../support/fakes.ts'
import { createManualClock } from '../support/manual-clock.ts'

const [SELF, B, C, D] = ['a@10.0.0.1', 'b@10.0.0.2', 'c@10.0.0.3', 'd@10.0.0.4']
const HOUR = 3_600_000

/** An agent after its first 100 ms. `wall.offsetMs` moves its wall clock, but not its timers. */
async function start(t, source, { mesh: behaviour = {}, ...topology } = {}) {
  const [clock, mesh, wall] = [createManualClock(), createFakeMesh(SELF, behaviour), { offsetMs: 0 }]
  const { config, loadSource } = configOf({ source }, topology)
  const now = () => clock.now() + wall.offsetMs
  const agent = createAgent(config, { log: createFakeLog(), clock: { ...clock, now }, distribution: mesh, loadSource })
  const seen = []
  agent.on('*', ({ type }) => void seen.push(type))
  t.after(() => agent.stop())
  await agent.start()
  await clock.advance(100)
  return { agent, clock, mesh, wall, seen }
}

test('a dial that ends while the connections are being listed is judged by the next list', async (t) => {
  const [dial, list] = [Promise.withResolvers(), Promise.withResolvers()]
  const source = listing(() => [SELF, B])
  const { agent, clock, mesh } = await start(t, source, { mesh: { connect: () => dial.promise } })
  mesh.list = () => list.promise
  agent.resume()
  await clock.advance(1)
  dial.resolve()
  await clock.advance(1)
  mesh.list = async () => [...mesh.links]
  list.resolve([])
  await clock.advance(1)
  const holds = agent.plan().hold.map(({ reason, lastError }) => [reason, lastError])
  assert.deepEqual(holds, [['dialling', undefined]])
})

test('no round disconnects a node whose leave is still being announced', async (t) => {
  const announced = Promise.withResolvers()
  const { agent, clock, mesh } = await start(t, { ...listing(() => [SELF, B]), leave: () => announced.promise })
  const left = agent.leave()
  await clock.advance(100)
  agent.resume()
  await clock.advance(100)
  assert.deepEqual([agent.plan().leave, [...mesh.links]], [true, [B]])
  announced.resolve()
  await left
  assert.deepEqual([...mesh.links], [])
})

test('a listener that pauses the agent on an event of a plan stops the disconnects of that plan', async (t) => {
  let nodes = [SELF, B, C, D]
  const source = listing(() => nodes)
  const { agent, clock, mesh, seen } = await start(t, source)
  agent.on('member_absent', () => agent.pause())
  nodes = [SELF, C, D]
  await clock.advance(3 * 60_000)
  assert.deepEqual([seen.includes('paused'), mesh.links.has(B)], [true, true])
})

test('a clock that is set back delays neither a requested round nor the next list', async (t) => {
  const { agent, clock, mesh, wall } = await start(
    t,
    listing(() => [SELF]),
    { intervalMs: 0 },
  )
  const listsIn = async (ms) => {
    mesh.calls.length = 0
    await clock.advance(ms)
    return mesh.calls.length
  }
  wall.offsetMs -= HOUR
  agent.resume()
  assert.equal(await listsIn(1), 1)
  await clock.advance(1_000)
  wall.offsetMs -= HOUR
  assert.equal(await listsIn(60_000), 1)
  // Here the clock stays ahead of the last round.
  wall.offsetMs -= 30_000
  assert.equal(await listsIn(60_000), 1)
})

test('a clock that is set back does not put off the retry of a failed disconnect', async (t) => {
  let nodes = [SELF, B, C, D]
  const source = listing(() => nodes)
  const disconnect = t.mock.fn(() => Promise.reject(new Error('No reply.')))
  const { clock, mesh, wall } = await start(t, source, { mesh: { disconnect } })
  nodes = [SELF, C, D]
  await clock.advance(3 * 60_000)
  assert.deepEqual([disconnect.mock.callCount() > 0, mesh.links.has(B)], [true, true])
  wall.offsetMs -= HOUR
  disconnect.mock.mockImplementation(async () => {})
  await clock.advance(2 * 60_000)
  assert.equal(mesh.links.has(B), false)
})

test('a clock that is set back does not put off the retry of a failed leave', async (t) => {
  const source = listing(() => [SELF, B])
  const leave = t.mock.fn(() => Promise.reject(new Error('No reply.')))
  const { agent, clock, mesh, wall } = await start(t, source, { mesh: { leave } })
  await Promise.all([assert.rejects(agent.leave()), clock.advance(100)])
  wall.offsetMs -= HOUR
  leave.mock.mockImplementation(async () => {})
  await clock.advance(60_000)
  assert.deepEqual([...mesh.links], [])
})

test('a leave that is waiting for its next check ends when the agent stops', async (t) => {
  const source = listing(() => [SELF, B])
  const { agent, clock } = await start(t, source, { mesh: { list: async () => [B] } })
  const left = assert.rejects(agent.leave(), { code: 'aborted' })
  await clock.advance(100)
  await agent.stop()
  await left
  assert.equal(clock.sleeping(), 0)
})

test('a listener that pauses the agent on a nodeup does so before the plan, which then begins no dial', async (t) => {
  const dial = Promise.withResolvers()
  let nodes = [SELF, B]
  const source = listing(() => nodes)
  const { agent, clock, mesh } = await start(t, source, { mesh: { connect: () => dial.promise }, intervalMs: 1_000 })
  const unsubscribe = agent.on('nodeup', () => agent.pause())
  // One round sees both the connection and the new member.
  nodes = [SELF, B, C]
  mesh.links.add(B)
  await clock.advance(1_500)
  unsubscribe()
  assert.equal(mesh.calls.includes(`connect ${C}`), false)
  agent.resume()
  await clock.advance(100)
  assert.equal(mesh.calls.includes(`connect ${C}`), true)
})

test("a round that could not list the connections is repeated, also if a leave's list succeeds first", async (t) => {
  const disconnected = Promise.withResolvers()
  const source = listing(() => [SELF, B])
  const { agent, clock, mesh } = await start(t, source, {
    mesh: { leave: () => disconnected.promise },
    intervalMs: HOUR,
  })
  mesh.list = () => Promise.reject(new Error('The node is busy.'))
  const left = agent.leave()
  await clock.advance(25)
  mesh.list = async () => [...mesh.links]
  disconnected.resolve()
  await left
  await clock.advance(1_000)
  assert.match(agent.missing().join(), /has left its cluster/)
})

test('a leave rejects with its own failure while a second one is being announced', async (t) => {
  const [disconnected, announced] = [Promise.withResolvers(), Promise.withResolvers()]
  const announcements = [Promise.resolve(), announced.promise]
  const attempts = [disconnected.promise]
  const source = { ...listing(() => [SELF, B]), leave: () => announcements.shift() }
  const { agent, clock } = await start(t, source, { mesh: { leave: () => attempts.shift() } })
  const first = assert.rejects(agent.leave(), /The node is busy/)
  await clock.advance(100)
  const second = agent.leave()
  await clock.advance(100)
  disconnected.reject(new Error('The node is busy.'))
  await clock.advance(100)
  announced.resolve()
  await Promise.all([first, second])
})

test('a second leave waits for its own announcement', async (t) => {
  const [first, second] = [Promise.withResolvers(), Promise.withResolvers()]
  const announcements = [first.promise, second.promise]
  const { agent, clock } = await start(t, { ...listing(() => [SELF, B]), leave: () => announcements.shift() })
  const ended = []
  const both = Promise.all(['first', 'second'].map((call) => agent.leave().then(() => ended.push(call))))
  await clock.advance(100)
  first.resolve()
  await clock.advance(100)
  assert.deepEqual(ended, ['first'])
  second.resolve()
  await both
})

test('a leave disconnects a node whose plan has decided to stay during an earlier leave', async (t) => {
  const disconnected = Promise.withResolvers()
  let nodes = [SELF, B]
  const source = listing(() => nodes)
  const { agent, clock, mesh } = await start(t, source, { mesh: { leave: () => disconnected.promise } })
  nodes = [B]
  while (!mesh.calls.includes('leave')) await clock.advance(1_000)
  nodes = [SELF, B]
  await clock.advance(6_000)
  assert.equal(agent.plan().leave, false)
  disconnected.resolve()
  await clock.advance(1)
  mesh.links.add(B)
  await agent.leave()
  assert.deepEqual([...mesh.links], [])
})
