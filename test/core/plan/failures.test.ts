import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { defaultPolicy } from '../../../core/model/policy.ts'
import { parseState } from '../../../core/plan/state-schema.ts'
import { agent, names, observation, random, sample } from '../../support/rounds.ts'
import { formedMesh } from './meshes.ts'

// The numbers are those of test/lab/sim/scenarios/failures.ts, which plays all of these failures in whole meshes.
describe('how discovery fails', () => {
  test('F1 an error or a timeout removes no node and reports the source once', () => {
    const mesh = formedMesh(5)
    mesh.rounds(1_000, { dns: 'failed' })
    assert.deepEqual([mesh.cuts, mesh.links.size], [[], 4])
    assert.equal(mesh.eventTypes().filter((type) => type === 'source_failed').length, 1)
    assert.deepEqual(mesh.plan.topologies.web?.sources.dns?.error, { code: 'timeout', message: 'no answer' })
    mesh.round(names(5))
    assert.equal(mesh.eventTypes().at(-1), 'source_recovered')
  })

  test('F2 a successful but empty answer is doubted and removes no node', () => {
    const mesh = formedMesh(5)
    mesh.rounds(500, [])
    assert.deepEqual(mesh.cuts, [])
    assert.deepEqual(new Set(mesh.plan.hold.map(({ reason }) => reason)), new Set(['doubted']))
    assert.equal(mesh.plan.topologies.web?.sources.dns?.doubted, true)
  })

  test('F2 the reason for an empty response is in the event, the report and the state until it changes', () => {
    const mesh = formedMesh(3)
    const said = { reason: 'NXDOMAIN for A web.test from udp://10.0.0.53:53', code: 'dns_nxdomain' }
    const empty = { source: 'dns', at: mesh.now + 1, outcome: 'complete' as const, members: [], ...said }
    const asked = { sources: ['dns'], intervalMs: mesh.intervalMs, policy: mesh.policy }
    const made = mesh.decide({}, { now: mesh.now + 1, topologies: { web: { ...asked, observations: [empty] } } })
    assert.deepEqual(
      made.events.map(({ type, message }) => [type, message.includes(said.reason)]),
      [['source_doubted', true]],
    )
    const { reason, code } = made.topologies.web?.sources.dns ?? {}
    assert.deepEqual({ reason, code }, said)
    assert.deepEqual(parseState(JSON.parse(JSON.stringify(made.state))), made.state)
    const { sources } = mesh.round(names(3)).topologies.web ?? {}
    assert.deepEqual([sources?.dns?.reason, sources?.dns?.code], [undefined, undefined])
  })

  test('F3 after a true empty response the dead nodes are forgotten within confirm', () => {
    const mesh = formedMesh(5)
    mesh.alive.clear()
    mesh.rounds(1 + defaultPolicy.confirm / mesh.intervalMs, [])
    assert.deepEqual(mesh.state?.peers, {})
    const dials = mesh.dials.length
    mesh.rounds(100, [])
    assert.equal(mesh.dials.length, dials)
  })

  test('F5 a partial response adds nodes and never removes one', () => {
    const mesh = formedMesh(5)
    mesh.alive.add('n6@h')
    mesh.rounds(500, { dns: { partial: ['n1@h', 'n6@h'] } })
    assert.deepEqual([mesh.cuts, mesh.links.size], [[], 5])
  })

  test('F6 one malformed record is skipped and reported, and the rest is kept', () => {
    const mesh = agent()
    const made = mesh.decide({ dns: ['n2@h', 'no at', '', 'a@b@c', 'x@h\n', 'n3@h'] })
    assert.deepEqual(made.connect.map(({ node }) => node).toSorted(), ['n2@h', 'n3@h'])
    const skipped = made.events.filter(({ type }) => type === 'members_skipped')
    assert.equal(skipped.length, 1)
    assert.match(skipped[0]?.message ?? '', /\b4 .*"no at"/)
  })

  test('F7 a response with too many nodes is cut to maxMembers and counts as partial', () => {
    const mesh = formedMesh(5, { policy: { maxMembers: 50 } })
    mesh.rounds(100, [...names(400, 1_000)])
    assert.deepEqual(mesh.cuts, [])
    assert.equal(mesh.plan.topologies.web?.sources.dns?.outcome, 'partial')
    assert.ok(Object.keys(mesh.state?.peers ?? {}).length <= 55)
  })

  test('F13 connections that are lost at once again and again are dialled less and less often', () => {
    const mesh = formedMesh(5)
    let dials = 0
    for (let round = 0; round < 1_400; round++) {
      mesh.links.clear()
      mesh.now += 20
      const { connect } = mesh.decide({ dns: 'silent' })
      for (const { node } of connect) mesh.links.add(node)
      dials += connect.length
      mesh.now += 20
      mesh.decide({ dns: 'silent' })
    }
    assert.ok(dials >= 4 && dials <= 4 * 16, `${dials} dials of four peers in 56 s`)
  })

  test('F14 a response that is older than a counted one changes nothing', () => {
    const mesh = formedMesh(5)
    const before = mesh.state
    const old = observation('dns', mesh.now - 60_000, names(2))
    const made = mesh.decide(
      { dns: 'silent' },
      {
        topologies: { web: { sources: ['dns'], intervalMs: 5_000, policy: mesh.policy, observations: [old] } },
      },
    )
    assert.deepEqual(made.state.topologies.web?.sources, before?.topologies.web?.sources)
  })

  test('F17 after a pause of the process, the time that it did not observe does not count', () => {
    const mesh = formedMesh(5)
    mesh.round(names(4))
    mesh.round(names(4), 3_600_000)
    mesh.round(names(4), 3_600_000)
    mesh.round(names(4), 3_600_000)
    assert.deepEqual(mesh.cuts, [])
  })

  test('F18 a name that occurs twice in a response is one node, and self is no peer', () => {
    const made = agent().decide({ dns: ['n1@h', 'n2@h', 'n2@h', 'n1@h', 'n2@h'] })
    assert.deepEqual(
      made.connect.map(({ node }) => node),
      ['n2@h'],
    )
    assert.equal(made.topologies.web?.sources.dns?.members, 2)
    const both = agent().decide({
      dns: [
        { node: 'n2@h', status: 'leaving', id: 'old' },
        { node: 'n2@h', status: 'up', id: 'new' },
      ],
    })
    assert.equal(both.connect.length, 1, 'the successor under the same name is up')
  })

  test('F24 active mass-removal protection is always visible: in an event, in the report and in the holds', () => {
    const mesh = formedMesh(10)
    mesh.rounds(2, names(6))
    const { guard } = mesh.plan.topologies.web ?? {}
    assert.deepEqual([guard?.absent, guard?.members], [4, 10])
    assert.equal(mesh.eventTypes().filter((type) => type === 'guard_raised').length, 1)
    assert.equal(mesh.plan.hold.filter(({ reason }) => reason === 'budget').length, 4)
    mesh.round(names(10))
    assert.equal(mesh.eventTypes().filter((type) => type === 'guard_released').length, 1)
  })

  test('a flapping source is recognised by the nodes that it brings back', () => {
    const mesh = agent()
    const next = random(3)
    mesh.form(names(10))
    for (let round = 0; round < 20; round++) {
      mesh.round(sample(names(10), 8, next))
      assert.deepEqual(mesh.plan.disconnect, [])
    }
    assert.equal(mesh.plan.topologies.web?.sources.dns?.doubted, true)
    mesh.rounds(1 + defaultPolicy.confirm / mesh.intervalMs, names(10))
    assert.equal(mesh.plan.topologies.web?.sources.dns?.doubted, undefined)
    assert.ok(mesh.eventTypes().includes('source_trusted'))
  })
})
