import { copyFile, mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import type { Lease } from '../../core/registry/lease.ts'
import { createObjectStore, type ObjectStorage } from '../../functions/stores/single-writer.ts'
import { openDynamodbStore } from '../../functions/stores/dynamodb.ts'
import { openPostgresStore } from '../../functions/stores/postgres.ts'
import { createSqliteStores } from '../../functions/stores/sqlite.ts'
import type { LeaseStore, OpenStore } from '../../functions/stores/store.ts'
import { createStorage } from '../functions/hosts/cloudflare/object-storage.ts'
import { serveLoopback } from '../support/loopback.ts'
import { createInstance, type Instance } from '../contract/store-instance.ts'
import { CREDENTIALS } from '../peers/aws/dynamodb-table.ts'
import { startPostgres } from '../peers/postgres/postgres.ts'

interface StoredRegistry extends Instance {
  /** The whole leases as the store reads them, sorted by node. Call `look` first, which opens the store. */
  leases(): Promise<Lease[]>
}

/** Opens a registry over what a release has stored, by the name of the file in `data/`. */
export const openStored: Readonly<Record<string, (file: string, t: TestContext) => Promise<StoredRegistry>>> = {
  /** A file of `store: sqlite`, copied, because SQLite writes into it. */
  async 'sqlite.db'(file, t) {
    const directory = await mkdtemp(join(tmpdir(), 'rollcall-released-'))
    await copyFile(file, join(directory, 'rollcall.db'))
    const stores = createSqliteStores(directory)
    t.after(async () => {
      stores.close()
      await rm(directory, { recursive: true })
    })
    return openRegistry({ store: 'sqlite' }, stores.open)
  },

  /** The `leases` table of a Durable Object. */
  async 'durable-object.json'(file) {
    return openRegistry({ store: 'durable-object' }, createObjectStore(await restoreTable(file, 'leases')))
  },

  /** The response of DynamoDB to a query for the topology. */
  async 'dynamodb.json'(file, t) {
    const answer = await readFile(file)
    const { url: endpoint } = await serveLoopback(t, (_request, response) => void response.end(answer))
    Object.assign(process.env, CREDENTIALS)
    const registry = { store: 'dynamodb', table: 'leases', endpoint }
    return openRegistry(registry, openDynamodbStore)
  },

  /** A dump of the table in PostgreSQL. */
  async 'postgres.sql'(file, t) {
    const server = await startPostgres()
    t.after(() => server.remove())
    await server.query(await readFile(file, 'utf8'))
    const registry = { store: 'postgres', url: server.url }
    return openRegistry(registry, openPostgresStore)
  },
}

/** Adds a table to a Durable Object's storage. The file says how it was created, and has its rows. */
export async function restoreTable(file: string, table: string, storage = createStorage()): Promise<ObjectStorage> {
  const { schema, rows } = JSON.parse(await readFile(file, 'utf8'))
  storage.sql.exec(schema)
  for (const row of rows) storage.sql.exec(`INSERT INTO ${table} VALUES (?, ?)`, ...Object.values<string>(row))
  return storage
}

function openRegistry(registry: { store: string }, openStore: OpenStore): StoredRegistry {
  let store: LeaseStore
  const open: OpenStore = async (options) => {
    store = await openStore(options)
    return store
  }
  return {
    ...createInstance(registry, { [registry.store]: open }, 'web'),
    async leases() {
      const { leases } = await store.read(new AbortController().signal)
      return leases.toSorted((a, b) => a.member.node.localeCompare(b.member.node))
    },
  }
}
