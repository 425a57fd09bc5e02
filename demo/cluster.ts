// The processes of the demo: a discovery function and the nodes. All of them listen on loopback only.
import { randomUUID } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { serveEpmd } from '../beam/epmd/server.ts'
import { factOf } from '../core/common/excerpt.ts'
import { agentConfig, functionConfig } from './configs.ts'
import { startCompiler, startErlangNode } from './erlang.ts'
import { startProbe } from './probe.ts'
import { type DemoProgramOptions, type Program, startProgram } from './program.ts'

/** A node of the demo. */
export interface NodeView {
  readonly name: string
  /** Absent if the node does not run. */
  readonly pid?: number | undefined
  /** The names of the nodes that it says it is connected to. Absent if it does not respond. */
  readonly links?: readonly string[] | undefined
  /** The number of peers that it had when its Erlang client's start returned. */
  readonly peersAtStart?: number | undefined
  /** The error that it reports for its calls to the discovery function. */
  readonly failure?: string | undefined
}

/** The discovery function of the demo. */
export interface FunctionView {
  /** Absent if the function does not run. */
  readonly pid?: number | undefined
  /** Absent until it listens. */
  readonly url?: string | undefined
}

/** The name of the discovery function for {@link Cluster.kill} and {@link Cluster.endOf}. */
export const FUNCTION = 'function'

/** Starts, kills and inspects the processes of the demo. No `start` waits for its process. */
export interface Cluster {
  /** Compiles the Erlang client. If that fails, it returns the reason, and the nodes will be JavaScript. */
  compileClient(): Promise<string | undefined>
  /** Starts the discovery function, unless it runs. It keeps the port of its first start. Returns its command. */
  startFunction(): string | undefined
  /** Starts a node, by default with the cluster's cookie. The discovery function must have listened before. */
  start(name: string, options?: { readonly cookie?: string }): void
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
const COMPILER = 'compiler'
const quiet = { debug() {}, info() {}, warn() {}, error() {} }
const nodeOf = (name: string) => `${name}@${HOST}`

/** Prepares the nodes `names`. Starts none of them. */
export async function createCluster(names: readonly string[]): Promise<Cluster> {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-demo-'))
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }))
  // The nodes use no other epmd of this machine, and only they need the cookie.
  const epmd = await serveEpmd({ port: 0, addresses: [HOST], log: quiet })
  const cookie = randomUUID()
  const probe = await startProbe(nodeOf('demo'), cookie, epmd.port)
  const programs = new Map<string, Program>()
  const loggedFailures = new Map<string, string>()
  let functionUrl: string | undefined
  let isErlang = false

  /** Writes a config and runs `rollcall` with it. Returns the command. */
  function run(name: string, command: string[], config: string, onLog: Required<DemoProgramOptions>['onLog']): string {
    const file = join(directory, `${name}.yaml`)
    writeFileSync(file, config)
    const args = [...command, '--config', file]
    const program = startProgram(args, { onLog })
    programs.set(name, program)
    return `rollcall ${args.join(' ')} (pid ${program.pid})`
  }

  function start(name: string, options: { readonly cookie?: string } = {}): void {
    if (functionUrl === undefined) throw new TypeError('A node needs the URL of the discovery function.')
    const settings = { node: nodeOf(name), cookie: options.cookie ?? cookie, epmdPort: epmd.port, functionUrl }
    if (isErlang) {
      programs.set(name, startErlangNode({ ...settings, directory }))
      return
    }
    const control = join(directory, `${name}.sock`)
    run(name, ['agent'], agentConfig({ ...settings, control }), (entry) => {
      if (entry['type'] === 'source_failed') loggedFailures.set(name, factOf(String(entry['msg'])))
    })
  }

  function pidOf(name: string): number | undefined {
    const program = programs.get(name)
    return program?.isRunning ? program.pid : undefined
  }

  async function viewOf(name: string): Promise<NodeView> {
    if (pidOf(name) === undefined) return { name }
    const node = nodeOf(name)
    const peersAtStart = isErlang ? await probe.peersAtStartOf(node) : undefined
    const failure = isErlang ? await probe.failureOf(node) : loggedFailures.get(name)
    const connected = await probe.linksOf(node)
    const links = connected && names.filter((peer) => connected.includes(nodeOf(peer)))
    return { name, pid: pidOf(name), links, peersAtStart, failure }
  }

  return {
    async compileClient() {
      const compiler = startCompiler(directory)
      programs.set(COMPILER, compiler)
      const failure = await compiler.failure()
      isErlang = failure === undefined
      return failure
    },

    startFunction() {
      if (pidOf(FUNCTION) !== undefined) return undefined
      const port = functionUrl === undefined ? '0' : new URL(functionUrl).port
      return run(FUNCTION, ['serve', '--port', port], functionConfig(names.map(nodeOf)), ({ url }) => {
        if (typeof url !== 'string') return
        functionUrl = url
        loggedFailures.clear()
      })
    },

    start,

    async kill(name) {
      await programs.get(name)?.kill()
    },

    listNodes: () => Promise.all(names.map(viewOf)),

    functionStatus: () => ({ pid: pidOf(FUNCTION), url: functionUrl }),

    endOf: (name) => programs.get(name)?.end ?? 'never started',

    async end() {
      await Promise.all(Array.from(programs.values(), (program) => program.stop()))
      await probe.stop()
      await epmd.close()
    },
  }
}
