import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import * as fc from 'fast-check'
import { remainingMs } from '../../../core/registry/lease.ts'
import { sweep } from '../../../functions/stores/single-writer.ts'
import { isFull } from '../../support/suites.ts'
import { openBusyStore, TTL_MS } from './busy-store.ts'

const NODES = ['a@h', 'b@h', 'c@h', 'd@h']
const REPORT = { version: '1', connected: 3, expected: 3 }

describe('a busy store', () => {
  for (const [kind, fields] of Object.entries({
    services: {},
    'nodes with a report': { report: REPORT },
    workers: { workerGroup: 'group' },
  })) {
    it(`writes for the renewals of ${kind} one row in ten minutes each, and its clock every 3 s`, async () => {
      const store = await openBusyStore()
      const nodes = Array.from({ length: 50 }, (_, index) => `n${index}@h`)
      await store.renewFor(60_000, nodes, fields)
      store.written.length = 0
      await store.renewFor(1_200_000, nodes, fields)
      const ofClock = store.written.filter((key) => key === '#clock').length
      assert.equal(store.written.length - ofClock, 2 * nodes.length)
      assert.ok(ofClock <= 400, `${ofClock} rows of the clock`)
    })
  }

  for (const [change, fields] of Object.entries({
    meta: { meta: { zone: 'b' } },
    status: { status: 'leaving' },
    id: { id: 'next' },
    report: { report: { ...REPORT, connected: 2 } },
  })) {
    it(`stores a renewal with another ${change} before it responds`, async () => {
      const store = await openBusyStore()
      await store.renewFor(60_000, NODES, { report: REPORT })
      const { write } = await store.claim('a@h', { report: REPORT, ...fields })
      await store.restart()
      assert.deepEqual((await store.read()).leases[0], write.lease)
    })
  }

  it('keeps a complete list through a restart, with the reports and the workers', async () => {
    const store = await openBusyStore()
    await store.renewFor(300_000, NODES, { report: REPORT, workerGroup: 'group' })
    await store.restart()
    const { at, leases } = await store.read()
    assert.deepEqual(await store.listed(), { outcome: 'complete', nodes: NODES })
    for (const { report, workers } of leases) assert.ok(at.now - report.at < 10_000 && remainingMs(workers[0], at) > 0)
  })

  it('does not make an old report look new', async () => {
    const store = await openBusyStore()
    await store.renewFor(60_000, NODES, { report: REPORT })
    await store.renewFor(120_000, NODES)
    await store.restart()
    const { at, leases } = await store.read()
    for (const { report } of leases) assert.ok(at.now - report.at >= 120_000)
  })

  it('lets a dead node expire although it restarts again and again', async () => {
    const store = await openBusyStore()
    await store.renewFor(60_000, NODES)
    for (let count = 0; count < 4; count++) {
      await store.restart()
      await store.renewFor(10_000, NODES.slice(1))
    }
    assert.deepEqual((await store.listed()).nodes, NODES.slice(1))
  })

  it('does not bring back an expired lease at a restart', async () => {
    const store = await openBusyStore()
    await store.renewFor(60_000, NODES)
    await store.renewFor(TTL_MS, NODES.slice(1))
    assert.deepEqual((await store.listed()).nodes, NODES.slice(1))
    await store.restart()
    assert.deepEqual((await store.listed()).nodes, NODES.slice(1))
  })

  it('keeps its rows through the alarm, until all nodes have died', async () => {
    const store = await openBusyStore()
    await store.renewFor(300_000, NODES)
    assert.deepEqual((await sweep(store.storage, store.clock.now())).expired, [])
    assert.equal((await sweep(store.storage, store.clock.now() + 4 * TTL_MS)).expired.length, NODES.length)
  })

  it('refuses renewals while it cannot write its clock, because a restart would lose them', async (t) => {
    const store = await openBusyStore()
    await store.renewFor(60_000, NODES)
    t.mock.method(store.storage, 'transactionSync', () => assert.fail('disk full'))
    store.clock.pass(10_000)
    for (const node of NODES) await assert.rejects(store.claim(node), /disk full/)
  })

  it('never shortens a lease at a restart, and lengthens it by about a TTL at most', async () => {
    const step = fc.record({
      node: fc.constantFrom(...NODES),
      afterMs: fc.oneof({ weight: 12, arbitrary: fc.nat(4_000) }, fc.nat(25_000)),
      action: fc.oneof({ weight: 30, arbitrary: fc.constant('renew') }, fc.constantFrom('restart', 'change')),
    })
    const property = fc.asyncProperty(fc.array(step, { minLength: 150, maxLength: 200 }), async (steps) => {
      const store = await openBusyStore()
      for (const [index, { node, afterMs, action }] of steps.entries()) {
        store.clock.pass(afterMs)
        await store.claim(node, action === 'change' ? { meta: { index: `${index}` } } : {})
        if (action !== 'restart') continue
        store.clock.pass(afterMs)
        const before = await store.read()
        await store.restart()
        const after = await store.read()
        for (const lease of before.leases.filter((each) => remainingMs(each, before.at) > 0)) {
          const restored = after.leases.find(({ member }) => member.node === lease.member.node)
          const addedMs = remainingMs(restored, after.at) - remainingMs(lease, before.at)
          assert.ok(addedMs >= 0 && addedMs <= 1.2 * TTL_MS, `${addedMs} ms were added to ${lease.member.node}`)
        }
      }
    })
    await fc.assert(property, { numRuns: isFull ? 60 : 15, seed: 1, endOnFailure: true })
  })
})
