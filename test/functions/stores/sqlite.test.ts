import assert from 'node:assert/strict'
import { readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { RollcallError } from '../../../core/common/error.ts'
import { parseConfig } from '../../../core/config/config.ts'
import { serve } from '../../../functions/node.ts'
import { createClient } from '../../../clients/typescript/client.ts'
import { createStoreChooser } from '../../../functions/hosts/node/default-store.ts'
import { createSqliteStores } from '../../../functions/stores/sqlite.ts'
import { createInstance } from '../../contract/store-instance.ts'
import { createMemoryLog } from '../../support/scripted.ts'
import { createDirectory } from '../../support/directory.ts'

/** Serves topologies that have a registry with these options, and gives a client for each. */
async function start(t: TestContext, directory: string, registries: Record<string, object>) {
  const log = createMemoryLog()
  const topologies = Object.entries(registries).map(([name, registry]) => [
    name,
    { hosts: 'any', sources: [{ registry }] },
  ])
  const config = parseConfig({ auth: 'none', topologies: Object.fromEntries(topologies) })
  const { url, close } = await serve({ config, log, port: 0, folder: directory })
  t.after(close)
  const clients = Object.keys(registries).map((topology) => createClient({ url, topology }))
  const warnings = () => log.lines.filter(({ level }) => level === 'warn')
  return { clients, close, warnings }
}

async function nodesOf(client: ReturnType<typeof createClient>): Promise<string[]> {
  return (await client.members()).members.map(({ node }) => node)
}

test('topologies share a file, and each keeps its own nodes, even if only the case of their names differs', async (t) => {
  const directory = await createDirectory(t)
  const names = { web: {}, Web: {}, '^web': {}, 'a "b"; --': {} }
  const { clients, close } = await start(t, directory, names)
  for (const [index, client] of clients.entries()) await client.register({ node: `n${index}@h`, id: '1' })
  await close()
  const again = await start(t, directory, names)
  assert.deepEqual(await Promise.all(again.clients.map(nodesOf)), [['n0@h'], ['n1@h'], ['n2@h'], ['n3@h']])
})

test('a corrupt file is moved aside with a warning, and the new registry does not claim to know every node', async (t) => {
  const directory = await createDirectory(t)
  const file = join(directory, 'rollcall.db')
  const first = await start(t, directory, { web: {} })
  const meta = { pad: 'x'.repeat(1_000) }
  for (let index = 0; index < 20; index++) await first.clients[0]?.register({ node: `n${index}@h`, id: '1', meta })
  await first.close()
  const intact = await readFile(file)
  const damages: Record<string, Buffer> = {
    'a page of zeros': Buffer.concat([intact.subarray(0, 8_192), Buffer.alloc(4_096), intact.subarray(12_288)]),
    'a missing end': intact.subarray(0, 12_288),
    'another byte in a lease': Buffer.from(intact.toString('latin1').replaceAll('"member"', '"member\0'), 'latin1'),
  }
  for (const [damage, bytes] of Object.entries(damages)) {
    await writeFile(file, bytes)
    const { clients, close, warnings } = await start(t, directory, { web: {} })
    const listing = await clients[0]?.members()
    assert.deepEqual([listing?.outcome, listing?.members.length], ['partial', 0], damage)
    assert.deepEqual(
      warnings().map(({ fields }) => fields['type']),
      ['store_damaged'],
    )
    assert.deepEqual(await readFile(`${file}.damaged`), bytes)
    await close()
  }
})

test('without a file that can be written, the registry uses memory with one warning, unless the config names the store', async (t) => {
  const directory = await createDirectory(t)
  const other = join(directory, 'rollcall.db')
  await writeFile(other, 'a file of another program\n'.repeat(100))
  for (const [place, got] of [
    [join(directory, 'missing'), /\(ENOENT\)/],
    [directory, /\(file is not a database\)/],
  ] as const) {
    const { clients, warnings } = await start(t, place, { web: {}, data: {} })
    await clients[0]?.register({ node: 'a@h', id: '1' })
    assert.deepEqual(await Promise.all(clients.map(nodesOf)), [['a@h'], []])
    const [warning, ...more] = warnings()
    assert.match(warning?.message ?? '', got)
    assert.match(warning?.message ?? '', /file to another path.*store: memory\..* in memory.*restart/)
    assert.deepEqual(more, [])
    for (const registry of [{ store: 'sqlite' }, { file: 'rollcall.db' }]) {
      await assert.rejects(start(t, place, { web: registry }), { code: 'store_not_opened', message: got })
    }
    assert.deepEqual((await start(t, place, { web: { store: 'memory' } })).warnings(), [])
  }
  assert.match(await readFile(other, 'utf8'), /^a file of another program/)
})

test("the registry uses memory in a read-only directory, but not beside another user's file", async (t) => {
  const path = join(await createDirectory(t), 'rollcall.db')
  // The tests may run as root, who can open every file.
  const cause = Object.assign(new Error('denied'), { code: 'EACCES', path })
  const sqlite = { prepare: () => assert.fail(new RollcallError('store_not_opened', 'Cannot write.', { cause })) }
  const { topologies } = parseConfig({ topologies: { web: { sources: [{ registry: {} }] } } })
  const choose = () => createStoreChooser({ sqlite, log: createMemoryLog() })(topologies)
  assert.equal(choose().web.sources[0].options.store, 'memory')
  await writeFile(path, '')
  assert.throws(choose, { code: 'store_not_opened' })
})

test('a zeroed file is refused with the advice to delete it, after which the registry starts', async (t) => {
  const directory = await createDirectory(t)
  const file = join(directory, 'rollcall.db')
  await writeFile(file, Buffer.alloc(8_192))
  await assert.rejects(start(t, directory, { web: { store: 'sqlite' } }), { message: /registry's, delete it/ })
  await rm(file)
  await start(t, directory, { web: { store: 'sqlite' } })
})

test('a failed transaction is rolled back, so that the next one succeeds', async (t) => {
  const sqlite = createSqliteStores(await createDirectory(t))
  t.after(() => sqlite.close())
  const registry = createInstance({ store: 'sqlite' }, { sqlite: sqlite.open }, 'web')
  await registry.claim({ node: 'a@h', id: '1' }, 0)
  const database = sqlite.prepare(undefined, createMemoryLog())
  database.exec(`CREATE TRIGGER fails BEFORE INSERT ON "leases of web" BEGIN SELECT RAISE(ABORT, 'no'); END`)
  await assert.rejects(registry.claim({ node: 'b@h', id: '1' }, 0), { code: 'store_unavailable' })
  database.exec('DROP TRIGGER fails')
  assert.equal((await registry.claim({ node: 'c@h', id: '1' }, 0)).isChanged, true)
})

test('registrations that arrive together share a transaction, which is committed before they resolve and waits for no timer', async (t) => {
  const sqlite = createSqliteStores(await createDirectory(t))
  t.after(() => sqlite.close())
  const registry = createInstance({ store: 'sqlite' }, { sqlite: sqlite.open }, 'web')
  const now = Date.UTC(2026, 0, 1)
  await registry.claim({ node: 'a@h', id: '1' }, now)
  const database = sqlite.prepare(undefined, createMemoryLog())
  const exec = t.mock.method(database, 'exec')
  const timer = t.mock.method(globalThis, 'setTimeout')
  await Promise.all(['a@h', 'b@h', 'c@h'].map((node) => registry.claim({ node, id: '2' }, now)))
  assert.deepEqual(
    exec.mock.calls.map(({ arguments: [query] }) => query),
    ['BEGIN', 'COMMIT'],
  )
  assert.equal(timer.mock.callCount(), 0)
  const stored = database.prepare(`SELECT node FROM "leases of web" WHERE value ->> '$.member.id' = '2'`).all()
  assert.equal(stored.length, 3)
})
