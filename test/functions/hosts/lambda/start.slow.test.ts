import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createHandler } from '../../../../functions/lambda-host.ts'
import { withCredentials } from '../../../support/aws-credentials.ts'
import { serveAws } from '../../../support/aws-server.ts'
import { certificateFiles, serveTls, withoutTls } from '../../../support/tls-servers.ts'
import { until } from '../../../support/until.ts'

const EMPTY = { body: '{}' }

withCredentials()

/** Starts a Lambda with a registry. Returns its warnings and errors, and a function that asks for the members. */
async function start(t, options) {
  const logged = []
  for (const level of ['warn', 'error']) t.mock.method(console, level, (line) => logged.push(line))
  const registry = { store: 'dynamodb', table: 't', region: 'eu-west-1', ...options }
  const topologies = { web: { interval: '1h', hosts: 'any', sources: [{ registry }] } }
  const config = { topologies, auth: 'none', log: { level: 'warn' } }
  const handler = await createHandler({ ROLLCALL_CONFIG: JSON.stringify(config) })
  const requestContext = { domainName: 'a.test', http: { method: 'GET' } }
  return { logged, list: () => handler({ rawPath: '/v1/topologies/web/members', headers: {}, requestContext }) }
}

test('a Lambda reads its registry before the first call, and its warm-up leaves no trace', async (t) => {
  const globalFetch = t.mock.method(globalThis, 'fetch')
  const { url, calls } = await serveAws(t, () => EMPTY)
  const { list, logged } = await start(t, { endpoint: url })
  await until('the read', () => calls.length > 0)
  assert.deepEqual(JSON.parse((await list()).body).members, [])
  assert.deepEqual(
    calls.map(({ operation }) => operation),
    ['Query'],
  )
  assert.deepEqual(logged, [])
  assert.equal(globalFetch.mock.callCount(), 0)
})

test('a Lambda starts although DynamoDB is slow, and its first call gets the late response', async (t) => {
  const held = Promise.withResolvers()
  const { url, calls } = await serveAws(t, () => (_request, response) => held.resolve(response))
  const { list, logged } = await start(t, { endpoint: url })
  const response = await held.promise
  response.end('{}')
  assert.deepEqual([(await list()).statusCode, calls.length, logged], [200, 1, []])
})

test('a Lambda verifies the certificate of DynamoDB, with caFile if it has one', { skip: withoutTls }, async (t) => {
  const { url } = await serveTls(t, 'good', (_request, response) => void response.end('{}'))
  const trusting = await start(t, { endpoint: url, caFile: certificateFiles().ca })
  assert.equal((await trusting.list()).statusCode, 200)
  const { list, logged } = await start(t, { endpoint: url })
  assert.equal((await list()).statusCode, 503)
  assert.match(logged.join(), /tls_untrusted/)
})
