import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { openMemoryStore } from '../../../functions/stores/memory.ts'
import { reportOf } from '../../support/reports.ts'
import { createScripted, topologiesOf } from '../../support/scripted.ts'
import { MEMBERS, setUp } from '../registry/registry-app.ts'

const NODE = 'app@n1'
const REGISTRATION = { id: '1', report: reportOf(NODE, [NODE]) }
const policy = { minPeers: 0 }

function start(options: Parameters<typeof setUp>[0] = {}) {
  const made = setUp({ policy, ...options })
  return { ...made, status: async () => (await (await made.app.request('/v1/topologies/web/health')).json()).status }
}

describe('an empty registry with minPeers: 0', { timeout: 60_000 }, () => {
  it('is connected in a new function, and from when the last node leaves', async () => {
    const { app, put, clock, status } = start()
    assert.equal(await status(), 'connected')
    await put(NODE, REGISTRATION)
    await app.request(`${MEMBERS}/${NODE}?id=1`, { method: 'DELETE' })
    for (const ms of [0, 20_000, 3_600_000]) {
      clock.pass(ms)
      assert.equal(await status(), 'connected')
    }
  })

  it('is unknown until the lease of a killed node has expired', async () => {
    const { put, clock, status } = start()
    await put(NODE, REGISTRATION)
    clock.pass(20_000)
    assert.equal(await status(), 'unknown')
    clock.pass(60_000)
    assert.equal(await status(), 'connected')
  })

  it('is unknown while a node calls without a registration', async () => {
    const { app, status } = start()
    const body = JSON.stringify({ self: NODE, connected: [], report: REGISTRATION.report })
    await app.request('/v1/topologies/web/plan', { method: 'POST', body })
    assert.equal(await status(), 'unknown')
  })

  it('is unknown if its store fails', async () => {
    assert.equal(await start({ stores: { memory: () => Promise.reject(new Error('down')) } }).status(), 'unknown')
  })

  it('is unknown while its store hangs, and the last list is outdated', async () => {
    const resumed = Promise.withResolvers()
    let gate
    async function memory(options) {
      const store = await openMemoryStore(options)
      return { ...store, read: (signal) => Promise.resolve(gate).then(() => store.read(signal)) }
    }
    const { clock, status } = start({ stores: { memory } })
    assert.equal(await status(), 'connected')
    gate = resumed.promise
    clock.pass(60_000)
    assert.equal(await status(), 'unknown')
    resumed.resolve()
  })

  it('is unknown beside another source that is partial', async () => {
    const partial = { outcome: 'partial' as const, reason: 'truncated', members: [] }
    const other = createScripted(async ({ source, now }) => ({ source, at: now(), ...partial }))
    const topologies = topologiesOf({ web: { sources: [{ registry: {} }, { static: { nodes: [NODE] } }], policy } })
    assert.equal(await start({ topologies, loaders: { static: async () => other.source } }).status(), 'unknown')
  })
})
