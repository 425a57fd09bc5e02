import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { describeContract, type Host, refusal } from '../../contract/contract.ts'
import { createTable, CREDENTIALS } from './dynamodb-table.ts'
import { type Front, missingLambda, startLambda } from './lambda.ts'
import { type Moto, startMoto } from './moto.ts'
import { missingPrograms } from '../../support/programs.ts'
import { isFull } from '../../support/suites.ts'
import { until } from '../../support/until.ts'

const skip = missingLambda() || missingPrograms('moto_server')
const TABLE = 'leases'

/** Starts a handler with its own table, and adds the table to the config. */
async function startWithTable(config: object, front: Front): Promise<Host> {
  const moto: Moto = await startMoto()
  await createTable(moto.url, TABLE)
  const environment = { ...CREDENTIALS, DYNAMODB: moto.url, ROLLCALL_CONFIG: JSON.stringify(config) }
  const { fetch, close } = await startLambda(environment, front)
  return {
    fetch,
    async close() {
      await close()
      await moto.kill()
    },
  }
}

for (const front of (isFull ? ['function-url', 'http-api'] : ['function-url']) satisfies Front[]) {
  describeContract({
    name: `AWS Lambda behind ${front}`,
    registry: { store: 'dynamodb', table: TABLE, endpoint: '${DYNAMODB}' },
    waits: 'nowhere',
    start: (config) => startWithTable(config, front),
    skip,
  })
}

describe('the Lambda handler', { skip }, () => {
  const topologies = { web: { sources: [{ static: { nodes: ['a@h'] } }] } }

  it('refuses every caller until its config has auth', async (t) => {
    const lambda = await startLambda({ ROLLCALL_CONFIG: JSON.stringify({ topologies }) })
    t.after(lambda.close)
    assert.deepEqual(await refusal(await lambda.fetch('/v1/topologies/web/members')), [503, 'auth_not_configured'])
    assert.equal((await lambda.fetch('/healthz')).status, 200)
    assert.deepEqual(await refusal(await lambda.fetch('/readyz')), [404, 'not_found'])
  })

  it('says only in its log what is wrong with its config', async (t) => {
    const lambda = await startLambda({ ROLLCALL_CONFIG: '{"token":"hunter2"' })
    t.after(lambda.close)
    assert.deepEqual(await refusal(await lambda.fetch('/v1/topologies')), [503, 'config'])
    const isLogged = () => /^(?=.*JSON).*ROLLCALL_CONFIG/m.test(lambda.logs())
    await until('the log line', isLogged, { hint: lambda.logs })
    assert.doesNotMatch(lambda.logs(), /hunter2/)
  })

  it('sends a compressed list intact', async (t) => {
    const nodes = Array.from({ length: 200 }, (_, index) => `app${index}@h`)
    const config = { auth: 'none', topologies: { web: { interval: '1h', sources: [{ static: { nodes } }] } } }
    const lambda = await startLambda({ ROLLCALL_CONFIG: JSON.stringify(config) })
    t.after(lambda.close)
    const get = () => lambda.fetch('/v1/topologies/web/members', { headers: { 'accept-encoding': 'gzip' } })
    // A list is compressed from its third request on.
    await Promise.all([get(), get()])
    const body = await (await get()).arrayBuffer()
    assert.match(gunzipSync(body).toString(), /app199@h/)
  })

  it('takes secrets from the environment', async (t) => {
    const auth = [{ name: 'ci', sha256: '${HASH}' }]
    const config = JSON.stringify({ topologies, auth })
    const lambda = await startLambda({ ROLLCALL_CONFIG: config, HASH: '0'.repeat(64) })
    t.after(lambda.close)
    assert.deepEqual(await refusal(await lambda.fetch('/v1/topologies')), [401, 'unauthenticated'])
  })

  it('has served a request of its own before the first call, so that no caller waits for modules to load', async (t) => {
    const lambda = await startLambda({ ROLLCALL_CONFIG: JSON.stringify({ topologies, auth: 'none' }) })
    t.after(lambda.close)
    await lambda.fetch('/v1/topologies')
    const firstPath = () => /"path":"([^"]+)","status":200/.exec(lambda.logs())?.[1]
    await until('a request in the log', () => firstPath() !== undefined, { hint: lambda.logs })
    assert.equal(firstPath(), '/healthz')
  })
})
