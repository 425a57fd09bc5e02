import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { promisify } from 'node:util'
import { createAgent } from '../../../../agent/agent.ts'
import type { NodeDriver } from '../../../../agent/distributions/driver.ts'
import { openDriver } from '../../../../agent/run/open-driver.ts'
import type { AgentPlan } from '../../../../agent/state/agent-plan.ts'
import { parseConfig } from '../../../../core/config/config.ts'
import { serve } from '../../../../functions/node.ts'
import { CLI, startCli, temporaryDirectory } from '../../../support/cli-process.ts'
import { createFakeLog } from '../../../support/fakes.ts'
import { createManualClock } from '../../../support/manual-clock.ts'
import { type Peer, type PeerOptions, startEpmd, startErl } from '../erlang.ts'
import { freePort } from '../../../support/free-ports.ts'
import { createNetwork, missingNamespaces } from '../../../support/namespaces.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { itInFullRun } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'

const skip = missingPrograms('erl', 'epmd')
const COOKIE = 'ready'
const MINUTE = 60_000

/** Nodes with one epmd. All end with the test. */
async function setUp(t: TestContext) {
  const epmd = await startEpmd()
  const peers: Peer[] = []
  const directory = await temporaryDirectory()
  t.after(async () => {
    await Promise.all(peers.map((peer) => peer.kill()))
    await epmd.stop()
    await directory.remove()
  })
  async function start(name: string, options: Partial<PeerOptions> = {}): Promise<Peer> {
    const peer = await startErl({ name, cookie: COOKIE, epmdPort: epmd.port, ...options })
    peers.push(peer)
    return peer
  }
  return { epmdPort: epmd.port, directory: directory.path, start }
}

interface Site {
  readonly directory: string
  readonly epmdPort: number
  readonly self: string
  readonly listed: readonly string[]
  /** Arguments before a program that run it on another host. */
  readonly enter?: readonly string[]
}

function configOf({ self, listed, epmdPort }: Omit<Site, 'directory'>, listen: string): object {
  return {
    node: self,
    distribution: { beam: { cookie: COOKIE, epmd: { port: epmdPort } } },
    topologies: { web: { sources: [{ static: { nodes: listed } }] } },
    agent: { listen },
  }
}

/** Runs `rollcall agent` until its first dials have ended, and `rollcall once`. Returns the results of both. */
async function observe({ directory, enter = [], ...site }: Site) {
  const listen = `127.0.0.1:${await freePort()}`
  const file = join(directory, 'rollcall.json')
  await writeFile(file, JSON.stringify(configOf(site, listen)))
  const [program, ...rest] = [...enter, process.execPath, CLI]
  const options = { cwd: directory, program: [program, ...rest] as const }
  const { child, ended, says } = startCli(['agent', '--config', file], options)
  await says(/\/healthz/)

  async function get(path: string): Promise<{ status: number; body: string }> {
    const [client, ...args] = [...enter, process.execPath, '-e', ASK, `http://${listen}${path}`]
    const { stdout } = await promisify(execFile)(client, args)
    return JSON.parse(stdout)
  }
  // The source has responded, and every peer has a result: a failed dial or a connection. The agent listens before its first plan.
  await until('the first dials to end', async () => {
    const { hold, connect, topologies } = JSON.parse((await get('/v1/plan')).body) as AgentPlan
    if (topologies.web?.sources.static?.outcome !== 'complete') return false
    return [...connect, ...hold].every(({ lastError }) => lastError !== undefined)
  })
  const [readyz, metrics] = [await get('/readyz'), await get('/metrics')]
  child.kill('SIGTERM')
  await ended
  const once = await startCli(['once', '--config', file], options).ended
  return { readyz, metrics: metrics.body, once }
}

const ASK = `fetch(process.argv[1]).then(async (response) => console.log(JSON.stringify({ status: response.status, body: await response.text() })))`

/** Checks what the user sees if no node can be connected, with the cause of each failure. */
function isOutside({ readyz, metrics, once }: Awaited<ReturnType<typeof observe>>, cause: RegExp): void {
  assert.equal(readyz.status, 503, readyz.body)
  assert.match(JSON.parse(readyz.body).detail, /web: 0 of 2 .*at least 1/)
  assert.match(readyz.body, cause)
  assert.match(metrics, /^rollcall_formed\{topology="web"\} 0$/m)
  assert.match(metrics, /^rollcall_dial_failures_total\{code="\w+"\} [1-9]/m)
  assert.equal(once.code, 1, once.stderr)
  assert.match(once.stderr, cause)
}

test('a node whose peers have another cookie is not ready, and says so', { skip }, async (t) => {
  const { start, ...site } = await setUp(t)
  const { node: self } = await start('a@127.0.0.41')
  const others = [await start('b@127.0.0.42', { cookie: 'other' }), await start('c@127.0.0.43', { cookie: 'third' })]
  const seen = await observe({ ...site, self, listed: [self, ...others.map(({ node }) => node)] })
  isOutside(seen, /b@127\.0\.0\.42 .*cookie.*c@127\.0\.0\.43 .*cookie/)
})

test('a node without a peer is ready in a registry only if it registers, and says so', { skip }, async (t) => {
  const { start, directory, epmdPort } = await setUp(t)
  const { node: self } = await start('a@127.0.0.41')
  const topologies = { web: { sources: [{ registry: { store: 'memory' } }] } }
  const served = await serve({ config: parseConfig({ auth: 'none', topologies }), log: createFakeLog(), port: 0 })
  t.after(() => served.close())

  async function runOnce(register: boolean) {
    const web = { sources: [{ function: { url: served.url, register } }] }
    const config = {
      node: self,
      distribution: { beam: { cookie: COOKIE, epmd: { port: epmdPort } } },
      topologies: { web },
    }
    await writeFile(join(directory, 'rollcall.json'), JSON.stringify(config))
    return await startCli(['once', '--config', 'rollcall.json'], { cwd: directory }).ended
  }

  const { code, stderr } = await runOnce(false)
  assert.equal(code, 1, stderr)
  assert.match(stderr, /"code":"unregistered"/)
  assert.match(stderr, /web: This node is not in the registry.*Set register: true/)
  assert.equal((await runOnce(true)).code, 0)
})

test('a node whose peers have short names is not ready, and says so', { skip }, async (t) => {
  const { start, ...site } = await setUp(t)
  const { node: self } = await start('a@127.0.0.41')
  for (const name of ['b@localhost', 'c@localhost']) await start(name)
  const seen = await observe({ ...site, self, listed: [self, 'b@127.0.0.1', 'c@127.0.0.1'] })
  isOutside(seen, /b@localhost\W+a short name.*c@localhost\W+a short name/)
})

test('a node whose peers are listed under a wrong name is not ready, and says so', { skip }, async (t) => {
  const { start, ...site } = await setUp(t)
  const { node: self } = await start('a@127.0.0.41')
  for (const name of ['b@127.0.0.42', 'c@127.0.0.43']) await start(name)
  const seen = await observe({ ...site, self, listed: [self, 'app@127.0.0.42', 'app@127.0.0.43'] })
  isOutside(seen, /\bapp\W.*registered.*epmd at 127\.0\.0\.42/)
})

itInFullRun(
  'a node behind a firewall is not ready, and says so',
  {
    skip: skip || missingNamespaces() || missingPrograms('nft'),
  },
  async (t) => {
    const { start, directory, epmdPort } = await setUp(t)
    const network = createNetwork(3)
    t.after(() => network.remove())
    const [own, ...others] = network.hosts
    assert.ok(own)
    const names: string[] = []
    for (const [index, { address, enter }] of network.hosts.entries()) {
      const epmd = await startEpmd({ port: epmdPort, enter })
      t.after(() => epmd.stop())
      const { node } = await start(`${'abc'[index]}@${address}`, { enter })
      names.push(node)
    }
    for (const host of others) network.lose({ from: own, to: host })
    const [self = ''] = names
    const seen = await observe({ directory, epmdPort, self, listed: names, enter: own.enter })
    isOutside(seen, /10\.77\.0\.2.*TCP \d+ is open/)
  },
)

test('a node that is the only one listed is ready at once', { skip }, async (t) => {
  const { start, ...site } = await setUp(t)
  const { node: self } = await start('a@127.0.0.41')
  const { readyz, metrics, once } = await observe({ ...site, self, listed: [self] })
  assert.deepEqual([readyz.status, once.code], [200, 0], once.stderr)
  assert.match(metrics, /^rollcall_formed\{topology="web"\} 1$/m)
})

/** An agent in this process, with real nodes. Its clock only moves while no call to a node is pending. */
async function startOnClock(t: TestContext, site: Omit<Site, 'directory'>) {
  const listen = `127.0.0.1:${await freePort()}`
  const config = parseConfig(configOf(site, listen), { file: 'test', env: {} })
  const [log, clock] = [createFakeLog(), createManualClock()]
  const { distribution, idle } = watchCalls(await openDriver(config, { self: site.self, log }))
  const agent = createAgent(config, { log, clock, distribution })
  const messages: string[] = []
  for (const type of ['formed', 'not_formed'] as const) agent.on(type, ({ message }) => void messages.push(message))
  t.after(() => agent.stop())
  await agent.start()

  /** The steps are below the 10 s that a dial may take, so that the skipped time ends no dial. */
  async function pass(ms: number, check = async () => {}): Promise<void> {
    for (let passed = 0; passed < ms; passed += 5_000) {
      await idle()
      await clock.advance(5_000)
      await check()
    }
    await idle()
    await clock.advance(1)
  }
  return { agent, messages, pass, get: (path: string) => fetch(`http://${listen}${path}`) }
}

/** Returns the same distribution, and a function that waits until none of its calls is pending. */
function watchCalls(real: NodeDriver): { distribution: NodeDriver; idle: () => Promise<void> } {
  const calls = new Set<Promise<unknown>>()
  function watch<Value>(call: Promise<Value>): Promise<Value> {
    const done = call.finally(() => calls.delete(done))
    calls.add(done)
    return done
  }
  const distribution: NodeDriver = {
    ...real,
    report: () => watch(real.report()),
    connect: (...given) => watch(real.connect(...given)),
    disconnect: (...given) => watch(real.disconnect(...given)),
  }
  async function idle(): Promise<void> {
    while (calls.size > 0) await Promise.allSettled(calls)
  }
  return { distribution, idle }
}

itInFullRun('an hour later the plan still says why each peer is not connected', { skip }, async (t) => {
  const { start, epmdPort } = await setUp(t)
  const { node: self } = await start('a@127.0.0.41')
  await start('b@127.0.0.42', { cookie: 'other' })
  await start('c@localhost')
  const listed = [self, 'b@127.0.0.42', 'c@127.0.0.1', 'd@127.0.0.43']
  const { pass, get } = await startOnClock(t, { self, listed, epmdPort })
  await pass(60 * MINUTE)
  const { connect, hold } = (await (await get('/v1/plan')).json()) as Record<
    string,
    { node: string; lastError: Error }[]
  >
  const errors = [...(connect ?? []), ...(hold ?? [])]
    .map(({ node, lastError }) => `${node} ${lastError.message}`)
    .sort()
  assert.equal(errors.length, 3)
  for (const [index, cause] of [/cookie/, /c@localhost/, /d/].entries()) assert.match(errors[index] ?? '', cause)
  assert.equal((await get('/readyz')).status, 503)
})

test('if one of two nodes is killed and stays listed for ten minutes, the other one stays ready', {
  skip,
}, async (t) => {
  const { start, epmdPort } = await setUp(t)
  const [{ node: self }, other] = [await start('a@127.0.0.41'), await start('b@127.0.0.42')]
  const { agent, messages, pass, get } = await startOnClock(t, { self, listed: [self, other.node], epmdPort })
  const isReady = async () => assert.equal((await get('/readyz')).status, 200)
  await pass(MINUTE)
  await isReady()
  await other.kill()
  await pass(10 * MINUTE, isReady)
  assert.equal(agent.plan()?.topologies.web?.formed, false)
  assert.match(await (await get('/metrics')).text(), /^rollcall_formed\{topology="web"\} 0$/m)
  assert.match(messages.join('\n'), /^web is formed.*\nweb .*\b2 min\b.* 0 of 1 .*$/)
})

test('if only one of three listed nodes runs, it is ready, continues to dial, and says after two minutes that it is alone', {
  skip,
}, async (t) => {
  const { start, epmdPort } = await setUp(t)
  const { node: self } = await start('a@127.0.0.41')
  const listed = [self, 'b@127.0.0.42', 'c@127.0.0.43']
  const { agent, messages, pass, get } = await startOnClock(t, { self, listed, epmdPort })
  const dials = () =>
    [...(agent.plan()?.hold ?? []), ...(agent.plan()?.connect ?? [])].map((each) => each.lastError?.attempt ?? 0)
  await pass(MINUTE)
  const before = dials()
  assert.deepEqual(messages, [])
  await pass(10 * MINUTE)
  assert.equal((await get('/readyz')).status, 200)
  assert.equal(messages.length, 1)
  assert.match(messages[0] ?? '', /not been formed.* 0 of 2 /)
  assert.ok(dials().length === 2 && Math.min(...dials()) > Math.max(...before))
  await start('b@127.0.0.42')
  await pass(MINUTE)
  assert.equal(agent.plan()?.topologies.web?.formed, true)
})
