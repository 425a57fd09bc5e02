import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { type TestContext, test } from 'node:test'
import { type Agent, createAgent } from '../../agent/agent.ts'
import { ageState } from '../../agent/run/state-file.ts'
import { type Observation, up } from '../../core/model/member.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { plan } from '../../core/plan/plan.ts'
import { defaultPolicy } from '../../core/model/policy.ts'
import { isKnown, type State } from '../../core/plan/state.ts'
import { complete, configOf, createFakeLog, createFakeMesh, type FakeMesh, looking } from '../support/fakes.ts'
import { createManualClock, type ManualClock } from '../support/manual-clock.ts'

// One agent stops while its source is down. Another one starts from the state file it left.
const SELF = 'a@10.0.0.1'
const B = 'b@10.0.0.2'
const C = 'c@10.0.0.3'
// The start of the manual clock, which is also the time of the source's first response.
const BEGAN = createManualClock().now()
const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
// The time after which a test first checks a new agent. By then it has asked its source and started its dials.
const START_MS = 100

const LEAVING = { status: 'leaving' } as const

interface Run {
  readonly agent: Agent
  readonly mesh: FakeMesh
  readonly log: ReturnType<typeof createFakeLog>
  /** The nodes dialled since the last call. */
  readonly dialled: () => NodeName[]
}

interface Scenario {
  readonly clock: ManualClock
  /** The nodes that the source lists; undefined while it is down. */
  listed: readonly NodeName[] | undefined
  /** The listed nodes that the source reports as leaving. */
  leaving: readonly NodeName[]
  /** The source responds when this has resolved. */
  delay?: Promise<void>
  /** The nodes of a second source, which responds at once. */
  seeds?: readonly NodeName[]
  start(options?: { links?: readonly NodeName[] }): Promise<Run>
}

async function scenarioOf(t: TestContext): Promise<Scenario> {
  const directory = await mkdtemp('/tmp/rollcall-restart-')
  const agents: Agent[] = []
  // Hooks run in the order in which they were registered. An agent writes its state into the directory until it has stopped.
  t.after(async () => {
    for (const agent of agents) await agent.stop()
    await rm(directory, { recursive: true })
  })
  const clock = createManualClock()
  const scenario: Scenario = {
    clock,
    listed: [SELF, B, C],
    leaving: [],
    async start({ links = [] } = {}) {
      const source = looking(async (_options, { source: id, now }) => {
        await scenario.delay
        if (scenario.listed === undefined) throw new TypeError('down')
        const members = scenario.listed.map((node) => ({
          ...up(node),
          ...(scenario.leaving.includes(node) && LEAVING),
        }))
        return { source: id, at: now(), outcome: 'complete', members }
      })
      const seeds = looking(async (_options, { source: id, now }) => complete(id, now(), scenario.seeds ?? []))
      const sources = { s: source, ...(scenario.seeds && { seeds }) }
      const { config, loadSource } = configOf(sources, { agent: { state: `${directory}/state.json` } })
      // Every dial fails, so the connections stay as the test sets them.
      const mesh = createFakeMesh(SELF, {
        async connect() {
          throw new TypeError('nobody there')
        },
      })
      for (const node of links) mesh.links.add(node)
      const log = createFakeLog()
      const agent = createAgent(config, { log, distribution: mesh, loadSource, clock })
      agents.push(agent)
      await agent.start()
      await clock.advance(START_MS)
      function dialled(): NodeName[] {
        const dials = mesh.calls.splice(0).filter((call) => call.startsWith('connect '))
        return [...new Set(dials.map((call) => call.slice('connect '.length)))].sort()
      }
      return { agent, mesh, log, dialled }
    },
  }
  return scenario
}

/** An agent that was connected to all listed nodes stops, and its source goes down. Then `ms` pass. */
async function endBoth(scenario: Scenario, ms: number): Promise<void> {
  const { agent } = await scenario.start({ links: [B, C] })
  await agent.stop()
  scenario.listed = undefined
  await scenario.clock.advance(ms)
}

test('an agent that starts while its source is down dials the nodes that it knew, and reports them as stale', async (t) => {
  const scenario = await scenarioOf(t)
  await endBoth(scenario, MINUTE_MS)
  const { agent, log, dialled } = await scenario.start()
  assert.deepEqual(dialled(), [B, C])
  assert.deepEqual(agent.plan()?.topologies.web?.sources.s, {
    outcome: 'failed',
    at: BEGAN + MINUTE_MS + START_MS,
    staleSince: BEGAN,
    members: 3,
    listed: 3,
    error: { code: 'internal', message: 'down' },
  })
  assert.deepEqual(
    log.lines
      .filter((line) => line.includes('source_failed'))
      .map((line) => /^warn source_failed .*internal.*down/.test(line)),
    [true],
  )
})

test('each start reports again that the source is down', async (t) => {
  const scenario = await scenarioOf(t)
  await endBoth(scenario, MINUTE_MS)
  for (let start = 1; start <= 3; start++) {
    const { agent, log } = await scenario.start()
    await agent.stop()
    assert.ok(
      log.lines.some((line) => line.startsWith('warn source_failed')),
      `start ${start}`,
    )
  }
})

test('a source that responds again is no longer stale', async (t) => {
  const scenario = await scenarioOf(t)
  await endBoth(scenario, MINUTE_MS)
  const { agent } = await scenario.start()
  scenario.listed = [SELF, B]
  await scenario.clock.advance(MINUTE_MS)
  const { outcome, staleSince } = agent.plan()?.topologies.web?.sources.s ?? {}
  assert.deepEqual({ outcome, staleSince }, { outcome: 'complete', staleSince: undefined })
})

test('known nodes are dialled for an hour after the last response, however often the agent starts', async (t) => {
  const scenario = await scenarioOf(t)
  await endBoth(scenario, 10 * MINUTE_MS)
  for (const minutes of [10, 21, 32, 43]) {
    const { agent, dialled } = await scenario.start()
    assert.deepEqual(dialled(), [B, C], `${minutes} minutes after the response`)
    await scenario.clock.advance(MINUTE_MS)
    await agent.stop()
    await scenario.clock.advance(10 * MINUTE_MS)
  }
  const { dialled } = await scenario.start()
  await scenario.clock.advance(4 * MINUTE_MS)
  assert.deepEqual(dialled(), [B, C])
  await scenario.clock.advance(3 * MINUTE_MS)
  dialled()
  await scenario.clock.advance(10 * MINUTE_MS)
  assert.deepEqual(dialled(), [])
})

test('with a state file from last week, no node is dialled before the source responds', async (t) => {
  const scenario = await scenarioOf(t)
  const { agent } = await scenario.start({ links: [B, C] })
  // C is missing from the last response, but not for long enough to be removed.
  scenario.listed = [SELF, B]
  await scenario.clock.advance(10_000)
  await agent.stop()
  scenario.listed = undefined
  await scenario.clock.advance(7 * 24 * HOUR_MS)
  const { dialled } = await scenario.start()
  await scenario.clock.advance(MINUTE_MS)
  assert.deepEqual(dialled(), [])
  scenario.listed = [SELF, C]
  await scenario.clock.advance(MINUTE_MS)
  assert.deepEqual(dialled(), [C])
})

test('with a state file from last week, connected nodes that are now missing from the source are disconnected', async (t) => {
  const scenario = await scenarioOf(t)
  await endBoth(scenario, 7 * 24 * HOUR_MS)
  const { agent, mesh } = await scenario.start({ links: [B, C] })
  await scenario.clock.advance(MINUTE_MS)
  assert.deepEqual(agent.plan()?.disconnect, [])
  scenario.listed = [SELF, B]
  // One of three nodes is absent, and its removal is confirmed.
  await scenario.clock.advance(6 * MINUTE_MS)
  assert.ok(mesh.calls.includes(`disconnect ${C} absent`))
})

test('a leaving node keeps its connection for drain, even if no agent ran in between', async (t) => {
  const scenario = await scenarioOf(t)
  scenario.leaving = [C]
  await endBoth(scenario, HOUR_MS)
  const { agent } = await scenario.start({ links: [B, C] })
  assert.deepEqual(
    agent.plan()?.hold.map(({ node, reason }) => `${node} ${reason}`),
    [`${C} leaving`],
  )
})

for (const [leaving, disconnects, title] of [
  [[], [], 'keeps a node that was leaving, and that has started again'],
  [[C], [`disconnect ${C} leaving`], 'disconnects a node that is still leaving, once the source says so'],
] as const) {
  test(`a restarted agent with a slow source ${title}`, async (t) => {
    const scenario = await scenarioOf(t)
    scenario.leaving = [C]
    const { agent } = await scenario.start({ links: [B] })
    await scenario.clock.advance(defaultPolicy.drain + MINUTE_MS)
    await agent.stop()
    const response = Promise.withResolvers<void>()
    Object.assign(scenario, { leaving, delay: response.promise })
    const { mesh } = await scenario.start({ links: [B, C] })
    const made = () => mesh.calls.filter((call) => call.startsWith('disconnect'))
    assert.deepEqual(made(), [])
    response.resolve()
    await scenario.clock.advance(START_MS)
    assert.deepEqual(made(), disconnects)
  })
}

for (const [listed, leaves, title] of [
  [[SELF, B, C], false, 'stays if the slower of two sources lists it again'],
  [[B, C], true, 'leaves once both of two sources have responded without it'],
] as const) {
  test(`a node that was removed before its agent restarted ${title}`, async (t) => {
    const hasLeft = ({ log }: Run) => log.lines.some((line) => line.includes('leaving the cluster'))
    const scenario = await scenarioOf(t)
    scenario.seeds = [B]
    const first = await scenario.start({ links: [B, C] })
    scenario.listed = [B, C]
    await scenario.clock.advance(defaultPolicy.confirm + MINUTE_MS)
    assert.equal(hasLeft(first), true)
    await first.agent.stop()

    const response = Promise.withResolvers<void>()
    Object.assign(scenario, { listed, delay: response.promise })
    const second = await scenario.start({ links: [B, C] })
    assert.equal(hasLeft(second), false)
    response.resolve()
    await scenario.clock.advance(START_MS)
    assert.equal(hasLeft(second), leaves)
  })
}

test('a cron job with the period of the interval remembers nodes for as long as a running agent', () => {
  const policy = { ...defaultPolicy }
  const intervalMs = 5 * MINUTE_MS
  let state: State | undefined
  for (let minutes = 0; minutes <= 60; minutes += 5) {
    const now = BEGAN + minutes * MINUTE_MS
    const observation: Observation =
      minutes === 0
        ? complete('s', now, [SELF, B])
        : { source: 's', at: now, outcome: 'failed', error: { code: 'down', message: 'down' } }
    const web = { sources: ['s'], intervalMs, policy, observations: [observation] }
    const before = state && ageState(state, { now, topologies: { web } })
    state = plan(before, { self: SELF, now, links: [], topologies: { web } }).state
    assert.equal(isKnown(state, B), minutes < 60, `after ${minutes} minutes`)
  }
})

test('after a clock that was ahead, the first response counts even if it is cached, and a node that has come back is not disconnected', () => {
  const policy = { ...defaultPolicy, drain: 0 }
  function planAt(now: number, state: State | undefined, status: 'up' | 'leaving', links: NodeName[]) {
    const members = [up(SELF), { node: B, status }]
    const holdsMs = status === 'up' ? 10_000 : MINUTE_MS
    const observations: Observation[] = [{ source: 's', at: now, outcome: 'complete', members, holdsMs }]
    const topologies = { web: { sources: ['s'], intervalMs: 5_000, policy, observations } }
    return plan(state && ageState(state, { now, topologies }), { self: SELF, now, links, topologies })
  }
  const { state } = planAt(BEGAN + HOUR_MS, undefined, 'leaving', [])
  assert.deepEqual(planAt(BEGAN, state, 'up', [B]).disconnect, [])
})

test('a run that gets the response of the last run again connects the nodes that have registered since, and counts no second miss', () => {
  const policy = { ...defaultPolicy }
  const added = 'new@10.0.0.9'
  function runAt(now: number, state: State | undefined, at: number, nodes: NodeName[]) {
    const observations = [{ ...complete('s', at, [SELF, 'kept@10.0.0.8', ...nodes]), holdsMs: MINUTE_MS }]
    const topologies = { web: { sources: ['s'], intervalMs: MINUTE_MS, policy, observations } }
    const links = [B, 'kept@10.0.0.8']
    return plan(state && ageState(state, { now, topologies }), { self: SELF, now, links, topologies })
  }
  const queriedAt = BEGAN + MINUTE_MS
  const first = runAt(queriedAt, runAt(BEGAN, undefined, BEGAN, [B]).state, queriedAt, [])
  // The date of a response is only known up to the time on the network.
  const second = runAt(queriedAt + 30_000, first.state, queriedAt - 20, [added])
  assert.deepEqual(
    second.connect.map(({ node }) => node),
    [added],
  )
  assert.equal(second.state.topologies.web.sources.s.missing[B].misses, 1)
})

test("a program's own pause ends with its agent", async (t) => {
  const scenario = await scenarioOf(t)
  scenario.listed = [SELF, B]
  const { agent } = await scenario.start()
  agent.pause()
  await scenario.clock.advance(START_MS)
  await agent.stop()
  const { dialled } = await scenario.start()
  await scenario.clock.advance(START_MS)
  assert.deepEqual(dialled(), [B])
})
