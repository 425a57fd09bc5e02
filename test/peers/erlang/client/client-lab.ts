// Nodes with the Erlang client, each on a host of its own, and `rollcall serve` on one more.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, type TestContext } from 'node:test'
import { CLI, type Running, startCli, temporaryDirectory } from '../../../support/cli-process.ts'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { createNetwork, type Host, missingNamespaces, withResolvConf } from '../../../support/namespaces.ts'
import { missingReleases } from '../../../support/otp.ts'
import { relayInto } from '../../../support/relay.ts'
import { until } from '../../../support/until.ts'
import { COUNT_NODEDOWN, type Peer, startEpmd, startErl } from '../erlang.ts'
import { type ClientVersion, type CompiledClient, compileClient, startClient } from './erlang-client.ts'

/** A start that waits for this `join_timeout` fails its test. */
export const PATIENT = 'join_timeout => 3600000'
export const COOKIE = 'lab'

const EPMD_PORT = 4369
const LIGHT = ['+S', '1', '+sbwt', 'none', '+sbwtdcpu', 'none', '+sbwtdio', 'none']
// Counts each event, in a table that outlives the expression.
const COUNT_EVENTS = 'on_event => fun(Event, _, _) -> ets:update_counter(events, Event, 1, {Event, 0}) end'
const CREATE_EVENTS = 'ets:new(events, [named_table, public, {heir, spawn(timer, sleep, [infinity]), []}])'

const compiled = new Map<string, Promise<CompiledClient>>()
after(() => Promise.all([...compiled.values()].map(async (client) => (await client).remove())))

/** The flags of a node that has the client's modules. They are compiled once for all tests of a file. */
export async function clientFlags(otp: string, version: ClientVersion = 'current'): Promise<readonly string[]> {
  const key = `${otp} ${version}`
  const client = compiled.get(key) ?? compileClient(otp, version)
  compiled.set(key, client)
  return [...LIGHT, ...(await client).flags]
}

/** The options of a suite whose tests each open a lab. They mostly wait. */
export function labSuite(otp: string) {
  return { skip: missingReleases([otp], 'nft') || missingNamespaces(), concurrency: 3, timeout: 900_000 }
}

interface NodeOptions {
  readonly client?: ClientVersion | 'none'
  readonly flags?: readonly string[]
  readonly cookie?: string
  /** The hosts of its DNS servers. */
  readonly nameservers?: readonly number[]
}

interface FunctionOptions {
  /** The hosts of a static source. Without them the nodes register. */
  readonly listed?: readonly number[]
  /** Further options of the topology. */
  readonly web?: object
  readonly auth?: unknown
  readonly cli?: string
}

export interface LabOptions extends FunctionOptions {
  readonly family?: 4 | 6
  /** A function outside the lab's network, instead of `rollcall serve`. */
  readonly fetch?: (path: string, init: RequestInit) => Promise<Response>
  /** For all nodes. */
  readonly flags?: readonly string[]
}

/** Starts the function, and has the hosts 1 to 6 for nodes. */
export async function openLab(t: TestContext, otp: string, options: LabOptions = {}) {
  const { family = 4, listed } = options
  const network = createNetwork(7, family)
  const directory = await temporaryDirectory()
  t.after(() => directory.remove())
  t.after(() => network.remove())
  const host = (number: number) => network.hosts[number - 1] ?? assert.fail()
  const name = (number: number) => `app@${host(number).address}`
  const { address, enter } = host(7)
  const url = `http://${family === 6 ? `[${address}]` : address}:8787`
  const hasEpmd = new Set<number>()
  let serving: Running | undefined

  async function stopFunction(): Promise<void> {
    serving?.child.kill('SIGKILL')
    await serving?.ended
  }

  async function startFunction(changes: FunctionOptions = {}): Promise<void> {
    await stopFunction()
    const { listed: hosts, web, auth = 'none', cli = CLI } = { ...options, ...changes }
    const sources = [hosts === undefined ? { registry: {} } : { static: { nodes: hosts.map(name) } }]
    const config = { auth, topologies: { web: { sources, ...web } } }
    await writeFile(join(directory.path, 'rollcall.yaml'), JSON.stringify(config))
    const [program, ...args] = [...enter, process.execPath, cli]
    serving = startCli(['serve', '--host', address], { cwd: directory.path, program: [program, ...args] })
    await serving.says(/serving/)
  }

  /** Starts a node that counts its lost connections. Its client does not run yet. */
  async function boot(number: number, node: NodeOptions = {}) {
    const { client = 'current', flags = [], cookie = COOKIE, nameservers } = node
    if (!hasEpmd.has(number)) {
      hasEpmd.add(number)
      const epmd = await startEpmd({ port: EPMD_PORT, enter: host(number).enter })
      t.after(() => epmd.stop())
    }
    const all = [
      ...(client === 'none' ? LIGHT : await clientFlags(otp, client)),
      ...(family === 6 ? ['-proto_dist', 'inet6_tcp'] : []),
      ...(options.flags ?? []),
      ...flags,
    ]
    const place = { name: name(number), enter: host(number).enter, epmdPort: EPMD_PORT }
    if (nameservers !== undefined) {
      const file = join(directory.path, `resolv-${number}.conf`)
      await writeFile(file, nameservers.map((server) => `nameserver ${host(server).address}\n`).join(''))
      place.enter = withResolvConf(place.enter, file)
    }
    const peer = await startErl({ ...place, cookie, otp, flags: all })
    t.after(() => peer.kill())
    await peer.evaluate(`${CREATE_EVENTS}, ${COUNT_NODEDOWN}`)
    return peer
  }

  function clientOptions(more?: string): string {
    const common = `url => "${url}", topology => web, register => ${listed === undefined}, ${COUNT_EVENTS}`
    return more === undefined ? common : `${common}, ${more}`
  }

  /** Starts the client of a node. `more` has further entries of its options. */
  const start = (peer: Peer, more?: string) => startClient(peer, clientOptions(more))

  /** Starts nodes with their clients, and waits until they are connected. */
  async function cluster(numbers: readonly number[], node: NodeOptions = {}, more?: string): Promise<Peer[]> {
    const peers = await Promise.all(numbers.map((number) => boot(number, node)))
    await Promise.all(peers.map((peer) => start(peer, more)))
    await untilFullMesh(peers)
    return peers
  }

  /** Drops the packets between hosts, until the returned function is called. */
  const split = (some: number[], others: number[]) => network.split(some.map(host), others.map(host))

  await (options.fetch ? relayInto(t, host(7), { port: 8787, fetch: options.fetch }) : startFunction())
  return { url, network, host, name, split, boot, clientOptions, start, cluster, startFunction, stopFunction }
}

export type Lab = Awaited<ReturnType<typeof openLab>>

/** Starts a node on the loopback, for a test with a server of its own. */
export async function bootAlone(t: TestContext, otp: string): Promise<Peer> {
  const epmd = await startEpmd()
  t.after(() => epmd.stop())
  const flags = await clientFlags(otp)
  const peer = await startErl({ name: 'app@127.0.0.1', cookie: COOKIE, epmdPort: epmd.port, otp, flags })
  t.after(() => peer.kill())
  return peer
}

/** Starts such a node with its client, and does not wait for the join. */
export async function startAlone(t: TestContext, otp: string, url: string, more = 'register => false'): Promise<Peer> {
  const peer = await bootAlone(t, otp)
  await startClient(peer, `url => "${url}", topology => web, join_timeout => 0, ${more}`)
  return peer
}

/** The output of a node, with all that it has logged so far. */
export async function logOf(peer: Peer): Promise<string> {
  await peer.evaluate('logger_std_h:filesync(default)')
  return peer.output()
}

/** One value of `rollcall:status()`. */
export function statusOf(peer: Peer, key: string): Promise<string> {
  return peer.evaluate(`maps:get(${key}, rollcall:status())`)
}

/** Waits until a value of `rollcall:status()` equals a text or matches a pattern. */
export async function untilStatus(peer: Peer, key: string, expected: string | RegExp): Promise<void> {
  let last = ''
  async function fits(): Promise<boolean> {
    last = await statusOf(peer, key)
    return typeof expected === 'string' ? last === expected : expected.test(last)
  }
  await until(`${key} of ${peer.node} to be ${expected}`, fits, { hint: () => `${last}\n${peer.output()}` })
}

/** How many dials of a node of the lab have failed. */
export async function failedDials(peer: Peer): Promise<number> {
  return Number(await peer.evaluate('lists:sum([N || {_, N} <- ets:lookup(events, [rollcall, connect_node, error])])'))
}

/** Waits until this many more dials have failed. */
export async function untilDialsFail(peer: Peer, count: number): Promise<void> {
  const before = await failedDials(peer)
  await until(`${count} failed dials at ${peer.node}`, async () => (await failedDials(peer)) >= before + count)
}

/** Applies an nftables rule to the packets that a host receives, until the returned function is called. */
export function filterPackets({ enter: [program = '', ...enter] }: Host, rule: string): () => void {
  const nft = (input: string) => void execFileSync(program, [...enter, 'nft', input])
  nft(`table inet filter { chain input { type filter hook input priority 0; ${rule}; }; }`)
  return () => nft('delete table inet filter')
}
