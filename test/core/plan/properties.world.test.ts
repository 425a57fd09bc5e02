import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { plan } from '../../../core/plan/plan.ts'
import { defaultPolicy } from '../../../core/model/policy.ts'
import type { State } from '../../../core/plan/state.ts'
import { type ScriptedResponse, agent, names, observation, random, sample } from '../../support/rounds.ts'
import { itInFullRun } from '../../support/suites.ts'
import { formedMesh } from './meshes.ts'

const SEED = 20_261_120
const runs = (numRuns: number) => ({ numRuns, seed: SEED })

/** Any responses that a source may give about a mesh of `count` nodes, and any changes of the mesh. */
function anyRounds(count: number, length: number) {
  const all = names(count)
  const answer: fc.Arbitrary<ScriptedResponse> = fc.oneof(
    { weight: 4, arbitrary: fc.subarray(all, { minLength: count - 2 }) },
    { weight: 3, arbitrary: fc.subarray(all) },
    { weight: 2, arbitrary: fc.constant(all) },
    { weight: 1, arbitrary: fc.constant<ScriptedResponse>('failed') },
    { weight: 1, arbitrary: fc.constant<ScriptedResponse>('silent') },
    { weight: 1, arbitrary: fc.subarray(all).map((partial) => ({ partial })) },
  )
  const elapsedMs = fc.oneof(fc.constant(5_000), fc.integer({ min: -7_200_000, max: 7_200_000 }))
  const dead = fc.subarray(all, { maxLength: 2 })
  return fc.array(fc.record({ answer, other: answer, elapsedMs, dead, repeat: fc.integer({ min: 1, max: 30 }) }), {
    minLength: 1,
    maxLength: length,
  })
}

test('with stable sources and reachable peers, the listed nodes get connected and stay so', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 2, max: 300 }), fc.integer({ min: 1, max: 1_000 }), (count, seed) => {
      const mesh = agent()
      const next = random(seed)
      for (const node of names(count, 2)) mesh.alive.add(node)
      for (let round = 0; round < 10; round++) mesh.round(sample(names(count + 1), count + 1, next))
      assert.equal(mesh.links.size, count)
      const dials = mesh.dials.length
      mesh.rounds(20, names(count + 1))
      assert.deepEqual([mesh.dials.length, mesh.cuts.length, mesh.plan.hold.length], [dials, 0, 0])
    }),
    runs(40),
  )
})

test('without reconnect, no lost node is dialled while its source goes on listing it, and each one when it is listed again', async () => {
  const all = names(8)
  await fc.assert(
    fc.property(
      fc.subarray(names(7, 2), { minLength: 1, maxLength: 6 }),
      fc.integer({ min: 1, max: 200 }),
      (lost, rounds) => {
        const mesh = agent({ policy: { reconnect: false } })
        mesh.form(all)
        for (const node of lost) mesh.links.delete(node)
        mesh.dials.length = 0
        mesh.rounds(rounds, all)
        assert.deepEqual(mesh.dials, [])
        mesh.round(all.filter((node) => !lost.includes(node)))
        mesh.round(all)
        assert.deepEqual(new Set(mesh.dials), new Set(lost))
      },
    ),
    runs(40),
  )
})

test('a node that sent a leave notice is dialled after 5 minutes, or once a source lists it again, and never before', async () => {
  const all = names(8)
  await fc.assert(
    fc.property(
      fc.subarray(names(7, 2), { minLength: 1, maxLength: 6 }),
      fc.integer({ min: 0, max: 58 }),
      fc.boolean(),
      (leaving, rounds, isReplaced) => {
        const mesh = agent()
        mesh.form(all)
        mesh.dials.length = 0
        for (const node of leaving) {
          mesh.farewells.set(node, mesh.now)
          mesh.links.delete(node)
        }
        mesh.rounds(rounds, all)
        if (isReplaced) mesh.round(all.filter((node) => !leaving.includes(node)))
        assert.deepEqual(mesh.dials, [])
        mesh.rounds(isReplaced ? 1 : 60 - rounds, all)
        assert.deepEqual(new Set(mesh.dials), new Set(leaving))
      },
    ),
    runs(60),
  )
})

test('no window has more removals than mass-removal protection allows, unless they are confirmed, whatever the observations', async () => {
  const count = 12
  let removed = 0
  await fc.assert(
    fc.property(anyRounds(count, 40), (rounds) => {
      const mesh = formedMesh(count)
      const removals: number[] = []
      let observedMs = 0
      // How long every response has omitted each node. Mass-removal protection never counts more than this.
      const leftOutMs = new Map<string, number>()
      for (const { answer, other, elapsedMs, repeat } of rounds) {
        for (let index = 0; index < repeat; index++) {
          observedMs += Math.min(Math.max(0, elapsedMs), mesh.intervalMs)
          const responses = { a: answer, b: index % 2 === 0 ? other : answer }
          for (const node of names(count)) {
            const named = Object.values(responses).some((each) => Array.isArray(each) && each.includes(node))
            leftOutMs.set(node, named ? 0 : (leftOutMs.get(node) ?? 0) + mesh.intervalMs)
          }
          const made = mesh.round(responses, elapsedMs)
          for (const { node } of made.events.filter(({ type }) => type === 'member_absent')) {
            if ((leftOutMs.get(node ?? '') ?? 0) < defaultPolicy.confirm) removals.push(observedMs)
          }
          removed += removals.length
          const recent = removals.filter((at) => observedMs - at < defaultPolicy.confirm)
          assert.ok(
            recent.length <= Math.max(1, Math.floor(defaultPolicy.budget * count)),
            `${recent.length} in a window`,
          )
          // A disconnected node is listed and dialled again later, so the mesh stays complete.
          for (const node of names(count - 1, 2)) if (!mesh.links.has(node)) mesh.links.add(node)
        }
      }
    }),
    runs(150),
  )
  assert.ok(removed > 0, 'the rounds drawn do remove nodes')
})

for (const kind of ['failed', 'partial', 'doubted'] as const) {
  test(`a ${kind} answer never removes a node, however long`, async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 2, max: 20 }), fc.subarray(names(20)), (count, part) => {
        const mesh = formedMesh(count)
        const answer = (round: number): ScriptedResponse => {
          if (kind === 'failed') return 'failed'
          if (kind === 'partial') return { partial: part }
          return round % 2 === 0 ? [] : ['n1@h']
        }
        for (let round = 0; round < 1_000; round++) mesh.round({ dns: answer(round) })
        assert.deepEqual([mesh.cuts, mesh.links.size, mesh.plan.leave], [[], count - 1, false])
      }),
      runs(15),
    )
  })
}

for (const [listed, of] of [
  [8, 10],
  [1, 40],
  [8, 20],
  [10, 11],
] as const) {
  test(`a source that lists ${listed} of ${of} at random removes no node in 1,000 rounds`, () => {
    for (let seed = 1; seed <= 12; seed++) {
      const mesh = agent()
      const next = random(seed)
      mesh.form(names(of))
      for (let round = 0; round < 1_000; round++) {
        mesh.round(sample(names(of), listed, next))
        assert.equal(mesh.plan.leave, false)
      }
      assert.deepEqual([mesh.cuts, mesh.links.size], [[], of - 1], `seed ${seed}`)
      const dead = `n${of}@h`
      mesh.alive.delete(dead)
      for (let round = 0; round < 80; round++) mesh.round(sample(names(of - 1), Math.min(listed, of - 1), next))
      assert.ok(!JSON.stringify(mesh.state).includes(`"${dead}"`), `a dead node is forgotten, seed ${seed}`)
    }
  })
}

test('one unstable record does not stop the removal of another node', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 10 }), fc.integer({ min: 1, max: 10 }), (out, back) => {
      const mesh = formedMesh(10)
      for (let round = 0; round < 60; round++) {
        mesh.round(round % (out + back) < out ? names(8) : names(9))
      }
      assert.deepEqual(mesh.cuts, ['n10@h'])
    }),
    runs(60),
  )
})

test('a rolling restart under the same names triggers no protection', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 8 }), fc.integer({ min: 0, max: 5 }), (down, lag) => {
      const mesh = formedMesh(10)
      for (const node of names(9, 2)) {
        const others = names(10).filter((other) => other !== node)
        mesh.alive.delete(node)
        mesh.rounds(down, others)
        mesh.alive.add(node)
        mesh.rounds(lag, others)
        mesh.rounds(3, names(10))
      }
      assert.deepEqual(mesh.cuts, [])
      assert.equal(mesh.links.size, 9)
      const told = mesh.eventTypes()
      assert.ok(!told.includes('guard_raised') && !told.includes('source_doubted'), told.join())
    }),
    runs(30),
  )
})

test('a caller from cron removes a node within the number of calls that rule 8 implies', () => {
  for (const intervalMs of [60_000, 300_000]) {
    const mesh = formedMesh(5, { intervalMs })
    // The first omission counts as no time, and each later one as one interval. The grace is at least three intervals.
    mesh.rounds(3, names(4))
    assert.deepEqual(mesh.cuts, [])
    mesh.round(names(4))
    assert.deepEqual(mesh.cuts, ['n5@h'])
  }
  // With a call every minute and an interval of 5 s, each call counts as 5 s. A grace of 1 m then takes 12 calls after the first one.
  const slow = formedMesh(5)
  for (let call = 0; call < 12; call++) slow.round(names(4), 60_000)
  assert.deepEqual(slow.cuts, [])
  slow.round(names(4), 60_000)
  assert.deepEqual(slow.cuts, ['n5@h'])
})

test('ten agents with the same view remove the same nodes', async () => {
  await fc.assert(
    fc.property(fc.subarray(names(10), { minLength: 1 }), (kept) => {
      const removed = names(10).map((self) => {
        const mesh = formedMesh(10, { self })
        const decided: string[][] = []
        for (let round = 0; round < 80; round++) {
          const made = mesh.round(kept)
          const absent = made.events.filter(({ type }) => type === 'member_absent').map(({ node }) => node ?? '')
          if (absent.length > 0) decided.push([`round ${round}`, ...absent.toSorted()])
        }
        return { self, decided }
      })
      // A node doubts a response that lists only this node, while all others accept it. So its decisions are not compared.
      const views = removed.filter(({ self }) => kept.some((node) => node !== self))
      for (const { decided } of views) assert.deepEqual(decided, views[0]?.decided)
    }),
    runs(40),
  )
})

test('a controller removes the same nodes as the agent beside a node that is always listed', async () => {
  const answer = fc.subarray(names(9, 2), { minLength: 1 })
  let removed = 0
  await fc.assert(
    fc.property(
      fc.array(fc.tuple(answer, fc.integer({ min: 1, max: 80 })), { minLength: 1, maxLength: 8 }),
      (rounds) => {
        const meshes = [agent(), agent({ isController: true })]
        const [beside, controller] = meshes.map((mesh) => {
          mesh.form(names(10))
          for (const [listed, repeat] of rounds) mesh.rounds(repeat, ['n1@h', ...listed])
          return mesh.events.flatMap(({ type, node }) => (type === 'member_absent' ? [node] : []))
        })
        assert.deepEqual(controller, beside)
        removed += beside?.length ?? 0
      },
    ),
    runs(50),
  )
  assert.ok(removed > 0, 'the rounds drawn do remove nodes')
})

test('no node that was never listed is removed, and self is never dialled, whatever the observations', async () => {
  await fc.assert(
    fc.property(anyRounds(8, 30), (rounds) => {
      const mesh = agent()
      mesh.alive.add('stranger@h')
      mesh.links.add('stranger@h')
      mesh.form(names(8))
      for (const { answer, other, elapsedMs, repeat } of rounds) {
        for (let index = 0; index < repeat; index++) mesh.round({ a: answer, b: other }, elapsedMs)
      }
      assert.ok(mesh.links.has('stranger@h'))
      assert.ok(!mesh.dials.includes('n1@h') && !mesh.dials.includes('stranger@h'))
    }),
    runs(150),
  )
})

test('an empty response makes no node leave', () => {
  const mesh = formedMesh(5)
  for (let round = 0; round < 2_000; round++) {
    assert.equal(mesh.round([]).leave, false)
  }
  assert.deepEqual([mesh.cuts, mesh.links.size], [[], 4])
})

test('the same plan asked again at once adds no step, and gives the same state', async () => {
  await fc.assert(
    fc.property(anyRounds(8, 20), (rounds) => {
      const mesh = formedMesh(8)
      for (const { answer, other, elapsedMs, dead } of rounds) {
        for (const node of dead) mesh.links.delete(node)
        mesh.now += elapsedMs
        const first = mesh.decide({ a: answer, b: other })
        const again = mesh.decide({ a: answer, b: other })
        assert.deepEqual(again.connect, [])
        assert.deepEqual(again.events, [])
        assert.deepEqual(again.disconnect, first.disconnect)
        assert.deepEqual(again.state, first.state)
      }
    }),
    runs(150),
  )
})

test('a clock that jumps in either direction removes no node and causes no wait beyond maxWait', async () => {
  const jump = fc.integer({ min: -100 * 3_600_000, max: 100 * 3_600_000 })
  await fc.assert(
    fc.property(fc.array(jump, { minLength: 1, maxLength: 40 }), (jumps) => {
      const mesh = formedMesh(10)
      mesh.alive.delete('n10@h')
      for (const elapsedMs of jumps) {
        // After each jump, one response omits a node and two list it, so it is never missing three times in a row.
        const made = mesh.round(names(9), elapsedMs)
        assert.ok(made.recheckAt > mesh.now, 'a plan never asks for an instant that has passed')
        for (const { reason, until = mesh.now } of made.hold) {
          const bound = reason === 'backoff' ? defaultPolicy.maxWait : defaultPolicy.confirm
          assert.ok(until - mesh.now <= bound, `${reason} for ${until - mesh.now} ms`)
        }
        mesh.round(names(10))
        mesh.round(names(10))
      }
      assert.deepEqual(mesh.cuts, [])
    }),
    runs(150),
  )
})

itInFullRun('the state stays small over 10,000 deploys, each with new names', () => {
  const mesh = formedMesh(10)
  let largest = 0
  let previous = names(9, 2)
  for (let deploy = 1; deploy <= 10_000; deploy++) {
    const current = names(9, 2 + deploy * 9)
    for (const node of current) mesh.alive.add(node)
    mesh.round(['n1@h', ...previous, ...current])
    for (const node of previous) mesh.alive.delete(node)
    mesh.round(['n1@h', ...current])
    mesh.round(['n1@h', ...current])
    previous = current
    largest = Math.max(largest, JSON.stringify(mesh.state).length)
    mesh.events.length = 0
    mesh.dials.length = 0
  }
  assert.ok(largest < 12_000, `${largest} bytes`)
})

test('the same input gives the same output, and the input is unchanged', async () => {
  await fc.assert(
    fc.property(anyRounds(8, 15), (rounds) => {
      let state: State | undefined
      let now = 1_700_000_000_000
      for (const { answer, other, elapsedMs, dead } of rounds) {
        now += elapsedMs
        const observations = Object.entries({ a: answer, b: other }).flatMap(([source, each]) =>
          each === 'silent' ? [] : [observation(source, now, each)],
        )
        const links = names(8).filter((node) => !dead.includes(node))
        const topologies = { web: { sources: ['a', 'b'], intervalMs: 5_000, policy: defaultPolicy, observations } }
        const input = deepFreeze({ self: 'n1@h', now, links, topologies })
        const made = plan(deepFreeze(state), input)
        assert.deepEqual(plan(state, input), made)
        state = JSON.parse(JSON.stringify(made.state))
        assert.deepEqual(state, made.state)
      }
    }),
    runs(100),
  )
})

test('the order of a response does not matter', async () => {
  const responses = fc.array(fc.subarray(names(30), { minLength: 1 }), { minLength: 1, maxLength: 30 })
  await fc.assert(
    fc.property(responses, fc.integer(), (rounds, seed) => {
      const next = random(seed)
      const [sorted, shuffled] = [agent(), agent()]
      for (const listed of rounds) {
        const twice = next() < 0.2 ? listed.slice(0, 1) : []
        const order = next() < 0.3 ? listed.toSorted() : sample(listed, listed.length, next)
        for (const node of listed) if (next() < 0.8) for (const mesh of [sorted, shuffled]) mesh.alive.add(node)
        const made = [sorted.round(listed.toSorted()), shuffled.round([...order, ...twice])] as const
        const [plain, other] = made.map(({ connect, disconnect, events, state }) => {
          const source = state.topologies.web?.sources.dns
          const told = events.map(({ type, node }) => `${type} ${node}`)
          return [connect, disconnect, told.toSorted(), source?.listed.toSorted(), source?.missing]
        })
        assert.deepEqual(other, plain)
      }
    }),
    runs(300),
  )
})

function deepFreeze<T>(value: T): T {
  if (typeof value === 'object' && value !== null) {
    for (const each of Object.values(value)) deepFreeze(each)
    Object.freeze(value)
  }
  return value
}
