import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import * as fc from 'fast-check'
import { openMemoryStore } from '../../../functions/stores/memory.ts'
import { isFull } from '../../support/suites.ts'
import { MEMBERS, setUp } from './registry-app.ts'

const NODE = 'shop@127.0.1.1'
const TTL_MS = 30_000

function start() {
  const written = []
  async function memory(options) {
    const store = await openMemoryStore(options)
    async function change(node, decide) {
      const result = await store.change(node, decide)
      if (result.write) written.push(result.write.lease)
      return result
    }
    return { ...store, change }
  }
  const { app, clock, put, members } = setUp({ stores: { memory } })

  async function renew(id, { connected = 0, status = 'up' } = {}) {
    const response = await put(NODE, { id, status, report: { version: '1', connected } })
    assert.equal(response.status, 200)
    return await response.json()
  }

  /** Renews these ids in turn, `stepMs` apart, and returns the responses. */
  async function renewAll(ids, stepMs = 5_000) {
    const responses = []
    for (const id of ids) {
      clock.pass(stepMs)
      responses.push(await renew(id))
    }
    return responses
  }

  return {
    app,
    clock,
    written,
    renew,
    renewAll,
    leave: async (id) => (await app.request(`${MEMBERS}/${NODE}?id=${id}`, { method: 'DELETE' })).status,
    holder: async () => (await members()).map(({ id, status }) => `${id} ${status}`).join(),
    health: async () => await (await app.request('/v1/topologies/web/health')).json(),
  }
}

const hasDuplicate = (responses) => responses.some(({ duplicate }) => duplicate)

describe('two running nodes with one name', () => {
  it('are unknown for a minute, then degraded, and fine one ttl after one has died', async () => {
    const { renewAll, health } = start()
    await renewAll('aaaaaaababa')
    const early = await health()
    assert.deepEqual([early.status, early.members[0].status], ['unknown', 'unknown'])
    assert.deepEqual([early.reasons[0].code, early.reasons[0].nodes], ['duplicate_name', [NODE]])
    assert.match(early.message, /named shop@127\.0\.1\.1, which a deploy .* loopback address/)
    await renewAll('ba'.repeat(4))
    assert.equal((await health()).status, 'unknown')
    const responses = await renewAll('bab')
    assert.deepEqual(
      responses.map(({ duplicate }) => duplicate.lasting),
      [false, true, true],
    )
    assert.equal((await health()).status, 'degraded')
    await renewAll('a'.repeat(6))
    assert.equal((await health()).status, 'connected')
  })

  it('do not become degraded while the dead one waits for its expiry', async () => {
    const { renewAll } = start()
    const responses = await renewAll(`${'ab'.repeat(6)}aaaaaaa`)
    assert.ok(responses.every(({ duplicate }) => !duplicate?.lasting))
  })

  it('stop changing the revision, and the one with peers holds the lease', async () => {
    const { renewAll, renew, holder } = start()
    await renewAll('abababab')
    assert.equal(new Set((await renewAll('abab')).map(({ revision }) => revision)).size, 1)
    await renew('a', { connected: 2 })
    await renew('b')
    assert.equal(await holder(), 'a up')
  })

  it('pause the one without peers until the ttl of the other ends, also in plain text', async () => {
    const { renewAll, renew, clock, app } = start()
    await renewAll('abab')
    assert.equal((await renew('a', { connected: 2 })).duplicate.pauseMs, 0)
    clock.pass(4_000)
    const init = { method: 'PUT', body: '{"id":"b"}', headers: { Accept: 'text/plain' } }
    const text = async (query) => await (await app.request(`${MEMBERS}/${NODE}${query}`, init)).text()
    assert.match(await text('?revision=true'), /\nduplicate no 26000\n$/)
    assert.equal(await text(''), 'ttl 30000\n')
  })

  it('never both pause', async () => {
    const step = fc.tuple(fc.constantFrom('a', 'b'), fc.nat(1), fc.nat(12_000))
    const property = fc.asyncProperty(fc.array(step, { minLength: 20 }), async (steps) => {
      const { renew, clock } = start()
      const pausedUntil = { a: 0, b: 0 }
      for (const [id, connected, ms] of steps) {
        clock.pass(ms)
        const { pauseMs = 0 } = (await renew(id, { connected })).duplicate ?? {}
        pausedUntil[id] = clock.now() + pauseMs
        assert.ok(pauseMs <= TTL_MS)
        assert.ok(Math.min(pausedUntil.a, pausedUntil.b) <= clock.now())
      }
    })
    await fc.assert(property, { seed: 1, numRuns: isFull ? 50 : 10 })
  })

  for (const [history, leaver, other] of [
    ['ababa', 'a', 'b'],
    ['ababa', 'b', 'a'],
    ['aba', 'a', 'b'],
  ]) {
    it(`keep ${other} listed as up when ${leaver} leaves after the renewals ${history}`, async () => {
      const { renewAll, leave, holder } = start()
      await renewAll(history)
      assert.equal(await leave(leaver), 200)
      assert.equal(await holder(), `${other} up`)
      assert.ok(!hasDuplicate(await renewAll(other)))
    })
  }

  it('are known at once from a replaced agent, which gets the lease only when its holder has expired', async () => {
    const { renewAll, renew, holder, clock } = start()
    await renewAll('ab')
    const holders = []
    for (let round = 0; round < 3; round++) {
      clock.pass(TTL_MS / 3)
      const { duplicate } = await renew('a', { status: 'replaced', connected: 2 })
      holders.push([await holder(), duplicate !== undefined])
    }
    assert.deepEqual(holders, [
      ['b up', true],
      ['b up', true],
      ['a up', false],
    ])
  })

  it('are found among cron jobs, and among a hundred nodes without a larger row', async () => {
    assert.ok(hasDuplicate(await start().renewAll(['once-1', 'once-2', 'once-1', 'once-2', 'once-1'])))
    const { renewAll, written } = start()
    const ids = Array.from({ length: 100 }, (_, index) => `id${index}`)
    await renewAll([...ids, ...ids], 100)
    assert.ok((await renewAll(ids, 100)).every(({ duplicate }) => duplicate))
    assert.equal(written.at(-1).claimants.length, 8)
  })
})

describe('one node is not a duplicate', () => {
  for (const stepMs of [0, 100, 5_000]) {
    it(`in fifty restarts, each with a late request, ${stepMs} ms between requests`, async () => {
      const ids = Array.from({ length: 50 }, (_, run) => [run + 1, run, run + 1, run + 1].map(String))
      assert.ok(!hasDuplicate(await start().renewAll(['0', ...ids.flat()], stepMs)))
    })
  }

  it('if a late request makes its new agent believe that it is replaced', async () => {
    const { renewAll, renew } = start()
    await renewAll('aba')
    assert.ok(!hasDuplicate([await renew('b', { status: 'replaced' }), await renew('b', { status: 'replaced' })]))
  })

  it('with the cron jobs of any two releases, or a job beside its agent', async () => {
    const ids = ['once', 'once-17', 'cron', 'cron-17', 'agent']
    for (const pair of ids.flatMap((first) => ids.map((second) => [first, second]))) {
      assert.ok(!hasDuplicate(await start().renewAll([...pair, ...pair, ...pair])), pair.join())
    }
  })

  it('and its restart costs no further write, and leaves nothing in its row', async () => {
    const [steady, restarted] = [start(), start()]
    await restarted.renewAll('a')
    for (const { renewAll } of [steady, restarted]) await renewAll('b'.repeat(20))
    assert.equal(restarted.written.length, steady.written.length + 1)
    assert.equal(restarted.written.at(-1).claimants, undefined)
  })
})
