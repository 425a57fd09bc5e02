// Builds a cluster for a test: hosts, real nodes and `rollcall` commands, which all end when it closes.
//
// Hosts are numbered from 1. Each is a network namespace, which needs root. A cluster without hosts runs on the
// loopback, with an epmd of its own.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { TestContext } from 'node:test'
import { promisify } from 'node:util'
import { type ClientVersion, sharedClient } from '../peers/erlang/client/erlang-client.ts'
import { type Epmd, type Peer, type PeerOptions, startElixir, startEpmd, startErl } from '../peers/erlang/erlang.ts'
import { CLI, type Running, startCli, temporaryDirectory } from './cli-process.ts'
import { createNetwork, type Host } from './namespaces.ts'
import { defaultRelease } from './otp.ts'
import { launchServe, SERVE_PORT } from './serve-process.ts'

/** An atom without quotes. */
export const COOKIE = 'cookie_of_the_cluster'
/** In place of a host's number: this machine. */
export const LOOPBACK = 0

const EPMD_PORT = 4369
const ONE_SCHEDULER = ['+S', '1']

export interface ClusterOptions {
  /** The number of hosts. */
  readonly hosts?: number
  readonly family?: 4 | 6
  readonly otp?: string
  /** The flags of all nodes. */
  readonly flags?: readonly string[]
  /** The file of the `rollcall` command. */
  readonly cli?: string
  /** The variables of all commands. */
  readonly env?: Record<string, string>
  /** Where its directory is created, if not among the temporary files. */
  readonly parent?: string
}

export interface NodeOptions extends Partial<Omit<PeerOptions, 'enter' | 'otp'>> {
  /** The Erlang client whose modules the node has. `startClient` runs it. */
  readonly client?: ClientVersion | 'none'
  /** The IP version of its distribution, if not that of the network. */
  readonly family?: 4 | 6
  readonly isElixir?: boolean
}

export type TestCluster = Awaited<ReturnType<typeof createCluster>>

/** Creates a cluster that closes when the test ends. */
export async function openCluster(t: TestContext, options?: ClusterOptions): Promise<TestCluster> {
  const cluster = await createCluster(options)
  t.after(() => cluster.close())
  return cluster
}

/** Creates the hosts. Neither rollcall nor a node runs yet. */
export async function createCluster(options: ClusterOptions = {}) {
  const { hosts = 0, family = 4, otp = defaultRelease, cli = CLI, env } = options
  const directory = await temporaryDirectory({}, options.parent)
  const network = hosts > 0 ? createNetwork(hosts, family) : undefined
  const machines = [{ address: '127.0.0.1', enter: [] } as Host, ...(network?.hosts ?? [])]
  const etcFiles = machines.map(() => new Map<string, string>())
  const epmds = new Map<number, Promise<Epmd>>()
  const nodes: Peer[] = []
  const hostsByCommand = new Map<Running, number>()
  const log: string[] = []

  const machine = (host: number) => machines[host] ?? assert.fail(`The cluster has no host ${host}.`)
  const address = (host: number) => machine(host).address
  const nameOf = (host: number) => `app@${address(host)}`
  const configOf = (host: number) => join(directory.path, `${host}.json`)

  /** Arguments before a program that run it on a host. */
  function enter(host: number): string[] {
    const mount = ([name, file]) => ['sh', '-c', `mount --bind "$0" /etc/${name} && exec "$@"`, file]
    return [...machine(host).enter, ...[...etcFiles[host]].flatMap(mount)]
  }

  /** Starts a host's epmd, unless it runs. */
  function epmd(host = LOOPBACK): Promise<Epmd> {
    if (!epmds.has(host))
      epmds.set(host, startEpmd(host === LOOPBACK ? {} : { port: EPMD_PORT, enter: machine(host).enter }))
    return epmds.get(host)
  }

  async function stopEpmd(host: number): Promise<void> {
    const running = await epmds.get(host)
    epmds.delete(host)
    await running?.stop()
  }

  /** Starts a node: `app` on a numbered host, or a node of this name on the loopback. */
  async function boot(where: number | string, node: NodeOptions = {}): Promise<Peer> {
    const [host, name] = typeof where === 'number' ? [where, nameOf(where)] : [LOOPBACK, where]
    const { client = 'current', cookie = COOKIE, epmdPort = (await epmd(host)).port } = node
    const flags = [
      ...ONE_SCHEDULER,
      ...(client === 'none' ? [] : ['-pa', await sharedClient(otp, client)]),
      ...((node.family ?? family) === 6 ? ['-proto_dist', 'inet6_tcp'] : []),
      ...(options.flags ?? []),
      ...(node.flags ?? []),
    ]
    const start = node.isElixir ? startElixir : startErl
    const peer = await start({ name, ...node, cookie, epmdPort, flags, otp, enter: enter(host) })
    nodes.push(peer)
    return peer
  }

  /** Starts a program on a host. Only `close` ends it. */
  function spawn(host: number, ...words: string[]): Running {
    const [program, ...args] = [...enter(host), ...words]
    const command = startCli(args, { cwd: directory.path, program: [program], env })
    createInterface(command.child.stderr).on('line', (line) => log.push(`${host} ${line}`))
    hostsByCommand.set(command, undefined)
    command.child.on('close', () => hostsByCommand.delete(command))
    return command
  }

  /** Starts a program that counts among its host's commands. */
  function run(host: number, ...words: string[]): Running {
    const command = spawn(host, ...words)
    hostsByCommand.set(command, host)
    return command
  }

  function runScript(host: number, script: string, ...args: string[]): Running {
    return run(host, process.execPath, script, ...args)
  }

  function commandsOn(some: readonly number[]): Running[] {
    return [...hostsByCommand].flatMap(([command, host]) => (some.includes(host) ? command : []))
  }

  return {
    /** The working directory of all commands. */
    directory: directory.path,
    network,
    machine,
    address,
    nameOf,
    enter,
    epmd,
    stopEpmd,
    boot,
    spawn,
    run,
    runScript,
    commandsOn,
    /** Every node that has been started. */
    nodes,
    /** The lines that all commands have logged, each after the number of its host. */
    log,

    /** Gives a host its own file in /etc. A running program sees changes only if the file was there at its start. */
    writeEtc(host: number, name: 'hosts' | 'resolv.conf', text: string): void {
      assert.notEqual(host, LOOPBACK, "That would replace this machine's own file.")
      const file = join(directory.path, `${host}-${name}`)
      writeFileSync(file, text)
      etcFiles[host].set(name, file)
    },

    /** Drops all packets between two groups of hosts, and returns the repair. */
    split: (some: readonly number[], others: readonly number[]) =>
      network.split(some.map(machine), others.map(machine)),

    configure: (host: number, config: object) => writeFileSync(configOf(host), JSON.stringify(config)),

    /** Starts `rollcall` on a host, with that host's config. */
    rollcall: (host: number, ...args: string[]) => runScript(host, cli, '--config', `${host}.json`, ...args),

    /** Starts a discovery function. `version` is the file of another `rollcall` command. */
    serve(host: number, config: object, version = cli) {
      const start = (args: string[]) => runScript(host, version, ...args)
      return launchServe(config, { file: configOf(host), start, ...(host !== LOOPBACK && { address: address(host) }) })
    },

    /** The URL that a discovery function has on a numbered host, also before it runs. */
    urlOf: (host: number) => `http://${family === 6 ? `[${address(host)}]` : address(host)}:${SERVE_PORT}`,

    /** Ends all commands on these hosts. */
    async end(some: readonly number[], signal: NodeJS.Signals): Promise<void> {
      const commands = commandsOn(some)
      for (const { child } of commands) child.kill(signal)
      await Promise.all(commands.map(({ ended }) => ended))
    },

    /** Sends a request from a host. */
    async get(host: number, url: string, token?: string): Promise<{ status: number; body: string }> {
      const [program, ...args] = [...machine(host).enter, 'curl', '-sS', '--noproxy', '*', '-w', '%{http_code}', url]
      if (token) args.push('--oauth2-bearer', token)
      const { stdout } = await promisify(execFile)(program, args)
      return { status: Number(stdout.slice(-3)), body: stdout.slice(0, -3) }
    },

    async close(): Promise<void> {
      await Promise.all([...nodes, ...hostsByCommand.keys()].map((each) => each.kill()))
      await Promise.all([...epmds.keys()].map(stopEpmd))
      await directory.remove()
      network?.remove()
    },
  }
}
