import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import * as fc from 'fast-check'
import {
  claim,
  isDeletable,
  type Lease,
  remainingMs,
  listLeases,
  type RegistryClock,
  release,
  startClock,
} from '../../../core/registry/lease.ts'

const TTL = 30_000

/** A very simple store, with a clock that the test moves. */
function store(startedAt = 1_000_000) {
  let clock: RegistryClock = startClock(startedAt)
  let now = startedAt
  const leases = new Map<string, Lease>()
  let writes = 0
  const at = () => ({ clock, now, ttlMs: TTL })
  function keep(node: string, change: ReturnType<typeof claim>) {
    if (change.write === undefined) return change.ttlMs
    writes++
    clock = change.write.clock
    leases.set(node, change.write.lease)
    return change.ttlMs
  }
  return {
    pass: (ms: number) => void (now += ms),
    put: (node: string, id: string, more = {}) => keep(node, claim({ node, id, ...more }, leases.get(node), at())),
    remove: (node: string, id: string) => keep(node, release({ node, id }, leases.get(node), at())),
    list: () => listLeases(leases.values(), at()),
    names: () => listLeases(leases.values(), at()).members.map(({ node, status }) => `${node} ${status}`),
    left: (node: string) => remainingMs(leases.get(node) as Lease, at()),
    writes: () => writes,
  }
}

/** Renews every third of a lease for `ms`. */
function keepAlive(registry: ReturnType<typeof store>, nodes: readonly string[], ms: number): void {
  for (let passed = 0; passed < ms; passed += TTL / 3) {
    for (const node of nodes) registry.put(node, node)
    registry.pass(TTL / 3)
  }
}

describe('A lease', () => {
  test('lists its node from the claim until it ends, and a renewal keeps it', () => {
    const registry = store()
    keepAlive(registry, ['a@h', 'b@h'], 10 * TTL)
    assert.deepEqual(registry.list(), {
      outcome: 'complete',
      members: [
        { node: 'a@h', status: 'up', id: 'a@h' },
        { node: 'b@h', status: 'up', id: 'b@h' },
      ],
    })
    keepAlive(registry, ['a@h'], TTL)
    assert.deepEqual(registry.names(), ['a@h up'])
  })

  test('is not written while more than three quarters are left, unless something changed', () => {
    const registry = store()
    registry.put('a@h', '1')
    registry.pass(TTL / 4 - 1)
    registry.put('a@h', '1')
    assert.equal(registry.writes(), 1)
    registry.put('a@h', '1', { meta: { zone: 'x' } })
    assert.equal(registry.writes(), 2)
    registry.put('a@h', '1', { meta: { zone: 'x' }, status: 'leaving' })
    assert.deepEqual([registry.writes(), registry.names()], [3, ['a@h leaving']])
    registry.pass(TTL / 3)
    registry.put('a@h', '1', { meta: { zone: 'x' }, status: 'leaving' })
    assert.equal(registry.writes(), 4)
  })

  test('keeps the registry complete at any period below half a lease, as a cron job has it', () => {
    for (let periodMs = 1_000; periodMs < TTL / 2; periodMs += 499) {
      const registry = store()
      for (let passed = 0; passed < 3 * TTL; passed += periodMs) {
        registry.put('a@h', '1')
        registry.pass(periodMs)
        if (passed >= TTL) assert.equal(registry.list().outcome, 'complete', `every ${periodMs} ms`)
      }
    }
  })

  test('lasts as long as requested, at least a second and at most what the registry grants', () => {
    const registry = store()
    assert.equal(registry.put('a@h', '1', { ttlMs: 5_000 }), 5_000)
    assert.equal(registry.put('b@h', '1', { ttlMs: 1 }), 1_000)
    assert.equal(registry.put('c@h', '1', { ttlMs: 10 * TTL }), TTL)
    registry.pass(5_000)
    assert.deepEqual(registry.names(), ['c@h up'])
  })

  test('of a new start replaces the one before, and the old start cannot end it', () => {
    const registry = store()
    registry.put('a@h', 'old')
    registry.put('a@h', 'new')
    assert.throws(() => registry.remove('a@h', 'old'), { code: 'replaced' })
    assert.deepEqual(registry.list().members, [{ node: 'a@h', status: 'up', id: 'new' }])
  })
})

describe('A node that leaves', () => {
  test('is shown as leaving at once, for one lease longer than its lease, and cannot come back as the same incarnation', () => {
    const registry = store()
    keepAlive(registry, ['b@h'], 2 * TTL)
    registry.put('a@h', '1')
    registry.pass(1_000)
    registry.put('b@h', 'b@h')
    registry.remove('a@h', '1')
    assert.deepEqual(registry.names(), ['a@h leaving', 'b@h up'])
    assert.equal(registry.left('a@h'), 2 * TTL - 1_000)
    assert.throws(() => registry.put('a@h', '1'), { code: 'left' })
    const before = registry.writes()
    registry.remove('a@h', '1')
    assert.equal(registry.writes(), before, 'leaving twice is leaving once')
    keepAlive(registry, ['b@h'], 2 * TTL)
    assert.deepEqual(registry.names(), ['b@h up'])
    registry.put('a@h', '1')
    assert.deepEqual(registry.names(), ['a@h up', 'b@h up'])
  })

  test('can come back at once as another start', () => {
    const registry = store()
    registry.put('a@h', '1')
    registry.remove('a@h', '1')
    registry.put('a@h', '2')
    assert.deepEqual(registry.list().members, [{ node: 'a@h', status: 'up', id: '2' }])
  })

  test('without a lease changes nothing', () => {
    const registry = store()
    registry.remove('a@h', '1')
    assert.deepEqual([registry.writes(), registry.names()], [0, []])
  })
})

describe('A registry that was unavailable', () => {
  test('is partial until it has run for one lease', () => {
    const registry = store()
    assert.equal(registry.list().outcome, 'partial')
    keepAlive(registry, ['a@h'], TTL)
    assert.equal(registry.list().outcome, 'complete')
  })

  for (const awayMs of [TTL / 2 + 1, TTL, 2 * TTL, 20 * TTL]) {
    test(`for ${awayMs} ms never drops a node that renews again from a complete list`, () => {
      const registry = store()
      const nodes = ['a@h', 'b@h', 'c@h']
      keepAlive(registry, nodes, 2 * TTL)
      registry.pass(awayMs)
      const listed = () => {
        const { outcome, members } = registry.list()
        if (outcome === 'complete') assert.equal(members.length, 3, `after ${awayMs} ms`)
      }
      listed()
      for (const node of nodes) {
        registry.put(node, node)
        listed()
        registry.pass(TTL / 9)
        listed()
      }
      keepAlive(registry, nodes, 2 * TTL)
      assert.equal(registry.list().outcome, 'complete')
      listed()
    })
  }

  test('still lets the lease of a stopped node end', () => {
    const registry = store()
    keepAlive(registry, ['a@h', 'gone@h'], 2 * TTL)
    registry.pass(2 * TTL)
    keepAlive(registry, ['a@h'], 2 * TTL)
    assert.deepEqual(registry.list(), { outcome: 'complete', members: [{ node: 'a@h', status: 'up', id: 'a@h' }] })
  })
})

describe('A registry whose clock was ahead and came back', () => {
  for (const aheadMs of [TTL, 3_600_000]) {
    test(`by ${aheadMs} ms lets the leases of stopped nodes end within one lease, and knows all nodes then`, () => {
      const registry = store()
      const nodes = ['a@h', 'b@h', 'c@h']
      keepAlive(registry, [...nodes, 'gone@h'], 2 * TTL)
      registry.pass(aheadMs)
      for (const node of ['a@h', 'gone@h']) registry.put(node, node)
      registry.pass(1_000 - aheadMs)
      assert.equal(registry.list().outcome, 'partial', 'before anybody has renewed')
      for (let passed = 0; passed < TTL; passed += TTL / 3) {
        for (const node of nodes) {
          registry.put(node, node)
          const { outcome, members } = registry.list()
          if (outcome === 'complete') assert.ok(members.length >= 3)
        }
        registry.pass(TTL / 3)
      }
      assert.deepEqual([registry.list().outcome, registry.names()], ['complete', ['a@h up', 'b@h up', 'c@h up']])
    })
  }

  for (const backMs of [TTL, 3_600_000]) {
    test(`by ${backMs} ms right after all nodes have renewed still lets the lease of a crashed one end`, () => {
      const registry = store(86_400_000)
      keepAlive(registry, ['a@h', 'gone@h'], 2 * TTL)
      for (const node of ['a@h', 'gone@h']) registry.put(node, node)
      registry.pass(-backMs)
      keepAlive(registry, ['a@h'], TTL)
      assert.deepEqual([registry.list().outcome, registry.names()], ['complete', ['a@h up']])
    })
  }

  test('by less than half a lease, as two instances of a function may differ, changes nothing', () => {
    const registry = store()
    keepAlive(registry, ['a@h'], 2 * TTL)
    for (let round = 0; round < 100; round++) {
      registry.pass(round % 2 === 0 ? TTL / 3 : -TTL / 3)
      registry.put('a@h', 'a@h', { meta: { round: `${round}` } })
      assert.equal(registry.list().outcome, 'complete')
    }
    assert.ok(registry.left('a@h') >= TTL)
  })
})

test('an ended lease is stored for one lease more, because the clocks of instances may differ', () => {
  const clock = startClock(0)
  const { write } = claim({ node: 'a@h', id: 'one' }, undefined, { clock, now: 0, ttlMs: TTL })
  const lease = write?.lease as Lease
  const at = (now) => ({ clock: { ...clock, lastWriteAt: now }, now, ttlMs: TTL })
  const ends = [
    [{ ...lease, member: { ...lease.member, status: 'leaving' } }, 60_000],
    [{ ...lease, gateway: true }, 60_000],
    // A loss counts for an hour.
    [lease, 3_660_000],
  ]
  for (const [each, time] of ends) {
    assert.deepEqual([isDeletable(each, at(time - 1)), isDeletable(each, at(time))], [false, true])
  }
})

test('a day without a write extends the stored clock by one lease, since functions of earlier versions add all of it', () => {
  const clock = startClock(0)
  const { write } = claim({ node: 'a@h', id: 'one' }, undefined, { clock, now: 86_400_000, ttlMs: TTL })
  assert.equal(write?.clock.extendedMs, TTL)
})

test('the lease of a stopped node ends even if the others renew too rarely', () => {
  const registry = store()
  registry.put('gone@h', '1')
  for (let passed = 0; passed < 2 * TTL; passed += (TTL * 2) / 3) {
    registry.put('a@h', '1')
    registry.pass((TTL * 2) / 3)
  }
  assert.deepEqual(registry.names(), ['a@h up'])
})

test('a lease that has ended never comes back without its node, however long nobody writes', async () => {
  const step = fc.record({
    node: fc.constantFrom('a@h', 'b@h', 'c@h'),
    passMs: fc.oneof(fc.nat(TTL / 2), fc.nat(4 * TTL)),
    call: fc.constantFrom('put', 'remove', 'none'),
    ttlMs: fc.constantFrom(1_000, TTL / 3, TTL),
  })
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const registry = store(0)
      let listed = new Set<string>()
      for (const [index, { node, passMs, call, ttlMs }] of steps.entries()) {
        registry.pass(passMs)
        const wanted = new Set(listed)
        if (call === 'put') {
          registry.put(node, `${index}`, { ttlMs })
          wanted.add(node)
        }
        const id = registry.list().members.find((member) => member.node === node)?.id
        if (call === 'remove' && id !== undefined) registry.remove(node, id)
        const now = registry.list().members.map((member) => member.node)
        assert.deepEqual(
          now.filter((each) => !wanted.has(each)),
          [],
        )
        listed = new Set(now)
      }
    }),
    { seed: 20_261_224, numRuns: 2_000 },
  )
})

test('no complete list misses a node that renewed within its lease, or lists one that was silent for three', async () => {
  const step = fc.record({
    node: fc.constantFrom('a@h', 'b@h', 'c@h'),
    passMs: fc.oneof(fc.nat(TTL / 2), fc.nat(4 * TTL)),
    writes: fc.boolean(),
  })
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
      const registry = store(0)
      const renewedAt = new Map<string, number>()
      let now = 0
      for (const { node, passMs, writes } of steps) {
        registry.pass(passMs)
        now += passMs
        if (writes) {
          registry.put(node, node)
          renewedAt.set(node, now)
        }
        const { outcome, members } = registry.list()
        const names = new Set(members.map((member) => member.node))
        for (const [known, at] of renewedAt) {
          // A renewal is not written while more than three quarters of the lease are left. A lease runs from its last write.
          if (now - at < (TTL * 3) / 4 && outcome === 'complete') assert.ok(names.has(known), `${known} left out`)
          if (now - at >= 3 * TTL) assert.ok(!names.has(known) || outcome === 'partial', `${known} kept`)
        }
      }
    }),
    { seed: 20_261_121, numRuns: 2_000 },
  )
})
