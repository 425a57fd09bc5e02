// The packed client inside a Worker, on workerd without a proxy in front. There, the timers and requests of a handler
// end with its response, and a promise that waits for them never settles.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtemp, writeFile } from 'node:fs/promises'
import { createServer, request as forward, type ServerResponse } from 'node:http'
import { dirname, join as joinPath } from 'node:path'
import { after, describe, it, type TestContext } from 'node:test'
import { join } from '../../clients/typescript/index.ts'
import { startWorkerd } from '../lab/bench/workerd.ts'
import { freePort } from '../support/free-ports.ts'
import { startServe } from '../support/serve-process.ts'
import { HANG_MS, soon, until } from '../support/until.ts'
import { installPackage } from './installed.ts'

const ROOT = joinPath(import.meta.dirname, '../..')
const QUIET = { debug() {}, info() {}, warn() {}, error() {} }
// No timeout may end a wait that should have ended by itself.
const TIMEOUT_MS = 2 * HANG_MS

const WORKER = `import { createClient, join } from 'rollcall/client'
const options = { url: FUNCTION_URL, topology: 'web' }
const clock = { now: () => (IS_CLOCK_STOPPED ? 1e12 : Date.now()), random: Math.random, sleep }
const client = createClient({ ...options, clock, timeoutMs: ${TIMEOUT_MS} })
let cluster
let calls = 0
let isReleased = false

function sleep(ms, signal) {
  return scheduler.wait(ms, { signal }).catch(() => {})
}

function summaryOf({ peers, error }) {
  return { ports: peers.map(({ address }) => address.port), error: error?.code ?? null }
}

const routes = {
  '/calls': () => calls,
  async '/peers'() {
    calls++
    return summaryOf(await client.peers())
  },
  // Calls peers() without waiting for it, as a handler does that has its own timeout.
  async '/early'() {
    while (!isReleased) {
      void client.peers()
      await scheduler.wait(50)
    }
    return 'early'
  },
  '/release': () => (isReleased = true),
  '/join': async () => summaryOf((cluster ??= await join({ ...options, address: null }))),
}

export default { fetch: async ({ url }) => Response.json(await routes[new URL(url).pathname]()) }`

const { directory, missing, remove } = await installPackage(dirname(process.execPath))
after(remove)

/** An HTTP proxy to the function. While `isHolding`, it keeps each request in `held`, until that is let through. */
async function openGate(t: TestContext, target: string) {
  const port = await freePort()
  const held: { pass: () => void; response: ServerResponse }[] = []
  const gate = { url: `http://127.0.0.1:${port}`, isHolding: false, requests: 0, held }
  const server = createServer((request, response) => {
    function pass(): void {
      const onward = forward(target + request.url, { method: request.method, headers: request.headers })
      onward.on('response', (far) => far.pipe(response.writeHead(far.statusCode, far.headers)))
      onward.on('error', () => response.destroy())
      request.pipe(onward)
    }
    gate.requests++
    if (gate.isHolding) held.push({ pass, response })
    else pass()
  })
  await once(server.listen(port, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  return gate
}

/** Starts a function, and a Worker that reaches it through a gate. */
async function setUp(t: TestContext, { isClockStopped = false } = {}) {
  const web = { interval: '1s', sources: [{ registry: { store: 'memory', ttl: '6s' } }] }
  const { url } = await startServe(t, { auth: 'local', topologies: { web } })
  const gate = await openGate(t, url)
  const own = await mkdtemp(joinPath(directory, 'worker-'))
  const entry = joinPath(own, 'worker.js')
  await writeFile(entry, `const FUNCTION_URL = '${gate.url}'\nconst IS_CLOCK_STOPPED = ${isClockStopped}\n${WORKER}`)
  const workerd = await startWorkerd([{ name: 'gateway', entry }], { root: ROOT, directory: own })
  t.after(() => workerd.end())

  async function ask(path: string) {
    const response = await soon(path, fetch(workerd.urls.get('gateway') + path))
    assert.equal(response.status, 200, path)
    return await response.json()
  }

  /** Nothing calls these services, so nothing listens at their ports. */
  async function startService(port: number) {
    const cluster = await join({ url, topology: 'web', address: { host: '127.0.0.1', port }, log: QUIET })
    t.after(() => cluster.leave())
    return cluster
  }

  return { gate, ask, startService }
}

describe('in a Worker', { skip: missing, concurrency: true }, () => {
  it('100 cold calls of peers() make one request', async (t) => {
    // After a second a waiting call would take over, and a busy machine may need that long to deliver the calls.
    const { gate, ask, startService } = await setUp(t, { isClockStopped: true })
    await startService(3001)
    gate.isHolding = true
    const calls = Array.from({ length: 100 }, () => ask('/peers'))
    await until('all calls to wait', async () => (await ask('/calls')) === 100 && gate.held.length > 0)
    gate.isHolding = false
    for (const { pass } of gate.held) pass()

    for (const result of await Promise.all(calls)) assert.deepEqual(result, { ports: [3001], error: null })
    assert.equal(gate.requests, 1)
  })

  for (const hasList of [false, true]) {
    it(`a handler that responds early blocks no later call, ${hasList ? 'with' : 'without'} a list`, async (t) => {
      const { gate, ask, startService } = await setUp(t)
      await startService(3001)
      if (hasList) await ask('/peers')
      gate.isHolding = true
      const early = ask('/early')
      await until('a request to the function', () => gate.held.length > 0)
      await ask('/release')
      await early
      await until('workerd to cancel it', () => gate.held.every(({ response }) => response.closed))
      gate.isHolding = false

      await startService(3002)
      assert.equal((await ask('/peers')).error, null)
      await until('the new service', async () => (await ask('/peers')).ports.includes(3002))
    })
  }

  it('peers() follows a deploy, and join shows no stopped service without an error', async (t) => {
    const { ask, startService } = await setUp(t)
    const old = [await startService(3001), await startService(3002)]
    assert.deepEqual(await ask('/peers'), { ports: [3001, 3002], error: null })
    assert.deepEqual((await ask('/join')).ports, [3001, 3002])

    await startService(3003)
    await startService(3004)
    await soon('the drains', Promise.all(old.map((cluster) => cluster.drain())))

    // The old services may stop now, so the very next calls must be right.
    const [joined, read] = await Promise.all([ask('/join'), ask('/peers')])
    assert.deepEqual(read, { ports: [3003, 3004], error: null })
    assert.deepEqual(joined, { ports: [3001, 3002], error: 'stale' })
  })
})
