// Elixir releases with the packed Erlang client go through a cold start and a rolling deploy, against the packed
// discovery function on each host. The assertions are about what the application sees, and the function's health must
// agree with it at the end. Behind the Worker, they also go through crashes of the client and faults of the function.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { dirname, join } from 'node:path'
import { after, before, describe, it, type TestContext } from 'node:test'
import { promisify } from 'node:util'
import { missingLambda } from '../peers/aws/lambda.ts'
import { CLIENT_APP, printed, stateOf } from '../peers/elixir/client-app.ts'
import { type BuiltRelease, buildRelease, ELIXIR_OTP, type RunningRelease } from '../peers/elixir/releases.ts'
import { PATIENT_S } from '../peers/erlang/boot/boot-lab.ts'
import { openCluster } from '../support/cluster.ts'
import { freePort } from '../support/free-ports.ts'
import { isFullMesh, nodesIn } from '../support/full-mesh.ts'
import { missingReleases } from '../support/otp.ts'
import { missingPrograms } from '../support/programs.ts'
import { isFull } from '../support/suites.ts'
import { soon, until } from '../support/until.ts'
import { type Deployed, deployLambda, deployServe, deployWorker } from './function-hosts.ts'
import { installPackage } from './installed.ts'

const SIZE = isFull ? 5 : 3
const HOSTS = [
  { name: 'rollcall serve', deploy: deployServe, skip: false },
  { name: 'workerd', deploy: deployWorker, skip: false },
  { name: "Lambda's runtime client", deploy: deployLambda, skip: missingLambda() || missingPrograms('moto_server') },
]

type Cluster = Awaited<ReturnType<typeof openReleases>>

const installed = await installPackage(dirname(process.execPath))
after(installed.remove)

describe('a rolling deploy with the Erlang client keeps one singleton, all connections and the data in Mnesia', {
  skip: installed.missing || missingReleases([ELIXIR_OTP], 'elixir'),
  concurrency: true,
}, () => {
  let release: BuiltRelease
  before(async () => {
    const client = join(installed.root, 'clients/erlang/rollcall')
    release = await buildRelease(CLIENT_APP, [`-kernel net_setuptime ${PATIENT_S}`], { client })
  })
  after(() => release?.remove())

  for (const { name, deploy, skip } of HOSTS) {
    // The usual run tests the client behind Lambda in test/peers/erlang/client/function-hosts.world.test.ts.
    if (deploy === deployLambda && !isFull) continue
    it(`against ${name}`, { skip }, async (t) => {
      const deployed = await deploy(t, installed)
      const gate = await openGate(t, deployed.url)
      const cluster = await openReleases(t, release, { ...deployed, url: gate.url })
      await coldStart(t, cluster)
      for (let count = 0; count < SIZE; count++) await replaceOldest(cluster)
      if (deploy === deployWorker) await surviveFaults(cluster, gate)
      await untilConnected(deployed, cluster)
    })
  }
})

/** A TCP relay to the function. `use` gives its connections to another handler, or without one refuses them. */
async function openGate(t: TestContext, target: string) {
  const port = await freePort()
  const sockets: Socket[] = []
  const server = createServer()

  function relay(socket: Socket): void {
    const onward = connect(Number(new URL(target).port), '127.0.0.1')
    sockets.push(onward.on('error', () => socket.destroy()))
    socket.pipe(onward).pipe(socket)
  }

  async function use(handle?: (socket: Socket) => unknown): Promise<void> {
    server.close().removeAllListeners('connection')
    for (const socket of sockets.splice(0)) socket.destroy()
    if (handle === undefined) return
    server.on('connection', (socket) => sockets.push(socket.on('error', () => socket.destroy())))
    await once(server.on('connection', handle).listen(port, '127.0.0.1'), 'listening')
  }

  t.after(() => use())
  await use(relay)
  return { url: `http://127.0.0.1:${port}`, use, relay }
}

async function surviveFaults(cluster: Cluster, gate: Awaited<ReturnType<typeof openGate>>): Promise<void> {
  const untilTroubles = (pattern: RegExp) =>
    cluster.untilAll(`have the troubles ${pattern}`, (each) => pattern.test(stateOf(each, 'troubles')))
  await cluster.rpc('App.Faults.kill_all()')
  await gate.use((socket) => socket.resume())
  await untilTroubles(/timeout/)
  await gate.use((socket) => socket.resume().end('HTTP/1.1 200 OK\r\n\r\nleave\n\0\xff<html>', 'latin1'))
  await untilTroubles(/not a plan/)
  await gate.use()
  await untilTroubles(/econnrefused/)
  await gate.use(gate.relay)
  await untilTroubles(/^$/)
  assertEvents(cluster, { singletons: 0, lost: [] })
  for (const each of cluster.running) assert.deepEqual(printed(each, 'ready'), ['true'])
}

/** Waits until the packed `status --url` names exactly the running releases, and exits with 0. */
async function untilConnected({ url, token }: Deployed, { running }: Cluster): Promise<void> {
  const cli = join(installed.root, 'dist/agent/cli.js')
  const env = { ...process.env, ROLLCALL_TOKEN: token }
  let stdout = ''
  async function isConnected(): Promise<boolean> {
    ;({ stdout } = await promisify(execFile)(process.execPath, [cli, 'status', '--url', url], { env }))
    return true
  }
  await until('the health to be connected', isConnected, { intervalMs: 2_000 })
  const connected = Array.from(stdout.matchAll(/^ {2}connected {2}(\S+)/gm), ([, node]) => node)
  assert.deepEqual(new Set(connected), new Set(running.map(({ node }) => node)))
}

/** Nodes that start together may not find each other at first, so only the end of a cold start is asserted. */
async function coldStart(t: TestContext, cluster: Cluster): Promise<void> {
  const nodes = Array.from({ length: SIZE }, cluster.start)
  await cluster.untilOneSingleton()
  const ofAll = (key: Parameters<typeof printed>[1]) => nodes.flatMap((each) => printed(each, key))
  const peers = ofAll('peers').map((list) => list.split(',').filter(Boolean).length)
  const databases = ofAll('created').length
  t.diagnostic(`cold start: peers at each start: ${peers.join(', ')}; joined: ${ofAll('joined').join(', ')}`)
  t.diagnostic(`cold start: singletons started: ${ofAll('singleton').length}`)
  t.diagnostic(`cold start: nodedown events: ${ofAll('nodedown').length}`)
  t.diagnostic(`cold start: Mnesia databases created: ${databases}`)
  if (databases > 1 || ofAll('nodedown').length > 0) {
    t.diagnostic('cold start: Mnesia does not merge, so it is restarted before the deploy')
    await cluster.rpc('App.Store.start_over()')
  }
  await cluster.untilOneDatabase()
  cluster.takeOutput()
}

/** One step of the deploy: starts a release, and then stops the oldest. */
async function replaceOldest(cluster: Cluster): Promise<void> {
  const { running, log } = cluster
  const [oldest] = running
  const peers = namesOf(running)
  const hadSingleton = stateOf(oldest, 'runs') === oldest.node

  const added = cluster.start()
  await cluster.untilOneSingleton()
  assert.deepEqual(printed(added, 'peers'), [peers], `${added.node} started without all its peers\n${log()}`)
  assert.deepEqual(printed(added, 'joined'), ['true'], `${added.node} started before it had joined\n${log()}`)
  await cluster.untilOneDatabase()
  assertEvents(cluster, { singletons: 0, lost: [] })

  running.shift()
  await soon(`${oldest.node} to stop`, oldest.stop())
  await cluster.untilAll('see the nodedown', (each) => printed(each, 'nodedown').includes(oldest.node))
  await cluster.untilOneSingleton()
  await cluster.untilOneDatabase()
  assertEvents(cluster, { singletons: hadSingleton ? 1 : 0, lost: [oldest.node] })
}

/** Asserts how many singletons the running releases have started since the last call, and which peers they lost. */
function assertEvents(cluster: Cluster, expected: { singletons: number; lost: readonly string[] }): void {
  const output = cluster.takeOutput()
  const actual = {
    singletons: printed(output, 'singleton').length,
    lost: [...new Set(printed(output, 'nodedown'))],
    isInconsistent: printed(output, 'mnesia_event').includes('inconsistent_database'),
  }
  const message = `expected ${JSON.stringify(expected)}, got ${JSON.stringify(actual)}\n${cluster.log()}`
  assert.deepEqual(actual, { ...expected, isInconsistent: false }, message)
}

async function openReleases(t: TestContext, release: BuiltRelease, { url, token }: Deployed) {
  const cluster = await openCluster(t)
  const epmd = await cluster.epmd()
  const all: RunningRelease[] = []
  const running: RunningRelease[] = []
  const linesTaken = new Map<string, number>()
  t.after(() => Promise.all(all.map((each) => each.kill())))
  const env = {
    ROLLCALL_URL: url,
    ROLLCALL_TOKEN: token,
    ERL_EPMD_PORT: String(epmd.port),
    ERL_FLAGS: '-kernel inet_dist_use_interface {127,0,0,1}',
  }
  const options = { cookie: 'deploy', env }

  function log(): string {
    return all.flatMap(({ node, lines }) => lines.map((line) => `${node}: ${line}`)).join('\n')
  }

  function start(): RunningRelease {
    const started = release.run({ ...options, node: `app${all.length}@127.0.0.1` })
    all.push(started)
    running.push(started)
    return started
  }

  async function rpc(expression: string): Promise<void> {
    const { ended, lines } = release.run({ ...options, node: running[0].node }, ['rpc', expression])
    assert.equal(await soon(expression, ended), 0, lines.join('\n'))
  }

  /** What the running releases have printed since the last call. */
  function takeOutput(): { lines: string[] } {
    const fresh = running.flatMap(({ node, lines }) => lines.slice(linesTaken.get(node)))
    for (const { node, lines } of running) linesTaken.set(node, lines.length)
    return { lines: fresh }
  }

  function untilAll(what: string, holds: (each: RunningRelease) => boolean): Promise<void> {
    return until(`${namesOf(running)} to ${what}`, () => running.every(holds), { hint: log })
  }

  function isMesh(): boolean {
    const seen = new Map(running.map((each) => [each.node, nodesIn(stateOf(each, 'mesh') ?? '')]))
    return isFullMesh([...seen.keys()], (node) => seen.get(node))
  }

  function untilOneSingleton(): Promise<void> {
    return untilAll('have a full mesh with one singleton', (each) => {
      const hosts = running.filter((other) => stateOf(other, 'runs') === other.node)
      return isMesh() && hosts.length === 1 && stateOf(each, 'leader') === hosts[0].node
    })
  }

  function untilOneDatabase(): Promise<void> {
    return untilAll('share a database with the row of every release so far', (each) => {
      return stateOf(each, 'database') === namesOf(running) && stateOf(each, 'rows') === namesOf(all)
    })
  }

  return { running, log, start, rpc, takeOutput, untilAll, untilOneSingleton, untilOneDatabase }
}

function namesOf(releases: readonly RunningRelease[]): string {
  const names = releases.map(({ node }) => node)
  return names.toSorted().join()
}
