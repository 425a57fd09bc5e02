// Timers are mocked, so a read waits for its whole batch unless the test lets time pass.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startClock } from '../../../core/registry/lease.ts'
import { openDynamodbStore } from '../../../functions/stores/dynamodb.ts'
import { CLOCK } from '../../../functions/stores/row.ts'
import { withCredentials } from '../../support/aws-credentials.ts'
import { createFakeLog } from '../../support/fakes.ts'

const TTL_MS = 30_000
const HOUR_MS = 3_600_000
const NOW = Date.UTC(2026, 0, 1)

withCredentials()

function refusal(type, status = 400) {
  return Response.json({ __type: `com.amazonaws.dynamodb.v20120810#${type}` }, { status })
}

/** A table with 60 former nodes, a running one, and one whose loss ended just under a TTL ago. */
async function openTable(t, onDelete = () => undefined) {
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'], now: NOW })
  const values = new Map([[CLOCK, startClock(NOW)]])
  const add = (node, expiresAt) =>
    values.set(node, { member: { node, status: 'up', id: '1' }, ttlMs: TTL_MS, expiresAt, extendedMs: 0 })
  add('running@h', NOW + TTL_MS)
  add('recent@h', NOW - HOUR_MS - TTL_MS + 1)
  for (let index = 0; index < 60; index++) add(`former${index}@h`, NOW - HOUR_MS - TTL_MS)
  const deletions = []
  const signatures = []

  async function fetch(_url, { headers, body }) {
    if (headers['x-amz-target'].endsWith('Query')) {
      signatures.push(headers.authorization)
      const Items = Array.from(values, ([node, value]) => ({ node: { S: node }, value: { S: JSON.stringify(value) } }))
      return Response.json({ Items })
    }
    const { Key } = await new Response(body).json()
    deletions.push(Key.node.S)
    const fault = onDelete()
    if (fault === undefined) values.delete(Key.node.S)
    return fault ?? Response.json({})
  }

  const log = createFakeLog()
  const options = { store: 'dynamodb', table: 't', region: 'eu-west-1', endpoint: 'http://table.test', ttl: TTL_MS }
  const store = await openDynamodbStore({
    topology: 'web',
    options,
    context: { now: Date.now, log, fetch },
    timeoutMs: 5_000,
  })
  const read = async () => (await store.read(t.signal)).leases.length
  return { read, values, deletions, signatures, lines: log.lines }
}

test('reads of DynamoDB delete former nodes in batches, until only recent leases are left', async (t) => {
  const { read, values } = await openTable(t)
  assert.deepEqual([await read(), await read(), await read(), await read()], [62, 37, 12, 2])
  assert.deepEqual([...values.keys()], [CLOCK, 'running@h', 'recent@h'])
})

test('a reader whose clock is ahead deletes no running node', async (t) => {
  const { read, values } = await openTable(t)
  t.mock.timers.tick(2 * HOUR_MS)
  await read()
  assert.ok(values.has('running@h'))
})

test('a role that may not delete gets one warning, and one attempt an hour', async (t) => {
  const { read, deletions, lines } = await openTable(t, () => refusal('AccessDeniedException'))
  for (const [passedMs, attempts] of [
    [0, 1],
    [HOUR_MS - 1, 1],
    [1, 2],
  ]) {
    t.mock.timers.tick(passedMs)
    assert.equal(await read(), 62)
    assert.equal(deletions.length, attempts)
  }
  assert.equal(lines.length, 1)
  assert.match(lines[0], /^warn .*dynamodb:DeleteItem/)
})

test('reads keep their credentials after a refused deletion', async (t) => {
  const { read, signatures } = await openTable(t, () => refusal('AccessDeniedException'))
  await read()
  process.env.AWS_ACCESS_KEY_ID = 'reloaded'
  await read()
  assert.doesNotMatch(signatures.at(-1), /reloaded/)
})

test('a failed deletion is logged, and tried again after a minute', async (t) => {
  const faults = [refusal('ThrottlingException')]
  const { read, lines } = await openTable(t, () => faults.shift())
  assert.deepEqual([await read(), await read()], [62, 62])
  assert.match(lines.join(), /^info .*ThrottlingException/)
  t.mock.timers.tick(60_000)
  assert.deepEqual([await read(), await read()], [62, 37])
})

test('a batch ends at an item that another instance has changed, and the next read continues', async (t) => {
  const faults = [refusal('ConditionalCheckFailedException')]
  const { read, lines } = await openTable(t, () => faults.shift())
  assert.deepEqual([await read(), await read(), await read()], [62, 62, 37])
  assert.deepEqual(lines, [])
})

test('reads succeed while a deletion hangs, and start no other', async (t) => {
  const { read, deletions } = await openTable(t, () => {
    t.mock.timers.tick(50)
    return Promise.withResolvers().promise
  })
  assert.deepEqual([await read(), await read()], [62, 62])
  assert.equal(deletions.length, 1)
})
