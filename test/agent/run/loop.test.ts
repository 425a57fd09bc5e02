// The loop while calls fail or it is paused: it must rest while it has nothing that it may do, and catch up afterwards.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createAgent } from '../../../agent/agent.ts'
import { RollcallError } from '../../../core/common/error.ts'
import { up } from '../../../core/model/member.ts'
import { plan } from '../../../core/plan/plan.ts'
import { configOf, createFakeLog, createFakeMesh, looking } from '../../support/fakes.ts'
import { createManualClock } from '../../support/manual-clock.ts'

const [SELF, PEER] = ['a@10.0.0.1', 'b@10.0.0.2']
const MINUTE = 60_000
// A failed call is repeated after 2.5 to 5 s. A busy loop makes 3,000 calls a minute.
const MOST_CALLS = 60

/** An agent that is connected to its peer. Each call that is named in `failing` fails. */
async function setUp(t: TestContext, { intervalMs = 10_000, retryAfterMs, decide = plan } = {}) {
  const failing = new Set()
  const failIf = (call) => {
    if (failing.has(call)) throw new RollcallError('connection_lost', `${call} failed.`, { retryAfterMs })
  }
  const mesh = createFakeMesh(SELF, {
    list: async () => failIf('list') ?? [...mesh.links],
    leave: async () => failIf('leave'),
    disconnect: async () => failIf('disconnect'),
  })
  const peer = up(PEER)
  const source = looking(async (_options, { source, now }) => {
    return { source, at: now(), outcome: 'complete', members: [up(SELF), { ...peer }] }
  })
  const { config, loadSource } = configOf({ source }, { intervalMs, policy: { drain: 0 } })
  const [clock, log] = [createManualClock(), createFakeLog()]
  const failingPlan = (state, input) => failIf('plan') ?? decide(state, input)
  const agent = createAgent(config, { clock, log, loadSource, distribution: mesh, plan: failingPlan })
  t.after(() => agent.stop())
  await agent.start()
  await clock.advance(1_000)

  async function callsInAMinute(): Promise<number> {
    const before = mesh.calls.length
    await clock.advance(MINUTE)
    return mesh.calls.length - before
  }
  return { agent, clock, log, mesh, peer, failing, callsInAMinute }
}

for (const [situation, begin] of Object.entries({
  'the node is down': ({ failing }) => failing.add('list'),
  'planning fails': ({ failing }) => failing.add('plan'),
  'the agent is paused': ({ agent }) => agent.pause(),
  'it keeps failing': () => {},
  'it keeps failing without a connection': ({ mesh }) => mesh.links.clear(),
})) {
  test(`after a failed leave the agent rests while ${situation}, and leaves when it can`, async (t) => {
    const running = await setUp(t)
    const { agent, clock, log, mesh, failing, callsInAMinute } = running
    failing.add('leave')
    await assert.rejects(agent.leave())
    begin(running)
    const calls = await callsInAMinute()
    assert.ok(calls <= MOST_CALLS, `${calls} calls`)
    failing.clear()
    agent.resume()
    await clock.advance(15_000)
    assert.deepEqual([...mesh.links], [])
    assert.doesNotMatch(log.lines.join('\n'), /due in the past/)
  })
}

test('a failed leave is repeated after 5 s, also if the sources are queried every hour', async (t) => {
  const { agent, clock, mesh, failing } = await setUp(t, { intervalMs: 60 * MINUTE })
  failing.add('leave')
  await assert.rejects(agent.leave())
  await clock.advance(6_000)
  failing.clear()
  await clock.advance(6_000)
  assert.deepEqual([...mesh.links], [])
})

test('a paused agent rests although a failed disconnect is due, and repeats it after resume', async (t) => {
  const { agent, clock, log, mesh, peer, failing, callsInAMinute } = await setUp(t)
  failing.add('disconnect')
  peer.status = 'leaving'
  await clock.advance(12_000)
  assert.ok(mesh.calls.includes(`disconnect ${PEER} leaving`))
  agent.pause()
  const calls = await callsInAMinute()
  assert.ok(calls <= MOST_CALLS, `${calls} calls`)
  assert.doesNotMatch(log.lines.join('\n'), /due in the past/)
  failing.clear()
  agent.resume()
  await clock.advance(100)
  assert.deepEqual([...mesh.links], [])
})

for (const [status, links] of Object.entries({
  up: [PEER],
  leaving: [],
})) {
  test(`after an outage of the node, a removal waits for a new response, in which the peer is ${status}`, async (t) => {
    const { clock, mesh, peer, failing } = await setUp(t)
    failing.add('disconnect')
    peer.status = 'leaving'
    await clock.advance(12_000)
    failing.add('list')
    await clock.advance(MINUTE)
    peer.status = status
    await clock.advance(MINUTE)
    failing.clear()
    mesh.calls.length = 0
    await clock.advance(20_000)
    assert.deepEqual([...mesh.links], links)
    assert.equal(mesh.calls.includes(`disconnect ${PEER} leaving`), status === 'leaving')
  })
}

test('a disconnect whose error asks for no wait is repeated once a second', async (t) => {
  const { mesh, peer, failing, callsInAMinute } = await setUp(t, { retryAfterMs: 0 })
  failing.add('disconnect')
  peer.status = 'leaving'
  await callsInAMinute()
  const { length } = mesh.calls.filter((call) => call.startsWith('disconnect'))
  assert.ok(length > 30 && length <= 60, `${length} disconnects`)
})

for (const recheckAt of [0, Number.NaN]) {
  test(`a round that is due at ${recheckAt} is logged once, and waits for a second`, async (t) => {
    const { log, callsInAMinute } = await setUp(t, { decide: (...given) => ({ ...plan(...given), recheckAt }) })
    const calls = await callsInAMinute()
    assert.ok(calls >= 50 && calls <= 70, `${calls} calls`)
    assert.equal(log.lines.filter((line) => /^warn .*due in the past/.test(line)).length, 1)
  })
}
