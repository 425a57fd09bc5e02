// Runs examples/services from the packed package with `npm start`, and calls its gateway on workerd. The tests follow
// the instructions that it prints, and judge by what the replicas have served.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { cp, readFile, rename, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { dirname, join } from 'node:path'
import { after, before, describe, it, type TestContext } from 'node:test'
import { pathToFileURL } from 'node:url'
import { WORKER_PACKAGES } from '../../cli/init/worker.ts'
import { createDirectory } from '../support/directory.ts'
import { freePort, freePorts } from '../support/free-ports.ts'
import { startServe } from '../support/serve-process.ts'
import { HANG_MS, soon, until } from '../support/until.ts'
import { installPackage, run } from './installed.ts'
import { start } from './terminal.ts'

// These keep wrangler off the network.
const OFFLINE = { CLOUDFLARE_CF_FETCH_ENABLED: 'false', WRANGLER_SEND_METRICS: 'false', WRANGLER_HIDE_BANNER: 'true' }
// Each caller takes its peers in turn, so this many calls in a row reach every replica of users from each of orders.
const CALLS = 12
const PATHS = ['/users/1', '/orders/1']
// Each makes one call at a time. On a slow machine, calls at a fixed rate would queue up without limit.
const CALLERS_PER_PATH = 2
// No lease ends during a test.
const REGISTRY = { sources: [{ registry: { ttl: '10m' } }] }

const bin = dirname(process.execPath)
const { directory, root, tarball, missing, remove } = await installPackage(bin)
after(remove)
// Not below the installed package, whose node_modules would hide a missing dependency.
const example = join(dirname(directory), 'services')

async function startSystem(t: TestContext, cwd = example) {
  const ports = await freePorts(6)
  const env = { ...OFFLINE, PORTS: ports.join(' '), TMPDIR: await createDirectory(t) }
  const terminal = start(t, ['npm', 'start'], { cwd, env })
  await terminal.says(/^Ctrl-C stops everything/m)
  const printed = (pattern: RegExp) => pattern.exec(terminal.output())[1]
  const failures: string[] = []
  let calls = 0

  /** Calls the gateway, and returns the ports of the replicas that have served the call. */
  async function call(path: string): Promise<number[]> {
    calls++
    try {
      const response = await fetch(`http://127.0.0.1:${ports[0]}${path}`)
      assert.equal(response.status, 200)
      const { servedBy, user } = await response.json()
      return user === undefined ? [servedBy] : [servedBy, user.servedBy]
    } catch (error) {
      failures.push(`${path}: ${String(error)}`)
      return []
    }
  }

  /** Makes a series of calls. Returns the replicas that got a request, also if it failed and was retried. */
  async function rotation(): Promise<Set<number>> {
    const logged = terminal.output().length
    const served = []
    for (const path of PATHS) {
      for (let count = 0; count < CALLS; count++) served.push(...(await call(path)))
    }
    const log = terminal.output().slice(logged)
    const failed = Array.from(log.matchAll(/^(\d+): \S+ failed/gm), ([, port]) => Number(port))
    return new Set([...served, ...failed])
  }

  /** Waits for a series of calls that reaches exactly these replicas. Returns when that series began. */
  async function untilRotation(expected: readonly number[]): Promise<number> {
    let startedAt = 0
    async function isExpected(): Promise<boolean> {
      startedAt = performance.now()
      return (await rotation()).symmetricDifference(new Set(expected)).size === 0
    }
    await until(`requests to exactly ${expected.join()}`, isExpected, { hint: terminal.output })
    return startedAt
  }

  function assertNoneLost(): void {
    assert.deepEqual(failures, [], `${failures.join('\n')}\n${terminal.output()}`)
    t.diagnostic(`${calls} calls`)
  }

  const [orders, users] = [ports.slice(1, 3), ports.slice(3)]
  await untilRotation([...orders, ...users])
  return { ...terminal, orders, users, printed, call, rotation, untilRotation, assertNoneLost }
}

/** Registers a replica of users that is not live. */
async function register(url: string, address: { host: string; port: number }): Promise<void> {
  const request = { method: 'PUT', headers: { 'content-type': 'application/json' } }
  const body = JSON.stringify({ id: '1', address })
  await fetch(`${url}/v1/topologies/users/members/users-${address.port}@localhost`, { ...request, body })
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch {
    return false
  }
}

/** A copy of the example that makes only one attempt, at the gateway and at orders. Only a hang times out. */
async function withoutRetry(): Promise<string> {
  const cwd = `${example}-without-retry`
  await run(['cp', '-al', example, cwd], { cwd: example, bin })
  const text = await readFile(join(cwd, 'retry.js'), 'utf8')
  assert.match(text, /^const ATTEMPTS = 3$/m)
  const edited = text.replace('ATTEMPTS = 3', 'ATTEMPTS = 1').replace('timeout(timeoutMs)', `timeout(${HANG_MS})`)
  // A new file, because the old one is a hard link.
  await writeFile(join(cwd, 'new.js'), edited)
  await rename(join(cwd, 'new.js'), join(cwd, 'retry.js'))
  return cwd
}

describe('examples/services', { skip: missing, concurrency: true }, () => {
  let retryless = ''
  before(async () => {
    await cp(join(root, 'examples/services'), example, { recursive: true })
    await run(['npm', 'install', '--prefer-offline', '--no-audit', '--no-fund', tarball], { cwd: example, bin })
    retryless = await withoutRetry()
  })

  it('loses no request in three rolling deploys, without its retry', async (t) => {
    const system = await startSystem(t, retryless)
    const envFile = system.printed(/--env-file (\S+)/)
    const database = system.printed(/Take a database down: mv (\S+)/)
    const served = new Set<number>()

    /** Starts a replica, and stops an old one as soon as the new one gets requests. */
    async function replace(file: string, old: { pid: number }) {
      const port = await freePort()
      const env = { PORT: port, DATABASE: database }
      const { pid, output } = start(t, ['node', '--env-file', envFile, file], { cwd: retryless, env })
      await until(`a request to ${port}`, () => served.has(port), { hint: () => output() + system.output() })
      process.kill(old.pid, 'SIGTERM')
      await until(`the exit of ${old.pid}`, () => !isRunning(old.pid), { hint: system.output })
      return { port, pid }
    }

    async function deployThrice(kind: 'orders' | 'users'): Promise<number[]> {
      const pidOf = (port: number) => Number(system.printed(new RegExp(`^${port}: ${kind} .*pid (\\d+)`, 'm')))
      const replicas = system[kind].map((port) => ({ port, pid: pidOf(port) }))
      for (let deploy = 0; deploy < 3; deploy++) {
        for (const [index, old] of replicas.entries()) replicas[index] = await replace(`${kind}.js`, old)
      }
      return replicas.map(({ port }) => port)
    }

    const load = new AbortController()
    async function keepCalling(path: string): Promise<void> {
      while (!load.signal.aborted) {
        for (const port of await system.call(path)) served.add(port)
      }
    }

    const callers = PATHS.flatMap((path) => Array.from({ length: CALLERS_PER_PATH }, () => keepCalling(path)))
    const ports = await Promise.all([deployThrice('orders'), deployThrice('users')]).finally(() => load.abort())
    await Promise.all(callers)
    await system.untilRotation(ports.flat())
    system.assertNoneLost()
  })

  it('loses no request when a database fails, a replica crashes and one drains, and stops at Ctrl-C', async (t) => {
    const system = await startSystem(t)
    const { orders, users, printed, untilRotation } = system
    const database = printed(/Take a database down: mv (\S+)/)

    const others = [...orders, ...users.slice(1)]
    const downAt = performance.now()
    await rename(database, `${database}.down`)
    const outAt = await untilRotation(others)
    t.diagnostic(`out of the rotation within ${((outAt - downAt) / 1_000).toFixed(1)} s`)
    assert.match(system.output(), new RegExp(`^${users[0]}: /users/1 failed`, 'm'))
    assert.deepEqual(await system.rotation(), new Set(others))

    await rename(`${database}.down`, database)
    await untilRotation([...orders, ...users])

    process.kill(Number(printed(/Crash a replica: +kill -9 (\d+)/)), 'SIGKILL')
    process.kill(Number(printed(/Drain a replica: +kill (\d+)/)), 'SIGTERM')
    const left = [orders[1], users[0], users[2]]
    await untilRotation(left)
    await until('the crashed replica to be removed', async () => {
      await system.rotation()
      return system.output().includes(`${orders[1]}: peers []`, system.output().indexOf('draining'))
    })
    system.assertNoneLost()

    const logged = system.output().length
    await soon('all processes to end', system.interrupt())
    const log = system.output().slice(logged)
    for (const port of left) assert.match(log, new RegExp(`^${port}: draining$`, 'm'))
    // The function may report the crashed replica only now.
    const lines = log.split('\n').filter((line) => !line.includes(`service-${orders[0]}@`))
    assert.doesNotMatch(lines.join('\n'), /cannot|error/i)
    assert.equal(existsSync(dirname(database)), false)
  })

  it('has an orders service that stops calling a replica whose crash nobody has reported', async (t) => {
    const { url } = await startServe(t, { auth: 'local', topologies: { orders: REGISTRY, users: REGISTRY } })
    const users = createServer((_, response) => response.end('{}')).listen(0, '127.0.0.1')
    t.after(() => users.close())
    await once(users, 'listening')
    const [port, deadPort] = await freePorts(2)
    await register(url, { host: '127.0.0.1', port: users.address().port })
    await register(url, { host: '127.0.0.1', port: deadPort })
    const env = { ROLLCALL_URL: url, ROLLCALL_HOST: '127.0.0.1', PORT: port }
    await start(t, ['node', 'orders.js'], { cwd: retryless, env }).says(/orders is ready/)
    const statusOf = async () => (await fetch(`http://127.0.0.1:${port}/orders/1`)).status
    // Without `suspect`, every second call would fail until the lease expires.
    await until('a failed call', async () => (await statusOf()) === 503)
    await until('two calls in a row that succeed', async () => (await statusOf()) === 200 && (await statusOf()) === 200)
  })

  it('stops everything if a port is in use', async (t) => {
    const ports = await freePorts(6)
    const server = createServer().listen(ports[1], '127.0.0.1')
    t.after(() => server.close())
    await once(server, 'listening')
    const env = { ...OFFLINE, PORTS: ports.join(' ') }
    const { ended, output } = start(t, ['npm', 'start'], { cwd: example, env })
    assert.deepEqual(await soon('all processes to end', ended), [1, null])
    assert.match(output(), /EADDRINUSE[^]*set PORTS/)
  })

  it('calls a replica at an IPv6 address', async (t) => {
    const server = createServer((_, response) => response.end('hello')).listen(0, '::1')
    t.after(() => server.close())
    const error = await once(server, 'listening').then(() => undefined, String)
    if (error !== undefined) return t.skip(`needs the IPv6 loopback (${error})`)
    const { url } = await startServe(t, { auth: 'local', topologies: { users: REGISTRY } })
    await register(url, { host: '::1', port: server.address().port })
    const { upstream } = await import(pathToFileURL(join(example, 'upstream.js')).href)
    const response = await upstream('users', { ROLLCALL_URL: url }, 60_000)('/')
    assert.equal(await response.text(), 'hello')
  })

  it('has a gateway that wrangler can deploy, in the version that init pins', async (t) => {
    const { devDependencies } = JSON.parse(await readFile(join(example, 'package.json'), 'utf8'))
    assert.deepEqual(devDependencies, WORKER_PACKAGES)
    const deploy = ['node_modules/.bin/wrangler', 'deploy', '--config', 'wrangler.toml', '--dry-run']
    const { ended, output } = start(t, deploy, { cwd: example, env: OFFLINE })
    assert.deepEqual(await soon('the dry run', ended), [0, null], output())
    assert.doesNotMatch(output(), /warning/i)
    t.diagnostic(/Total Upload.*/.exec(output())[0])
  })
})
