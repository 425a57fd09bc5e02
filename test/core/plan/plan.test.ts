import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { plan } from '../../../core/plan/plan.ts'
import { defaultPolicy } from '../../../core/model/policy.ts'
import { parseState } from '../../../core/plan/state-schema.ts'
import { agent, names, observation } from '../../support/rounds.ts'
import { formedMesh, topologiesOf } from './meshes.ts'

const reasonsOf = (entries: { node: string; reason: string }[]) =>
  Object.fromEntries(entries.map(({ node, reason }) => [node, reason]))

test('a response may list 10,000 members: of a longer one the rest is not read', () => {
  for (const [count, outcome] of [
    [10_000, 'complete'],
    [10_001, 'partial'],
  ] as const) {
    const { topologies, hold, connect } = agent().decide({ dns: names(count) })
    assert.equal(topologies.web?.sources.dns?.outcome, outcome)
    assert.equal(hold.length + connect.length, 9_999)
  }
})

describe('connecting', () => {
  test('a listed node is dialled once, and not again while the dial is under way', () => {
    const mesh = agent()
    const first = mesh.decide({ dns: names(2) })
    assert.deepEqual(first.connect, [{ node: 'n2@h', attempt: 1, reason: 'new' }])
    mesh.now += 1_000
    const second = mesh.decide({ dns: names(2) })
    assert.deepEqual(second.connect, [])
    assert.deepEqual(second.hold, [{ node: 'n2@h', reason: 'dialling', until: mesh.now - 1_000 + 10_000 }])
  })

  test('a dial without a connection after its timeout has failed: it waits, then is tried again', () => {
    const mesh = agent()
    mesh.decide({ dns: names(2) })
    mesh.now += defaultPolicy.dialTimeout
    const failed = mesh.decide({ dns: names(2) })
    assert.equal(failed.hold[0]?.reason, 'backoff')
    const until = failed.hold[0]?.until ?? 0
    assert.ok(until > mesh.now && until <= mesh.now + 250, `${until - mesh.now}`)
    assert.ok(failed.recheckAt <= until)
    mesh.now = until
    assert.deepEqual(mesh.decide({ dns: names(2) }).connect, [{ node: 'n2@h', attempt: 2, reason: 'retry' }])
  })

  test('waits grow with each failed dial up to maxWait, and a connection resets the wait', () => {
    const mesh = agent()
    const waits: number[] = []
    mesh.decide({ dns: names(2) })
    for (let attempt = 1; attempt <= 10; attempt++) {
      mesh.now += 1
      const made = mesh.decide({ dns: names(2) }, { outcomes: [{ node: 'n2@h', ok: false }] })
      const until = made.hold[0]?.until ?? 0
      waits.push(until - mesh.now)
      mesh.now = until
      assert.equal(mesh.decide({ dns: names(2) }).connect[0]?.attempt, attempt + 1)
    }
    assert.ok(waits.every((wait) => wait <= defaultPolicy.maxWait))
    assert.ok((waits[4] ?? 0) > 2 * (waits[1] ?? 0), waits.join())
    mesh.links.add('n2@h')
    mesh.now += 1
    mesh.decide({ dns: names(2) })
    mesh.links.clear()
    mesh.now += 60 * 60_000
    const lost = mesh.decide({ dns: names(2) })
    assert.equal(lost.hold[0]?.reason, 'backoff')
    assert.ok((lost.hold[0]?.until ?? 0) - mesh.now <= 250, 'an hour later the penalty is forgotten')
  })

  test('connections that are lost all at once add no penalty, because this node was the cause', () => {
    const mesh = formedMesh(5)
    mesh.links.clear()
    mesh.now += 1
    const made = mesh.decide({ dns: 'silent' })
    assert.equal(made.connect.length, 4)
    assert.ok(Object.values(made.state.peers).every(({ penalty }) => penalty === undefined))
  })

  test('at most dialsPerRound dials are under way, in an order that differs from node to node', () => {
    const orders = ['n1@h', 'n2@h'].map((self) => {
      const mesh = agent({ self, policy: { dialsPerRound: 5 } })
      const made = mesh.decide({ dns: names(40) })
      assert.equal(made.connect.length, 5)
      assert.equal(made.hold.filter(({ reason }) => reason === 'round_full').length, 34)
      mesh.now += 10
      assert.equal(mesh.decide({ dns: 'silent' }).connect.length, 0)
      return made.connect.map(({ node }) => node).join()
    })
    assert.notEqual(orders[0], orders[1])
  })

  test('the address that a source gives is part of the dial', () => {
    const address = { host: '10.0.0.2', port: 4370 }
    const made = agent().decide({ dns: [{ node: 'n2@h', status: 'up', address }] })
    assert.deepEqual(made.connect[0]?.address, address)
  })
})

describe('removing', () => {
  test('the grace is never below three intervals', () => {
    const mesh = formedMesh(5, { policy: { grace: 1 } })
    mesh.rounds(3, names(4))
    assert.deepEqual(mesh.cuts, [])
    mesh.round(names(4))
    assert.deepEqual(mesh.cuts, ['n5@h'])
  })

  test('a response that lists the node resets its misses', () => {
    const mesh = formedMesh(5)
    for (let index = 0; index < 20; index++) {
      mesh.rounds(10, names(4))
      mesh.round(names(5))
    }
    assert.deepEqual(mesh.cuts, [])
  })

  test('removals one after another share the budget of confirm', () => {
    const mesh = formedMesh(10)
    for (let left = 9; left >= 6; left--) mesh.rounds(14, names(left))
    assert.deepEqual(mesh.cuts, ['n10@h', 'n9@h', 'n8@h'], 'three of ten within five minutes, not four')
    assert.equal(mesh.plan.hold[0]?.reason, 'budget')
    mesh.rounds(61, names(6))
    assert.deepEqual(mesh.cuts.at(-1), 'n7@h')
  })

  test('a partial response between complete ones does not count as a miss', () => {
    const mesh = formedMesh(5)
    mesh.round(names(4))
    mesh.rounds(100, { dns: { partial: names(4) } })
    mesh.rounds(11, names(4))
    assert.deepEqual(mesh.cuts, [])
    mesh.round(names(4))
    assert.deepEqual(mesh.cuts, ['n5@h'])
  })

  test('after a suspect response, absence counts from zero', () => {
    const mesh = formedMesh(10)
    mesh.rounds(10, names(9))
    mesh.round(names(7))
    mesh.round(names(9))
    assert.equal(mesh.plan.topologies.web?.sources.dns?.doubted, true)
    mesh.rounds(defaultPolicy.confirm / mesh.intervalMs, names(9))
    assert.equal(mesh.plan.topologies.web?.sources.dns?.doubted, undefined)
    mesh.rounds(11, names(9))
    assert.deepEqual(mesh.cuts, [])
    mesh.rounds(2, names(9))
    assert.deepEqual(mesh.cuts, ['n10@h'])
  })

  test('nodes that come back after their connections were gone, or after a partial response, do not make the source suspect', () => {
    const mesh = formedMesh(10)
    mesh.round(names(8))
    mesh.alive.delete('n9@h')
    mesh.alive.delete('n10@h')
    mesh.round(names(8))
    mesh.alive.add('n9@h').add('n10@h')
    mesh.rounds(3, names(8))
    mesh.round(names(10))
    mesh.round({ dns: { partial: names(2) } })
    mesh.round(names(10))
    assert.equal(mesh.plan.topologies.web?.sources.dns?.doubted, undefined)
    assert.equal(mesh.links.size, 9)
  })

  test('new responses count again after the clock was set back', () => {
    const mesh = formedMesh(5)
    mesh.round(names(4), -3_600_000)
    mesh.rounds(13, names(4))
    assert.deepEqual(mesh.cuts, ['n5@h'])
  })

  test('a removed node is kept if its source is suspect before its connection is gone', () => {
    const mesh = formedMesh(10)
    mesh.rounds(12, names(9))
    mesh.now += 5_000
    assert.equal(mesh.decide({ dns: names(9) }).disconnect.length, 1)
    mesh.now += 5_000
    mesh.decide({ dns: names(7) })
    mesh.now += 5_000
    assert.deepEqual(mesh.decide({ dns: names(9) }).disconnect, [])
  })

  test('an agent does not dial a node that it removed, and leaves it alone if it comes back', () => {
    const mesh = formedMesh(5)
    mesh.rounds(20, names(4))
    assert.deepEqual(mesh.cuts, ['n5@h'])
    mesh.links.add('n5@h')
    const dials = mesh.dials.length
    mesh.rounds(100, names(4))
    assert.deepEqual([mesh.cuts, mesh.dials.length], [['n5@h'], dials])
    assert.ok(mesh.links.has('n5@h'))
  })

  test('a failed disconnect is planned again until the connection is gone', () => {
    const mesh = formedMesh(5)
    mesh.rounds(12, names(4))
    mesh.now += 5_000
    for (let index = 0; index < 3; index++) {
      const made = mesh.decide({ dns: names(4) })
      assert.deepEqual(made.disconnect, [{ node: 'n5@h', reason: 'absent' }])
      mesh.now += 5_000
    }
    assert.deepEqual(mesh.decide({ dns: names(5) }).disconnect, [], 'listed again before it went: it stays')
  })

  test('with disconnect: never no node is removed, and the hold says why', () => {
    const mesh = formedMesh(5, { policy: { disconnect: 'never' } })
    mesh.rounds(100, names(4))
    assert.deepEqual(mesh.cuts, [])
    assert.deepEqual(mesh.plan.hold, [{ node: 'n5@h', reason: 'policy' }])
  })

  test('a source that is removed from the config takes its nodes with it, and none is disconnected', () => {
    const mesh = agent()
    mesh.alive.add('n2@h').add('n3@h')
    mesh.rounds(3, { a: names(2), b: ['n3@h'] })
    assert.equal(mesh.links.size, 2)
    mesh.rounds(100, { a: names(2) })
    assert.deepEqual(mesh.cuts, [])
    assert.ok(!JSON.stringify(mesh.state).includes('n3@h'))
  })
})

describe('leaving', () => {
  test('a leaving node is not dialled, keeps its connection for drain, and is then removed outside mass-removal protection', () => {
    const mesh = formedMesh(4)
    const leaving = names(4).map((node) => ({ node, status: node === 'n1@h' ? ('up' as const) : ('leaving' as const) }))
    mesh.round(leaving)
    assert.deepEqual(reasonsOf(mesh.plan.hold), { 'n2@h': 'leaving', 'n3@h': 'leaving', 'n4@h': 'leaving' })
    mesh.rounds(11, leaving)
    assert.deepEqual(mesh.cuts, [])
    mesh.round(leaving)
    assert.deepEqual(mesh.cuts, ['n2@h', 'n3@h', 'n4@h'])
    const dials = mesh.dials.length
    mesh.rounds(10, leaving)
    assert.equal(mesh.dials.length, dials)
  })

  test('a leave stays valid if another source says up, and ends if the same source says up', () => {
    const mesh = agent()
    const left = [{ node: 'n2@h', status: 'leaving' as const }]
    mesh.round({ a: left, b: names(2) })
    mesh.round({ a: 'failed', b: names(2) })
    assert.deepEqual(mesh.dials, [])
    mesh.round({ a: names(2), b: names(2) })
    assert.deepEqual(mesh.dials, ['n2@h'])
  })

  test('a node that must leave dials no node and leaves', () => {
    const made = agent().decide({ dns: names(3) }, { leaving: true })
    assert.deepEqual([made.leave, made.connect, made.disconnect], [true, [], []])
  })

  test('self that is listed as leaving dials no node and leaves after drain', () => {
    const mesh = agent()
    const reply = [{ node: 'n1@h', status: 'leaving' as const }, ...names(3, 2)]
    assert.deepEqual([mesh.round(reply).connect, mesh.plan.leave], [[], false])
    mesh.rounds(12, reply)
    assert.equal(mesh.plan.leave, true)
    mesh.round(names(4))
    assert.equal(mesh.plan.leave, false)
  })

  test('self that was never listed dials as usual, and an event says what is listed', () => {
    const mesh = formedMesh(3, { self: 'app@wrong' })
    mesh.rounds(50, names(3))
    assert.equal(mesh.links.size, 3)
    assert.equal(mesh.plan.leave, false)
    const told = mesh.events.filter(({ type }) => type === 'self_not_listed')
    assert.equal(told.length, 1)
    assert.match(told[0]?.message ?? '', /app@wrong.*n1@h, n2@h, n3@h/)
  })
})

describe('several sources and topologies', () => {
  test('one source that still lists a node keeps it', () => {
    const mesh = formedMesh(5)
    mesh.rounds(5, { a: names(5), b: names(5) })
    mesh.rounds(100, { a: names(4), b: names(5) })
    assert.deepEqual(mesh.cuts, [])
    mesh.rounds(20, { a: names(4), b: names(4) })
    assert.deepEqual(mesh.cuts, ['n5@h'])
  })

  test('a node is due only when the source that omitted it last has done so for long enough', () => {
    const mesh = formedMesh(4)
    mesh.rounds(3, { a: names(4), b: names(4) })
    mesh.rounds(30, { a: names(3), b: names(4) })
    mesh.rounds(12, { a: names(3), b: names(3) })
    assert.deepEqual(mesh.cuts, [])
    mesh.round({ a: names(3), b: names(3) })
    assert.deepEqual(mesh.cuts, ['n4@h'])
  })

  test('if one of two sources is dead, the other one removes no node, and one event says so', () => {
    const mesh = agent()
    mesh.alive.add('n2@h').add('n3@h').add('n4@h')
    mesh.rounds(5, { a: names(4), b: names(4) })
    mesh.rounds(200, { a: names(3), b: 'failed' })
    assert.deepEqual(mesh.cuts, [])
    assert.deepEqual(mesh.plan.hold, [{ node: 'n4@h', reason: 'source_failed' }])
    const told = mesh.events.filter(({ type }) => type === 'source_blocks_removal')
    assert.equal(told.length, 1)
    assert.match(told[0]?.message ?? '', /failing source \(b\)/)
    mesh.rounds(5, { a: names(3) })
    assert.deepEqual(mesh.cuts, ['n4@h'])
  })

  test('two topologies that disagree remove no node', () => {
    const planAt = topologiesOf((now) =>
      now < 20_000 ? { blue: names(4), green: names(4) } : { blue: names(3), green: ['n1@h', 'n2@h', 'n4@h'] },
    )
    for (let now = 1_000; now < 4_000_000; now += 5_000) assert.deepEqual(planAt(now).disconnect, [])
  })

  for (const node of ['n1@h', 'n5@h']) {
    test(`${node === 'n1@h' ? 'this node' : 'a node'} that only one topology lists stays while that topology has a new name and no response`, () => {
      const mesh = agent()
      const others = names(5).filter((other) => other !== node)
      mesh.form(names(5))
      const round = (second: string, reply: 'failed' | readonly string[]) => {
        mesh.now += mesh.intervalMs
        const topology = (source: string, listed: typeof reply) => ({
          sources: [source],
          intervalMs: mesh.intervalMs,
          policy: mesh.policy,
          observations: [observation(source, mesh.now, listed)],
        })
        return mesh.decide({}, { topologies: { web: topology('dns', others), [second]: topology('consul', reply) } })
      }
      for (let index = 0; index < 30; index++) round('store', names(5))
      for (const reply of ['failed', 'failed', names(5)] as const) {
        const { disconnect, leave } = round('database', reply)
        assert.deepEqual([disconnect, leave], [[], false])
      }
      const { disconnect, leave } = round('database', others)
      assert.deepEqual([disconnect, leave], [[], false])
    })
  }
})

describe('formed', () => {
  test('is true when every source has responded and minPeers are connected, and stays true while they are', () => {
    const mesh = agent({ policy: { minPeers: 2 } })
    mesh.alive.add('n2@h').add('n3@h')
    mesh.round({ a: names(3), b: 'silent' })
    mesh.round({ a: names(3), b: 'silent' })
    assert.equal(mesh.plan.topologies.web?.formed, false, 'b has not answered')
    mesh.round({ a: names(3), b: 'failed' })
    assert.equal(mesh.plan.topologies.web?.formed, true, 'b failed while links stand')
    mesh.links.delete('n2@h')
    mesh.alive.delete('n2@h')
    mesh.round({ a: names(3), b: names(3) })
    assert.equal(mesh.plan.topologies.web?.formed, false)
  })

  test('is false while others are listed and none of them is connected, however long', () => {
    const mesh = agent()
    mesh.rounds(1_000, names(3))
    assert.equal(mesh.plan.topologies.web?.formed, false)
    mesh.alive.add('n2@h')
    mesh.rounds(5, names(3))
    assert.equal(mesh.plan.topologies.web?.formed, true, 'one of the two is connected')
  })

  test('is true at the first response that lists only this node, or no node', () => {
    for (const listed of [names(1), []]) assert.equal(agent().round(listed).topologies.web?.formed, true)
  })

  test('does not wait for leaving members, nor for one that is forgotten in the same plan', () => {
    const leaving = agent().round([...names(1), { node: 'n2@h', status: 'leaving' }])
    assert.equal(leaving.topologies.web?.formed, true)
    const mesh = agent()
    mesh.round(names(2))
    do {
      assert.equal(mesh.plan.topologies.web?.formed, false)
      mesh.round(names(1))
    } while (!mesh.eventTypes().includes('member_forgotten'))
    assert.equal(mesh.plan.topologies.web?.formed, true)
  })

  test('is true for a single node with minPeers 0, whatever its sources answer', () => {
    for (const reply of [names(3), 'failed'] as const) {
      const made = agent({ policy: { minPeers: 0 } }).round({ dns: reply })
      assert.equal(made.topologies.web?.formed, true)
    }
  })

  test('a topology without sources is formed', () => {
    const made = agent().decide({})
    assert.deepEqual(made.topologies, { web: { formed: true, sources: {} } })
  })
})

describe('state', () => {
  test('of another node or version is discarded with an event, and no node is removed', () => {
    const mesh = formedMesh(3)
    const other = agent({ self: 'n2@h' })
    other.state = mesh.state
    other.links.add('n1@h').add('n3@h')
    const made = other.decide({ dns: names(3) })
    assert.deepEqual([made.events[0]?.type, made.disconnect], ['state_discarded', []])
    const next = plan({ ...made.state, version: 2 as 1 }, { self: 'n2@h', now: mesh.now, links: [], topologies: {} })
    assert.equal(next.events[0]?.type, 'state_discarded')
  })

  test('survives JSON, and invalid data is no state', () => {
    const mesh = formedMesh(5)
    mesh.round([...names(3), { node: 'n4@h', status: 'leaving', id: 'x', address: { host: '::1', port: 1 } }])
    const copy = JSON.parse(JSON.stringify(mesh.state))
    assert.deepEqual(parseState(copy), mesh.state)
    for (const rubbish of [
      undefined,
      null,
      7,
      'x',
      [],
      {},
      { ...copy, peers: [] },
      { ...copy, topologies: { web: {} } },
    ]) {
      assert.equal(parseState(rubbish), undefined)
    }
  })

  test('loses only the names that are none any more', () => {
    const mesh = formedMesh(3)
    mesh.round(names(2))
    const written = JSON.parse(JSON.stringify(mesh.state).replaceAll('n3@h', 'n3@0.0.0.0'))
    const whole = structuredClone(written)
    const { listed, missing } = whole.topologies.web.sources.dns
    assert.deepEqual([listed, Object.keys(missing)], [['n1@h', 'n2@h'], ['n3@0.0.0.0']])
    delete missing['n3@0.0.0.0']
    assert.deepEqual(parseState(written), whole)
    listed.push('n3@0.0.0.0')
    assert.deepEqual(parseState(whole)?.topologies['web']?.sources['dns']?.listed, ['n1@h', 'n2@h'])
    assert.equal(parseState({ ...written, self: 'n1@0.0.0.0' })?.self, 'n1@0.0.0.0')
  })

  test('may have its names in any order, as earlier versions wrote them', () => {
    const mesh = formedMesh(12)
    const source = mesh.state?.topologies['web']?.sources['dns']
    source?.listed.reverse()
    mesh.round(names(11))
    const after = mesh.state?.topologies['web']?.sources['dns']
    assert.deepEqual(Object.keys(after?.missing ?? {}), ['n12@h'])
    assert.deepEqual(after?.listed.toSorted(), names(11).toSorted())
  })

  test('an observation counts only once, even if its clock was ahead', () => {
    const mesh = formedMesh(5)
    const ahead = observation('dns', mesh.now + 3_600_000, names(4))
    for (let index = 0; index < 100; index++) {
      mesh.now += 5_000
      const made = plan(mesh.state, {
        self: 'n1@h',
        now: mesh.now,
        links: [...mesh.links],
        topologies: { web: { sources: ['dns'], intervalMs: 5_000, policy: mesh.policy, observations: [ahead] } },
      })
      mesh.state = made.state
      assert.deepEqual(made.disconnect, [])
    }
  })
})
