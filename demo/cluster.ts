// The processes of the demo: a discovery function, the nodes, and for Erlang nodes a controller. All of them listen on loopback only.
import { spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { serveEpmd } from '../beam/epmd/server.ts'
import { factOf } from '../core/common/excerpt.ts'
import { agentConfig, functionConfig } from './configs.ts'
import { startProbe } from './probe.ts'
import { type DemoProgramOptions, type Program, startProgram } from './program.ts'

/** A node of the demo. */
export interface NodeView {
  readonly name: string
  /** Absent if the node does not run. */
  readonly pid?: number | undefined
  /** The names of the nodes that it says it is connected to. Absent if it does not respond. */
  readonly links?: readonly string[] | undefined
}

/** The discovery function of the demo. */
export interface FunctionView {
  /** Absent if the function does not run. */
  readonly pid?: number | undefined
  /** Absent until it listens. */
  readonly url?: string | undefined
  /** The failure that an agent has logged for it since it last listened. */
  readonly failure?: string | undefined
}

/** The name of the discovery function for {@link Cluster.kill} and {@link Cluster.endOf}. */
export const FUNCTION = 'function'

/** Starts, kills and inspects the processes of the demo. No `start` waits for its process. */
export interface Cluster {
  /** Whether these are Erlang nodes, which a controller connects. JavaScript nodes are agents themselves. */
  readonly isErlang: boolean
  /** Starts the discovery function, unless it runs. It keeps the port of its first start. Returns its command. */
  startFunction(): string | undefined
  /** Starts a node. The discovery function must have listened before. */
  start(name: string): void
  /** Starts the controller, unless it is running. Returns its command. */
  startAgent(): string | undefined
  /** Kills a node or the function without a chance to leave, as in a crash. */
  kill(name: string): Promise<void>
  /** Asks each node for its connections. */
  listNodes(): Promise<NodeView[]>
  functionStatus(): FunctionView
  /** How the process of a node or the function ended, in words for a person. */
  endOf(name: string): string
  /** Stops all processes. */
  end(): Promise<void>
}

const HOST = '127.0.0.1'
const AGENT = 'agent'
const quiet = { debug() {}, info() {}, warn() {}, error() {} }
const nodeOf = (name: string) => `${name}@${HOST}`

/** Prepares the nodes `names`: Erlang nodes, or JavaScript nodes where there is no `erl`. Starts none of them. */
export async function createCluster(names: readonly string[]): Promise<Cluster> {
  const isErlang = spawnSync('erl', ['-version']).status === 0
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-demo-'))
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }))
  // The nodes use no other epmd of this machine, and only they need the cookie.
  const epmd = await serveEpmd({ port: 0, addresses: [HOST], log: quiet })
  const cookie = randomUUID()
  const probe = await startProbe(nodeOf('demo'), cookie, epmd.port)
  const programs = new Map<string, Program>()
  let functionUrl: string | undefined
  let failure: string | undefined

  /** Writes a config and runs `rollcall` with it. Returns the command. */
  function run(name: string, command: string[], config: string, onLog: Required<DemoProgramOptions>['onLog']): string {
    const file = join(directory, `${name}.yaml`)
    writeFileSync(file, config)
    const args = [...command, '--config', file]
    const program = startProgram(args, { onLog })
    programs.set(name, program)
    return `rollcall ${args.join(' ')} (pid ${program.pid})`
  }

  function runAgent(name: string, node?: string): string {
    if (functionUrl === undefined) throw new TypeError('An agent needs the URL of the discovery function.')
    const control = join(directory, `${name}.sock`)
    return run(name, ['agent'], agentConfig({ node, cookie, epmdPort: epmd.port, functionUrl, control }), (entry) => {
      if (entry['type'] === 'source_failed') failure = factOf(String(entry['msg']))
    })
  }

  function runErlang(name: string): void {
    const address = ['-kernel', 'inet_dist_use_interface', '{127,0,0,1}']
    // Otherwise `erl` starts an epmd daemon, which stays permanently if Ctrl-C has just freed the port.
    const args = ['-noinput', '-start_epmd', 'false', '-name', nodeOf(name), '-setcookie', cookie, ...address]
    const env = { ERL_EPMD_PORT: String(epmd.port), ERL_CRASH_DUMP_SECONDS: '0' }
    programs.set(name, startProgram(args, { file: 'erl', env }))
  }

  function pidOf(name: string): number | undefined {
    const program = programs.get(name)
    return program?.isRunning ? program.pid : undefined
  }

  async function viewOf(name: string): Promise<NodeView> {
    const links = pidOf(name) === undefined ? undefined : await probe.linksOf(nodeOf(name))
    return { name, pid: pidOf(name), links: links && names.filter((peer) => links.includes(nodeOf(peer))) }
  }

  return {
    isErlang,

    startFunction() {
      if (pidOf(FUNCTION) !== undefined) return undefined
      const port = functionUrl === undefined ? '0' : new URL(functionUrl).port
      return run(FUNCTION, ['serve', '--port', port], functionConfig(names.map(nodeOf)), ({ url }) => {
        if (typeof url === 'string') [functionUrl, failure] = [url, undefined]
      })
    },

    start(name) {
      if (isErlang) runErlang(name)
      else runAgent(name, nodeOf(name))
    },

    startAgent: () => (isErlang && pidOf(AGENT) === undefined ? runAgent(AGENT) : undefined),

    async kill(name) {
      await programs.get(name)?.kill()
    },

    listNodes: () => Promise.all(names.map(viewOf)),

    functionStatus: () => ({ pid: pidOf(FUNCTION), url: functionUrl, failure }),

    endOf: (name) => programs.get(name)?.end ?? 'never started',

    async end() {
      await Promise.all(Array.from(programs.values(), (program) => program.stop()))
      await probe.stop()
      await epmd.close()
    },
  }
}
