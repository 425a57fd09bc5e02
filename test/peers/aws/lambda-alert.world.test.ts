import assert from 'node:assert/strict'
import { test } from 'node:test'
import { missingPrograms } from '../../support/programs.ts'
import { until } from '../../support/until.ts'
import { createTable, CREDENTIALS } from './dynamodb-table.ts'
import { missingLambda, startLambda } from './lambda.ts'
import { startMoto } from './moto.ts'

test('a Lambda instance that no node calls tells a dead cluster from a live one and from one that is scaled to zero', {
  skip: missingLambda() || missingPrograms('moto_server'),
  timeout: 600_000,
}, async (t) => {
  const moto = await startMoto()
  t.after(() => moto.kill())
  await createTable(moto.url, 'leases')
  const sources = [{ registry: { store: 'dynamodb', table: 'leases', endpoint: moto.url, ttl: '10s' } }]
  const web = { interval: '100ms', sources, hosts: 'any' }
  const topologies = { web, dead: web, scaled: { ...web, policy: { minPeers: 0 } } }
  const ROLLCALL_CONFIG = JSON.stringify({ topologies, auth: 'none', log: { level: 'error' } })
  const environment = { ROLLCALL_CONFIG, ...CREDENTIALS, AWS_LAMBDA_LOG_FORMAT: 'JSON' }
  const [called, idle] = [await startLambda(environment), await startLambda(environment)]
  t.after(() => Promise.all([called.close(), idle.close()]))

  /** Reads the fields that the stack's metric filter reads. */
  async function logs(expected: Record<string, number>): Promise<boolean> {
    await idle.invoke({ source: 'aws.events', 'detail-type': 'Scheduled Event', detail: {} })
    const messages = Array.from(idle.logs().matchAll(/^{.*}$/gm), ([line]) => JSON.parse(line).message)
    assert.deepEqual(Object.fromEntries(messages.map(({ topology, alert }) => [topology, alert])), expected)
    return true
  }

  async function isAlive(): Promise<boolean> {
    const body = JSON.stringify({ id: '1', report: { version: '1', connected: 0 } })
    await called.fetch('/v1/topologies/web/members/a@h', { method: 'PUT', body })
    return await logs({ web: 0, dead: 1, scaled: 0 })
  }

  const options = { intervalMs: 500, hint: idle.logs }
  await until('the live cluster', isAlive, options)
  await until('its end', () => logs({ web: 1, dead: 1, scaled: 0 }), options)
})
