import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createPairPartition } from '../../../agent/run/pair-partition.ts'
import type { UnreachableReport } from '../../../agent/distributions/driver.ts'
import { createManualClock } from '../../support/manual-clock.ts'

const DEAD = 'dead@h'
const MEMBERS = ['a@h', 'b@h', 'c@h', 'd@h', 'e@h', 'f@h', 'g@h', DEAD]
const FAILURE = { error: { code: 'connect_refused', message: '', at: 0, attempt: 1, since: 0 }, reach: 'refuses' }

/** Starts the protocol at a node whose dials of `others` fail. If there is a relay, each of them replies with the members that it cannot reach. */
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
  let hear: ((report: UnreachableReport) => void) | undefined
  const verdict = { isOut: false, causes: new Map() }
  const partition = createPairPartition({
    self,
    pairs: {
      listen: (listener) => void (hear = listener),
      exchange: async (_own, { peers, witnesses: relays }) =>
        peers.flatMap((node) => (others[node] && relays.length > 0 ? { node, apart: others[node], isOut: false } : [])),
      canMeet: async (peer) => (peer === DEAD ? await new Promise(() => {}) : met.has(peer)),
    },
    clock,
    signal: ending.signal,
    emit: (event) => void ('node' in event && named.push(event.node)),
    onVerdict({ isOut, causes }) {
      if (isOut !== verdict.isOut) woken.push(isOut)
      Object.assign(verdict, { isOut, causes })
    },
  })
  async function fail(...peers: string[]) {
    partition.review(new Map(peers.map((peer) => [peer, FAILURE])), MEMBERS, links)
    await clock.advance(0)
  }
  async function reportFrom(node: string, isOut = false) {
    hear?.({ node, apart: [self], isOut })
    await clock.advance(0)
  }
  await fail(...Object.keys(others))
  return { verdict, others, clock, met, named, woken, fail, reportFrom, ending }
}

test('of an unreachable pair the node whose name sorts last stays out, until they can connect', async (t) => {
  const { verdict, clock, met, woken } = await watch(t, 'b@h', { 'a@h': ['b@h'] })
  await clock.advance(60_000)
  assert.match(verdict.causes.get('a@h').message, /b@h and a@h cannot connect to each other.* b@h stays out/)
  met.add('a@h')
  await clock.advance(20_000)
  assert.deepEqual([woken, verdict.causes.size, clock.sleeping()], [[true, false], 0, 0])
})

test('a node rejoins within 5 s of the repair, however long it was out', async (t) => {
  for (const outMs of [60_000, 65_000]) {
    const { clock, met, woken } = await watch(t, 'b@h', { 'a@h': ['b@h'] })
    await clock.advance(outMs)
    met.add('a@h')
    await clock.advance(5_000)
    assert.deepEqual(woken, [true, false])
  }
})

test('a node rejoins without waiting for the probe of a dead peer', async (t) => {
  const { clock, met, woken } = await watch(t, 'b@h', { 'a@h': ['b@h'], [DEAD]: undefined })
  met.add('a@h')
  await clock.advance(10_000)
  assert.deepEqual(woken, [true, false])
})

test('a node that cannot reach more peers than it asks rejoins after one check', async (t) => {
  const peers = MEMBERS.slice(0, 6)
  const { clock, met, woken } = await watch(t, 'g@h', Object.fromEntries(peers.map((peer) => [peer, ['g@h']])))
  for (const peer of peers) met.add(peer)
  await clock.advance(250)
  assert.deepEqual(woken, [true, false])
})

test('a node that cannot reach more members stays out, whatever its name', async (t) => {
  const { verdict } = await watch(t, 'a@h', { 'b@h': ['a@h'], 'c@h': ['a@h'] })
  assert.equal(verdict.isOut, true)
})

test('the other node stays, names the pair once, and keeps checking until its agent stops', async (t) => {
  const { verdict, clock, named, woken, ending } = await watch(t, 'a@h', { 'b@h': ['a@h'] })
  await clock.advance(60_000)
  assert.deepEqual([woken, named], [[], ['b@h']])
  assert.match(verdict.causes.get('b@h')?.message ?? '', /so b@h stays out/)
  ending.abort()
  await clock.advance(0)
  assert.equal(clock.sleeping(), 0)
})

test('a node stays if the peer does not name it, or does not reply', async (t) => {
  const { clock, named, woken } = await watch(t, 'd@h', { 'a@h': ['c@h'], 'b@h': undefined })
  await clock.advance(60_000)
  assert.deepEqual([woken, named], [[], []])
})

test('a node that cannot reach its peer through a relay goes out as soon as the peer reaches it', async (t) => {
  const { clock, reportFrom, woken } = await watch(t, 'b@h', { 'a@h': undefined })
  await clock.advance(60_000)
  await reportFrom('a@h')
  assert.deepEqual(woken, [true])
})

test('a node stays if its peer is out already, and names the pair', async (t) => {
  const { verdict, clock, reportFrom, woken } = await watch(t, 'b@h', { 'a@h': undefined })
  await reportFrom('a@h', true)
  await clock.advance(10_000)
  assert.deepEqual(woken, [])
  assert.match(verdict.causes.get('a@h')?.message ?? '', /so a@h stays out/)
})

test('a node stays out while its peer is silent for some seconds, and comes back if that lasts', async (t) => {
  const { others, clock, woken } = await watch(t, 'b@h', { 'a@h': ['b@h'] })
  others['a@h'] = undefined
  await clock.advance(20_000)
  assert.deepEqual(woken, [true])
  await clock.advance(10_000)
  assert.deepEqual(woken, [true, false])
})

test('the old report of a peer that has stopped since takes no node out', async (t) => {
  const { clock, reportFrom, fail, woken } = await watch(t, 'b@h', {})
  await reportFrom('a@h')
  await clock.advance(5_000)
  await fail('a@h')
  await clock.advance(60_000)
  assert.deepEqual(woken, [])
})

test('a node stays if the network is repaired before it goes out, and many plans start one check', async (t) => {
  const { clock, reportFrom, fail, met, woken } = await watch(t, 'b@h', { 'a@h': undefined })
  await fail('a@h')
  met.add('a@h')
  await reportFrom('a@h')
  assert.deepEqual([woken, clock.sleeping()], [[], 1])
})

test('a node that has been connected to no member uses no relay, but one that has just lost all of them does', async (t) => {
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

test('a node that is out keeps using its relays, although it has no connection', async (t) => {
  const links = new Set(['c@h'])
  const { clock, fail, woken } = await watch(t, 'b@h', { 'a@h': ['b@h'] }, links)
  links.clear()
  await fail('a@h')
  await clock.advance(120_000)
  assert.deepEqual(woken, [true])
})
