import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import { createWorker } from '../../../functions/worker-host.ts'

const hashOf = (token) => createHash('sha256').update(token).digest('hex')
const configWith = (sha256) =>
  JSON.stringify({
    log: { level: 'silent' },
    auth: [{ name: 'nodes', sha256 }],
    topologies: { web: { sources: [{ static: { nodes: ['a@h'] } }] } },
  })

function get(worker, env, path = '/web/members') {
  const headers = { authorization: 'Bearer the-first-token' }
  return worker.fetch(new Request(`https://h.test/v1/topologies${path}`, { headers }), env, { waitUntil() {} })
}

test('an isolate of a Worker takes over a late secret, a revoked token and a new config', async (t) => {
  t.mock.method(console, 'error', () => {})
  const worker = createWorker()
  const ROLLCALL_CONFIG = configWith('${HASH}')
  for (const [env, status] of [
    [{ ROLLCALL_CONFIG }, 503],
    [{ ROLLCALL_CONFIG, HASH: hashOf('the-first-token') }, 200],
    [{ ROLLCALL_CONFIG, HASH: hashOf('the-second-token') }, 401],
    [{ ROLLCALL_CONFIG: configWith(hashOf('the-first-token')) }, 200],
  ]) {
    assert.equal((await get(worker, env)).status, status)
  }
})

test('a Worker keeps its cache when a variable changes that the config does not use', async () => {
  const worker = createWorker()
  const ROLLCALL_CONFIG = configWith(hashOf('the-first-token'))
  await get(worker, { ROLLCALL_CONFIG })
  const { topologies } = await (await get(worker, { ROLLCALL_CONFIG, OTHER: 'new' }, '')).json()
  assert.deepEqual(topologies, [{ topology: 'web', sources: [{ source: 'static', outcome: 'complete' }] }])
})
