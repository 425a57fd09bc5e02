import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { type ScriptedResponse, names, random, sample, type SimulatedMesh } from '../../support/rounds.ts'
import { formedMesh } from './meshes.ts'

const MINUTE = 60_000

/** A resolver with a cache. It asks the origin when its copy has expired, and reports how long the copy stays valid. */
function createResolver(ttlMs: number, ask: (now: number) => readonly string[]): (now: number) => ScriptedResponse {
  let [copy, until]: [readonly string[], number] = [[], 0]
  return (now) => {
    if (now >= until) [copy, until] = [ask(now), now + ttlMs]
    return { names: copy, holdsMs: until - now, most: 8 }
  }
}

/**
 * A resolver that keeps each part of a response for a time of its own: an alias, its addresses, the records of another name. It lists the
 * names that all parts have. The first copies are of any age.
 */
function createParts(
  ttlsS: readonly number[],
  ask: (part: number, now: number) => readonly string[],
  next: () => number,
): (now: number) => ScriptedResponse {
  const parts = ttlsS.map((ttlS) => ({ ttlMs: 1_000 * ttlS, copy: [] as readonly string[], until: -1 }))
  return (now) => {
    for (const [index, part] of parts.entries()) {
      if (now < part.until) continue
      const keptMs = part.until < 0 ? Math.floor(next() * part.ttlMs) : part.ttlMs
      Object.assign(part, { copy: ask(index, now), until: now + keptMs })
    }
    const [first, ...others] = parts.map(({ copy }) => copy)
    const listed = (first ?? []).filter((name) => others.every((copy) => copy.includes(name)))
    return { names: listed, holdsMs: Math.max(...parts.map(({ until }) => until - now)), most: 8 }
  }
}

/** Runs rounds for `forMs`. Returns when the agent removed a node or left, in ms since the start. */
function removals(
  mesh: SimulatedMesh,
  forMs: number,
  respond: (now: number) => ScriptedResponse,
): { node: string; afterMs: number }[] {
  const begin = mesh.now
  const found: { node: string; afterMs: number }[] = []
  while (mesh.now - begin < forMs) {
    const { events } = mesh.round({ dns: respond(mesh.now + mesh.intervalMs) })
    for (const { type, node = '' } of events)
      if (type === 'member_absent') found.push({ node, afterMs: mesh.now - begin })
  }
  return found
}

describe('a name with more addresses than one response can have', () => {
  for (const count of [9, 10, 12, 20]) {
    for (const ttlS of [1, 60, 300, 600]) {
      test(`no node of ${count} is removed while each response with a TTL of ${ttlS} s lists 8`, () => {
        for (let seed = 1; seed <= 2; seed++) {
          const next = random(seed * 1_000 + count + ttlS)
          const mesh = formedMesh(count, { self: `n${seed}@h` })
          const resolver = createResolver(ttlS * 1_000, () => sample(names(count), 8, next))
          assert.deepEqual(removals(mesh, 100 * MINUTE, resolver), [], `seed ${seed}`)
          assert.equal(mesh.links.size, count - 1)
        }
      })
    }
  }

  test('no node is removed if the responses do not say how long they hold', () => {
    let removed = 0
    for (let seed = 1; seed <= 15; seed++) {
      const next = random(seed)
      const mesh = formedMesh(10)
      removed += removals(mesh, 60 * MINUTE, () => ({ names: sample(names(10), 8, next), most: 8 })).length
    }
    assert.equal(removed, 0)
  })

  test('no node is removed with a caller from cron, whatever its period', () => {
    for (const intervalMs of [5 * MINUTE, 10 * MINUTE, 30 * MINUTE]) {
      for (let seed = 1; seed <= 4; seed++) {
        const next = random(seed)
        const mesh = formedMesh(10, { intervalMs })
        const respond = () => ({ names: sample(names(10), 8, next), most: 8 })
        assert.deepEqual(removals(mesh, 500 * intervalMs, respond), [], `${intervalMs} ms, seed ${seed}`)
      }
    }
  })

  test('a stopped node is forgotten within 5 minutes, and a running node that is not listed stays', () => {
    for (const ttlS of [5, 60, 120]) {
      const next = random(ttlS)
      const mesh = formedMesh(12)
      const resolver = createResolver(ttlS * 1_000, () => sample(names(10), 8, next))
      mesh.alive.delete('n12@h')
      removals(mesh, 2 * ttlS * 1_000 + 5 * MINUTE + 10_000, resolver)
      assert.ok(!JSON.stringify(mesh.state).includes('"n12@h"'), `it is forgotten with a TTL of ${ttlS} s`)
      assert.deepEqual([removals(mesh, 60 * MINUTE, resolver), mesh.links.has('n11@h')], [[], true])
    }
  })

  test('a cache that counts its TTL in whole seconds delays no removal: the fourth response is enough', () => {
    for (let seed = 1; seed <= 40; seed++) {
      const next = random(seed)
      const mesh = formedMesh(5)
      let [responses, untilS, listed] = [0, 0, 5]
      while (mesh.links.size === 4) {
        const elapsedMs = 4_000 + 1_000 * next()
        const nowS = Math.floor((mesh.now + elapsedMs) / 1_000)
        if (nowS >= untilS) {
          untilS = nowS + 60
          responses++
          if (responses > 2) listed = 4
        }
        mesh.round({ dns: { names: names(listed), holdsMs: 1_000 * (untilS - nowS), most: 8 } }, elapsedMs)
      }
      assert.equal(responses - 2, 4, `seed ${seed}`)
    }
  })

  test('inexact times shorten one gap between two responses and lengthen the next one', () => {
    const mesh = formedMesh(5)
    // The times at which the responses seem to have been made. Each is valid for a minute, and the first one lists all five nodes.
    const statedS = [-60, 0, 58, 120, 178.5]
    const begin = mesh.now + mesh.intervalMs + 60_000
    const removed = removals(mesh, 250_000, (now) => {
      const ages = statedS.map((seconds) => now - begin - 1_000 * seconds).filter((ageMs) => ageMs >= 0)
      return { names: names(ages.length > 1 ? 4 : 5), holdsMs: 60_000 - (ages.at(-1) ?? 0), most: 8 }
    })
    assert.deepEqual(removed, [{ node: 'n5@h', afterMs: 245_000 }])
  })

  test('a running node that is missing is removed within 13 TTLs if exactly 8 are left, and sooner if fewer are left', () => {
    for (const ttlS of [60, 120]) {
      for (const left of [8, 7]) {
        const mesh = formedMesh(left + 1)
        const resolver = createResolver(ttlS * 1_000, () => names(left))
        const [first] = removals(mesh, 60 * MINUTE, resolver)
        const bound = left === 8 ? 13 * ttlS * 1_000 : (1 + 3) * ttlS * 1_000 + 2 * mesh.intervalMs
        assert.equal(first?.node, `n${left + 1}@h`)
        assert.ok(
          first.afterMs <= bound + mesh.intervalMs,
          `${first.afterMs} ms with ${left} left and a TTL of ${ttlS} s`,
        )
      }
    }
  })
})

describe('a cache that repeats a response', () => {
  test('one wrong response removes no node, however often it is read', () => {
    for (const ttlS of [70, 120, 300]) {
      const mesh = formedMesh(10)
      let asked = 0
      const resolver = createResolver(ttlS * 1_000, () => (++asked === 4 ? names(9) : names(10)))
      const mostly = (now: number): ScriptedResponse => ({ ...(resolver(now) as { names: string[] }), most: 100 })
      assert.deepEqual(removals(mesh, 40 * MINUTE, mostly), [])
    }
  })

  test('one wrong part of a response removes no node, whatever the TTLs of the parts', () => {
    for (const ttlsS of [
      [5, 300],
      [300, 5],
      [60, 60],
      [300, 0, 300],
      [30, 120, 300, 300],
      [7, 11, 13],
    ]) {
      for (const wrong of ttlsS.keys()) {
        for (let seed = 1; seed <= 5; seed++) {
          const next = random(seed * 1_000 + wrong)
          const mesh = formedMesh(7)
          const from = mesh.now + 20 * MINUTE + Math.floor(next() * 10 * MINUTE)
          let isOver = false
          const parts = createParts(
            ttlsS,
            (part, now) => {
              if (part !== wrong || now < from || isOver) return names(7)
              isOver = true
              return names(6)
            },
            next,
          )
          assert.deepEqual(removals(mesh, 60 * MINUTE, parts), [], `TTLs ${ttlsS.join()}, part ${wrong}, seed ${seed}`)
        }
      }
    }
  })

  test('a node that a part of each response omits is removed within 5 times the longest TTL', () => {
    for (const ttlsS of [
      [5, 300],
      [300, 5],
      [60, 60, 20],
    ]) {
      for (let seed = 1; seed <= 10; seed++) {
        const mesh = formedMesh(7)
        const from = mesh.now + 30 * MINUTE
        const parts = createParts(ttlsS, (part, now) => names(part === 0 && now >= from ? 6 : 7), random(seed))
        const [first] = removals(mesh, 90 * MINUTE, parts)
        const mostMs = 30 * MINUTE + 5_000 * Math.max(...ttlsS)
        assert.ok(
          first !== undefined && first.afterMs <= mostMs,
          `${first?.afterMs} ms, TTLs ${ttlsS.join()}, seed ${seed}`,
        )
      }
    }
  })

  test('several resolvers behind one address, or one with a constant TTL, remove no node for a wrong response', () => {
    for (const count of [3, 10]) {
      for (let seed = 1; seed <= 10; seed++) {
        const next = random(seed)
        const mesh = formedMesh(7)
        // One resolver got one wrong response, at its second request.
        const resolvers = Array.from({ length: count }, (_, index) => {
          let asked = 0
          return createResolver(300_000, () => (++asked === 2 && index === 0 ? names(6) : names(7)))
        })
        const any = (now: number) => resolvers[Math.floor(next() * count)]?.(now) ?? 'failed'
        assert.deepEqual(removals(mesh, 60 * MINUTE, any), [], `${count} resolvers, seed ${seed}`)
      }
    }
    const mesh = formedMesh(7)
    let asked = 0
    const resolver = createResolver(300_000, () => (++asked === 2 ? names(6) : names(7)))
    const frozen = (now: number): ScriptedResponse => ({ ...(resolver(now) as { names: string[] }), holdsMs: 300_000 })
    assert.deepEqual(removals(mesh, 60 * MINUTE, frozen), [])
  })

  test('a removal takes as long as the responses hold, and no longer, and is reported once', () => {
    for (const [holdS, mostS] of [
      [30, 100],
      [60, 190],
      [300, 910],
    ] as const) {
      const mesh = formedMesh(7)
      const resolver = createResolver(holdS * 1_000, () => names(7))
      removals(mesh, 20 * MINUTE, resolver)
      // This starts when the old copy has expired, because the change is not visible before.
      const after = createResolver(holdS * 1_000, () => names(6))
      const [first] = removals(mesh, 60 * MINUTE, after)
      assert.ok(first !== undefined && first.afterMs <= (mostS + 2 * 5) * 1_000, `${first?.afterMs} ms for ${holdS} s`)
      const slow = mesh.events.filter(({ type }) => type === 'source_slow')
      assert.deepEqual([slow.length, slow[0]?.source], [1, 'dns'])
      assert.match(slow[0]?.message ?? '', new RegExp(` ${holdS} s.* [\\d.]+ min`))
    }
  })

  test('a removal waits for ten TTLs, although the caches have only old copies meanwhile', () => {
    const mesh = formedMesh(10)
    mesh.round({ dns: { names: names(10), holdsMs: MINUTE } })
    const [first] = removals(mesh, 12 * MINUTE, () => ({ names: names(6), holdsMs: 20_000 }))
    assert.ok(first !== undefined && first.afterMs >= 10 * MINUTE, JSON.stringify(first))
  })

  test('a lowered TTL is believed after two periods', () => {
    const mesh = formedMesh(7)
    removals(
      mesh,
      20 * MINUTE,
      createResolver(300_000, () => names(7)),
    )
    removals(
      mesh,
      20 * MINUTE,
      createResolver(5_000, () => names(7)),
    )
    const [first] = removals(
      mesh,
      20 * MINUTE,
      createResolver(5_000, () => names(6)),
    )
    assert.ok((first?.afterMs ?? Infinity) <= 75_000, `${first?.afterMs} ms`)
  })

  test('a response that is older than the last statement adds nodes and omits none', () => {
    const mesh = formedMesh(5)
    const fresh = (listed: string[]): ScriptedResponse => ({ names: listed, holdsMs: 60_000 })
    const old = (listed: string[]): ScriptedResponse => ({ names: listed, holdsMs: 1_000 })
    mesh.rounds(3, { dns: fresh(names(5)) })
    mesh.alive.add('n9@h')
    const made = mesh.round({ dns: old([...names(3), 'n9@h']) })
    assert.deepEqual([mesh.dials.at(-1), made.hold], ['n9@h', []])
  })

  test('after a failure, the first response counts, whatever its age', () => {
    const mesh = formedMesh(5)
    mesh.rounds(3, { dns: { names: names(5), holdsMs: 60_000 } })
    mesh.round({ dns: 'failed' })
    mesh.round({ dns: { names: names(4), holdsMs: 1_000 } })
    assert.deepEqual(mesh.state?.topologies.web?.sources.dns?.listed, names(4))
  })
})
