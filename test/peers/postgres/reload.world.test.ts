import assert from 'node:assert/strict'
import { it } from 'node:test'
import { Client } from 'pg'
import { missingPrograms } from '../../support/programs.ts'
import { startServe } from '../../support/serve-process.ts'
import { until } from '../../support/until.ts'
import { startPostgres } from './postgres.ts'

const OTHERS = `SELECT pid FROM pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()`

it('reloads keep the leases in PostgreSQL, and leak no connection', {
  skip: missingPrograms('postgres'),
}, async (t) => {
  const server = await startPostgres()
  const client = new Client(server.url)
  t.after(() => client.end())
  t.after(() => server.remove())
  await client.connect()
  const untilConnections = (count: number) =>
    until(`${count} connections`, async () => (await client.query(OTHERS)).rowCount === count)
  const registry = { store: 'postgres', url: server.url, ttl: '1h' }
  const configWith = (...sources: object[]) => ({
    auth: 'local',
    topologies: { web: { sources: [{ registry }, ...sources] } },
  })
  const { url, reload } = await startServe(t, configWith())
  const members = `${url}/v1/topologies/web/members`
  await fetch(`${members}/a@h`, { method: 'PUT', body: '{"id":"1"}' })

  for (const channel of ['one', 'one', 'two', 'three']) {
    assert.equal((await reload(configWith({ postgres: { url: server.url, channel } }))).type, 'reloaded')
    assert.match(await (await fetch(members)).text(), /"a@h"/)
    await untilConnections(2)
  }
  await reload(configWith())
  await untilConnections(1)
})
