import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { Observation } from '../../../core/model/member.ts'
import { decayedPenalty, backoffDelay, raisedPenalty } from '../../../core/plan/backoff.ts'
import { plan } from '../../../core/plan/plan.ts'
import { type Plan, type PlanInput } from '../../../core/plan/types.ts'
import { defaultPolicy, graceOf, type Policy } from '../../../core/model/policy.ts'
import type { State } from '../../../core/plan/state.ts'
import { agent, members, names, observation } from '../../support/rounds.ts'
import { formedMesh, topologiesOf } from './meshes.ts'

// Cases at the limits of a rule, or where two rules meet. Each has found a fault that no other test noticed.
const SELF = 'n1@h'
const LEAVING = { node: 'n2@h', status: 'leaving' } as const
const HOUR_MS = 3_600_000

test('a response that lists this node alone is suspect, also while no other node is connected', () => {
  let listed = names(3)
  const planAt = topologiesOf(() => ({ web: listed }))
  planAt(HOUR_MS, { links: [] })
  listed = [SELF]
  assert.equal(planAt(HOUR_MS + 5_000, { links: [] }).topologies['web']?.sources['web']?.doubted, true)
})

describe('time', () => {
  test('a source gives one response at a time: a second one with the same time changes nothing', () => {
    const error = { code: 'timeout', message: 'no answer' }
    let response: Observation = { source: 'web', at: HOUR_MS, outcome: 'failed', error }
    const planAt = topologiesOf(() => ({ web: response }))
    planAt(HOUR_MS)
    response = observation('web', HOUR_MS, names(3))
    assert.equal(planAt(HOUR_MS + 1).topologies['web']?.sources['web']?.outcome, 'failed')
  })

  test('setting the clock back does not prolong the drain of a leaving node', () => {
    const mesh = formedMesh(4)
    const response = [SELF, LEAVING, 'n3@h', 'n4@h']
    mesh.rounds(6, response)
    mesh.round(response, -HOUR_MS)
    mesh.rounds(7, response)
    assert.deepEqual(mesh.cuts, ['n2@h'])
  })

  test('time in which the process stood still does not count for the drain of a leaving node', () => {
    const mesh = formedMesh(4)
    const response = [SELF, LEAVING, 'n3@h', 'n4@h']
    mesh.round(response)
    mesh.round(response, HOUR_MS)
    assert.deepEqual(mesh.cuts, [])
    mesh.rounds(12, response)
    assert.deepEqual(mesh.cuts, ['n2@h'])
  })

  test('setting the clock back does not undo an absence', () => {
    const mesh = formedMesh(4)
    mesh.rounds(6, names(3))
    mesh.round(names(3), -HOUR_MS)
    mesh.rounds(7, names(3))
    assert.deepEqual(mesh.cuts, ['n4@h'])
  })

  test('after the clock was set back, a source that fails is not stale since a time to come', () => {
    const mesh = formedMesh(4)
    mesh.round({ dns: 'failed' }, -HOUR_MS)
    mesh.round({ dns: 'failed' })
    const { staleSince = Infinity } = mesh.plan.topologies.web?.sources.dns ?? {}
    assert.ok(staleSince <= mesh.now, `${staleSince - mesh.now} ms ahead`)
  })

  test('with interval never, at most a minute of each gap between two responses counts', () => {
    const mesh = formedMesh(4, { intervalMs: 0 })
    const round = () => mesh.round(names(3), HOUR_MS)
    for (let miss = 1; miss <= 3; miss++) round()
    assert.deepEqual(mesh.cuts, [], 'two minutes of grace, which is three there')
    round()
    assert.deepEqual(mesh.cuts, ['n4@h'])
  })

  test('the end of a drain is planned on time, and checked after one interval at the latest', () => {
    const mesh = formedMesh(4)
    mesh.round([SELF, LEAVING, 'n3@h', 'n4@h'])
    assert.deepEqual(mesh.plan.hold, [{ node: 'n2@h', reason: 'leaving', until: mesh.now + defaultPolicy.drain }])
    assert.equal(mesh.plan.recheckAt, mesh.now + mesh.intervalMs)
  })

  test('a condition that only a response can end is checked at the next response, and not by plans without a pause', () => {
    const mesh = formedMesh(4)
    for (let miss = 1; miss <= 13; miss++) mesh.round(names(3), 4_990)
    assert.deepEqual(mesh.plan.hold, [{ node: 'n4@h', reason: 'grace', until: mesh.now + 120 }])
    assert.equal(mesh.plan.recheckAt, mesh.now + mesh.intervalMs)
  })

  test('observations that arrive out of order are used in the order of their times', () => {
    const now = 1_700_000_000_000
    const observations = [observation('s', now, { partial: ['n3@h'] }), observation('s', now - 1, names(2))]
    const web = { sources: ['s'], intervalMs: 5_000, policy: defaultPolicy, observations }
    const { connect } = plan(undefined, { self: SELF, now, links: [], topologies: { web } })
    assert.deepEqual(connect.map(({ node }) => node).sort(), ['n2@h', 'n3@h'])
  })
})

describe('self', () => {
  test('a node that leaves removes no other node', () => {
    const mesh = formedMesh(4)
    const response = [SELF, LEAVING, 'n3@h', 'n4@h']
    mesh.rounds(12, response)
    assert.deepEqual(mesh.cuts, [])
    mesh.now += mesh.intervalMs
    assert.deepEqual(mesh.decide({ dns: response }, { leaving: true }).disconnect, [])
    assert.deepEqual(mesh.decide({ dns: 'silent' }).disconnect, [{ node: 'n2@h', reason: 'leaving' }])
  })

  test('stays if one of its topologies omits it and another one lists it', () => {
    const others = names(3, 2)
    const next = topologiesOf((now) => ({ blue: now < 20_000 ? names(4) : others, green: names(4) }))
    for (let now = 1_000; now < HOUR_MS; now += 5_000) assert.equal(next(now).leave, false, `${now}`)
  })

  test('has no connection to itself: it is never disconnected or held', () => {
    const mesh = formedMesh(4)
    mesh.rounds(5, names(3, 2))
    assert.deepEqual([mesh.plan.disconnect, mesh.plan.hold, mesh.plan.leave], [[], [], false])
  })
})

describe('answers', () => {
  test('a stale response does not change which nodes were missing before', () => {
    const mesh = formedMesh(4)
    mesh.rounds(10, names(3))
    mesh.now += mesh.intervalMs
    const error = { code: 'stale', message: 'an old answer' }
    const stale: Observation = { source: 'dns', at: mesh.now, outcome: 'failed', members: members(names(4)), error }
    const web = { sources: ['dns'], intervalMs: mesh.intervalMs, policy: mesh.policy, observations: [stale] }
    mesh.decide({}, { topologies: { web } })
    mesh.rounds(3, names(3))
    assert.deepEqual(mesh.cuts, ['n4@h'], '13 answers left it out, though a failure came between them')
  })

  test('a response without ids removes no known id', () => {
    const mesh = agent()
    const identified = names(3).map((node) => ({ node, status: 'up' as const, id: `of ${node}` }))
    mesh.round(identified)
    mesh.round(names(3))
    mesh.round([SELF, LEAVING, { node: 'n3@h', status: 'up', address: { host: 'n3.internal', port: 9_000 } }])
    mesh.round(identified)
    assert.ok(!mesh.eventTypes().includes('member_renewed'))
  })
})

test('a new node under an old name is dialled by its name if its source gives no address, not at the old address', () => {
  const mesh = agent()
  const address = { host: 'n2.internal', port: 9_000 }
  mesh.round([SELF, { node: 'n2@h', status: 'up', id: 'one', address }])
  mesh.now += mesh.intervalMs
  assert.deepEqual(mesh.decide({ dns: [SELF, { node: 'n2@h', status: 'up', id: 'two' }] }).connect, [
    { node: 'n2@h', attempt: 1, reason: 'new' },
  ])
})

describe('suspect responses', () => {
  const without = (...nodes: string[]) => names(10).filter((node) => !nodes.includes(node))
  const isDoubted = (mesh: ReturnType<typeof agent>) => mesh.plan.topologies.web?.sources.dns?.doubted === true

  /** A mesh of ten nodes whose source omitted these and then listed them again, one after the other. */
  function listedAgain(nodes: readonly string[]) {
    const mesh = formedMesh(10)
    for (const node of nodes) {
      mesh.round(without(node))
      mesh.round(names(10))
    }
    return mesh
  }

  test('stay suspect for longer with each further node that is listed again', () => {
    const mesh = listedAgain(['n2@h', 'n3@h'])
    mesh.rounds(50, names(10))
    mesh.round(without('n4@h'))
    mesh.round(names(10))
    mesh.rounds(50, names(10))
    assert.equal(isDoubted(mesh), true, '250 s after the last of them')
    mesh.rounds(10, names(10))
    assert.equal(isDoubted(mesh), false)
  })

  test('include one that lists only this node, however often it comes', () => {
    const mesh = formedMesh(4)
    mesh.rounds(100, [SELF])
    assert.deepEqual([mesh.cuts, isDoubted(mesh)], [[], true])
  })

  test('is not raised by two nodes that are brought back an hour apart', () => {
    const mesh = listedAgain(['n2@h'])
    mesh.rounds(720, names(10))
    mesh.round(without('n3@h'))
    mesh.round(names(10))
    assert.equal(isDoubted(mesh), false)
  })
})

describe('the budget', () => {
  test('leaving nodes do not count for how many connections may be lost at once with a penalty', () => {
    const mesh = formedMesh(10)
    const leaving = ['n7@h', 'n8@h', 'n9@h', 'n10@h'].map((node) => ({ node, status: 'leaving' }) as const)
    const response = [...names(6), ...leaving]
    mesh.round(response)
    for (const node of ['n2@h', 'n3@h']) mesh.links.delete(node)
    // Two of six: this node is the likely cause, so the peers have no penalty and are dialled at once.
    const { connect } = mesh.round(response)
    assert.deepEqual(connect.map(({ node }) => node).sort(), ['n2@h', 'n3@h'])
  })

  test('counts this node, whether a source lists it or not', () => {
    const mesh = agent()
    mesh.form(names(9, 2))
    mesh.rounds(13, names(6, 2))
    assert.deepEqual(mesh.cuts.toSorted(), ['n10@h', 'n8@h', 'n9@h'], 'three of ten')
  })

  test('does not count leaving nodes', () => {
    const mesh = formedMesh(10, { policy: { drain: HOUR_MS } })
    const staying = names(6).map((node) => ({ node, status: 'up' as const }))
    const leaving = names(4, 7).map((node) => ({ node, status: 'leaving' as const }))
    mesh.round([...staying, ...leaving])
    mesh.rounds(20, [...staying.slice(0, 4), ...leaving])
    assert.deepEqual([mesh.cuts, mesh.plan.topologies.web?.guard?.members], [[], 6])
  })

  test('that is met again by a partial response removes no node for that answer', () => {
    const mesh = formedMesh(10)
    mesh.rounds(20, names(5))
    mesh.round({ dns: { partial: names(8) } })
    assert.deepEqual(mesh.cuts, [])
    assert.deepEqual(mesh.plan.hold.map(({ node, reason }) => `${node} ${reason}`).sort(), [
      'n10@h doubted',
      'n9@h doubted',
    ])
  })
})

describe('absence', () => {
  test('a damaged state with a negative number of dials does not keep its peer from being dialled', () => {
    const mesh = formedMesh(3)
    mesh.state = { ...structuredClone(mesh.state), peers: { 'n4@h': { attempt: -1 } } } as typeof mesh.state
    mesh.round(names(4))
    assert.ok(mesh.dials.includes('n4@h'))
  })

  test('a damaged state in which a node leaves that no source knows removes nobody', () => {
    const mesh = formedMesh(4)
    const answers = { dns: names(4), spare: names(4) }
    mesh.round(answers)
    const damaged = structuredClone(mesh.state)
    Object.assign(damaged?.topologies.web?.sources.dns?.leavingClocks ?? {}, { 'n9@h': 0 })
    mesh.state = damaged
    mesh.links.add('n9@h')
    mesh.alive.add('n9@h')
    mesh.round(answers)
    assert.deepEqual(mesh.cuts, [])
  })

  test('in as many responses as misses is enough if they took the grace', () => {
    const mesh = formedMesh(4, { policy: { misses: 10, grace: 15_000 } })
    mesh.rounds(9, names(3))
    assert.deepEqual([mesh.cuts, mesh.plan.hold], [[], [{ node: 'n4@h', reason: 'misses' }]])
    mesh.round(names(3))
    assert.deepEqual(mesh.cuts, ['n4@h'])
  })

  test('is judged only by the sources that once listed the node', () => {
    const mesh = agent()
    for (const node of names(3, 2)) mesh.alive.add(node)
    mesh.rounds(3, { a: names(4), b: names(3) })
    mesh.rounds(13, { a: names(3), b: names(3) })
    assert.deepEqual(mesh.cuts, ['n4@h'])
  })

  test('starts again when a source has listed a removed node again, even if its connection stayed', () => {
    const mesh = formedMesh(4)
    mesh.round({ dns: names(4), b: names(4) })
    const tell = (dns: string[]) => {
      mesh.now += mesh.intervalMs
      return mesh.decide({ dns, b: names(3) }).disconnect.map(({ node }) => node)
    }
    for (let round = 1; round <= 12; round++) assert.deepEqual(tell(names(3)), [])
    assert.deepEqual(tell(names(3)), ['n4@h'], 'removed; its link is slow to go')
    assert.deepEqual(tell(names(4)), [])
    assert.deepEqual(tell(names(3)), [])
  })
})

describe('forgetting', () => {
  test('a missing node whose connection was lost at once is kept: its dial did not fail', () => {
    const mesh = formedMesh(3)
    mesh.round(names(4))
    assert.ok(mesh.dials.includes('n4@h'))
    mesh.now += 5_000
    mesh.decide({ dns: names(3) }, { outcomes: [{ node: 'n4@h', ok: true }] })
    assert.ok(!mesh.eventTypes().includes('member_forgotten'))
  })

  function dialAtEndOfGrace() {
    const mesh = formedMesh(4)
    mesh.rounds(11, names(3))
    mesh.links.delete('n4@h')
    const next = (more = {}) => {
      mesh.now += mesh.intervalMs
      return mesh.decide({ dns: names(3) }, more)
    }
    mesh.decide({ dns: 'silent' })
    assert.equal(next().connect[0]?.node, 'n4@h')
    next()
    assert.ok(!mesh.eventTypes().includes('member_forgotten'))
    return { mesh, next }
  }

  test('a node is removed if its dial succeeds after the grace period', () => {
    const { mesh, next } = dialAtEndOfGrace()
    mesh.links.add('n4@h')
    assert.deepEqual(next().disconnect, [{ node: 'n4@h', reason: 'absent' }])
  })

  test('a node is forgotten if its dial fails after the grace period', () => {
    const { mesh, next } = dialAtEndOfGrace()
    assert.deepEqual(next({ outcomes: [{ node: 'n4@h', ok: false }] }).connect, [])
    assert.ok(mesh.eventTypes().includes('member_forgotten'))
  })

  const forgotten = (mesh: ReturnType<typeof agent>) =>
    mesh.events.filter(({ type }) => type === 'member_forgotten').length

  test('takes confirm if one source omits the dead node and the other one is down', () => {
    const mesh = agent()
    // The results of the dials are not reported, so they do not show that the absent node is dead.
    const tell = (b: string[]) => {
      mesh.now += mesh.intervalMs
      mesh.decide({ a: forgotten(mesh) === 0 && b.length === 4 ? names(4) : 'failed', b })
    }
    tell(names(4))
    for (let round = 1; round < 60; round++) tell(names(3))
    assert.equal(forgotten(mesh), 0)
    tell(names(3))
    assert.equal(forgotten(mesh), 1)
  })

  test('deletes the id and the address of a node', () => {
    const mesh = agent()
    const details = { id: 'an id', address: { host: 'n2.internal', port: 9_000 } }
    mesh.round([SELF, { node: 'n2@h', status: 'up', ...details }, 'n3@h'])
    mesh.rounds(80, [SELF, 'n3@h'])
    assert.equal(forgotten(mesh), 1)
    assert.ok(!JSON.stringify(mesh.state).includes('n2'), JSON.stringify(mesh.state))
  })

  test('is final while the source is down: no node is dialled because of a response from an hour ago', () => {
    const mesh = agent()
    mesh.round(names(3))
    mesh.rounds(720, { dns: 'failed' })
    assert.equal(forgotten(mesh), 2)
    mesh.dials = []
    mesh.rounds(20, { dns: 'failed' })
    assert.deepEqual([mesh.dials, forgotten(mesh)], [[], 2])
  })
})

test('a node that leaves one topology is dialled for another', () => {
  const leaving = (now: number): Observation => {
    return { source: 'blue', at: now, outcome: 'complete', members: [...members([SELF, 'n3@h']), LEAVING] }
  }
  const next = topologiesOf((now) => ({ blue: leaving(now), green: names(2) }))
  assert.deepEqual(
    next(1_000, { links: [] })
      .connect.map(({ node }) => node)
      .sort(),
    ['n2@h', 'n3@h'],
  )
})

test('nodes wait for different times before they dial a peer again, each at least half of what the penalty gives', () => {
  const waits = names(20).map((self) => backoffDelay(3, 10_000, { self, peer: 'p@h', attempt: 4 }))
  assert.equal(new Set(waits).size, 20)
  assert.ok(
    waits.every((wait) => wait >= 875 && wait <= 1_750),
    waits.join(),
  )
  assert.equal(new Set(names(20).map((peer) => backoffDelay(3, 10_000, { self: SELF, peer, attempt: 4 }))).size, 20)
})

test('a topology and a source may have the name of a property of every JavaScript object', () => {
  const mesh = agent()
  const observations = [observation('toString', mesh.now, names(2))]
  const web = { sources: ['toString'], intervalMs: 5_000, policy: mesh.policy, observations }
  const made = mesh.decide({}, { topologies: { constructor: web } })
  assert.deepEqual(
    made.connect.map(({ node }) => node),
    ['n2@h'],
  )
  assert.equal(made.state.topologies['constructor']?.clock, 0)
})

test('three half-lives after its last failure a peer waits for less than a second, however long it was dead', () => {
  let penalty = 0
  for (let dial = 1; dial <= 1_000; dial++) {
    penalty = raisedPenalty(decayedPenalty({ penalty, penaltyAt: 0 }, 5_000, 60_000))
  }
  const later = raisedPenalty(decayedPenalty({ penalty, penaltyAt: 0 }, 180_000, 60_000))
  for (const peer of names(50)) assert.ok(backoffDelay(later, 10_000, { self: SELF, peer, attempt: 1_000 }) < 1_000)
})

test('a topology whose source failed from the start is not formed without a connection', () => {
  const mesh = agent()
  mesh.rounds(3, { dns: 'failed' })
  assert.equal(mesh.plan.topologies.web?.formed, false)
})

for (const [kind, response] of [
  ['partial', { partial: names(3, 2) }],
  ['doubted', []],
] as const) {
  test(`a ${kind} answer without this node is no sign of a wrong name`, () => {
    const mesh = agent()
    mesh.rounds(3, { dns: response })
    assert.ok(!mesh.eventTypes().includes('self_not_listed'))
  })
}

describe('a policy with values below the allowed minimum', () => {
  /** Counts the plans, and the dials to a node that refuses every connection, in 10 s. */
  function tenSeconds(policy: Partial<Policy>, intervalMs = 5_000): { dials: number; plans: number } {
    const until = 10_000
    const observations = [observation('s', 0, names(2))]
    let state: State | undefined
    let [now, dials, plans] = [0, 0, 0]
    let ended: PlanInput['outcomes'] = []
    while (now < until) {
      const web = { sources: ['s'], intervalMs, policy: { ...defaultPolicy, ...policy }, observations }
      const made: Plan = plan(state, { self: SELF, now, links: [], outcomes: ended, topologies: { web } })
      state = made.state
      dials += made.connect.length
      plans++
      ended = made.connect.map(({ node }) => ({ node, ok: false }))
      now = ended.length > 0 ? now + 20 : Math.max(now + 1, made.recheckAt)
    }
    return { dials, plans }
  }

  test('is treated as if it had the minimum', () => {
    const floors = { maxWait: 100, halfLife: 1_000 }
    for (const odd of [0, -1, NaN])
      assert.deepEqual(tenSeconds({ maxWait: odd, halfLife: odd }, 5), tenSeconds(floors, 100))
  })

  test('causes no dials without a pause, and no more plans than there can be changes', () => {
    const { dials, plans } = tenSeconds({ maxWait: 0, halfLife: 0 }, 5)
    // A dial takes 20 ms, and the wait after it is at least half of the shortest `maxWait`.
    assert.ok(dials <= 10_000 / 70, `${dials} dials`)
    assert.ok(plans <= 2 * dials + 100, `${plans} plans`)
  })
})

describe('mass-removal protection', () => {
  test('also keeps nodes whose removal was confirmed by the response that exceeds the limit', () => {
    const mesh = formedMesh(10)
    mesh.rounds(60, names(6))
    mesh.round(names(4))
    assert.deepEqual(mesh.cuts, [])
    assert.equal(mesh.plan.topologies.web?.guard?.limited, true)
  })

  test('delays no other removal if a node comes back within the grace', () => {
    const mesh = formedMesh(10)
    mesh.rounds(6, names(6))
    mesh.rounds(6, names(7))
    assert.deepEqual(mesh.cuts, [])
    mesh.round(names(7))
    assert.deepEqual(new Set(mesh.cuts), new Set(['n8@h', 'n9@h', 'n10@h']))
  })
})

test('a response that claims to hold for a year counts for a day', () => {
  const mesh = agent()
  mesh.round({ dns: { names: names(4), holdsMs: 365 * 24 * HOUR_MS } })
  assert.equal(mesh.state?.topologies.web?.sources.dns?.hold?.ms, 24 * HOUR_MS)
})

test('a plan that breaks a rule is not returned: at the last possible time nothing can be due later', () => {
  const given = { self: SELF, now: Infinity, links: [], topologies: {} }
  assert.throws(() => plan(undefined, given), { code: 'plan_contradiction' })
})

test('a peer that was dialled before gets its turn, however many new names each response has', () => {
  const mesh = agent({ policy: { dialsPerRound: 2 } })
  for (let round = 0; round < 20; round++) mesh.round([...names(2), ...names(4 * round, 3)])
  assert.ok(mesh.dials.filter((node) => node === 'n2@h').length > 1)
})

test('the grace is at least as long as the misses of the policy take', () => {
  assert.equal(graceOf({ ...defaultPolicy, misses: 10 }, 60_000), 9 * 60_000)
})

test('a node that is listed with another port is dialled there', () => {
  const mesh = agent()
  const at = (port: number) => [SELF, { node: 'n2@h', status: 'up' as const, address: { host: '10.0.0.2', port } }]
  mesh.round(at(1))
  mesh.round(at(2), 20_000)
  assert.equal(mesh.round(at(2), 20_000).connect[0]?.address?.port, 2)
})

test('to forget a node does not change the state that was given', () => {
  const mesh = agent({ policy: { stale: 10_000 } })
  const { state } = mesh.round([SELF, { node: 'n2@h', status: 'up', id: 'one' }])
  const copy = structuredClone(state)
  mesh.rounds(5, { dns: 'silent' })
  assert.ok(mesh.eventTypes().includes('member_forgotten'))
  assert.deepEqual(state, copy)
})

test('a dial that is under way when the clock is set back ends after its usual time', () => {
  const mesh = agent()
  mesh.round(names(2))
  mesh.round(names(2), -HOUR_MS)
  mesh.rounds(4, names(2))
  assert.deepEqual(mesh.dials, ['n2@h', 'n2@h'])
})

test('in a mesh that is not full, a neighbour whose connection has ended counts as lost', () => {
  const mesh = formedMesh(2, { mesh: { degree: 2 } })
  mesh.links.clear()
  const dials = [mesh.round(names(2)), mesh.round(names(2))].flatMap(({ connect }) => connect)
  assert.deepEqual(dials, [{ node: 'n2@h', attempt: 1, reason: 'lost' }])
})
