// One adapter for each setup. It deploys rollcall as that setup's guide does, with public commands and routes only.
import type { Peer } from '../peers/erlang/erlang.ts'
import type { Ended } from '../support/cli-process.ts'
import { COOKIE } from '../support/cluster.ts'
import { isFull } from '../support/suites.ts'
import { until } from '../support/until.ts'
import {
  FUNCTION_PORT,
  openLambda,
  type OpenPlatform,
  openServer,
  openWorkers,
  type Platform,
} from './lab/platforms.ts'
import { missingForLambda, missingForWorkers } from './lab/programs.ts'
import { addressOf, DNS_HOST, DNS_NAME, hostOf, nodeOf, ROLLCALL_HOST, type Site } from './lab/site.ts'

/** Where a scenario departs from one `dns` source and the default options. */
export interface Settings {
  /** Makes the nodes register with a discovery function, with these options of its registry. */
  readonly registry?: { readonly ttl?: string }
  /** Keeps the `dns` source beside the registry. */
  readonly keepsDns?: boolean
  /** Further sources. They are behind the discovery function, if there is one. */
  readonly sources?: readonly object[]
  readonly policy?: object
  /** The `interval` of cron jobs, if not a minute. */
  readonly cronInterval?: string
  /** Where the nodes call the discovery function, if not at its address. */
  readonly url?: string
  /** How long a node's start may wait for its peers, in seconds. A busy machine can exceed the default. */
  readonly startLimitS?: number
}

/** A report of rollcall, and whether it is a good one. */
export interface Report {
  readonly isGood: boolean
  readonly text: string
}

export interface Deployment {
  /** What runs the discovery function of the Erlang clients. */
  readonly platform?: Platform
  /** Flags for each node. */
  readonly flags?: readonly string[]
  /** Starts the service of the whole cluster. */
  start?(): Promise<unknown>
  configureHost?(host: number, cookie: string): void
  /** Starts the service beside one node. */
  startOnHost?(host: number): Promise<unknown>
  beforeStop?(host: number): Promise<unknown>
  /** Runs the cron jobs of one minute. `hosts` are the nodes' hosts that are on. */
  runJobs?(hosts: readonly number[]): Promise<void>
  /** What an operator learns about the cluster. A setup without a central service reports nothing without a node. */
  verdict?(node: Peer): Promise<Report>
  /** The discovery function's own verdict, if the nodes report to one. */
  health?: false | (() => Promise<string>)
  readiness?(node: Peer): Promise<Report>
}

export interface Setup {
  readonly name: string
  /** Whether one process serves all nodes. Otherwise each node has its own part of rollcall, which can register it. */
  readonly isCentral: boolean
  /** `false`, or what this machine lacks for this setup in particular. */
  missing?(): string | false
  deploy(site: Site, settings: Settings): Deployment | Promise<Deployment>
}

export const FUNCTION_URL = `http://${addressOf(ROLLCALL_HOST)}:${FUNCTION_PORT}`
export const MEMBERS_URL = `${FUNCTION_URL}/v1/topologies/web/members`
const LISTEN = '127.0.0.1:8788'
const BOOT = `boot@${addressOf(ROLLCALL_HOST)}`
// Without this option, each agent warns at its start that DNS is not authenticated.
const HOSTS = [`${addressOf(0)}/24`]
const LEAVE_TIMEOUT = /"type":"leave_not_announced".*"code":"timeout"/
const DNS = { query: DNS_NAME, server: `udp://${addressOf(DNS_HOST)}`, basename: 'app' }

/** The Erlang client, with its discovery function on a platform. */
export function functionSetup(name: string, openPlatform: OpenPlatform): Setup {
  async function deploy(site: Site, settings: Settings): Promise<Deployment> {
    const { registry, keepsDns, startLimitS, url = FUNCTION_URL } = settings
    const hasRegistry = registry !== undefined
    const platform = await openPlatform(site, { hasRegistry, hasDns: keepsDns || !hasRegistry })
    const limit = startLimitS ? `, join_timeout => ${startLimitS * 1_000}` : ''
    const token = platform.token ? `, token => "${platform.token}"` : ''
    const options = `#{url => "${url}", topology => "web", register => ${hasRegistry}${limit}${token}}`
    async function statusHas({ evaluate }: Peer, ...patterns: RegExp[]): Promise<Report> {
      const text = await evaluate('rollcall:status()')
      return { text, isGood: patterns.every((pattern) => pattern.test(text)) }
    }
    return {
      platform,
      flags: ['-eval', `{ok, _} = supervisor:start_child(kernel_sup, rollcall:child_spec(${options}))`],
      start: () => platform.start(topologyOf(settings, platform)),
      verdict: (node) => statusHas(node, /formed => true/, /troubles => #{}/),
      health: () => healthAt(site, platform.token),
      readiness: (node) => statusHas(node, /ready => true/),
    }
  }
  return { name, isCentral: false, deploy }
}

const client = functionSetup('function', openServer)

const SERVERLESS: readonly Setup[] = [
  { ...functionSetup('function on Workers', openWorkers), missing: missingForWorkers },
  { ...functionSetup('function on Lambda', openLambda), missing: missingForLambda },
]

const controller: Setup = {
  name: 'controller',
  isCentral: true,
  deploy(site, settings) {
    site.configure(ROLLCALL_HOST, {
      distribution: { beam: { mode: 'controller', cookie: COOKIE, boot: BOOT, epmd: { serve: true } } },
      topologies: { web: topologyOf(settings) },
      agent: { listen: LISTEN },
    })
    const limit = settings.startLimitS ? ['-kernel', 'net_setuptime', String(settings.startLimitS)] : []
    return {
      flags: ['-kernel', 'sync_nodes_optional', `['${BOOT}']`, '-kernel', 'sync_nodes_timeout', '1', ...limit],
      start: () => startAgent(site, ROLLCALL_HOST),
      verdict: async () => reportOf(await site.rollcall(ROLLCALL_HOST, 'status').ended),
      readiness: ({ node }) => probe(site, ROLLCALL_HOST, `/readyz/${node}`),
    }
  },
}

const sidecars: Setup = {
  name: 'sidecars',
  isCentral: false,
  deploy: (site, settings) => ({
    start: async () => settings.registry && (await startFunction(site, settings)),
    configureHost: (host, cookie) =>
      site.configure(host, {
        node: nodeOf(host),
        distribution: { beam: { cookie } },
        topologies: { web: settings.registry ? throughFunction(settings) : topologyOf(settings) },
        agent: { listen: LISTEN, state: `state-${host}.json` },
      }),
    startOnHost: (host) => startAgent(site, host),
    beforeStop: (host) => leave(site, host),
    verdict: async ({ node }) => reportOf(await site.rollcall(hostOf(node), 'status').ended),
    health: settings.registry !== undefined && (() => healthAt(site)),
    readiness: ({ node }) => probe(site, hostOf(node), '/readyz'),
  }),
}

const cron: Setup = {
  name: 'cron',
  isCentral: true,
  deploy(site, settings) {
    site.configure(ROLLCALL_HOST, {
      distribution: { beam: { mode: 'controller', cookie: COOKIE } },
      topologies: { web: { ...topologyOf(settings), interval: settings.cronInterval ?? '1m' } },
    })
    let last: Report
    return {
      runJobs: async () => void (last = await runJob(site, ROLLCALL_HOST)),
      verdict: async () => last,
    }
  },
}

const cronPerNode: Setup = {
  name: 'cron per node',
  isCentral: false,
  deploy(site, given) {
    const settings = { ...given, registry: given.registry && { ttl: '3m', ...given.registry } }
    const last = new Map<number, Report>()
    return {
      // The jobs run without a minute's pause, in which the function's cache would expire.
      start: () => startFunction(site, settings, { interval: '500ms' }),
      configureHost: (host, cookie) =>
        site.configure(host, {
          node: nodeOf(host),
          distribution: { beam: { cookie } },
          topologies: { web: { ...throughFunction(settings), interval: settings.cronInterval ?? '1m' } },
        }),
      beforeStop: async (host) => settings.registry && (await leave(site, host)),
      async runJobs(hosts) {
        if (settings.keepsDns || !settings.registry) await untilFreshLookup(site)
        await Promise.all(hosts.map(async (host) => last.set(host, await runJob(site, host))))
      },
      verdict: async ({ node }) => last.get(hostOf(node)),
      // It takes further runs, and this registry would be partial for its first three minutes.
      health: isFull && !settings.registry && (() => healthAt(site)),
    }
  },
}

export const SETUPS: readonly Setup[] = [client, ...SERVERLESS, controller, sidecars, cron, cronPerNode]

function topologyOf({ registry, keepsDns, sources = [], policy }: Settings, platform?: Platform): object {
  const leases = registry ? [{ registry: { ...registry, ...platform?.registry } }] : []
  const dns = keepsDns || !registry ? [{ dns: { ...DNS, ...platform?.dns } }] : []
  return { sources: [...leases, ...dns, ...sources], policy, hosts: HOSTS }
}

function throughFunction({ registry, policy, url = FUNCTION_URL }: Settings): object {
  return {
    sources: [{ function: { url, register: registry && (registry.ttl ? registry : true) } }],
    policy,
    hosts: HOSTS,
  }
}

function startFunction(site: Site, settings: Settings, more = {}): Promise<unknown> {
  return openServer(site).start({ ...topologyOf(settings), ...more })
}

async function healthAt(site: Site, token?: string): Promise<string> {
  return (await site.get(ROLLCALL_HOST, `${FUNCTION_URL}/v1/topologies/web/health`, token)).body
}

async function untilFreshLookup(site: Site): Promise<void> {
  const before = site.dns.queries().length
  await until('a lookup by the function', async () => {
    await site.get(ROLLCALL_HOST, MEMBERS_URL)
    return site.dns.queries().length > before
  })
}

function startAgent(site: Site, host: number): Promise<unknown> {
  return site.rollcall(host, 'agent').says(/control socket listening/)
}

/**
 * Runs `rollcall leave`, and again if its announcement has timed out: a busy machine can use up its 2 s, and the stop
 * would then look like a crash. Any other failure is not repeated.
 */
async function leave(site: Site, host: number): Promise<void> {
  const isTimeout = (line: string) => line.startsWith(`${host} `) && LEAVE_TIMEOUT.test(line)
  await until(`a leave of node ${host} without a timeout`, async () => {
    const seen = site.log.length
    await site.rollcall(host, 'leave').ended
    return !site.log.slice(seen).some(isTimeout)
  })
}

/** With the guide's `--log-level error`, an error line is a mail from cron, whatever the exit code. */
async function runJob(site: Site, host: number): Promise<Report> {
  const { isGood, text } = reportOf(await site.rollcall(host, 'once', '--state', `state-${host}.json`).ended)
  return { isGood: isGood && !text.includes('"level":50'), text }
}

function reportOf({ code, stdout, stderr }: Ended): Report {
  return { isGood: code === 0, text: `exit code ${code}\n${stdout}${stderr}` }
}

async function probe(site: Site, host: number, path: string): Promise<Report> {
  const { status, body } = await site.get(host, `http://${LISTEN}${path}`)
  return { isGood: status === 200, text: `${status} ${body}` }
}
