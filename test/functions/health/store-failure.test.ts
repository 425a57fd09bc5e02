import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { RollcallError } from '../../../core/common/error.ts'
import { createObjectStore } from '../../../functions/stores/single-writer.ts'
import { openMemoryStore } from '../../../functions/stores/memory.ts'
import { createSqliteStores } from '../../../functions/stores/sqlite.ts'
import { createDirectory } from '../../support/directory.ts'
import { createMemoryLog, topologiesOf } from '../../support/scripted.ts'
import { createStorage } from '../hosts/cloudflare/object-storage.ts'
import { MEMBERS, refusal, setUp } from '../registry/registry-app.ts'

const HEALTH = '/v1/topologies/web/health'
const SERVICE = { id: '1', connectionless: true }
const LARGE = { ...SERVICE, meta: { a: 'x'.repeat(1_000), b: 'x'.repeat(1_000), c: 'x'.repeat(1_000) } }

/** A function at which two services have renewed for a minute. */
async function start(store: string, open, { registry = {}, ...web } = {}) {
  const topologies = topologiesOf({ web: { sources: [{ registry: { store, ...registry } }], ...web } })
  const made = setUp({ topologies, stores: { [store]: open } })
  const health = async () => await (await made.app.request(HEALTH)).json()

  async function renew(): Promise<void> {
    made.clock.pass(10_000)
    for (const node of ['a@h', 'b@h']) await made.put(node, SERVICE)
  }

  for (let round = 0; round < 6; round++) await renew()
  assert.equal((await health()).status, 'connected')
  return { ...made, health, renew }
}

/** A store in memory whose writes throw `state.error`. */
function createFlakyStore() {
  const state = { error: undefined, store: undefined }
  async function open(options) {
    const store = (state.store ??= await openMemoryStore(options))
    function change(node, decide) {
      return store.change(node, (...current) => {
        const decided = decide(...current)
        if (decided.write && state.error) throw state.error
        return decided
      })
    }
    return { ...store, change }
  }
  return { state, open }
}

describe('the health is not connected from a failed write until one succeeds', () => {
  it('in a SQLite file that cannot grow', async (t: TestContext) => {
    const sqlite = createSqliteStores(await createDirectory(t))
    t.after(() => sqlite.close())
    const { app, put, health, renew } = await start('sqlite', sqlite.open)
    const database = sqlite.prepare(undefined, createMemoryLog())
    database.exec('PRAGMA max_page_count = 1')
    await put('c@h', LARGE)
    assert.deepEqual(await refusal(put('d@h', LARGE)), [503, 'store_unavailable'])
    await renew()
    const { status, message, reasons } = await health()
    assert.deepEqual([status, reasons[0].code], ['unknown', 'store_unavailable'])
    assert.match(message, /^No node can register .*disk is full/)
    assert.equal((await app.request(`${HEALTH}?strict`)).status, 424)
    database.exec('PRAGMA max_page_count = 1000')
    await renew()
    assert.equal((await health()).status, 'connected')
  })

  it('in a Durable Object, whose plain renewals write no row', async (t) => {
    const storage = createStorage()
    const { put, health, clock } = await start('durable-object', createObjectStore(storage))
    clock.pass(8_000)
    await put('a@h', SERVICE)
    t.mock.method(storage, 'transactionSync', () => assert.fail('Exceeded allowed rows written'))
    assert.deepEqual(await refusal(put('c@h', SERVICE)), [503, 'store_unavailable'])
    await put('b@h', SERVICE)
    assert.match((await health()).message, /Exceeded allowed rows written/)
  })

  it("in a program's own store, whose error only the log gets, although a redundant renewal succeeds", async () => {
    const { state, open } = createFlakyStore()
    const { put, health, renew } = await start('memory', open, { groupBy: 'basename' })
    state.error = new Error('redis://me:secret@host')
    await put('c@h', SERVICE)
    assert.equal((await put('a@h', SERVICE)).status, 200)
    const { status, message } = await health()
    assert.equal(status, 'unknown')
    assert.doesNotMatch(message, /secret/)
    state.error = undefined
    await renew()
    assert.equal((await health()).status, 'connected')
  })

  it('at any instance of a shared store', async () => {
    const { state, open } = createFlakyStore()
    const registry = { table: 't' }
    const first = await start('dynamodb', open, { registry })
    const topologies = topologiesOf({ web: { sources: [{ registry: { store: 'dynamodb', ...registry } }] } })
    const second = setUp({ topologies, stores: { dynamodb: open }, now: first.clock.now })
    state.error = new RollcallError('store_unavailable', 'Throttled.')
    await first.put('c@h', SERVICE)
    first.clock.pass(5_000)
    assert.match((await first.health()).message, /Throttled/)
    state.error = undefined
    await second.put('c@h', SERVICE)
    first.clock.pass(5_000)
    assert.equal((await first.health()).status, 'connected')
  })
})

it('a refused caller neither makes the store look broken nor repaired', async () => {
  const { state, open } = createFlakyStore()
  const { app, put, health } = await start('memory', open, { policy: { maxMembers: 3 } })
  await put('c@h', SERVICE)
  await app.request(`${MEMBERS}/c@h?id=1`, { method: 'DELETE' })
  const codes = async () => (await health()).reasons.map(({ code }) => code)

  async function refuseCallers(): Promise<void> {
    const leave = app.request(`${MEMBERS}/a@h?id=other`, { method: 'DELETE' })
    const refusals = await Promise.all([put('c@h', SERVICE), leave, put('a@h', '{')].map(refusal))
    assert.deepEqual(
      refusals.map(([, code]) => code),
      ['left', 'replaced', 'bad_body'],
    )
  }

  await refuseCallers()
  assert.deepEqual(await codes(), [])
  await put('d@h', SERVICE)
  state.error = new Error('broken')
  await put('a@h', LARGE)
  assert.deepEqual(await refusal(put('e@h', SERVICE)), [503, 'registry_full'])
  assert.deepEqual(await codes(), ['store_unavailable'])
  await refuseCallers()
  assert.deepEqual(await codes(), ['store_unavailable'])
})
