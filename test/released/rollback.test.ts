// What today's version stores and sends, read by the code of earlier releases.
import assert from 'node:assert/strict'
import { dirname, join } from 'node:path'
import { it } from 'node:test'
import { claim, listLeases, startClock } from '../../core/api/lease.ts'
import { claimWithWorkers } from '../../core/api/workers.ts'
import { createRowReader as createCurrentReader } from '../../functions/stores/row.ts'
import { openServices } from '../clients/typescript/services.ts'
import { openBusyStore } from '../functions/stores/busy-store.ts'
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

const NEEDS_0_6 = { skip: missingCommit(COMMITS['0.6.0']) }

async function openServicesOf(t, version, options = {}) {
  const root = join(dirname(await unpackReleased(t, COMMITS[version])), '..')
  const { buildApp } = await import(join(root, 'functions/api/app.ts'))
  const { openMemoryStore } = await import(join(root, 'functions/stores/memory.ts'))
  return openServices(t, { ...options, build: (given) => buildApp({ ...given, stores: { memory: openMemoryStore } }) })
}

it('0.6.0 reads the lease of workers, and lets them renew and leave', NEEDS_0_6, async (t) => {
  const root = join(dirname(await unpackReleased(t, COMMITS['0.6.0'])), '..')
  const rules = await import(join(root, 'core/api/lease.ts'))
  const { createRowReader } = await import(join(root, 'functions/stores/row.ts'))
  const worker = (id) => ({ node, id, workerGroup: 'group', address: { host: '10.0.0.1', port: 3000 } })
  const { lease } = claimWithWorkers(worker('b'), claimWithWorkers(worker('a'), undefined, at).write.lease, at).write
  const text = JSON.stringify(lease)
  const validated = createRowReader({ topology: 'web', context: { log: createMemoryLog() } }).lease(node, text)
  for (const row of [validated, JSON.parse(text)]) {
    assert.deepEqual(rules.listLeases([row], at).members, [lease.member])
    const renewed = rules.claim(worker('a'), row, at).write.lease
    assert.equal(rules.release(worker('a'), renewed, at).write.lease.left, true)
  }
})

it('0.6.0 overwrites a long row at its first renewal, and so lets a dead node expire', NEEDS_0_6, async (t) => {
  const root = join(dirname(await unpackReleased(t, COMMITS['0.6.0'])), '..')
  const rules = await import(join(root, 'core/api/lease.ts'))
  const { createObjectStore } = await import(join(root, 'functions/stores/durable-object.ts'))
  const nodes = ['a@h', 'b@h', 'c@h', 'd@h']
  const store = await openBusyStore()
  await store.renewFor(120_000, nodes)
  await store.restart({ createObjectStore, claim: rules.claim })
  assert.deepEqual(await store.listed(), { outcome: 'complete', nodes })
  await store.renewFor(10_000, nodes)
  await store.renewFor(40_000, nodes.slice(1))
  assert.deepEqual(await store.listed(), { outcome: 'complete', nodes: nodes.slice(1) })
})

it('the function of 0.6.0 treats workers as it did without their group', NEEDS_0_6, async (t) => {
  const histories = []
  for (const fields of [{}, { workerGroup: 'group' }]) {
    const { client, clock } = await openServicesOf(t, '0.6.0')
    const history = []
    for (const id of 'abcabcabc') {
      history.push(await client.register({ node, id, connectionless: true, ...fields }, { members: true }))
      await clock.advance(4_000)
    }
    for (const id of 'abc') history.push(await client.leave({ node, id }), await client.members())
    histories.push(history)
  }
  assert.deepEqual(histories[1], histories[0])
})

it('the function of 0.6.0 serves a gateway, and neither counts nor dials it', NEEDS_0_6, async (t) => {
  const world = await openServicesOf(t, '0.6.0', { topology: { hosts: ['10.0.0.0/24'] } })
  const gateway = await world.start(0, { address: null })
  const [first] = await world.startAll(1, 2)
  assert.deepEqual([gateway.ports(), first.ports(), gateway.log.lines, first.log.lines], [[1, 2], [2], [], []])
  assert.match((await world.client.health()).message, /^All 2 members are registered/)
  const { connect } = await world.client.plan({ self: 'service-1@10.0.0.1', connected: [] })
  assert.equal(connect.length, 1)
})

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
  const world = await openServicesOf(t, '0.5.0')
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
