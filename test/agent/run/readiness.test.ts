import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createAgent } from '../../../agent/agent.ts'
import type { Distribution } from '../../../agent/distributions/distribution.ts'
import type { AgentEvent } from '../../../agent/state/event-types.ts'
import { RollcallError } from '../../../core/common/error.ts'
import type { Policy } from '../../../core/model/policy.ts'
import { configOf, createFakeLog, createFakeMesh, failing, listing } from '../../support/fakes.ts'
import { createManualClock } from '../../support/manual-clock.ts'

const SELF = 'a@10.0.0.1'
const [B, C] = ['b@10.0.0.2', 'c@10.0.0.3'] as const
const MINUTE = 60_000

interface SetUp {
  self?: string
  policy?: Partial<Policy>
  intervalMs?: number
  mesh?: Partial<Distribution>
  source?: ReturnType<typeof listing>
}

/** An agent that has started, with the test's clock and mesh, and its events about whether the mesh is formed. */
async function setUp(t: TestContext, nodes: string[], { self = SELF, mesh = {}, source, ...topology }: SetUp = {}) {
  const clock = createManualClock()
  const distribution = createFakeMesh(self, mesh)
  const { config, loadSource } = configOf({ dns: source ?? listing(() => nodes) }, topology)
  const seams = { log: createFakeLog(), clock, distribution, loadSource }
  const agent = createAgent({ ...config, node: self }, seams)
  const events: AgentEvent[] = []
  for (const type of ['formed', 'not_formed'] as const) agent.on(type, (event) => void events.push(event))
  t.after(() => agent.stop())
  await agent.start()
  await clock.advance(1_000)
  return { agent, clock, mesh: distribution, events, types: () => events.map(({ type }) => type) }
}

async function refuse(node: string): Promise<void> {
  throw new RollcallError('cookie_rejected', `${node} rejected the cookie.`)
}

test('a node without a connected member is not ready and says why, also an hour later', async (t) => {
  const { agent, clock, events } = await setUp(t, [SELF, B, C], { intervalMs: 30_000, mesh: { connect: refuse } })
  const [why = '', ...others] = agent.missing()
  assert.match(why, /^web: 0 of 2 other members .*at least 1\b/)
  assert.ok(why.includes(`${B} rejected the cookie. ${C} rejected the cookie.`), why)
  assert.deepEqual(others, [])
  await clock.advance(60 * MINUTE)
  assert.deepEqual(agent.missing(), [why])
  assert.deepEqual(
    events.map(({ type, topology }) => [type, topology]),
    [['not_formed', 'web']],
  )
  const message = events[0]?.message ?? ''
  for (const fact of ['2 min', why.slice('web: '.length), 'policy.minPeers: 0'])
    assert.ok(message.includes(fact), message)
})

test('not_formed comes after two minutes, even if the sources are queried every hour', async (t) => {
  const { clock, types } = await setUp(t, [SELF], { policy: { minPeers: 1 }, intervalMs: 60 * MINUTE })
  await clock.advance(2 * MINUTE - 2_000)
  assert.deepEqual(types(), [])
  await clock.advance(1_000)
  assert.deepEqual(types(), ['not_formed'])
})

test('the first pod of a StatefulSet says why the next one does not start', async (t) => {
  const pod = (ordinal: number) => `app@web-${ordinal}.web.default.svc.cluster.local`
  const { clock, events } = await setUp(t, [pod(0), pod(1)], { self: pod(0), mesh: { connect: refuse } })
  await clock.advance(2 * MINUTE)
  assert.match(events[0]?.message ?? '', /minPeers: 0\. .*podManagementPolicy: Parallel/)
})

for (const host of ['ip-10-0-0-N.ec2.internal', 'web-N.example.com', '10-0-0-N.web.default.svc.cluster.local']) {
  test(`hosts like ${host} get no advice about StatefulSets`, async (t) => {
    const [first = '', second = ''] = [5, 7].map((number) => `app@${host.replace('N', String(number))}`)
    const { clock, events } = await setUp(t, [first, second], { self: first, mesh: { connect: refuse } })
    await clock.advance(2 * MINUTE)
    assert.match(events[0]?.message ?? '', /minPeers: 0\.$/)
  })
}

test('the event says after how long the mesh was formed', async (t) => {
  let isUp = false
  const connect = (node: string) => (isUp ? Promise.resolve() : refuse(node))
  const { clock, events } = await setUp(t, [SELF, B], { mesh: { connect } })
  isUp = true
  await clock.advance(MINUTE)
  const [, ms] = /^web is formed, after (\d+) ms: 1 of 1 peer connected$/.exec(events[0]?.message ?? '') ?? []
  assert.ok(Number(ms) > 0 && Number(ms) <= MINUTE + 1_000, events[0]?.message)
})

test('a node that is the only one listed is ready at once', async (t) => {
  const { agent, types } = await setUp(t, [SELF])
  assert.deepEqual([agent.missing(), types()], [[], ['formed']])
})

test('a source that never responded is reported, and with minPeers 0 the node is ready without it', async (t) => {
  const { agent } = await setUp(t, [], { source: failing('dns_timeout') })
  assert.equal(agent.missing().length, 1)
  assert.match(
    agent.missing().join(),
    /^web: .*dns source has never responded.*dns_timeout.* 0 of 0 other members .*at least 1\b/,
  )
  const alone = await setUp(t, [], { source: failing('dns_timeout'), policy: { minPeers: 0 } })
  assert.deepEqual(alone.agent.missing(), [])
})

for (const readiness of ['latched', 'live'] as const) {
  test(`readiness ${readiness}: a survivor ${readiness === 'live' ? 'is not' : 'stays'} ready, and the loss is an event`, async (t) => {
    let isAlive = true
    const connect = (node: string) => (isAlive ? Promise.resolve() : refuse(node))
    const { agent, clock, mesh, types } = await setUp(t, [SELF, B], { policy: { readiness }, mesh: { connect } })
    assert.deepEqual([agent.missing(), types()], [[], ['formed']])
    isAlive = false
    mesh.links.clear()
    await clock.advance(10 * MINUTE)
    assert.equal(agent.plan()?.topologies.web?.formed, false)
    assert.equal(agent.missing().length, readiness === 'live' ? 1 : 0)
    assert.deepEqual(types(), ['formed', 'not_formed'])
    isAlive = true
    // After repeated refusals, the agent retries less often.
    await clock.advance(5 * MINUTE)
    assert.deepEqual([agent.missing(), types()], [[], ['formed', 'not_formed', 'formed']])
  })
}

test('a restarted peer causes no event about the mesh', async (t) => {
  const { clock, mesh, types } = await setUp(t, [SELF, B])
  mesh.links.clear()
  await clock.advance(MINUTE)
  assert.deepEqual([[...mesh.links], types()], [[B], ['formed']])
})

test('a node that has left is not ready, and its lost peers cause no event', async (t) => {
  const { agent, clock, types } = await setUp(t, [SELF, B])
  await agent.leave()
  await clock.advance(10 * MINUTE)
  assert.match(agent.missing().join('\n'), /^This node has left.*$/)
  assert.deepEqual(types(), ['formed'])
})

test('a node that does not respond is not ready, and must connect again first', async (t) => {
  let isUp = true
  const list = async () => {
    if (!isUp) throw new RollcallError('port_unreachable', 'The node does not respond.')
    return [...mesh.links]
  }
  const connect = (node: string) => (isUp ? Promise.resolve() : refuse(node))
  const { agent, clock, mesh } = await setUp(t, [SELF, B], { mesh: { connect, list } })
  isUp = false
  await clock.advance(MINUTE)
  assert.deepEqual(agent.missing(), ['port_unreachable: The node does not respond.'])
  mesh.links.clear()
  mesh.connect = refuse
  isUp = true
  await clock.advance(MINUTE)
  assert.match(agent.missing().join(), /^web: 0 of 1 other members are connected/)
})

test('a node with one connected member is ready', async (t) => {
  const { agent, events } = await setUp(t, [SELF, B])
  assert.deepEqual(agent.missing(), [])
  assert.match(events[0]?.message ?? '', /1 of 1 peer connected$/)
})

test('the event that says formed names the peers that are missing', async (t) => {
  const connect = (node: string) => (node === B ? Promise.resolve() : refuse(node))
  const { events } = await setUp(t, [SELF, B, C], { mesh: { connect } })
  assert.match(events[0]?.message ?? '', /1 of 2 peers connected; missing: c@10\.0\.0\.3 \(cookie_rejected\)$/)
})
