import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkPlan } from '../../../core/plan/invariants.ts'
import type { Plan, PlanInput } from '../../../core/plan/types.ts'
import { defaultPolicy } from '../../../core/model/policy.ts'
import type { State } from '../../../core/plan/state.ts'
import { names } from '../../support/rounds.ts'
import { formedMesh } from './meshes.ts'

/**
 * Runs `checkPlan` on a plan in a mesh of `count` nodes, after `change` has corrupted it. The source's last response listed n1 to n`left`.
 */
function checkCorrupted(count: number, left: number, change: (plan: Plan, state: State) => void, forRounds = 20): void {
  const mesh = formedMesh(count)
  mesh.rounds(forRounds, names(left))
  for (const node of names(count - 1, 2)) mesh.links.add(node)
  const before = structuredClone(mesh.state ?? assert.fail('expected a state'))
  for (const topology of Object.values(before.topologies)) {
    topology.removed = []
    topology.removalClocks = []
  }
  const made = structuredClone({ ...mesh.plan, connect: [], disconnect: [], state: before })
  change(made, made.state)
  const input: PlanInput = {
    self: mesh.self,
    now: mesh.now,
    links: [...mesh.links],
    topologies: { web: { sources: ['dns'], intervalMs: 5_000, policy: defaultPolicy, observations: [] } },
  }
  checkPlan(made, {
    before: structuredClone({ ...before, topologies: withoutRemovals(before) }),
    input,
    linked: new Set(mesh.links).add(mesh.self),
  })
}

function withoutRemovals({ topologies }: State): State['topologies'] {
  return Object.fromEntries(Object.entries(topologies).map(([name, each]) => [name, { ...each, removed: [] }]))
}

/** Marks the nodes as removed in the returned state, as the rules would do. */
function remove(state: State, nodes: readonly string[], { missedMs }: { missedMs?: number } = {}): void {
  const web = state.topologies.web ?? assert.fail('expected the topology')
  const dns = web.sources.dns ?? assert.fail('expected the source')
  for (const node of nodes) {
    web.removed.push(node)
    web.removalClocks.push(web.clock)
    dns.missing[node] = { namedClock: 0, misses: 5, missedMs: missedMs ?? dns.missing[node]?.missedMs ?? 60_000 }
  }
}

const contradiction = (sentence: RegExp) => ({ code: 'plan_contradiction', message: sentence })

test('a plan that keeps the rules passes', () => {
  checkCorrupted(10, 9, (_plan, state) => remove(state, ['n10@h']))
})

test('a plan whose recheckAt has passed throws', () => {
  const broken = (plan: Plan) => (plan.recheckAt = 0)
  assert.throws(() => checkCorrupted(5, 5, broken), contradiction(/recheckAt has passed/))
})

test('a plan that dials a connected node throws', () => {
  const broken = ({ connect }: Plan) => void connect.push({ node: 'n2@h', attempt: 1, reason: 'new' })
  assert.throws(() => checkCorrupted(5, 5, broken), contradiction(/n2@h.* dialled/))
})

test('a plan that disconnects self, an unconnected node or an unknown node throws', () => {
  const cut = (node: string) => (plan: Plan) => void plan.disconnect.push({ node, reason: 'absent' })
  assert.throws(() => checkCorrupted(5, 5, cut('n1@h')), contradiction(/n1@h.* no connection/))
  assert.throws(() => checkCorrupted(5, 5, cut('n9@h')), contradiction(/n9@h.* no connection/))
  const stranger = (plan: Plan) => cut('shell@h')(plan)
  assert.throws(() => judgeWith('shell@h', stranger), contradiction(/shell@h.* no source/))
})

/** Like {@link checkCorrupted}, with a connection to a node that no source ever listed. */
function judgeWith(node: string, change: (plan: Plan) => void): void {
  const mesh = formedMesh(5)
  mesh.links.add(node)
  const made = { ...mesh.plan, disconnect: [...mesh.plan.disconnect] }
  change(made)
  const { state: before = assert.fail('expected a state') } = mesh
  const input = { self: mesh.self, now: mesh.now, links: [...mesh.links], topologies: {} }
  checkPlan(made, { before, input, linked: new Set(mesh.links) })
}

test('a plan that removes a listed node throws', () => {
  const broken = (_plan: Plan, state: State) => void state.topologies.web?.removed.push('n2@h')
  assert.throws(() => checkCorrupted(5, 5, broken), contradiction(/n2@h.* removed.* lists it/))
})

test('a plan that removes a node whose source fails throws', () => {
  const broken = (_plan: Plan, state: State) => {
    remove(state, ['n10@h'])
    const source = state.topologies.web?.sources.dns
    if (source) source.outcome = 'failed'
  }
  assert.throws(() => checkCorrupted(10, 9, broken), contradiction(/n10@h.* removed.* failing/))
})

test('a plan that removes more than the budget without confirmation throws', () => {
  assert.throws(
    () => checkCorrupted(10, 6, (_plan, state) => remove(state, names(4, 7), { missedMs: 100_000 })),
    contradiction(/4 .* unconfirmed .*4 of 10/),
  )
  checkCorrupted(10, 6, (_plan, state) => remove(state, names(4, 7), { missedMs: 300_000 }))
})

test('a plan that removes one of three nodes without confirmation throws', () => {
  assert.throws(
    () => checkCorrupted(3, 2, (_plan, state) => remove(state, ['n3@h'], { missedMs: 100_000 })),
    contradiction(/1 .* unconfirmed .*1 of 3/),
  )
})

test('a plan that removes a node beyond the limit throws', () => {
  assert.throws(
    () => checkCorrupted(10, 4, (_plan, state) => remove(state, names(6, 5), { missedMs: 900_000 })),
    contradiction(/6 .* removed while 6 of 10/),
  )
})
