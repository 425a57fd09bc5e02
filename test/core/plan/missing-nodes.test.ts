import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { type ScriptedResponse, agent, names, type SimulatedMesh } from '../../support/rounds.ts'
import { formedMesh } from './meshes.ts'

const MINUTE = 60_000

/**
 * Gives the same responses for this time. Returns the nodes that the agent removed, and the time from the first response to the first removal.
 */
function during(
  mesh: SimulatedMesh,
  forMs: number,
  answers: Record<string, ScriptedResponse>,
): { removed: string[]; afterMs: number } {
  const begin = mesh.now
  const removed: string[] = []
  let afterMs = Infinity
  while (mesh.now - begin < forMs) {
    for (const { type, node = '' } of mesh.round(answers).events) {
      if (type !== 'member_absent') continue
      removed.push(node)
      afterMs = Math.min(afterMs, mesh.now - begin)
    }
  }
  return { removed, afterMs }
}

describe('a response about another mesh', () => {
  test('a zone that lists no connected member, but only unreachable hosts, removes no node', () => {
    for (const strangers of [['app@0.0.0.0'], names(1, 100), names(10, 100)]) {
      const mesh = formedMesh(10)
      assert.deepEqual(during(mesh, 20 * MINUTE, { dns: strangers }).removed, [], strangers[0])
      assert.deepEqual([mesh.plan.leave, mesh.links.size], [false, 9])
      assert.equal(mesh.events.filter(({ type }) => type === 'source_doubted').length, 1)
    }
  })

  test('a blue/green deploy disconnects the old nodes when they stop, and does not dial them again', () => {
    for (const isReachable of [true, false]) {
      const mesh = formedMesh(10)
      const green = names(10, 100)
      if (isReachable) for (const node of green) mesh.alive.add(node)
      during(mesh, 30_000, { dns: [...green, 'n1@h'] })
      for (const node of names(9, 2)) mesh.alive.delete(node)
      mesh.dials.length = 0
      during(mesh, 10 * MINUTE, { dns: [...green, 'n1@h'] })
      assert.deepEqual(mesh.cuts, [])
      const late = mesh.dials.filter((node) => names(9, 2).includes(node))
      assert.ok(late.length <= 100, `${late.length} dials of nodes that have stopped`)
      assert.equal(mesh.links.size, isReachable ? 10 : 0)
    }
  })
})

describe('running members that are missing', () => {
  test('are never removed for absence alone if they are more than half, and this is reported once', () => {
    for (const [count, left] of [
      [10, 4],
      [10, 2],
      [10, 1],
      [30, 2],
      [100, 3],
      [3, 1],
    ] as const) {
      const mesh = formedMesh(count)
      assert.deepEqual(during(mesh, 10 * MINUTE, { dns: names(left) }).removed, [], `${left} of ${count}`)
      assert.equal(mesh.links.size, count - 1)
      const told = mesh.events.filter(({ type }) => type === 'limit_reached' || type === 'source_doubted')
      assert.equal(told.length, 1, `${left} of ${count}: ${told.map(({ message }) => message).join('; ')}`)
    }
  })

  test('start their misses again when no more than half are missing', () => {
    const mesh = formedMesh(10)
    during(mesh, 20 * MINUTE, { dns: names(4) })
    const { removed, afterMs } = during(mesh, 310_000, { dns: names(5) })
    assert.deepEqual([removed.length, afterMs], [5, 305_000])
  })

  test('are removed after confirm with a limit of 1, however many', () => {
    for (const [count, left] of [
      [10, 4],
      [3, 2],
      [10, 2],
    ] as const) {
      const { removed, afterMs } = during(formedMesh(count, { policy: { limit: 1 } }), 310_000, { dns: names(left) })
      assert.deepEqual([removed.length, afterMs], [count - left, 305_000], `${left} of ${count}`)
    }
  })

  test('are removed after confirm in a mesh below four members, without a warning', () => {
    for (const count of [3, 2]) {
      const mesh = formedMesh(count)
      // In a mesh of two, the response would otherwise list only this node, and such a response is suspect.
      const answers = { dns: count === 2 ? ['n1@h', 'n9@h'] : names(2) }
      const { removed, afterMs } = during(mesh, 310_000, answers)
      assert.deepEqual([removed, afterMs], count === 2 ? [[], Infinity] : [['n3@h'], 305_000])
      assert.ok(!mesh.eventTypes().includes('guard_raised'))
    }
  })

  test('are not a smaller share because of records of dead hosts', () => {
    for (const dead of [0, 10, 90]) {
      const mesh = formedMesh(10)
      const ghosts = names(dead, 1_000)
      during(mesh, MINUTE, { dns: [...names(10), ...ghosts] })
      const { removed, afterMs } = during(mesh, 320_000, { dns: [...names(5), ...ghosts] })
      assert.deepEqual([removed.length, afterMs], [5, 305_000], `${dead} dead records`)
    }
  })

  test('need confirm if they are missing one after another and exceed the budget together', () => {
    for (const apartMs of [5_000, 30_000, 60_000]) {
      const mesh = formedMesh(10)
      let removed = 0
      for (let gone = 1; gone <= 9; gone++) removed += during(mesh, apartMs, { dns: names(10 - gone) }).removed.length
      // Each outage ends before its members were missing for `confirm`.
      assert.ok(removed <= 3, `${removed} of 10 are removed, ${apartMs} ms apart`)
    }
  })
})

test('stay for as long as a source that only listens has heard them within confirm', () => {
  const mesh = agent()
  for (const node of names(9, 2)) mesh.alive.add(node)
  const heard = (nodes: string[]): ScriptedResponse => ({ partial: nodes, listens: true })
  mesh.rounds(5, { dns: names(10), gossip: heard(names(10)) })
  // The source hears this node once more, and then no node at all.
  const { removed, afterMs } = during(mesh, 20 * MINUTE, { dns: names(9), gossip: heard([]) })
  assert.deepEqual(removed, ['n10@h'])
  assert.ok(afterMs >= 5 * MINUTE && afterMs <= 5 * MINUTE + 10_000, `${afterMs} ms`)
  const other = agent()
  for (const node of names(9, 2)) other.alive.add(node)
  other.rounds(5, { dns: names(10), gossip: heard(names(10)) })
  assert.deepEqual(during(other, 20 * MINUTE, { dns: names(9), gossip: heard(['n10@h']) }).removed, [])
})
