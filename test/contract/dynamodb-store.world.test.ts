import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LOSS_MS } from '../../core/registry/lease.ts'
import { openDynamodbStore } from '../../functions/stores/dynamodb.ts'
import { createTable, CREDENTIALS } from '../peers/aws/dynamodb-table.ts'
import { startMoto } from '../peers/aws/moto.ts'
import { createFakeLog } from '../support/fakes.ts'
import { missingPrograms } from '../support/programs.ts'
import { HANG_MS, until } from '../support/until.ts'
import { describeStore } from './store-contract.ts'
import { createFunction, createInstance, FEW_MEMBERS, TTL_MS } from './store-instance.ts'

describeStore({
  name: 'DynamoDB',
  skip: missingPrograms('moto_server'),
  survives: true,
  maxMembers: FEW_MEMBERS,
  async start() {
    Object.assign(process.env, CREDENTIALS)
    const moto = await startMoto()
    await createTable(moto.url, 'leases')
    const registry = { store: 'dynamodb', table: 'leases', endpoint: moto.url }
    const stores = { dynamodb: openDynamodbStore }
    return {
      open: async (topology) => createInstance(registry, stores, topology),
      serve: (topology) => createFunction(registry, stores, topology, FEW_MEMBERS),
      // The leases are in the table only, so a new instance is as good as a restart.
      restart: async () => {},
      close: () => moto.kill(),
    }
  },
})

test('DynamoDB deletes a former node, unless it has registered again since the read', {
  skip: missingPrograms('moto_server'),
}, async (t) => {
  Object.assign(process.env, CREDENTIALS)
  const moto = await startMoto()
  t.after(() => moto.kill())
  await createTable(moto.url, 'leases')
  const registry = { store: 'dynamodb', table: 'leases', endpoint: moto.url }
  const writer = createInstance(registry, { dynamodb: openDynamodbStore }, 'web')
  const later = LOSS_MS + 10 * TTL_MS
  for (const node of ['gone@h', 'returns@h']) await writer.claim({ node, id: 'old' }, 0)
  await writer.claim({ node: 'keeper@h', id: '1' }, later)

  const statuses = []
  async function overtake(url, init) {
    if (!init.headers['x-amz-target'].endsWith('DeleteItem')) return await fetch(url, init)
    await writer.claim({ node: 'returns@h', id: 'new' }, later)
    const response = await fetch(url, init)
    statuses.push(response.status)
    return response
  }
  const context = { now: () => later, log: createFakeLog(), fetch: overtake }
  const options = { ...registry, ttl: TTL_MS }
  const store = await openDynamodbStore({ topology: 'web', options, context, timeoutMs: HANG_MS })
  await store.read(t.signal)
  await until('both deletions', () => statuses.length === 2)
  const { leases } = await store.read(t.signal)
  assert.deepEqual(
    leases.map(({ member }) => `${member.node} ${member.id}`),
    ['keeper@h 1', 'returns@h new'],
  )
  assert.deepEqual(context.log.lines, [])
})
