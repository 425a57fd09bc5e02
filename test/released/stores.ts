import { copyFile, mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import type { TestContext } from 'node:test'
import { createObjectStore } from '../../functions/stores/durable-object.ts'
import { openDynamodbStore } from '../../functions/stores/dynamodb.ts'
import { openPostgresStore } from '../../functions/stores/postgres.ts'
import { createSqliteStores } from '../../functions/stores/sqlite.ts'
import { serveLoopback } from '../support/loopback.ts'
import { createInstance, type Instance } from '../contract/store-instance.ts'
import { CREDENTIALS } from '../peers/aws/dynamodb-table.ts'
import { startPostgres } from '../peers/postgres/postgres.ts'

/** Opens a registry over what a release has stored, by the name of the file in `data/`. */
export const openStored: Readonly<Record<string, (file: string, t: TestContext) => Promise<Instance>>> = {
  /** A file of `store: sqlite`, copied, because SQLite writes into it. */
  async 'sqlite.db'(file, t) {
    const directory = await mkdtemp(join(tmpdir(), 'rollcall-released-'))
    await copyFile(file, join(directory, 'rollcall.db'))
    const stores = createSqliteStores(directory)
    t.after(async () => {
      stores.close()
      await rm(directory, { recursive: true })
    })
    return createInstance({ store: 'sqlite' }, { sqlite: stores.open }, 'web')
  },

  /** The table of a Durable Object: how it was created, and its rows. */
  async 'durable-object.json'(file) {
    const { schema, rows } = JSON.parse(await readFile(file, 'utf8')) as {
      schema: string
      rows: { node: string; value: string }[]
    }
    const database = new DatabaseSync(':memory:')
    database.exec(schema)
    for (const { node, value } of rows) database.prepare('INSERT INTO leases VALUES (?, ?)').run(node, value)
    const store = createObjectStore({
      sql: {
        exec(query, ...values) {
          const found = database.prepare(query).all(...values)
          return { toArray: () => found }
        },
      },
      transactionSync: (write) => write(),
      getAlarm: async () => null,
      setAlarm: async () => {},
    })
    return createInstance({ store: 'durable-object' }, { 'durable-object': store }, 'web')
  },

  /** The response of DynamoDB to a query for the topology. */
  async 'dynamodb.json'(file, t) {
    const answer = await readFile(file)
    const { url: endpoint } = await serveLoopback(t, (_request, response) => void response.end(answer))
    Object.assign(process.env, CREDENTIALS)
    const registry = { store: 'dynamodb', table: 'leases', endpoint }
    return createInstance(registry, { dynamodb: openDynamodbStore }, 'web')
  },

  /** A dump of the table in PostgreSQL. */
  async 'postgres.sql'(file, t) {
    const server = await startPostgres()
    t.after(() => server.remove())
    await server.query(await readFile(file, 'utf8'))
    const registry = { store: 'postgres', url: server.url }
    return createInstance(registry, { postgres: openPostgresStore }, 'web')
  },
}
