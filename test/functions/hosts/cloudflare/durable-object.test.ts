import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Claim, LOSS_MS } from '../../../../core/registry/lease.ts'
import { defaultPolicy } from '../../../../core/model/policy.ts'
import { ownerOf } from '../../../../functions/hosts/cloudflare/durable-object.ts'
import { createObjectStore, sweep } from '../../../../functions/stores/single-writer.ts'
import { createInstance, TTL_MS } from '../../../contract/store-instance.ts'
import { createStorage } from './object-storage.ts'

test('the object of a registry wakes after every write and after each sweep, until no lease is left', async () => {
  const storage = createStorage()
  const registry = createInstance({ store: 'durable-object' }, { 'durable-object': createObjectStore(storage) }, 'web')
  const claim = (node: Claim['node'], now: number) => registry.claim({ node, id: '1' }, now)
  const rows = () => storage.sql.exec("SELECT node FROM leases WHERE node <> '#clock'").toArray()
  const now = Date.UTC(2026, 0, 1)

  await claim('a@h', now)
  const first = storage.alarm ?? assert.fail('no alarm after the first write')
  assert.ok(first > now + 2 * TTL_MS, 'the alarm comes when a lease can have been forgotten')
  await claim('b@h', now + TTL_MS)
  assert.equal(storage.alarm, first, 'one alarm for all')

  // workerd clears an alarm before it calls the object.
  storage.alarm = null
  await claim('c@h', now + 3 * TTL_MS)
  storage.alarm = null
  await sweep(storage, now + 3 * TTL_MS + 1)
  assert.ok(rows().length > 0)
  const second = storage.alarm ?? assert.fail('leases are left, and nothing will delete them')
  assert.ok(second > now + 3 * TTL_MS)

  storage.alarm = null
  await sweep(storage, second + LOSS_MS + 10 * TTL_MS)
  assert.deepEqual(rows(), [])
  assert.equal(storage.alarm, null, 'an empty object sleeps')
})

test('a node whose lease cannot be stored gets an error, and the next change stores both', async () => {
  const storage = createStorage()
  const { sql } = storage
  const broken = {
    exec: () => {
      throw new Error('database or disk is full')
    },
  }
  const registry = createInstance({ store: 'durable-object' }, { 'durable-object': createObjectStore(storage) }, 'web')
  const now = Date.UTC(2026, 0, 1)
  const stored = () => sql.exec("SELECT node FROM leases WHERE node <> '#clock' ORDER BY node").toArray()
  await registry.claim({ node: 'a@h', id: '1' }, now)
  Object.assign(storage, { sql: broken })
  await assert.rejects(registry.claim({ node: 'b@h', id: '1' }, now), /disk is full/)
  Object.assign(storage, { sql })
  await registry.claim({ node: 'c@h', id: '1' }, now)
  assert.deepEqual(
    stored().map(({ node }) => node),
    ['a@h', 'b@h', 'c@h'],
  )
})

test('a topology whose leases are in a Durable Object needs the binding REGISTRY', async () => {
  const sources = [{ id: 'registry', kind: 'registry', options: { store: 'durable-object' } }]
  const topology = { intervalMs: 5_000, policy: { ...defaultPolicy }, sources }
  assert.throws(() => ownerOf('web', topology, {}), { code: 'config', message: /the Durable Object binding REGISTRY/ })
  const called: string[] = []
  const REGISTRY = {
    idFromName: (name: string) => name,
    get: (id: string) => ({
      fetch: async () => {
        called.push(id)
        return new Response()
      },
    }),
  }
  await ownerOf('web', topology, { REGISTRY })?.(new Request('http://function.test/'))
  assert.deepEqual(called, ['web'])
  assert.equal(ownerOf('web', { ...topology, sources: [] }, {}), undefined)
})

test('an object without writes sets no alarm', async () => {
  const storage = createStorage()
  await sweep(storage, Date.UTC(2026, 0, 1))
  assert.equal(storage.alarm, null)
})
