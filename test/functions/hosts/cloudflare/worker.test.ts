import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { test } from 'node:test'
import { createWorker } from '../../../../functions/worker-host.ts'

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

test('a Worker runs with its bundled config, unless it has ROLLCALL_CONFIG', async (t) => {
  t.mock.method(console, 'error', () => {})
  const worker = createWorker({ config: JSON.parse(configWith('${HASH}')) })
  const HASH = hashOf('the-first-token')
  assert.match(await (await get(worker, {})).text(), /The bundled config is invalid/)
  assert.equal((await get(worker, { HASH })).status, 200)
  assert.equal((await get(worker, { HASH: hashOf('the-second-token') })).status, 401)
  assert.equal((await get(worker, { HASH, ROLLCALL_CONFIG: configWith(hashOf('the-second-token')) })).status, 401)
})

test('a Worker keeps its cache when a variable changes that the config does not use', async () => {
  const worker = createWorker()
  const ROLLCALL_CONFIG = configWith(hashOf('the-first-token'))
  await get(worker, { ROLLCALL_CONFIG })
  const { topologies } = await (await get(worker, { ROLLCALL_CONFIG, OTHER: 'new' }, '')).json()
  assert.deepEqual(topologies, [{ topology: 'web', sources: [{ source: 'static', outcome: 'complete' }] }])
})

/** Creates a Worker with a config in `process.env`, as on Cloudflare. */
function loadWith(ROLLCALL_CONFIG) {
  process.env.ROLLCALL_CONFIG = ROLLCALL_CONFIG
  try {
    return createWorker()
  } finally {
    delete process.env.ROLLCALL_CONFIG
  }
}

const WITH_REGISTRY = JSON.stringify({
  auth: 'none',
  topologies: { web: { sources: [{ registry: { store: 'durable-object' } }] } },
})
const REGISTRY = { idFromName: (name) => name, get: (id) => ({ fetch: async () => new Response(id) }) }

test('a Worker reads its config while it loads, and takes the binding from the first request', async (t) => {
  const worker = loadWith(WITH_REGISTRY)
  const parse = t.mock.method(JSON, 'parse')
  const response = await get(worker, { ROLLCALL_CONFIG: WITH_REGISTRY, REGISTRY })
  assert.equal(await response.text(), 'web')
  assert.ok(parse.mock.calls.every((call) => call.arguments[0] !== WITH_REGISTRY))
})

test('a Worker that has read its config while loading still reports a missing binding', async (t) => {
  const error = t.mock.method(console, 'error', () => {})
  const response = await get(loadWith(WITH_REGISTRY), { ROLLCALL_CONFIG: WITH_REGISTRY })
  assert.equal((await response.json()).code, 'config')
  assert.match(error.mock.calls[0].arguments[0], /binding REGISTRY/)
})

test('the variables that a program passes to the Worker replace those at its start, without an error', async (t) => {
  const error = t.mock.method(console, 'error', () => {})
  const env = { ROLLCALL_CONFIG: configWith('${HASH}'), HASH: hashOf('the-second-token'), REGISTRY }
  for (const atStart of [env.ROLLCALL_CONFIG, WITH_REGISTRY]) {
    assert.equal((await get(loadWith(atStart), env)).status, 401)
  }
  assert.equal(error.mock.callCount(), 0)
})
