import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createApart } from '../../../agent/loop/pair-partition.ts'
import type { UnreachableReport } from '../../../agent/distributions/distribution.ts'
import { createManualClock } from '../../support/manual-clock.ts'

const DEAD = 'dead@h'
const MEMBERS = ['a@h', 'b@h', 'c@h', 'd@h', 'e@h', 'f@h', 'g@h', DEAD]
const FAILURE = { code: 'connect_refused', message: '', at: 0, attempt: 1, since: 0 }

/** Starts the watch of a node whose dials of these peers fail. Each that a witness reaches answers which members it cannot connect to itself. */
async function watch(
  t: TestContext,
  self: string,
  others: Record<string, readonly string[] | undefined>,
  links = new Set(MEMBERS),
) {
  const ending = new AbortController()
  t.after(() => ending.abort())
  const clock = createManualClock()
  const met = new Set<string>()
  const named: (string | undefined)[] = []
  const woken: boolean[] = []
  let hear: ((complaint: UnreachableReport) => void) | undefined
  const apart = createApart({
    self,
    pairs: {
      listen: (listener) => void (hear = listener),
      exchange: async (_own, { peers, witnesses }) =>
        peers.flatMap((node) =>
          others[node] && witnesses.length > 0 ? { node, apart: others[node], isOut: false } : [],
        ),
      canMeet: async (peer) => (peer === DEAD ? await new Promise(() => {}) : met.has(peer)),
    },
    clock,
    signal: ending.signal,
    emit: (event) => void ('node' in event && named.push(event.node)),
    wake: () => void woken.push(apart.isOut()),
  })
  async function fail(...peers: string[]) {
    apart.review(new Map(peers.map((peer) => [peer, FAILURE])), MEMBERS, links)
    await clock.advance(0)
  }
  async function complain(node: string, isOut = false) {
    hear?.({ node, apart: [self], isOut })
    await clock.advance(0)
  }
  await fail(...Object.keys(others))
  return { apart, others, clock, met, named, woken, fail, complain, ending }
}

test('of two nodes that are apart the one whose name sorts last stays out, until they can meet', async (t) => {
  const { apart, clock, met, woken } = await watch(t, 'b@h', { 'a@h': ['b@h'] })
  await clock.advance(60_000)
  assert.match(apart.reasons().join(), /b@h and a@h cannot connect to each other.* b@h stays out/)
  met.add('a@h')
  await clock.advance(20_000)
  assert.deepEqual([woken, apart.reasons(), clock.sleeping()], [[true, false], [], 0])
})

test('a node comes back without a wait for the dial of a dead peer', async (t) => {
  const { clock, met, woken } = await watch(t, 'b@h', { 'a@h': ['b@h'], [DEAD]: undefined })
  met.add('a@h')
  await clock.advance(10_000)
  assert.deepEqual(woken, [true, false])
})

test('a node that is apart from more peers than it asks comes back after one look', async (t) => {
  const peers = MEMBERS.slice(0, 6)
  const { clock, met, woken } = await watch(t, 'g@h', Object.fromEntries(peers.map((peer) => [peer, ['g@h']])))
  for (const peer of peers) met.add(peer)
  await clock.advance(250)
  assert.deepEqual(woken, [true, false])
})

test('a node that is apart from more members stays out, whatever its name', async (t) => {
  const { apart } = await watch(t, 'a@h', { 'b@h': ['a@h'], 'c@h': ['a@h'] })
  assert.equal(apart.isOut(), true)
})

test('the other node stays, names the pair once, and looks until its agent stops', async (t) => {
  const { apart, clock, named, woken, ending } = await watch(t, 'a@h', { 'b@h': ['a@h'] })
  await clock.advance(60_000)
  assert.deepEqual([woken, named], [[], ['b@h']])
  assert.match(apart.causeOf('b@h')?.message ?? '', /so b@h stays out/)
  ending.abort()
  await clock.advance(0)
  assert.equal(clock.sleeping(), 0)
})

test('a node stays if the peer does not name it, or does not answer', async (t) => {
  const { clock, named, woken } = await watch(t, 'd@h', { 'a@h': ['c@h'], 'b@h': undefined })
  await clock.advance(60_000)
  assert.deepEqual([woken, named], [[], []])
})

test('a node that cannot reach its peer over a witness goes out as soon as the peer reaches it', async (t) => {
  const { clock, complain, woken } = await watch(t, 'b@h', { 'a@h': undefined })
  await clock.advance(60_000)
  await complain('a@h')
  assert.deepEqual(woken, [true])
})

test('a node stays if its peer is out already, and names the pair', async (t) => {
  const { apart, clock, complain, woken } = await watch(t, 'b@h', { 'a@h': undefined })
  await complain('a@h', true)
  await clock.advance(10_000)
  assert.deepEqual(woken, [])
  assert.match(apart.causeOf('a@h')?.message ?? '', /so a@h stays out/)
})

test('a node stays out while its peer is silent for some seconds, and comes back if that lasts', async (t) => {
  const { others, clock, woken } = await watch(t, 'b@h', { 'a@h': ['b@h'] })
  others['a@h'] = undefined
  await clock.advance(20_000)
  assert.deepEqual(woken, [true])
  await clock.advance(10_000)
  assert.deepEqual(woken, [true, false])
})

test('the old complaint of a peer that has stopped since takes no node out', async (t) => {
  const { clock, complain, fail, woken } = await watch(t, 'b@h', {})
  await complain('a@h')
  await clock.advance(5_000)
  await fail('a@h')
  await clock.advance(60_000)
  assert.deepEqual(woken, [])
})

test('a node stays if the network is repaired before it goes out, and many plans start one look', async (t) => {
  const { clock, complain, fail, met, woken } = await watch(t, 'b@h', { 'a@h': undefined })
  await fail('a@h')
  met.add('a@h')
  await complain('a@h')
  assert.deepEqual([woken, clock.sleeping()], [[], 1])
})

test('a node that has been connected to no member asks no witness, but one that has just lost all of them does', async (t) => {
  const links = new Set(['shell@h'])
  const { clock, fail, named } = await watch(t, 'a@h', { 'b@h': ['a@h'] }, links)
  await clock.advance(60_000)
  assert.deepEqual(named, [])
  links.add('c@h')
  await fail('b@h')
  links.clear()
  await fail('b@h')
  await clock.advance(10_000)
  assert.deepEqual(named, ['b@h'])
})

test('a node that is out goes on asking its witnesses, although it has no connection', async (t) => {
  const links = new Set(['c@h'])
  const { clock, fail, woken } = await watch(t, 'b@h', { 'a@h': ['b@h'] }, links)
  links.clear()
  await fail('a@h')
  await clock.advance(120_000)
  assert.deepEqual(woken, [true])
})
