import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { PeerLinks } from '../../../agent/distributions/erlang/peer-links.ts'
import { driverOf } from '../../../agent/distributions/adapter.ts'
import { roleOf } from '../../../agent/state/role.ts'
import { createSurvey } from '../../../agent/run/survey.ts'
import { up } from '../../../core/model/member.ts'
import { plan } from '../../../core/plan/plan.ts'
import type { PlanTopology } from '../../../core/plan/types.ts'
import { defaultPolicy } from '../../../core/model/policy.ts'
import { complete, createFakeLog, createFakeMesh, createFakeView } from '../../support/fakes.ts'
import { createManualClock } from '../../support/manual-clock.ts'

const [A, B, C, D, SHELL] = ['a@h', 'b@h', 'c@h', 'd@h', 'shell@h'] as const

function topologyOf(nodes: readonly string[], leaving: readonly string[] = []): PlanTopology {
  const members = [...nodes.map(up), ...leaving.map((node) => ({ node, status: 'leaving' as const }))]
  const observations = [{ ...complete('dns', 1_000, []), members }]
  return { sources: ['dns'], intervalMs: 5_000, policy: { ...defaultPolicy }, observations }
}

/** The survey of `self`, which is connected to the nodes in `views`. Each of them gives its view. */
function setUp(
  t: TestContext,
  {
    self = A,
    views,
    isController = false,
    topologies = { web: topologyOf([A, B, C, D]) },
  }: {
    self?: string
    isController?: boolean
    views: Record<string, PeerLinks>
    topologies?: Record<string, PlanTopology>
  },
) {
  const ended = new AbortController()
  t.after(() => ended.abort())
  const clock = createManualClock()
  const asked: (readonly string[])[] = []
  const mesh = createFakeMesh(self)
  for (const node of Object.keys(views)) mesh.links.add(node)
  const decided = plan(undefined, { self, isController, now: 2_000, links: [...mesh.links], topologies })
  const away = { code: 'not_connected', message: 'no connection' }
  async function linksOf(nodes: readonly string[]) {
    asked.push(nodes.filter((node) => node !== self))
    return nodes.map((node) => (node === self ? [...mesh.links] : (views[node] ?? away)))
  }
  const { signal } = ended
  const facts = { self, role: roleOf(isController), plan: () => decided, links: mesh.links }
  const survey = createSurvey({
    driver: { ...driverOf(mesh), linksOf },
    topologies: () => Object.keys(topologies),
    clock,
    signal,
    log: createFakeLog(),
    snapshot: () => createFakeView({ ...facts, now: clock.now() }).snapshot(),
  })
  return { survey, clock, asked, away, mesh, facts }
}

test('a complete mesh misses no connection, whatever else is connected to it', async (t) => {
  const views = { [B]: [A, C, D, SHELL], [C]: [A, B, D], [D]: [A, B, C], [SHELL]: [] }
  const { survey, asked } = setUp(t, { views })
  const { missingConnections, nodes, by } = await survey.report()
  assert.deepEqual([missingConnections, by], [0, A])
  assert.deepEqual(
    nodes,
    [A, B, C, D].map((node) => ({ node, missing: [] })),
  )
  assert.deepEqual(asked, [[B, C, D]])
})

test('a controller asks each minute, and has no row for itself', async (t) => {
  // Among sidecars, only the one whose name sorts first would ask.
  const self = 'z@h'
  const { survey, clock } = setUp(t, {
    self,
    isController: true,
    views: { [A]: [B], [B]: [A, C], [C]: [A, B] },
    topologies: { web: topologyOf([A, B, C]) },
  })
  void survey.run()
  await clock.advance(61_000)
  assert.deepEqual([survey.last()?.by, survey.missingConnections()], [self, 1])
  assert.deepEqual(
    survey.last()?.nodes,
    [A, B, C].map((node) => ({ node, missing: node === A ? [C] : [] })),
  )
})

test('each pair without a connection counts once, whether one node misses it or both', async (t) => {
  const { survey } = setUp(t, { views: { [B]: [A, D], [C]: [A], [D]: [A, B, C] } })
  const { missingConnections, nodes } = await survey.report()
  assert.deepEqual(nodes, [
    { node: A, missing: [] },
    { node: B, missing: [C] },
    { node: C, missing: [B, D] },
    { node: D, missing: [] },
  ])
  assert.equal(missingConnections, 2)
})

test('a node that does not respond, or is not connected, has an error in place of its connections', async (t) => {
  const error = { code: 'rpc_timeout', message: 'no response' }
  const { survey, away } = setUp(t, { views: { [B]: error, [C]: [A, B] } })
  const { missingConnections, nodes } = await survey.report()
  assert.deepEqual(nodes, [
    { node: A, missing: [D] },
    { node: B, error },
    { node: C, missing: [D] },
    { node: D, error: away },
  ])
  assert.equal(missingConnections, 2)
})

test('nodes need no connection if they share no topology, or if one of them leaves', async (t) => {
  const topologies = { web: topologyOf([A, B], [D]), jobs: topologyOf([A, C]) }
  const { survey } = setUp(t, { topologies, views: { [B]: [A], [C]: [A], [D]: [] } })
  const { missingConnections, nodes } = await survey.report()
  assert.deepEqual([missingConnections, nodes.map(({ node }) => node)], [0, [A, B, C]])
})

test('the first of the connected members asks the others once a minute, and its metric has the result, and sooner while a connection is missing', async (t) => {
  const views = { [B]: [A], [C]: [A, D], [D]: [A, C] }
  const { survey, clock, asked } = setUp(t, { views })
  void survey.run()
  assert.equal(survey.missingConnections(), 0)
  await clock.advance(59_000)
  assert.equal(asked.length, 0)
  await clock.advance(1_000)
  assert.deepEqual([asked.length, survey.missingConnections()], [1, 2])
  for (const node of [B, C, D]) views[node] = [A, B, C, D]
  await clock.advance(10_000)
  assert.deepEqual([asked.length, survey.missingConnections()], [2, 0])
  await clock.advance(170_000)
  assert.equal(asked.length, 4)
})

test('the other agents ask only on request, and their metric stays 0', async (t) => {
  const { survey, clock, asked } = setUp(t, { self: B, views: { [A]: [B], [C]: [B], [D]: [B] } })
  void survey.run()
  await clock.advance(600_000)
  assert.equal(asked.length, 0)
  assert.equal((await survey.report()).missingConnections, 3)
  assert.equal(survey.missingConnections(), 0)
})

test('callers share a report for a minute, except those that want a fresh one', async (t) => {
  const topologies = { web: topologyOf([A, B]) }
  const { survey, clock, asked } = setUp(t, { topologies, views: { [B]: [A] } })
  const [first, second] = await Promise.all([survey.report({ fresh: true }), survey.report({ fresh: true })])
  assert.equal(first, second)
  await clock.advance(59_000)
  assert.equal(await survey.report(), first)
  assert.equal(asked.length, 1)
  assert.notEqual(await survey.report({ fresh: true }), first)
  await clock.advance(60_000)
  await survey.report()
  assert.equal(asked.length, 3)
})

test('a report with a missing connection is only good for 10 s', async (t) => {
  const { survey, clock } = setUp(t, { views: { [B]: [A] } })
  const first = await survey.report()
  await clock.advance(9_000)
  assert.equal(await survey.report(), first)
  await clock.advance(1_000)
  assert.notEqual(await survey.report(), first)
})

test('without a way to ask other nodes there is an error, and no report', async () => {
  const { signal } = new AbortController()
  const distribution = createFakeMesh(A)
  const clock = createManualClock()
  const survey = createSurvey({
    driver: driverOf(distribution),
    topologies: () => ['web'],
    clock,
    signal,
    log: createFakeLog(),
    snapshot: () => createFakeView().snapshot(),
  })
  await assert.rejects(survey.report(), { code: 'survey_unsupported' })
  assert.equal(survey.last(), undefined)
  assert.equal(survey.missingConnections(), 0)
})

test('an agent makes a new report as soon as it has lost a member', async (t) => {
  for (const isController of [true, false]) {
    const { survey, mesh } = setUp(t, { self: 'z@h', isController, views: { [A]: [B], [B]: [A] } })
    const first = await survey.report()
    assert.equal(await survey.report(), first)
    mesh.links.delete(B)
    assert.notEqual(await survey.report(), first)
  }
})

test('there is no report, and no cached one either, while planning fails or the node has left', async (t) => {
  const { survey, facts } = setUp(t, { topologies: { web: topologyOf([A, B]) }, views: { [B]: [A] } })
  await survey.report()
  Object.assign(facts, { planError: { code: 'plan_contradiction', message: 'No plan.' } })
  await assert.rejects(survey.report(), { code: 'plan_contradiction' })
  const left = { ...facts.plan(), leave: true }
  Object.assign(facts, { planError: undefined, plan: () => left })
  await assert.rejects(survey.report(), { code: 'leaving' })
})
