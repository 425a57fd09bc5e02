import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import * as z from 'zod/mini'
import { createAgent } from '../../agent/agent.ts'
import type { Distribution } from '../../agent/distributions/distribution.ts'
import type { AgentEvent } from '../../agent/state/event-types.ts'
import type { AgentSeams } from '../../agent/seams.ts'
import { AnyCodeError, RollcallError } from '../../core/common/error.ts'
import type { Config } from '../../core/config/config.ts'
import type { Observation } from '../../core/model/member.ts'
import { plan } from '../../core/plan/plan.ts'
import { type PlanInput } from '../../core/plan/types.ts'
import type { Source } from '../../sources/source.ts'
import { complete, configOf, createFakeLog, createFakeMesh, failing, listing, looking } from '../support/fakes.ts'
import { freePort } from '../support/free-ports.ts'
import { createManualClock } from '../support/manual-clock.ts'

const SELF = 'a@10.0.0.1'
const [B, C, D] = ['b@10.0.0.2', 'c@10.0.0.3', 'd@10.0.0.4'] as const
const INTERVAL = 5_000

interface SetUp extends NonNullable<Parameters<typeof configOf>[1]> {
  mesh?: Partial<Distribution>
  plan?: AgentSeams['plan']
}

/** Starts an agent with the test's clock, mesh and sources. It makes real plans unless the test gives another planner. */
function setUp(t: TestContext, sources: Record<string, Source<unknown>>, options: SetUp = {}) {
  const clock = createManualClock()
  const log = createFakeLog()
  const mesh = createFakeMesh(SELF, options.mesh)
  const { config, loadSource } = configOf(sources, options)
  const inputs: PlanInput[] = []
  const agent = createAgent(config, {
    log,
    clock,
    distribution: mesh,
    loadSource,
    plan(state, input) {
      inputs.push(input)
      return (options.plan ?? plan)(state, input)
    },
  })
  const seen: string[] = []
  agent.on('*', ({ type, node }) => void seen.push(node === undefined ? type : `${type} ${node}`))
  t.after(() => agent.stop())
  return { agent, clock, log, mesh, seen, inputs }
}

const count = (entries: readonly string[], entry: string) => entries.filter((each) => each === entry).length

function silent(): Source<unknown> {
  return looking(() => new Promise(() => undefined))
}

/** A stream that returns the observations it was given, without waiting. */
function streaming(next: (now: number) => unknown): Source<unknown> {
  return {
    options: z.unknown(),
    async *watch(_options, { now }) {
      for (;;) yield next(now()) as Observation
    },
  }
}

test('a node that a source lists is dialled', async (t) => {
  const { agent, clock, mesh, seen } = setUp(t, { s: listing(() => [SELF, B]) })
  await agent.start()
  await clock.advance(100)
  assert.deepEqual([...mesh.links], [B])
  assert.equal(count(seen, `nodeup ${B}`), 1)
  assert.equal(agent.hasRun, true)
})

test('a node that disconnects is reported as nodedown and dialled again', async (t) => {
  const { agent, clock, mesh, seen } = setUp(t, { s: listing(() => [SELF, B]) })
  await agent.start()
  await clock.advance(100)
  mesh.links.delete(B)
  await clock.advance(3 * INTERVAL)
  assert.deepEqual(
    seen.filter((event) => event.startsWith('node')),
    [`nodeup ${B}`, `nodedown ${B}`, `nodeup ${B}`],
  )
})

test('a connection is reported only if a source lists the node: remote shells connect too', async (t) => {
  let nodes = [SELF, B]
  const { agent, clock, mesh, seen } = setUp(t, { s: listing(() => nodes) })
  mesh.links.add(C)
  await agent.start()
  await clock.advance(3 * INTERVAL)
  assert.equal(count(seen, `nodeup ${C}`), 0)
  nodes = [SELF, B, C]
  await clock.advance(3 * INTERVAL)
  assert.equal(count(seen, `nodeup ${C}`), 1)
  mesh.links.delete(C)
  await clock.advance(3 * INTERVAL)
  assert.equal(count(seen, `nodedown ${C}`), 1)
})

test('a node that stays missing from its source is disconnected after grace, not before', async (t) => {
  let nodes = [SELF, B, C, D]
  const { agent, clock, mesh } = setUp(t, { s: listing(() => nodes) })
  await agent.start()
  await clock.advance(3 * INTERVAL)
  nodes = [SELF, C, D]
  await clock.advance(55_000)
  assert.deepEqual([...mesh.links].sort(), [B, C, D])
  await clock.advance(30_000)
  assert.deepEqual([...mesh.links].sort(), [C, D])
  assert.equal(count(mesh.calls, `disconnect ${B} absent`), 1)
})

test('a source that fails, sends garbage, hangs, ends or floods does not block the other sources', async (t) => {
  const sources = {
    fails: failing('down'),
    throws: {
      options: z.unknown(),
      watch: () => {
        throw new TypeError('broken')
      },
    },
    garbage: looking(async () => undefined as unknown as Observation),
    halfGarbage: streaming(() => ({ at: 1, outcome: 'complete', members: 'all' })),
    hangs: silent(),
    ends: { options: z.unknown(), async *watch() {} },
    floods: streaming((now) => complete('floods', now, [SELF, C])),
    good: listing(() => [SELF, B]),
  }
  const { agent, clock, mesh, inputs } = setUp(t, sources)
  await agent.start()
  await clock.advance(1_000)
  assert.deepEqual([...mesh.links].sort(), [B, C])
  await clock.advance(INTERVAL)
  const reports = agent.plan()?.topologies.web?.sources ?? {}
  const codes = Object.entries(reports).map(([id, { outcome, error }]) => [id, error?.code ?? outcome])
  assert.deepEqual(Object.fromEntries(codes), {
    fails: 'down',
    throws: 'internal',
    garbage: 'bad_observation',
    halfGarbage: 'bad_observation',
    hangs: undefined,
    ends: 'watch_ended',
    floods: 'complete',
    good: 'complete',
  })
  // At most 50 rounds per second, each with one observation.
  assert.ok(inputs.length <= 6 * 50 + 1, `${inputs.length} plans`)
})

test('a source whose lookups never end is still queried, and is used once it responds', async (t) => {
  let isHanging = true
  const source = looking(async (_options, { now }) => {
    if (isHanging) await new Promise(() => undefined)
    return complete('s', now(), [SELF])
  })
  const { agent, clock } = setUp(t, { s: source })
  await agent.start()
  await clock.advance(5 * 60_000)
  assert.equal(agent.plan()?.topologies.web?.sources.s?.error?.code, 'timeout')
  isHanging = false
  await clock.advance(30_000)
  assert.equal(agent.plan()?.topologies.web?.sources.s?.outcome, 'complete')
})

test('every observation reaches exactly one plan', async (t) => {
  let lookups = 0
  const source = looking(async (_options, { now }) => ({
    ...complete('s', now(), [SELF, B]),
    at: now() + lookups++ / 1_000,
  }))
  const { agent, clock, inputs } = setUp(t, { s: source })
  await agent.start()
  await clock.advance(60 * INTERVAL)
  const handed = inputs.flatMap(({ topologies }) => topologies.web?.observations ?? [])
  assert.equal(handed.length, lookups)
  assert.equal(new Set(handed.map(({ at }) => at)).size, lookups)
})

test('a steady mesh logs nothing, however many polls run', async (t) => {
  let lookups = 0
  const source = looking(async (_options, { now }) => (lookups++, complete('s', now(), [SELF, B, C])))
  const { agent, clock, log } = setUp(t, { s: source, down: failing('down') })
  await agent.start()
  await clock.advance(10_000)
  const lines = log.lines.length
  lookups = 0
  await clock.advance(100 * INTERVAL)
  assert.ok(lookups >= 100, `${lookups} looks`)
  assert.deepEqual(log.lines.slice(lines), [])
})

test('observations that arrive in one tick share one plan', async (t) => {
  const ids = ['s1', 's2', 's3', 's4', 's5']
  const { agent, clock, inputs } = setUp(t, Object.fromEntries(ids.map((id) => [id, listing(() => [SELF])])))
  await agent.start()
  await clock.advance(1_000)
  const before = inputs.length
  await clock.advance(INTERVAL - 1_000)
  const heard = inputs.slice(before).map(({ topologies }) => topologies.web?.observations.length)
  assert.deepEqual(heard, [5])
})

test('a plan is made at recheckAt even if nothing happens', async (t) => {
  const { agent, clock, inputs } = setUp(
    t,
    {},
    {
      intervalMs: 3_600_000,
      plan: (state, input) => ({ ...plan(state, input), recheckAt: input.now + 7_000 }),
    },
  )
  await agent.start()
  await clock.advance(100)
  const before = inputs.length
  await clock.advance(70_000)
  assert.equal(inputs.length - before, 10)
})

test('a plan that is due in the past is a warning in the log', async (t) => {
  const { agent, clock, log } = setUp(t, {}, { plan: (state, input) => ({ ...plan(state, input), recheckAt: 0 }) })
  await agent.start()
  await clock.advance(100)
  assert.match(log.lines.join('\n'), /^warn .*due in the past/m)
})

test('a change that the distribution reports leads to a plan at once', async (t) => {
  const { promise: changed, resolve: change } = Promise.withResolvers<void>()
  const { agent, clock, mesh, seen } = setUp(
    t,
    { s: listing(() => [SELF, B]) },
    {
      intervalMs: 3_600_000,
      mesh: {
        async *changes() {
          await changed
          yield { node: B, up: false }
          await new Promise(() => undefined)
        },
      },
    },
  )
  await agent.start()
  await clock.advance(100)
  mesh.links.delete(B)
  await clock.advance(100)
  assert.equal(count(seen, `nodedown ${B}`), 0)
  change()
  await clock.advance(1)
  assert.equal(count(seen, `nodedown ${B}`), 1)
})

test('a dial that hangs and ignores its signal ends after dialTimeout', async (t) => {
  const { agent, clock, mesh, inputs } = setUp(
    t,
    { s: listing(() => [SELF, B, C]) },
    {
      policy: { dialTimeout: 3_000 },
      mesh: { connect: (node) => (node === B ? new Promise(() => undefined) : Promise.resolve()) },
    },
  )
  await agent.start()
  await clock.advance(2_900)
  assert.deepEqual([...mesh.links], [C])
  await clock.advance(200)
  const outcomes = inputs.flatMap((input) => input.outcomes ?? [])
  assert.deepEqual(outcomes, [
    { node: C, ok: true },
    { node: B, ok: false, code: 'timeout' },
  ])
})

test('a distribution that returns no list is unreachable, not empty', async (t) => {
  const { agent, clock, seen } = setUp(
    t,
    { s: listing(() => [SELF, B]) },
    {
      mesh: { list: async () => undefined as unknown as string[] },
    },
  )
  await agent.start()
  await clock.advance(100)
  assert.deepEqual(seen, ['distribution_unreachable'])
  assert.equal(agent.plan(), undefined)
})

test('leave disconnects the node once, ends running dials and dials no node afterwards', async (t) => {
  const { agent, clock, mesh, seen } = setUp(
    t,
    { s: listing(() => [SELF, B, C]) },
    {
      mesh: { connect: (node) => (node === C ? new Promise(() => undefined) : Promise.resolve()) },
    },
  )
  await agent.start()
  await clock.advance(100)
  const left = agent.leave()
  await clock.advance(10 * INTERVAL)
  await left
  await agent.leave()
  assert.equal(count(mesh.calls, 'leave'), 1)
  assert.deepEqual([...mesh.links], [])
  assert.equal(agent.plan()?.leave, true)
  assert.deepEqual(
    mesh.calls.slice(mesh.calls.indexOf('leave')).filter((call) => call.startsWith('connect')),
    [],
  )
  assert.deepEqual(
    seen.filter((event) => event === 'leaving' || event === 'left'),
    ['leaving', 'left'],
  )
})

test('leave works without start', async (t) => {
  const { agent, clock, mesh } = setUp(t, { s: listing(() => [SELF, B]) })
  const left = agent.leave()
  await clock.advance(100)
  await left
  assert.equal(count(mesh.calls, 'leave'), 1)
})

test('a failed leave rejects, and is tried again until it succeeds', async (t) => {
  let broken = true
  const { agent, clock, mesh } = setUp(
    t,
    { s: listing(() => [SELF, B]) },
    {
      mesh: {
        async leave() {
          if (broken) throw new AnyCodeError('node_down', 'The node is down.')
        },
      },
    },
  )
  await agent.start()
  await clock.advance(100)
  await assert.rejects(agent.leave(), { code: 'node_down' })
  await clock.advance(12_000)
  assert.ok(count(mesh.calls, 'leave') >= 2)
  broken = false
  await clock.advance(20_000)
  const tries = count(mesh.calls, 'leave')
  await clock.advance(60_000)
  assert.equal(count(mesh.calls, 'leave'), tries)
})

test('stop leaves the cluster if the agent is the node itself', async (t) => {
  const { agent, clock, mesh } = setUp(t, { s: listing(() => [SELF, B]) }, { mesh: { isNode: true } })
  await agent.start()
  await clock.advance(100)
  await agent.stop()
  assert.deepEqual([...mesh.links], [])
  assert.deepEqual(mesh.calls.filter((call) => call !== 'list').slice(-2), ['leave', 'close'])
})

test('stop keeps the node in the cluster, unless leaveOnExit is set', async (t) => {
  for (const leaveOnExit of [false, true]) {
    const { agent, clock, mesh } = setUp(t, { s: listing(() => [SELF, B]) }, { agent: { leaveOnExit } })
    await agent.start()
    await clock.advance(100)
    await agent.stop()
    assert.deepEqual([...mesh.links], leaveOnExit ? [] : [B])
    assert.equal(mesh.calls.at(-1), 'close')
  }
})

test('a node that does not leave within 10 s is an error', async (t) => {
  const leave = () => new Promise<void>(() => undefined)
  const { agent, clock, seen } = setUp(t, { s: listing(() => [SELF, B]) }, { mesh: { leave } })
  await agent.start()
  await clock.advance(100)
  const left = assert.rejects(agent.leave(), { code: 'timeout' })
  await clock.advance(11_000)
  await left
  assert.equal(count(seen, 'leave_failed'), 1)
})

test('a single round of an agent that was not started never leaves the cluster', async (t) => {
  const { agent, clock, mesh } = setUp(t, { s: listing(() => [SELF, B]) }, { agent: { leaveOnExit: true } })
  const round = agent.discover()
  await clock.advance(100)
  await round
  await agent.stop()
  assert.deepEqual([...mesh.links], [B])
})

test('a second start does nothing, stop may come twice or first, and nothing starts after it', async (t) => {
  const { agent } = setUp(t, { s: listing(() => [SELF]) })
  assert.equal(agent.start(), agent.start())
  await agent.start()
  assert.equal(agent.stop(), agent.stop())
  await agent.stop()
  await assert.rejects(agent.discover(), { code: 'stopped' })
  const other = setUp(t, { s: listing(() => [SELF]) }).agent
  await other.stop()
  await assert.rejects(other.start(), { code: 'stopped' })
})

test('start rejects and stops the agent if a source cannot be loaded', async (t) => {
  const { config } = configOf({ s: listing(() => []) })
  const source = { id: 's', kind: 'none' as const, options: {} }
  const web = { ...config.topologies.web, sources: [source] } as (typeof config.topologies)[string]
  const agent = createAgent(
    { ...config, topologies: { web } },
    { log: createFakeLog(), distribution: createFakeMesh(SELF) },
  )
  t.after(() => agent.stop())
  await assert.rejects(agent.start(), { code: 'config' })
  await assert.rejects(agent.discover(), { code: 'stopped' })
})

test('stop ends at once, wherever the loop is', async (t) => {
  for (let turns = 0; turns < 12; turns++) {
    const { agent, clock } = setUp(t, { s: listing(() => [SELF, B]) })
    await agent.start()
    await clock.advance(1_000)
    agent.resume()
    for (let turn = 0; turn < turns; turn++) await Promise.resolve()
    await agent.stop()
  }
})

test('stop ends everything that hangs', async (t) => {
  const hangs = () => new Promise<never>(() => undefined)
  const { agent, clock, mesh } = setUp(
    t,
    { hangs: looking(hangs), s: listing(() => [SELF, B]) },
    {
      mesh: { connect: hangs, close: hangs },
    },
  )
  await agent.start()
  await clock.advance(100)
  const stopped = agent.stop()
  await clock.advance(5_000)
  await stopped
  assert.equal(mesh.calls.at(-1), 'close')
  assert.equal(clock.sleeping(), 0)
})

test('discover queries every source, dials, and returns the connections and the errors', async (t) => {
  const sources = { s: listing(() => [SELF, B, C]), down: failing('unreachable'), other: listing(() => [D]) }
  const { agent, clock } = setUp(t, sources, {
    intervalMs: 0,
    mesh: {
      async connect(node) {
        if (node === C) throw new AnyCodeError('refused', 'The connection was refused.')
      },
    },
  })
  const round = agent.discover()
  await clock.advance(100)
  const { connected, errors } = await round
  assert.deepEqual(connected.sort(), [B, D])
  assert.deepEqual(
    errors.map(({ topology, source, node, code }) => ({ topology, source, node, code })),
    [
      { topology: 'web', source: 'down', node: undefined, code: 'unreachable' },
      { topology: undefined, source: undefined, node: C, code: 'refused' },
    ],
  )
})

test('discover ends in time, and lists the sources that did not respond', async (t) => {
  const { agent, clock } = setUp(t, { hangs: silent(), s: listing(() => [SELF, B]) })
  const round = agent.discover({ timeoutMs: 2_000 })
  await clock.advance(2_000)
  const { connected, errors } = await round
  assert.deepEqual(connected, [B])
  assert.deepEqual(
    errors.map(({ source, code }) => [source, code]),
    [
      [undefined, 'timeout'],
      ['hangs', 'timeout'],
    ],
  )
})

test('discover ends after one dial of every peer, even if failed dials are repeated', async (t) => {
  const nodes = Array.from({ length: 50 }, (_, index) => `n@10.1.0.${index}`)
  const { agent, clock, mesh } = setUp(
    t,
    { s: listing(() => [SELF, B, ...nodes]) },
    {
      mesh: {
        async connect(node) {
          await clock.sleep(node === B ? 5_000 : 100, new AbortController().signal)
          if (node !== B) throw new AnyCodeError('refused', 'The connection was refused.')
        },
      },
    },
  )
  let isOver = false
  const round = agent.discover().finally(() => (isOver = true))
  await clock.advance(4_900)
  assert.equal(isOver, false, 'one is still dialled for the first time')
  await clock.advance(200)
  assert.equal(isOver, true)
  assert.deepEqual((await round).connected, [B])
  assert.ok(mesh.calls.length > 100)
})

test('discover waits for a node that boots, but not for one that refuses its agent', async (t) => {
  for (const [code, tookMs] of [
    ['cookie_rejected', 0],
    ['not_registered', 30_000],
  ] as const) {
    const list = async () => {
      throw new AnyCodeError(code, `Cannot list the connections (${code}).`)
    }
    const { agent, clock } = setUp(t, { s: listing(() => [SELF, B]) }, { mesh: { list } })
    const startedAt = clock.now()
    const round = agent.discover().then(({ errors }) => [errors.at(-1)?.code, clock.now() - startedAt])
    await clock.advance(60_000)
    assert.deepEqual(await round, [code, tookMs])
  }
})

test('discover dials more nodes than fit into one round', async (t) => {
  const nodes = Array.from({ length: 200 }, (_, index) => `n@10.1.0.${index}`)
  const { agent, clock, mesh } = setUp(t, { s: listing(() => [SELF, ...nodes]) })
  const round = agent.discover()
  await clock.advance(1_000)
  const { connected, errors } = await round
  assert.equal(connected.length, 200)
  assert.deepEqual(errors, [])
  assert.equal(mesh.links.size, 200)
})

test('discover waits for the dial of a peer whose connection was lost', async (t) => {
  const { agent, clock, mesh } = setUp(t, { s: listing(() => [SELF, B]) }, { intervalMs: 0 })
  const first = agent.discover()
  await clock.advance(100)
  assert.deepEqual((await first).connected, [B])
  mesh.links.delete(B)
  const second = agent.discover()
  await clock.advance(30_000)
  assert.deepEqual((await second).connected, [B])
})

test('with interval never, sources are queried only on demand', async (t) => {
  let lookups = 0
  const source = looking(async (_options, { now }) => (lookups++, complete('s', now(), [SELF, B])))
  const { agent, clock, mesh } = setUp(t, { s: source }, { intervalMs: 0 })
  await agent.start()
  await clock.advance(3_600_000)
  assert.equal(lookups, 0)
  assert.equal(agent.hasRun, false)
  const round = agent.discover()
  await clock.advance(100)
  await round
  assert.equal(lookups, 1)
  assert.deepEqual([...mesh.links], [B])
  assert.equal(agent.hasRun, true)
})

test('with interval never, a lost connection is noticed within a minute', async (t) => {
  const { agent, clock, mesh, seen } = setUp(t, { s: listing(() => [SELF, B]) }, { intervalMs: 0 })
  const round = agent.discover()
  await clock.advance(60_000)
  await round
  mesh.links.delete(B)
  await clock.advance(60_000)
  assert.equal(count(seen, `nodedown ${B}`), 1)
})

test('many changes within 20 ms need one plan', async (t) => {
  const { agent, clock, inputs } = setUp(t, { s: listing(() => [SELF, B]) })
  await agent.start()
  await clock.advance(1_000)
  const before = inputs.length
  for (let change = 0; change < 15; change++) {
    agent.resume()
    await clock.advance(1)
  }
  assert.equal(inputs.length - before, 1)
})

test('only a paused agent can resume', async (t) => {
  const { agent, seen } = setUp(t, { s: listing(() => [SELF]) })
  for (const command of ['resume', 'pause', 'pause', 'resume', 'resume'] as const) agent[command]()
  assert.deepEqual(seen, ['paused', 'resumed'])
})

test('a topology without sources is formed at once', async (t) => {
  const { agent, clock } = setUp(t, {})
  await agent.start()
  await clock.advance(1)
  assert.equal(agent.plan()?.topologies.web?.formed, true)
})

test('on returns a function that removes the listener', async (t) => {
  const { agent, clock, mesh } = setUp(t, { s: listing(() => [SELF, B]) })
  const heard: string[] = []
  const off = agent.on('nodeup', ({ node }) => void heard.push(node ?? ''))
  await agent.start()
  await clock.advance(100)
  off()
  off()
  mesh.links.clear()
  await clock.advance(3 * INTERVAL)
  assert.deepEqual(heard, [B])
})

test('a listener that throws or rejects is logged and stops nothing', async (t) => {
  const { agent, clock, mesh, log } = setUp(t, { s: listing(() => [SELF, B]) })
  agent.on('nodeup', () => {
    throw new Error('broken')
  })
  agent.on('nodeup', async () => {
    throw new Error('broken')
  })
  await agent.start()
  await clock.advance(100)
  assert.deepEqual([...mesh.links], [B])
  assert.equal(log.lines.filter((line) => line.includes('listener threw')).length, 2)
})

test('events yields every event from now on, and ends with the agent', async (t) => {
  const { agent, clock } = setUp(t, { s: listing(() => [SELF, B]) })
  const heard: string[] = []
  const events = agent.events()
  const reading = (async () => {
    for await (const { type } of events) heard.push(type)
  })()
  await agent.start()
  await clock.advance(100)
  await agent.stop()
  await reading
  assert.ok(heard.includes('member_listed') && heard.includes('nodeup'))
})

test('a reader of events that stops reading loses old events, and gets an event about it', async (t) => {
  const nodes = Array.from({ length: 1_200 }, (_, index) => `n${index}@10.1.0.1`)
  const { agent, clock } = setUp(t, { s: listing(() => [SELF, ...nodes]) })
  const events = agent.events()
  await agent.start()
  await clock.advance(2 * INTERVAL)
  await agent.stop()
  const heard: string[] = []
  for await (const { type } of events) heard.push(type)
  assert.equal(heard[0], 'events_dropped')
  assert.ok(heard.length <= 1_000)
})

test('a function that throws instead of rejecting fails like any other', async (t) => {
  const thrower = () => {
    throw new TypeError('broken')
  }
  const iterator = { [Symbol.asyncIterator]: () => ({ next: thrower, return: thrower }) }
  const sources = { lookups: looking(thrower), watches: { options: z.unknown(), watch: () => iterator } }
  const { agent, clock, seen } = setUp(
    t,
    { ...sources, s: listing(() => [SELF, B]) },
    {
      mesh: { connect: thrower, changes: () => iterator, leave: thrower },
    },
  )
  await agent.start()
  await clock.advance(60_000)
  assert.equal(count(seen, `dial_failed ${B}`), 1)
  assert.equal(count(seen, 'source_failed'), 2)
  await assert.rejects(agent.leave(), { message: 'broken' })
})

test('a distribution whose list throws at once is unreachable', async (t) => {
  const { agent, clock, seen } = setUp(
    t,
    { s: listing(() => [SELF, B]) },
    {
      mesh: {
        list() {
          throw new TypeError('broken')
        },
      },
    },
  )
  await agent.start()
  await clock.advance(60_000)
  assert.deepEqual(seen, ['distribution_unreachable'])
})

test('two topologies with a source of the same name keep them apart', async (t) => {
  const { config, loadSource } = configOf({ s: listing(() => []) })
  const { web } = config.topologies
  assert.ok(web)
  const [clock, mesh] = [createManualClock(), createFakeMesh(SELF)]
  const lists = [listing(() => [SELF, B]), listing(() => [SELF, C])]
  const agent = createAgent(
    { ...config, topologies: { web, jobs: web } },
    {
      log: createFakeLog(),
      clock,
      distribution: mesh,
      loadSource: async (source) => lists.shift() ?? loadSource(source),
    },
  )
  t.after(() => agent.stop())
  await agent.start()
  await clock.advance(100)
  assert.deepEqual([...mesh.links].sort(), [B, C])
  const topologies = agent.plan()?.state.topologies
  assert.deepEqual(topologies?.web?.sources.s?.listed, [SELF, B])
  assert.deepEqual(topologies?.jobs?.sources.s?.listed, [SELF, C])
})

test('a failed dial is not an error of the round if the node is connected now', async (t) => {
  let nodes = [SELF, B, C, D]
  const { agent, clock, mesh } = setUp(
    t,
    { s: listing(() => nodes) },
    {
      mesh: {
        async connect(node) {
          if (node === B) throw new AnyCodeError('refused', 'The connection was refused.')
        },
      },
    },
  )
  await agent.start()
  await clock.advance(100)
  mesh.links.add(B)
  nodes = [SELF, C, D]
  await clock.advance(2 * INTERVAL)
  const round = agent.discover()
  await clock.advance(100)
  assert.deepEqual((await round).errors, [])
  assert.deepEqual(
    agent.plan()?.hold.map(({ node }) => node),
    [B],
  )
})

test('the name of the node comes from the environment if the config has none, and without both there is an error', async (t) => {
  const { config, loadSource } = configOf({ s: listing(() => []) })
  const exec = { connect: ['true'], disconnect: ['true'], list: ['true'] }
  const nameless = { ...config, node: undefined, distribution: { exec } }
  const { ROLLCALL_NODE, RELEASE_NODE } = process.env
  t.after(() => {
    delete process.env.RELEASE_NODE
    Object.assign(process.env, ROLLCALL_NODE && { ROLLCALL_NODE }, RELEASE_NODE && { RELEASE_NODE })
  })
  delete process.env.ROLLCALL_NODE
  delete process.env.RELEASE_NODE
  await assert.rejects(createAgent(nameless, { log: createFakeLog() }).start(), {
    code: 'config',
    message: /RELEASE_NODE/,
  })

  process.env.RELEASE_NODE = D
  const agent = createAgent(nameless, { log: createFakeLog(), loadSource })
  t.after(() => agent.stop())
  await agent.discover()
  assert.equal(agent.plan()?.state.self, D)
})

test('an agent whose node is down says over HTTP why there is no plan', async (t) => {
  const list = async () => {
    throw new RollcallError('epmd_unreachable', 'Cannot reach epmd (ECONNREFUSED).')
  }
  const port = await freePort()
  const options = { mesh: { list }, agent: { listen: `127.0.0.1:${port}` } }
  const { agent, clock } = setUp(t, { s: listing(() => [SELF, B]) }, options)
  await agent.start()
  await clock.advance(INTERVAL)
  for (const path of ['v1/plan', 'readyz']) {
    const response = await fetch(`http://127.0.0.1:${port}/${path}`)
    assert.equal(response.status, 503)
    assert.match(((await response.json()) as { detail: string }).detail, /Cannot reach epmd \(ECONNREFUSED\)/)
  }
})

test('if the state file cannot be written, the agent emits an event and continues', async (t) => {
  const state = '/proc/rollcall/state.json'
  const { agent, clock, mesh, seen } = setUp(t, { s: listing(() => [SELF, B]) }, { agent: { state } })
  await agent.start()
  const { promise, resolve } = Promise.withResolvers<AgentEvent>()
  agent.on('state_not_written', resolve)
  await clock.advance(INTERVAL)
  const { message } = await promise
  assert.match(message, /write .*\/proc\/rollcall\/state\.json.*ENOENT.*free space/)
  await clock.advance(10 * INTERVAL)
  assert.equal(count(seen, 'state_not_written'), 1)
  assert.deepEqual([...mesh.links], [B])
})

test('a plugin can emit the events of sources by logging their type, and no other event', async (t) => {
  const source = looking(async (_options, { source, now, log }) => {
    log.warn({ type: 'registration_failed', source, code: 'timeout', took: 1 }, 'not registered')
    log.warn({ type: 'no_event' }, 'something else')
    log.info({ type: 'paused' }, 'the inventory lists a paused machine')
    return complete(source, now(), [SELF])
  })
  const { agent, clock, log } = setUp(t, { s: source })
  const told: AgentEvent[] = []
  for (const type of ['registration_failed', 'paused'] as const) agent.on(type, (event) => void told.push(event))
  const at = clock.now()
  await agent.start()
  await clock.advance(1)
  const code = 'timeout'
  assert.deepEqual(told, [
    { at, type: 'registration_failed', topology: 'web', source: 's', code, message: 'not registered' },
  ])
  assert.equal(count(log.lines, 'warn registration_failed not registered'), 1)
})

const UNUSUAL_NAMES = ['b#{1+1}@h', B, 'vpn@10.0.0.6:51820']
const program = ['true']
for (const [kind, distribution, dialled] of [
  ['a sidecar', { beam: { mode: 'sidecar', cookie: 'c' } }, [B]],
  ['an exec distribution', { exec: { connect: program, disconnect: program, list: program } }, UNUSUAL_NAMES.slice(1)],
  ["a program's own distribution", undefined, UNUSUAL_NAMES],
] satisfies [string, Config['distribution'], string[]][]) {
  test(`${kind} is given only the names that it can take, and misses none of the others`, async (t) => {
    const [clock, mesh] = [createManualClock(), createFakeMesh(SELF)]
    const { config, loadSource } = configOf({ s: listing(() => [SELF, ...UNUSUAL_NAMES]) })
    const agent = createAgent(
      { ...config, distribution },
      { log: createFakeLog(), clock, distribution: mesh, loadSource },
    )
    t.after(() => agent.stop())
    await agent.start()
    await clock.advance(INTERVAL)
    assert.deepEqual([[...mesh.links].sort(), agent.plan()?.hold, agent.missing()], [dialled, [], []])
  })
}

test('seams may be the methods of a class', async (t) => {
  const [clock, mesh] = [createManualClock(), createFakeMesh(SELF)]
  const { config, loadSource } = configOf({ source: listing(() => [SELF, B]) })
  class Seams {
    log = createFakeLog()
    clock = clock
    get distribution() {
      return mesh
    }
    loadSource(source) {
      return loadSource(source)
    }
  }
  const agent = createAgent(config, new Seams())
  t.after(() => agent.stop())
  await agent.start()
  await clock.advance(100)
  assert.deepEqual([...mesh.links], [B])
})
