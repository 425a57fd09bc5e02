// Rolling deploys of real HTTP services, which have the guide's lines and the installed package. They call each other
// without retries, and count their own failures.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { connect, createServer } from 'node:net'
import { dirname, join } from 'node:path'
import { after, before, describe } from 'node:test'
import { createClient } from '../../clients/typescript/index.ts'
import { HOSTS, startHost, TOKEN } from '../lab/bench/registry-hosts.ts'
import { hosts } from '../lab/runtimes/hosts.ts'
import { createDirectory } from '../support/directory.ts'
import { blocks, readDocument } from '../support/documents.ts'
import { freePort } from '../support/free-ports.ts'
import { itInFullRun, itInFullRunOr } from '../support/suites.ts'
import { soon, until } from '../support/until.ts'
import { installPackage } from './installed.ts'
import { oldestNode } from './nodes.ts'

const [bun, deno] = ['Bun', 'Deno'].map((name) => hosts().find((host) => host.name === name))
const oldest = oldestNode()
const NODE = [process.execPath]
const LIVE_RUNTIMES = [
  NODE,
  [join(oldest.bin, 'node')],
  [bun.program],
  [deno.program, 'run', '--allow-net', '--allow-env'],
]
const WITHOUT_WEBSOCKET = [...NODE, '--import=data:text/javascript,delete globalThis.WebSocket']

const [LINES] = blocks(await readDocument('docs/guides/javascript.md'), 'js')
const LISTEN = `import { createServer } from 'node:http'
await new Promise((resolve) => createServer((_, response) => response.end()).listen(process.env.PORT, '127.0.0.1', resolve))
`
// It prints the result of each call.
const CALL = `
import { get } from 'node:http'
let turn = 0
setInterval(() => {
  const { address } = cluster.peers[turn++ % cluster.peers.length] ?? {}
  if (address === undefined) return
  get({ ...address, agent: false }, (response) => response.resume().on('end', () => console.log('ok', address.port)))
    .on('error', (error) => console.log('failed', address.port, error.code))
}, 100)`

const { directory, root, missing, remove } = await installPackage(dirname(process.execPath))
after(remove)

/** A TCP proxy. `halfOpen` makes it drop all data of its present WebSockets, as a NAT gateway may. */
async function openProxy(t, port) {
  const webSockets = []
  const server = createServer((near) => {
    const far = connect(port, '127.0.0.1')
    for (const end of [near, far]) end.on('error', () => [near, far].forEach((each) => each.destroy()))
    near.on('data', (data) => /^upgrade: websocket/im.test(String(data)) && webSockets.push([near, far]))
    near.pipe(far).pipe(near)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close())
  const halfOpen = () => webSockets.flat().forEach((end) => end.unpipe().resume())
  return { url: `http://127.0.0.1:${server.address().port}`, halfOpen, count: () => webSockets.length }
}

async function openCluster(t, kind) {
  const port = await freePort()
  const host = await startHost(kind, { directory: await createDirectory(t), port, source: root })
  t.after(() => host.end())
  const all = []

  function launch([program, ...args], file, variables) {
    const own = { ROLLCALL_URL: host.url, ROLLCALL_TOKEN: TOKEN, ROLLCALL_HOST: '127.0.0.1', ...variables }
    const env = { ...process.env, DENO_NO_UPDATE_CHECK: '1', DENO_DIR: join(directory, '.deno'), ...own }
    const child = spawn(program, [...args, file], { cwd: directory, env })
    const service = { child, port: own.PORT, closed: once(child, 'close'), calls: '', log: '' }
    child.stdout.on('data', (text) => (service.calls += text))
    child.stderr.on('data', (text) => (service.log += text))
    t.after(() => child.kill('SIGKILL'))
    all.push(service)
    return service
  }

  const hint = () => all.map(({ log }) => log).join('')
  const untilCalled = (caller, { port: callee }) =>
    until(`a call of ${callee}`, () => caller.calls.includes(`ok ${callee}`), { hint })

  /** Replaces each service twice. A new one is ready once it has called a peer. */
  async function deployTwice(gateway, beforeRound = async () => {}) {
    const start = async (runtime) => launch(runtime, 'service.mjs', { PORT: await freePort() })
    const running = await Promise.all(LIVE_RUNTIMES.map(start))
    for (const service of running) await untilCalled(gateway, service)
    const client = createClient({ url: host.url, topology: 'web', token: TOKEN })
    await until('a complete list', async () => (await client.members()).outcome === 'complete', { intervalMs: 1_000 })
    for (let round = 0; round < 2; round++) {
      await beforeRound()
      for (const [index, runtime] of LIVE_RUNTIMES.entries()) {
        const old = running[index]
        running[index] = await start(runtime)
        await until('its first call', () => running[index].calls !== '', { hint })
        old.child.kill('SIGTERM')
        assert.deepEqual(await soon('the exit', old.closed), [0, null])
      }
    }
    for (const service of running) await untilCalled(gateway, service)
    assert.deepEqual(
      all.flatMap(({ calls }) => calls.match(/^failed.*/gm) ?? []),
      [],
    )
    t.diagnostic(`${all.flatMap(({ calls }) => calls.match(/^ok/gm) ?? []).length} calls`)
    // Each runtime was live.
    assert.deepEqual(
      all.filter((each) => each !== gateway && each.log.includes('instead of live')),
      [],
    )
  }

  return { port, launch, deployTwice }
}

describe('four services and a gateway lose no request in two rolling deploys', {
  skip: missing || bun.missing || deno.missing || oldest.missing,
  concurrency: true,
}, () => {
  before(async () => {
    await writeFile(join(directory, 'service.mjs'), LISTEN + LINES + CALL)
    await writeFile(join(directory, 'gateway.mjs'), LINES.replace('address: { host, port }', 'address: null') + CALL)
  })

  for (const kind of HOSTS) {
    itInFullRunOr(kind === 'workerd')(`on ${kind}, if all are live`, async (t) => {
      const { launch, deployTwice } = await openCluster(t, kind)
      await deployTwice(launch(NODE, 'gateway.mjs'))
    })
  }

  itInFullRun('if the gateway has no WebSocket, and so cannot be live', async (t) => {
    const { launch, deployTwice } = await openCluster(t, 'serve')
    const gateway = launch(WITHOUT_WEBSOCKET, 'gateway.mjs')
    await deployTwice(gateway)
    assert.match(gateway.log, /^rollcall: .* instead of live, because this runtime has no WebSocket .*\n$/)
  })

  itInFullRun("if the gateway's socket is half-open", async (t) => {
    const { port, launch, deployTwice } = await openCluster(t, 'workerd')
    const proxy = await openProxy(t, port)
    let halfOpen = 0
    await deployTwice(launch(NODE, 'gateway.mjs', { ROLLCALL_URL: proxy.url }), async () => {
      await until('a new socket', () => proxy.count() > halfOpen)
      halfOpen = proxy.count()
      proxy.halfOpen()
    })
  })
})
