// What a scenario can do to a cluster, in any setup. A node is named by the number of its host.
import assert from 'node:assert/strict'
import type { Peer } from '../../peers/erlang/erlang.ts'
import { COOKIE } from '../../support/cluster.ts'
import { isFullMesh } from '../../support/full-mesh.ts'
import { soon, until } from '../../support/until.ts'
import type { Settings, Setup } from '../setups.ts'
import type { Programs } from './programs.ts'
import { type Fault, healthyLosses, peersOf } from './record.ts'
import { addressOf, DNS_HOST, DNS_NAME, NODE_HOSTS, openSite, ROLLCALL_HOST, ZONE } from './site.ts'

export interface ClusterOptions extends Settings {
  /** Whether the nodes give up a silent peer after about 12 s instead of a minute. */
  readonly hasShortTicks?: boolean
  /** Whether each application keeps sending to every peer that it has seen. */
  readonly talks?: boolean
  /** Whether each node also dials the addresses in DNS, as dns_cluster does. */
  readonly pollsDns?: boolean
}

export type Cluster = Awaited<ReturnType<typeof deployCluster>>

// A controller polls when the TTL expires, so this gives all setups the same polling interval.
export const TTL_S = 5
const ONE_LINE_LOG = ['-kernel', 'logger', '[{handler,default,logger_std_h,#{formatter=>{logger_formatter,#{}}}}]']
// A log line of a command, the message of a failed command, or a log line of the Erlang client.
const WARNING = /"level":([45]0|"warn"|"error"),|^\d [^{]|^\S+ \S+ (warning|error): rollcall/

/** Creates the hosts. Neither rollcall nor a node runs yet. */
export async function deployCluster(setup: Setup, programs: Programs, options: ClusterOptions) {
  const site = await openSite(programs)
  const deployment = await Promise.try(() => setup.deploy(site, options)).catch(async (error) => {
    await site.close()
    throw error
  })
  const ticks = options.hasShortTicks ? ['-kernel', 'net_ticktime', '12'] : []
  const flags = [...ONE_LINE_LOG, ...ticks, ...programs.flags]
  const talk = options.talks ? ['-s', 'recorder', 'talk'] : []
  const poll = options.pollsDns ? ['-eval', `spawn(recorder, poll, ["${DNS_NAME}", "${addressOf(DNS_HOST)}"])`] : []
  const poweredOn = new Set<number>()
  const running = new Map<number, Peer>()
  const suspended = new Set<number>()
  /** The hosts that run no part of rollcall. */
  const passive = new Set<number>()
  const faults: Fault[] = []
  let isRollcallUp = false

  const node = (host: number) => running.get(host) ?? assert.fail(`no node runs on host ${host}`)
  const awake = (hosts: Iterable<number>) => [...hosts].filter((host) => !suspended.has(host)).toSorted((a, b) => a - b)
  const withRollcall = () => awake(poweredOn).filter((host) => !passive.has(host))

  /** Records that the connections between two groups may end from now on. Returns a function that ends this. */
  function beginFault(some: readonly number[], others: readonly number[] = NODE_HOSTS): () => void {
    const fault: Fault = { sides: [some, others], since: Date.now(), until: Infinity }
    faults.push(fault)
    return () => void (fault.until = Date.now())
  }

  async function updateDns(action: 'add' | 'delete', hosts: readonly number[]): Promise<void> {
    // Cron jobs run without a minute's pause, in which the TTL would expire.
    const ttl = deployment.runJobs ? 0 : TTL_S
    await site.dns.update(...hosts.map((host) => `update ${action} ${DNS_NAME} ${ttl} A ${addressOf(host)}`))
  }

  async function powerOn(host: number, cookie = COOKIE): Promise<void> {
    if (poweredOn.has(host)) return
    site.machine(host).plug(true)
    await site.epmd(host)
    poweredOn.add(host)
    if (passive.has(host)) return
    deployment.configureHost?.(host, cookie)
    if (isRollcallUp) await deployment.startOnHost?.(host)
  }

  async function boot(host: number, cookie = COOKIE): Promise<void> {
    await powerOn(host, cookie)
    const ofSetup = passive.has(host) ? [] : (deployment.flags ?? [])
    const withApp = [...flags, ...poll, ...ofSetup, '-s', 'recorder', ...talk]
    const starting = site.boot(host, { cookie, flags: withApp })
    const peer = await soon(`the application on host ${host} to start`, starting)
    running.set(host, peer)
  }

  async function kill(host: number): Promise<void> {
    const endFault = beginFault([host])
    await running.get(host)?.kill()
    running.delete(host)
    endFault()
  }

  async function powerOff(host: number): Promise<void> {
    site.machine(host).plug(false)
    await site.end([host], 'SIGKILL')
    await kill(host)
    await site.stopEpmd(host)
    poweredOn.delete(host)
    // Otherwise the kernel would close the old connections when the cable is back.
    site.machine(host).reboot()
    site.machine(host).plug(false)
  }

  function signalHost(host: number, signal: NodeJS.Signals): void {
    node(host).signal(signal)
    for (const { child } of site.commandsOn([host])) process.kill(child.pid, signal)
  }

  function logLines(): string[] {
    const ofNodes = site.nodes.flatMap((peer) =>
      peer
        .output()
        .replaceAll(/^(?=.)/gm, `${peer.node} `)
        .split('\n'),
    )
    return [...site.log, ...ofNodes].filter((line) => line !== '')
  }

  return {
    options,
    site,
    deployment,
    node,
    beginFault,
    /** Starts a host without its node. */
    powerOn,
    /** Starts a node without listing it, and resolves when its application runs. */
    boot,
    /** Kills a node. Its host stays on, and it stays listed. */
    kill,
    powerOff,
    logLines,
    isPassive: (host: number) => passive.has(host),

    list: (...hosts: number[]) => updateDns('add', hosts),
    delist: (...hosts: number[]) => updateDns('delete', hosts),
    breakDns: () => site.dns.breakZone(ZONE),
    repairDns: () => site.dns.mendZone(ZONE),

    /** Lists these nodes, and starts them together. */
    async start(...hosts: number[]): Promise<void> {
      await updateDns('add', hosts)
      await Promise.all(hosts.map((host) => boot(host)))
    },

    /** Starts a node that has no client, sidecar or job, and so dials nobody. Does not list it. */
    async bootPassive(host: number): Promise<void> {
      passive.add(host)
      await boot(host)
    },

    /** Stops a node in order, and removes its host, as with a container. It stays listed. */
    async stop(host: number): Promise<void> {
      const endFault = beginFault([host])
      const peer = node(host)
      if (!options.talks) await deployment.beforeStop?.(host)
      await peer.stop()
      // Such an application would undo an earlier `rollcall leave`. It still has to be deregistered.
      if (options.talks && options.registry) await deployment.beforeStop?.(host)
      await site.end([host], 'SIGTERM')
      await powerOff(host)
      endFault()
    },

    /** Sends SIGTERM to a node whose application then drains, and returns a function that lets it end. */
    async drain(host: number): Promise<() => Promise<void>> {
      const peer = node(host)
      await peer.evaluate('recorder:hold_shutdown()')
      peer.signal('SIGTERM')
      await until('the drain', async () => (await peer.evaluate('is_pid(whereis(draining))')) === 'true')
      return async () => {
        beginFault([host])
        // The node may end before it replies.
        await Promise.allSettled([peer.evaluate('draining ! done'), peer.stop()])
        await powerOff(host)
      }
    },

    /** Suspends a host, and returns a function that resumes it. */
    suspend(host: number): () => void {
      const endFault = beginFault([host])
      site.machine(host).plug(false)
      signalHost(host, 'SIGSTOP')
      suspended.add(host)
      return () => {
        endFault()
        suspended.delete(host)
        site.machine(host).plug(true)
        signalHost(host, 'SIGCONT')
      }
    },

    /** Drops all packets between two groups of hosts, and returns the repair. */
    split(some: readonly number[], others: readonly number[]): () => void {
      const endFault = beginFault(some, others)
      const heal = site.split(some, others)
      return () => {
        heal()
        endFault()
      }
    },

    async startRollcall(): Promise<void> {
      isRollcallUp = true
      await deployment.start?.()
      await Promise.all(withRollcall().map(async (host) => await deployment.startOnHost?.(host)))
    },

    /** Kills every `rollcall` process, and runs no more cron jobs. */
    async killRollcall(): Promise<void> {
      isRollcallUp = false
      await site.end([...NODE_HOSTS, ROLLCALL_HOST], 'SIGKILL')
    },

    /** Runs each cron job once, if the setup has any. */
    async runJobs(): Promise<void> {
      if (isRollcallUp) await deployment.runJobs?.(withRollcall())
    },

    /** The hosts with a running node. */
    nodes: () => awake(running.keys()),

    /** Whether these nodes are connected to each other, and to no other. */
    isMesh: (hosts: readonly number[]) => isFullMesh(hosts, (host) => peersOf(node(host))),

    /** Waits until two groups of nodes have given each other up. */
    async untilApart(some: readonly number[], others: readonly number[]): Promise<void> {
      const isLinked = (from: readonly number[], to: readonly number[]) =>
        awake(from).some((host) => running.has(host) && peersOf(node(host)).some((peer) => to.includes(peer)))
      await until(`${some.join()} to lose ${others.join()}`, () => !isLinked(some, others) && !isLinked(others, some))
    },

    healthyLosses: () => healthyLosses(site.nodes, faults),
    /** The warnings and errors of rollcall, including the Erlang client. */
    warnings: () => logLines().filter((line) => WARNING.test(line)),

    close: () => site.close(),
  }
}
