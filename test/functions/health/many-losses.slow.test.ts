import assert from 'node:assert/strict'
import { it } from 'node:test'
import { openMemoryStore } from '../../../functions/stores/memory.ts'
import { setUp } from '../registry/registry-app.ts'

const MAX_LOSSES = 10_000

it('a store keeps only the latest losses of a crash loop', async () => {
  const store = { current: undefined }
  const open = async (given) => (store.current = await openMemoryStore(given))
  const { app, clock, put } = setUp({ stores: { memory: open } })
  await put('a@h', { id: '1', connectionless: true })
  for (let index = 0; index <= MAX_LOSSES; index++) {
    const member = { node: `n${index}@h`, status: 'up', id: '1' }
    const lease = { member, since: 0, ttlMs: 30_000, expiresAt: clock.now() + index, extendedMs: 0 }
    await store.current.change(member.node, (_current, stored) => ({ write: { lease, clock: stored } }))
  }
  for (let round = 0; round < 8; round++) {
    clock.pass(10_000)
    await put('a@h', { id: '1', connectionless: true })
  }
  const { leases } = await store.current.read()
  assert.deepEqual([leases.length, leases.some(({ member }) => member.node === 'n0@h')], [MAX_LOSSES + 1, false])
  const { lost, expired } = await (await app.request('/v1/topologies/web/health')).json()
  assert.deepEqual([lost.length, lost[1].node, expired[1]], [1_000, 'n2@h', 'n2@h'])
})
