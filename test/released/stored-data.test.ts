// Each directory beside this file has what a release stored, written by that release's own code. All of it must open
// whole. If a test here fails, keep reading the format or migrate it: never edit the data.
import assert from 'node:assert/strict'
import { existsSync, globSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { test } from 'node:test'
import { createLog } from '../../agent/run/log.ts'
import { readStateFile } from '../../agent/run/state-file.ts'
import { messageOf, splitMessage } from '../../core/protocol/live.ts'
import { parseState } from '../../core/plan/state-schema.ts'
import { RegistryObject } from '../../functions/hosts/cloudflare/durable-object.ts'
import { openObjectState } from '../../functions/hosts/cloudflare/object-state.ts'
import { systemClock } from '../../runtime/clock.ts'
import { missingPrograms } from '../support/programs.ts'
import { createMemoryLog } from '../support/scripted.ts'
import { until } from '../support/until.ts'
import { openStored, restoreTable } from './stores.ts'

// When the recorded registries were last asked.
const STORED_AT = Date.UTC(2026, 0, 1, 0, 0, 5)
// What the release read from its stores. These files hold the expected results.
const EXPECTED = ['members.json', 'leases.json', 'reports.json', 'lost.json']
// Stored states hold these names, which no node can have. Reading a state drops them.
const INVALID_NAMES = new Set(['app@0.0.0.0', 'app@224.0.0.1', 'nonode@nohost'])

const readJson = (path) => JSON.parse(readFileSync(path, 'utf8'))

for (const name of globSync('*/data*/*', { cwd: import.meta.dirname }).toSorted()) {
  const file = basename(name)
  // The attachments of sockets have a test of their own.
  if (EXPECTED.includes(file) || file === 'attachments.json') continue
  const skip = file === 'postgres.sql' && missingPrograms('postgres')
  test(`${name} opens whole`, { skip }, (t) => checkOf(file)(join(import.meta.dirname, name), t))
}

test('a Durable Object continues the confirmed and the pending expiries of 0.7.0', async (t) => {
  const { storage, call, printed } = await restoreObject(t, '0.7.0-570c99d8/data-expiries')
  // The expiry of the first is confirmed. The other two have expired during an outage.
  const [dead, running, lost] = ['app@10.0.0.1', 'app@10.0.0.2', 'app@10.0.0.3']
  const expired = async () => (await (await call('health')).json()).expired

  // Only the saved rows still know the three.
  storage.sql.exec("DELETE FROM leases WHERE node <> '#clock'")
  assert.deepEqual(await expired(), [dead])
  for (let renewals = 0; renewals < 7; renewals++) {
    await call(`members/${running}`, { method: 'PUT', body: '{"id":"start-2"}' })
    t.mock.timers.tick(10_000)
  }
  assert.deepEqual(await expired(), [dead, lost])
  assert.match(JSON.stringify(printed.map(({ calls }) => calls)), /10.0.0.2 registered again, without having restarted/)
})

test('a Durable Object reports the losses and the refusal that 0.8.0 has stored', async (t) => {
  const { call } = await restoreObject(t, '0.8.0-12f1f3f4/data-long-rows')
  const { status, reasons } = await (await call('health')).json()
  const nodesByCode = Object.fromEntries(reasons.map(({ code, nodes }) => [code, nodes]))
  assert.equal(status, 'degraded')
  assert.partialDeepStrictEqual(nodesByCode, {
    registry_full: [],
    service_crashed: ['service-3000@10.0.1.3', 'service-3000@10.0.1.5'],
    lease_expired: ['app@10.0.0.7'],
  })
})

test('a Durable Object continues the sockets of 0.8.0, with their tickets and their witnesses', async (t) => {
  const directory = '0.8.0-12f1f3f4/data-sockets'
  const attachments = readJson(join(import.meta.dirname, directory, 'attachments.json'))
  const sockets = attachments.map((attachment) => ({
    readyState: 1,
    heads: [],
    deserializeAttachment: () => attachment,
    send(message) {
      this.heads.push(splitMessage(message).head)
    },
    close() {},
  }))
  const { object, call } = await restoreObject(t, directory, sockets)
  const [witness, crashed] = sockets
  const [{ id, ticket }, { node }] = attachments

  const renewal = { ticket, headers: { prefer: 'return=representation' } }
  await object.webSocketMessage(witness, messageOf(renewal, JSON.stringify({ id, connectionless: true })))
  assert.equal(witness.heads.findLast(({ status }) => status).status, 200)

  const judging = object.webSocketError(crashed)
  await until('a probe', () => witness.heads.some(({ probe }) => probe === node))
  const { ref } = witness.heads.find(({ probe }) => probe === node)
  await object.webSocketMessage(witness, messageOf({ ref, result: 'closed' }))
  await until('the crash', async () => (await (await call(`members/${node}`)).json()).crashed === true)
  await object.webSocketClose(witness, 1000)
  await judging
})

/** Starts a Durable Object at `STORED_AT`, with the tables in a directory. */
async function restoreObject(t, directory, sockets = []) {
  const storage = await restoreTable(join(import.meta.dirname, directory, 'durable-object.json'), 'leases')
  const saved = join(import.meta.dirname, directory, 'durable-object-saved.json')
  if (existsSync(saved)) await restoreTable(saved, 'saved', storage)
  t.mock.timers.enable({ apis: ['Date'], now: STORED_AT })
  t.mock.method(systemClock, 'now', () => Date.now())
  const printed = ['log', 'info', 'warn'].map((method) => t.mock.method(console, method, () => {}).mock)
  const web = { sources: [{ registry: { store: 'durable-object' } }] }
  const env = { ROLLCALL_CONFIG: JSON.stringify({ auth: 'none', topologies: { web } }) }
  const object = new RegistryObject({ storage, id: { name: 'web' }, getWebSockets: () => sockets }, env)
  const call = (path, init) => object.fetch(new Request(`http://function.test/v1/topologies/web/${path}`, init))
  return { storage, object, call, printed }
}

function checkOf(file) {
  if (file in openStored) return assertRegistry
  if (file === 'durable-object-saved.json') return assertSavedRows
  if (file === 'paused-state.json') return assertPausedState
  if (file.endsWith('state.json')) return assertState
  return assert.fail(`No test reads a file named ${file}.`)
}

async function assertRegistry(path, t) {
  const beside = (file) => join(dirname(path), file)
  const registry = await openStored[basename(path)](path, t)
  const { members } = await registry.look(STORED_AT)
  assert.deepEqual(members, readJson(beside('members.json')))
  if (existsSync(beside('leases.json'))) {
    const expected = readJson(beside('leases.json'))
    // The release had deleted the lease of a lost node by then.
    const wasRead = ({ member, expiresAt }) =>
      expiresAt > STORED_AT || expected.some((each) => each.member.node === member.node)
    assert.deepEqual((await registry.leases()).filter(wasRead), expected)
  }
  if (existsSync(beside('lost.json'))) {
    assert.deepEqual((await registry.lostNodes()).toSorted(), readJson(beside('lost.json')))
  }
  if (!existsSync(beside('reports.json'))) return
  const reports = readJson(beside('reports.json'))
  for (const { node } of members) assert.deepEqual(await registry.reportOf(node), reports[node])
}

async function assertSavedRows(path, t) {
  t.mock.method(Date, 'now', () => STORED_AT)
  const storage = await restoreTable(path, 'saved')
  const readRows = () => storage.sql.exec('SELECT key, value FROM saved').toArray()
  const rows = readRows().map(({ key, value }) => ({ key, ...JSON.parse(String(value)) }))
  const log = createMemoryLog()
  const saved = openObjectState(storage, log)
  for (const { key, value } of rows) assert.deepEqual(saved.get(key), value)

  saved.set('new', 1, 1_000)
  assert.equal(openObjectState(storage, log).get('new'), 1)
  assert.equal(readRows().length, rows.length + 1)
  assert.deepEqual(log.lines, [])
}

async function assertPausedState(path) {
  const { saved, isPaused } = await readStateFile(path, createLog('silent'))
  assert.deepEqual({ ...saved, paused: isPaused }, readJson(path))
}

function assertState(path) {
  const withValidNames = JSON.parse(readFileSync(path, 'utf8'), (key, value) => {
    if (INVALID_NAMES.has(key)) return undefined
    return Array.isArray(value) ? value.filter((each) => !INVALID_NAMES.has(each)) : value
  })
  assert.deepEqual(parseState(readJson(path)), withValidNames)
}
