// Nodes with the Erlang client, each on a host of its own, and `rollcall serve` on one more.
import { execFileSync } from 'node:child_process'
import type { TestContext } from 'node:test'
import { type NodeOptions, openCluster } from '../../../support/cluster.ts'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { type Host, missingNamespaces } from '../../../support/namespaces.ts'
import { missingReleases } from '../../../support/otp.ts'
import { relayInto } from '../../../support/relay.ts'
import { SERVE_PORT } from '../../../support/serve-process.ts'
import { until } from '../../../support/until.ts'
import { COUNT_NODEDOWN, type Peer } from '../erlang.ts'
import { startClient } from './erlang-client.ts'

/** A start that waits for this `join_timeout` fails its test. */
export const PATIENT = 'join_timeout => 3600000'

const FUNCTION_HOST = 7
// Counts each event, in a table that outlives the expression.
const COUNT_EVENTS = 'on_event => fun(Event, _, _) -> ets:update_counter(events, Event, 1, {Event, 0}) end'
const CREATE_EVENTS = 'ets:new(events, [named_table, public, {heir, spawn(timer, sleep, [infinity]), []}])'

/** The options of a suite whose tests each open a lab. They mostly wait. */
export function labSuite(otp: string) {
  return { skip: missingReleases([otp], 'nft') || missingNamespaces(), concurrency: 3, timeout: 900_000 }
}

interface LabNodeOptions extends NodeOptions {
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
  const { family, flags, listed, fetch } = options
  const hosts = await openCluster(t, { hosts: FUNCTION_HOST, family, otp, flags })
  const { network, machine: host, nameOf: name, split } = hosts
  const url = hosts.urlOf(FUNCTION_HOST)
  const stopFunction = () => hosts.end([FUNCTION_HOST], 'SIGKILL')

  async function startFunction(changes: FunctionOptions = {}): Promise<void> {
    await stopFunction()
    const { listed: numbers, web, auth = 'none', cli } = { ...options, ...changes }
    const sources = [numbers === undefined ? { registry: {} } : { static: { nodes: numbers.map(name) } }]
    await hosts.serve(FUNCTION_HOST, { auth, topologies: { web: { sources, ...web } } }, cli)
  }

  /** Starts a node that counts its lost connections. Its client does not run yet. */
  async function boot(number: number, { nameservers, ...node }: LabNodeOptions = {}) {
    const resolvConf = nameservers?.map((server) => `nameserver ${hosts.address(server)}\n`).join('')
    if (resolvConf) hosts.writeEtc(number, 'resolv.conf', resolvConf)
    const peer = await hosts.boot(number, node)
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
  async function cluster(numbers: readonly number[], node: LabNodeOptions = {}, more?: string): Promise<Peer[]> {
    const peers = await Promise.all(numbers.map((number) => boot(number, node)))
    await Promise.all(peers.map((peer) => start(peer, more)))
    await untilFullMesh(peers)
    return peers
  }

  const get = (path: string) => hosts.get(FUNCTION_HOST, url + path)

  await (fetch ? relayInto(t, host(FUNCTION_HOST), { port: SERVE_PORT, fetch }) : startFunction())
  return { url, network, host, name, split, get, boot, clientOptions, start, cluster, startFunction, stopFunction }
}

export type Lab = Awaited<ReturnType<typeof openLab>>

/** Starts a node on the loopback, for a test with a server of its own. */
export async function bootAlone(t: TestContext, otp: string): Promise<Peer> {
  const { boot } = await openCluster(t, { otp })
  return await boot('app@127.0.0.1')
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
