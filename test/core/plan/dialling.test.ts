import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { Plan, PlanInput } from '../../../core/plan/types.ts'
import { plan } from '../../../core/plan/plan.ts'
import { defaultPolicy, type Policy } from '../../../core/model/policy.ts'
import type { State } from '../../../core/plan/state.ts'
import { agent, names, observation } from '../../support/rounds.ts'
import { formedMesh } from './meshes.ts'

const SECOND = 1_000
const MINUTE = 60 * SECOND

type Outcome = { ok: boolean; code?: string; afterMs: number }

/**
 * One agent in virtual time whose dials all end as `dial` says. It plans when a dial ends, when the plan asks for it, and at each interval.
 */
function dialler(
  listed: (now: number) => readonly string[],
  dial: (node: string, now: number) => Outcome,
  policy: Partial<Policy> = {},
) {
  const whole = { ...defaultPolicy, ...policy }
  const links = new Set<string>()
  const ending: { at: number; node: string; ok: boolean; code?: string }[] = []
  const dials: { node: string; at: number }[] = []
  let state: State | undefined
  let [now, askedAt, plans] = [1_700_000_000_000, -Infinity, 0]
  let made: Plan | undefined

  return {
    links,
    dials,
    plans: () => plans,
    run(forMs: number) {
      for (const end = now + forMs; now < end;) {
        const outcomes: NonNullable<PlanInput['outcomes']>[number][] = []
        for (const ended of ending.filter(({ at }) => at <= now)) {
          ending.splice(ending.indexOf(ended), 1)
          outcomes.push(ended)
          if (ended.ok && ended.code === undefined) links.add(ended.node)
        }
        const isDue = now - askedAt >= 5 * SECOND
        if (isDue) askedAt = now
        const observations = isDue ? [observation('dns', now, listed(now))] : []
        const web = { sources: ['dns'], intervalMs: 5 * SECOND, policy: whole, observations }
        made = plan(state, { self: 'n1@h', now, links: [...links], topologies: { web }, outcomes })
        plans++
        state = made.state
        for (const { node } of made.connect) {
          const { afterMs, ...outcome } = dial(node, now)
          dials.push({ node, at: now })
          ending.push({ at: now + afterMs, node, ...outcome })
        }
        const next = Math.min(made.recheckAt, askedAt + 5 * SECOND, ...ending.map(({ at }) => at))
        assert.ok(next > now, 'time goes on')
        // An agent makes at most 50 plans per second.
        now = Math.max(now + 20, next)
      }
    },
  }
}

const unresponded: Outcome = { ok: false, code: 'timeout', afterMs: 7 * SECOND }
const connected: Outcome = { ok: true, afterMs: 5 }

describe('more unreachable hosts than dials at once', () => {
  for (const [dead, slots] of [
    [200, 64],
    [20, 4],
    [100, 16],
  ] as const) {
    test(`${dead} of them and ${slots} dials at once delay no healthy node`, () => {
      const alive = names(10)
      const agents = dialler(
        () => [...alive, ...names(dead, 1_000)],
        (node) => (alive.includes(node) ? connected : unresponded),
        { dialsPerRound: slots },
      )
      agents.run(Math.ceil(dead / slots) * 10 * SECOND + 20 * SECOND)
      assert.equal(agents.links.size, 9)
    })
  }

  test('a healthy node that is listed later gets its turn, whatever new names come with each response', () => {
    let responses = 0
    let isThere = false
    const agents = dialler(
      () => [...names(10), ...(isThere ? ['late@h'] : []), ...names(16, 1_000 + 16 * responses++)],
      (node) => (names(10).includes(node) || (node === 'late@h' && isThere) ? connected : unresponded),
      { dialsPerRound: 4 },
    )
    agents.run(2 * MINUTE)
    isThere = true
    agents.run(2 * MINUTE)
    assert.ok(agents.links.has('late@h'))
  })

  test('each of them is dialled again: none waits forever', () => {
    const agents = dialler(
      () => ['n1@h', ...names(40, 1_000)],
      () => unresponded,
      { dialsPerRound: 4 },
    )
    agents.run(10 * MINUTE)
    const counts = names(40, 1_000).map((node) => agents.dials.filter((dial) => dial.node === node).length)
    assert.ok(Math.min(...counts) >= Math.max(...counts) / 2, `${Math.min(...counts)} to ${Math.max(...counts)} dials`)
  })
})

describe('a peer whose dials fail for an hour', () => {
  function gapsBetweenDials(outcome: Outcome) {
    const agents = dialler(
      () => names(2),
      () => outcome,
    )
    agents.run(60 * MINUTE)
    return agents.dials.slice(1).map(({ at }, index) => at - agents.dials[index].at)
  }

  test('is dialled within maxWait with a wrong cookie, but less often than by polling every 5 s', () => {
    const gaps = gapsBetweenDials({ ok: false, code: 'cookie_rejected', afterMs: 10 })
    assert.ok(Math.max(...gaps) <= defaultPolicy.maxWait + 20, `${Math.max(...gaps)} ms between two dials`)
    assert.ok(gaps.length < 9 * 60, `${gaps.length} dials`)
  })

  test('is dialled within maxWait although each dial hangs', () => {
    const longest = Math.max(...gapsBetweenDials(unresponded))
    assert.ok(longest <= defaultPolicy.maxWait + 20, `${longest} ms between two dials`)
  })
})

test('a caller that plans once a minute dials a missing peer each time', () => {
  const mesh = agent({ intervalMs: MINUTE })
  for (let round = 0; round < 5; round++) mesh.round(names(2))
  assert.equal(mesh.dials.length, 5)
})

test('the long backoff in a state from before 0.4.0 ends within maxWait', () => {
  const now = 1_700_000_000_000
  const observations = [observation('dns', now, names(2))]
  const web = { sources: ['dns'], intervalMs: 5 * SECOND, policy: defaultPolicy, observations }
  const input = { self: 'n1@h', now, links: [], topologies: { web } }
  const peers = { 'n2@h': { attempt: 40, refusedAt: now - 60 * MINUTE, retryAt: now + 5 * MINUTE } }
  const { state } = plan({ ...plan(undefined, input).state, peers }, input)
  assert.deepEqual(state.peers, { 'n2@h': { attempt: 40, retryAt: now + defaultPolicy.maxWait } })
})

test('a successful dial whose connection is gone at once counts as a lost connection', () => {
  const mesh = agent()
  const listed = names(2)
  mesh.round(listed)
  mesh.now += 300
  const made = mesh.decide({ dns: listed }, { outcomes: [{ node: 'n2@h', ok: true }] })
  assert.deepEqual(
    made.hold.map(({ node, reason }) => [node, reason]),
    [['n2@h', 'backoff']],
  )
  mesh.round(listed)
  assert.equal(mesh.plan.connect[0]?.reason, 'lost')
})

test('an id that alternates does not make a new node each time', () => {
  let responses = 0
  const mesh = agent()
  for (let round = 0; round < 120; round++) {
    mesh.round([
      { node: 'n1@h', status: 'up' },
      { node: 'n2@h', status: 'up', id: `life ${responses++ % 2}` },
    ])
  }
  assert.ok(mesh.dials.length <= 75, `${mesh.dials.length} dials in 10 minutes`)
})

describe('the number of plans a minute is limited', () => {
  for (const [what, intervalMs, responses] of [
    ['while a source that called a node leaving fails', 5 * SECOND, 'failed'],
    ['with the guard up and an interval of 5 min', 5 * MINUTE, ['n1@h', 'n2@h']],
  ] as const) {
    test(what, () => {
      const mesh = formedMesh(4, { intervalMs })
      mesh.round([...names(3), { node: 'n4@h', status: 'leaving' }])
      let plans = 0
      for (const end = mesh.now + 120 * MINUTE; mesh.now < end; plans++) {
        const nextMs = Math.min(mesh.plan.recheckAt - mesh.now, intervalMs)
        assert.ok(nextMs > 0, 'recheckAt is after now')
        mesh.round({ dns: nextMs < intervalMs ? 'silent' : responses }, nextMs)
      }
      assert.ok(plans / 120 <= 15, `${plans / 120} plans a minute`)
    })
  }
})

test('a malformed record is reported once, and again if there are more', () => {
  const mesh = agent()
  const told = () => mesh.eventTypes().filter((type) => type === 'members_skipped').length
  mesh.rounds(100, [...names(3), 'no name'])
  assert.equal(told(), 1)
  mesh.rounds(100, [...names(3), 'no name', 'nor this'])
  assert.equal(told(), 2)
})
