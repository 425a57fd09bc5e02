import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createHandler } from '../../../functions/lambda-host.ts'
import { openDynamodbStore } from '../../../functions/stores/dynamodb.ts'
import { createInstance } from '../../contract/store-instance.ts'
import { withCredentials } from '../../support/aws-credentials.ts'
import { serveAws } from '../../support/aws-server.ts'
import { until } from '../../support/until.ts'

const EMPTY = { body: '{}' }

withCredentials()

function refusal(type, status = 400, Message = 'No.') {
  return { status, body: JSON.stringify({ __type: `com.amazonaws.dynamodb.v20120810#${type}`, Message }) }
}

async function serveTable(t, reply) {
  const { url, calls } = await serveAws(t, reply)
  const registry = { store: 'dynamodb', table: 't', region: 'eu-west-1', endpoint: url }
  return { registry, calls, read: () => createInstance(registry, { dynamodb: openDynamodbStore }, 'web').look(0) }
}

test('a read of DynamoDB is retried after a server error and after throttling', async (t) => {
  const faults = [refusal('InternalServerError', 500), refusal('ThrottlingException')]
  const { read, calls } = await serveTable(t, () => faults.shift() ?? EMPTY)
  assert.deepEqual((await read()).members, [])
  assert.equal(calls.length, 3)
})

test('a read that stays throttled gives up, and asks for a pause of one second', async (t) => {
  const { read, calls } = await serveTable(t, () => refusal('ThrottlingException'))
  await assert.rejects(read(), { code: 'throttled', retryAfterMs: 1_000 })
  assert.equal(calls.length, 7)
})

test('a read of a missing table is not retried', async (t) => {
  const { read, calls } = await serveTable(t, () => refusal('ResourceNotFoundException'))
  await assert.rejects(read(), /ResourceNotFoundException/)
  assert.equal(calls.length, 1)
})

for (const [type, reason] of [
  ['TransactionCanceledException', 'Transaction cancelled [ValidationError, None]'],
  ['AccessDeniedException', 'explicit deny in a service control policy'],
]) {
  test(`the health of a Lambda shows a lasting ${type}, and its log has the reason`, async (t) => {
    const lines = []
    t.mock.method(console, 'error', (line) => lines.push(JSON.parse(line)))
    const reply = ({ operation }) => (operation === 'TransactWriteItems' ? refusal(type, 400, reason) : EMPTY)
    const { registry } = await serveTable(t, reply)
    const config = { topologies: { web: { sources: [{ registry }] } }, auth: 'none', log: { level: 'error' } }
    const handler = await createHandler({ ROLLCALL_CONFIG: JSON.stringify(config) })
    function call(method, path, body) {
      const requestContext = { domainName: 'a.test', http: { method } }
      return handler({ rawPath: `/v1/topologies/web/${path}`, headers: {}, body, requestContext })
    }
    const { statusCode } = await call('PUT', 'members/a@h', '{"id":"1"}')
    assert.equal(statusCode, 503)
    await until('the error in the log', () => lines.some(({ err }) => err))
    const { err } = lines.find((line) => line.err)
    assert.ok(err.includes(reason), err)
    assert.match(JSON.parse((await call('GET', 'health')).body).message, /^No node can register .*DynamoDB/)
  })
}
