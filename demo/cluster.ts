import { spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { rmSync } from 'node:fs'
import { mkdtemp, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { serveEpmd } from '../beam/epmd/server.ts'
import { basenameOf } from '../core/model/node-name.ts'
import { type Program, startProgram } from './program.ts'

/** A node of the demo. */
export interface NodeView {
  readonly name: string
  /** Absent if the node does not run. */
  readonly pid?: number | undefined
  /** The names of the nodes that it is connected to. Absent if no agent says so. */
  readonly links?: readonly string[] | undefined
}

/** The nodes of the demo. Each is a process of its own, and listens on loopback. */
export interface Cluster {
  /** Whether these are Erlang nodes, which one agent connects. JavaScript nodes are agents themselves. */
  readonly isErlang: boolean
  /** Starts a node, and does not wait for it. */
  start(name: string): void
  /** Starts the agent for all nodes, unless it runs. Returns its command. */
  startAgent(): string | undefined
  /** Kills a node without a chance to leave, as in a crash. */
  kill(name: string): Promise<void>
  look(): Promise<NodeView[]>
  /** How the process of a node ended, in words for a person. */
  endOf(name: string): string
  /** Stops all processes. */
  end(): Promise<void>
}

const HOST = '127.0.0.1'
const AGENT = 'agent'
// A healthy agent answers in a few ms. One that stops may not answer at all.
const ASK_TIMEOUT_MS = 1_000
const quiet = { debug() {}, info() {}, warn() {}, error() {} }

/** Prepares the nodes `names`: Erlang nodes, or JavaScript nodes where there is no `erl`. Starts none of them. */
export async function createCluster(names: readonly string[]): Promise<Cluster> {
  const isErlang = spawnSync('erl', ['-version']).status === 0
  const folder = await mkdtemp(join(tmpdir(), 'rollcall-demo-'))
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }))
  // The nodes use no other epmd of this machine, and only they need the cookie.
  const epmd = await serveEpmd({ port: 0, addresses: [HOST], log: quiet })
  const cookie = randomUUID()
  const agents = isErlang ? [AGENT] : names
  const programs = new Map<string, Program>()
  /** Where the status page of each agent is. */
  const urls = new Map<string, string>()
  const fileOf = (agent: string) => join(folder, `${agent}.yaml`)
  await Promise.all(agents.map((agent) => writeFile(fileOf(agent), configOf(agent))))

  function configOf(agent: string): string {
    return `${isErlang ? '' : `node: ${agent}@${HOST}\n`}distribution:
  beam: { mode: ${isErlang ? 'controller' : 'member'}, cookie: ${cookie}, epmd: { port: ${epmd.port} } }
topologies:
  demo:
    sources:
      - static: { nodes: [${names.map((name) => `${name}@${HOST}`).join(', ')}] }
agent: { listen: "${HOST}:0" }
`
  }

  function runAgent(agent: string): Program {
    urls.delete(agent)
    const onLog = ({ url }: Record<string, unknown>) => void (typeof url === 'string' && urls.set(agent, url))
    const program = startProgram(['agent', '--config', fileOf(agent)], { onLog })
    programs.set(agent, program)
    return program
  }

  async function linksOf(): Promise<(name: string) => readonly string[] | undefined> {
    if (!isErlang) {
      const plans = await Promise.all(names.map((name) => ask<{ links: string[] }>(`${urls.get(name)}/v1/plan`)))
      return (name) => plans[names.indexOf(name)]?.links.map(basenameOf)
    }
    type Row = { node: string; missing?: string[] }
    const mesh = await ask<{ nodes: Row[] }>(`${urls.get(AGENT)}/v1/mesh?fresh`)
    const rows = new Map(mesh?.nodes.map(({ node, missing }) => [basenameOf(node), missing?.map(basenameOf)]))
    return (name) => {
      const missing = rows.get(name)
      return missing && names.filter((peer) => peer !== name && !missing.includes(peer))
    }
  }

  return {
    isErlang,

    start(name) {
      if (!isErlang) {
        runAgent(name)
        return
      }
      const address = ['-kernel', 'inet_dist_use_interface', '{127,0,0,1}']
      const args = ['-noinput', '-name', `${name}@${HOST}`, '-setcookie', cookie, ...address]
      programs.set(name, startProgram(args, { file: 'erl', env: { ERL_EPMD_PORT: String(epmd.port) } }))
    },

    startAgent() {
      if (!isErlang || programs.get(AGENT)?.isRunning) return undefined
      return `rollcall agent --config ${fileOf(AGENT)} (pid ${runAgent(AGENT).pid})`
    },

    async kill(name) {
      await programs.get(name)?.kill()
    },

    async look() {
      const links = await linksOf()
      return names.map((name) => {
        const program = programs.get(name)
        return program?.isRunning ? { name, pid: program.pid, links: links(name) } : { name }
      })
    },

    endOf: (name) => programs.get(name)?.end ?? 'never started',

    async end() {
      await Promise.all(Array.from(programs.values(), (program) => program.stop()))
      await epmd.close()
    },
  }
}

/** Undefined if the agent does not answer, because it has just started or is stopping. */
async function ask<Answer>(url: string): Promise<Answer | undefined> {
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(ASK_TIMEOUT_MS) })
    return response.ok ? ((await response.json()) as Answer) : undefined
  } catch {
    return undefined
  }
}
