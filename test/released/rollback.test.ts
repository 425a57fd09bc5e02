// What today's version stores and sends, read by the code of earlier releases.
import assert from 'node:assert/strict'
import { dirname, join } from 'node:path'
import { it } from 'node:test'
import { claim, listLeases, startClock } from '../../core/api/lease.ts'
import { createRowReader as createCurrentReader } from '../../functions/stores/row.ts'
import { openServices } from '../clients/typescript/services.ts'
import { COMMITS, missingCommit, unpackReleased } from '../support/released-source.ts'
import { createMemoryLog } from '../support/scripted.ts'

const node = 'app@10.0.0.1'
const at = { clock: startClock(0), now: 0, ttlMs: 30_000 }

function duplicateLease() {
  let lease
  for (const id of 'ababa') {
    lease = claim({ node, id, by: 'nodes', meta: { zone: id }, report: { version: '1', connected: 0 } }, lease, at)
      .write.lease
  }
  return lease
}

it('0.5.0 reads the whole lease of a duplicate name', { skip: missingCommit(COMMITS['0.5.0']) }, async (t) => {
  const root = join(dirname(await unpackReleased(t, COMMITS['0.5.0'])), '..')
  const { createRowReader } = await import(join(root, 'functions/stores/row.ts'))
  const reader = createRowReader({ topology: 'web', context: { log: createMemoryLog() } })
  const text = JSON.stringify(duplicateLease())
  assert.deepEqual(reader.lease(node, text), JSON.parse(text))
})

it('0.5.0 reads the lease of a JavaScript service', { skip: missingCommit(COMMITS['0.5.0']) }, async (t) => {
  const root = join(dirname(await unpackReleased(t, COMMITS['0.5.0'])), '..')
  const rules = await import(join(root, 'core/api/lease.ts'))
  const old = await import(join(root, 'functions/stores/row.ts'))
  const options = { topology: 'web', context: { log: createMemoryLog() } }
  const given = { node, id: 'a', address: { host: '10.0.0.1', port: 3000 }, connectionless: true }
  const text = JSON.stringify(claim(given, undefined, at).write.lease)
  const { connectionless, ...known } = createCurrentReader(options).lease(node, text)
  assert.equal(connectionless, true)
  assert.deepEqual(old.createRowReader(options).lease(node, text), known)
  assert.deepEqual(rules.listLeases([JSON.parse(text)], at).members, [known.member])
})

it('services join and leave through the function of 0.5.0', { skip: missingCommit(COMMITS['0.5.0']) }, async (t) => {
  const root = join(dirname(await unpackReleased(t, COMMITS['0.5.0'])), '..')
  const { buildApp } = await import(join(root, 'functions/api/app.ts'))
  const { openMemoryStore } = await import(join(root, 'functions/stores/memory.ts'))
  const world = openServices(t, { build: (options) => buildApp({ ...options, stores: { memory: openMemoryStore } }) })
  const [first, leaving, killed] = await world.startAll(1, 2, 3)
  assert.deepEqual(first.ports(), [2, 3])
  assert.equal((await world.client.health()).status, 'unknown')
  await leaving.cluster.leave()
  killed.isCutOff = true
  await world.clock.advance(60_000)
  assert.deepEqual([first.removed, first.log.lines], [[2, 3], []])
})

it('0.4.0 reads the lease of a duplicate name, and refuses a replaced claim', {
  skip: missingCommit(COMMITS['0.4.0']),
}, async (t) => {
  const root = join(dirname(await unpackReleased(t, COMMITS['0.4.0'])), '..')
  const rules = await import(join(root, 'core/api/lease.ts'))
  const { createRowReader } = await import(join(root, 'functions/stores/row.ts'))
  const { registrationSchema } = await import(join(root, 'functions/api/registry-routes.ts'))
  const lease = duplicateLease()
  const text = JSON.stringify(lease)
  const { claimants, ...known } = JSON.parse(text)
  assert.equal(claimants.length, 2)

  // DynamoDB and PostgreSQL validate a row. SQLite and a Durable Object only parse it.
  const validated = createRowReader({ topology: 'web', context: { log: createMemoryLog() } }).lease(node, text)
  assert.deepEqual(validated, known)
  for (const row of [validated, JSON.parse(text)]) {
    assert.deepEqual(rules.listLeases([row], at).members, listLeases([lease], at).members)
    assert.equal(rules.claim({ node, id: 'c' }, row, at).write.lease.claimants, undefined)
    const tombstone = rules.release(lease.member, row, at).write.lease
    assert.equal(claim({ node, id: 'c' }, tombstone, at).duplicate, undefined)
  }
  assert.equal(registrationSchema.safeParse({ id: 'a', status: 'replaced' }).success, false)
})
