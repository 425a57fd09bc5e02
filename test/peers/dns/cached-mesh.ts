import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { AgentEvent } from '../../../agent/state/event-types.ts'
import type { Plan } from '../../../core/plan/types.ts'
import { type Running, startCli } from '../../support/cli-process.ts'
import { randomFor } from '../../lab/sim/random.ts'
import { COUNT_NODEDOWN, NODEDOWNS, type Peer, startErl } from '../erlang/erlang.ts'
import { freePort } from '../../support/free-ports.ts'
import { startDnsdist } from './named.ts'
import { type Samples, startSamples } from './samples.ts'
import { until } from '../../support/until.ts'

export interface CachedMeshOptions {
  /** The nodes are 127.0.`net`.1 to 4. The addresses 5 to 10 refuse connections. */
  readonly net: number
  readonly ttlMs: number
  readonly intervalMs: number
  readonly policy?: Readonly<Record<string, string>>
  /** Whether all agents use one cache. By default each has its own. */
  readonly shared?: boolean
  readonly seed: number
}

type Event = Omit<AgentEvent, 'message'> & { time: string; msg: string }

interface Agent {
  readonly run: Running
  readonly plan: () => Promise<Plan>
  readonly events: () => Event[]
}

/** Four real nodes, each with an agent that finds the others by DNS through a cache. */
export interface CachedMesh {
  readonly nodes: readonly string[]
  /** Sets the addresses in the zone, by their last numbers. */
  serve(lasts: readonly number[]): void
  /** The number of responses that each cache has received so far. */
  answers(): number[]
  /** Resolves when the cache of every running agent has received so many more responses. */
  answered(count: number): Promise<void>
  /** Resolves when exactly these nodes are connected, each to all others. */
  connected(lasts: readonly number[]): Promise<void>
  /** Resolves when the condition holds. Rejects when that takes much longer than any rule allows. */
  until(what: string, condition: () => boolean | Promise<boolean>): Promise<void>
  /** The number of lost connections of each running node. */
  losses(): Promise<number[]>
  /** The events of a node's agent so far. */
  eventsOf(last: number): readonly Event[]
  planOf(last: number): Promise<Plan>
  /** Kills a node and its agent at once, like a host that fails. */
  kill(last: number): Promise<void>
  start(last: number): Promise<void>
  stop(): Promise<void>
}

const COOKIE = 'cached'
const NAME = 'app.cached.test'
/** The last numbers of the nodes' addresses. */
export const RUNNING = [1, 2, 3, 4]

/** Starts the DNS servers and their caches, then each node with its agent. */
export async function startCachedMesh(options: CachedMeshOptions): Promise<CachedMesh> {
  const { net, ttlMs, intervalMs, policy = {}, shared = false, seed } = options
  const directory = await mkdtemp(join(tmpdir(), 'rollcall-cached-'))
  const port = await freePort()
  const ending: (() => Promise<void>)[] = [() => rm(directory, { recursive: true, force: true })]
  const [origins, servers]: [Samples[], string[]] = [[], []]
  const [peers, agents] = [new Map<number, Peer>(), new Map<number, Agent>()]
  // A suspicion lasts for ten TTLs, and a removal takes four.
  const timeoutMs = 180_000 + Math.max(300_000, 20 * ttlMs)
  const wait: CachedMesh['until'] = (what, condition) => until(what, condition, { timeoutMs })
  const answers = () => origins.map((origin) => origin.answers.length)
  const addressOf = (last: number) => `127.0.${net}.${last}`

  async function addCache(): Promise<void> {
    const origin = await startSamples({ name: NAME, ttlMs, next: randomFor(seed, 'samples', origins.length) })
    ending.push(() => origin.stop())
    const cache = await startDnsdist({ backend: origin, caches: true })
    ending.push(() => cache.stop())
    origins.push(origin)
    servers.push(cache.server)
  }

  async function start(last: number): Promise<void> {
    const name = `app@${addressOf(last)}`
    // All nodes have the basename app, but one epmd accepts each name only once. So they run without epmd, on the same port of different
    // addresses.
    const flags = ['-erl_epmd_port', String(port)]
    const peer = await startErl({ name, cookie: COOKIE, epmdPort: await freePort(), flags })
    peers.set(last, peer)
    await peer.evaluate(COUNT_NODEDOWN)
    const listen = `127.0.0.1:${await freePort()}`
    const server = servers[shared ? 0 : last - 1]
    const config = {
      node: name,
      distribution: { beam: { mode: 'sidecar', cookie: COOKIE, port } },
      topologies: {
        web: {
          interval: `${intervalMs}ms`,
          sources: [{ dns: { query: NAME, types: ['A'], server } }],
          policy: { disconnect: 'absent', ...policy },
        },
      },
      agent: { listen },
      log: { level: 'debug' },
    }
    const file = join(directory, `${last}.json`)
    await writeFile(file, JSON.stringify(config))
    const run = startCli(['agent', '--config', file], { cwd: directory })
    let log = ''
    run.child.stderr?.on('data', (chunk: string) => (log += chunk))
    agents.set(last, {
      run,
      plan: async () => (await (await fetch(`http://${listen}/v1/plan`)).json()) as Plan,
      events: () =>
        log
          .split('\n')
          .slice(0, -1)
          .map((line) => JSON.parse(line)),
    })
    await run.says(/http server listening/)
  }

  async function kill(last: number): Promise<void> {
    const agent = agents.get(last)
    agent?.run.child.kill('SIGKILL')
    await peers.get(last)?.kill()
    await agent?.run.ended
    peers.delete(last)
    agents.delete(last)
  }

  function agentOf(last: number): Agent {
    const agent = agents.get(last)
    if (agent === undefined) throw new RangeError(`expected an agent beside ${addressOf(last)}, got none`)
    return agent
  }

  async function stop(): Promise<void> {
    for (const last of peers.keys()) await kill(last)
    for (const end of ending.toReversed()) await end()
  }

  try {
    for (let count = shared ? 1 : RUNNING.length; count > 0; count--) await addCache()
    const mesh: CachedMesh = {
      nodes: RUNNING.map((last) => `app@${addressOf(last)}`),
      serve(lasts) {
        for (const origin of origins) origin.serve(lasts.map(addressOf))
      },
      until: wait,
      answers,
      async answered(count) {
        const before = answers()
        // The cache of an agent that has ended gets no requests.
        const asked = shared ? [0] : [...agents.keys()].map((last) => last - 1)
        await until(
          `${count} more responses`,
          () => asked.every((index) => (answers()[index] ?? 0) - (before[index] ?? 0) >= count),
          { timeoutMs: timeoutMs + 2 * count * ttlMs },
        )
      },
      async connected(lasts) {
        await wait(`a cluster of ${lasts.join()}`, async () => {
          for (const [last, peer] of peers) {
            const others = lasts.includes(last) ? lasts.filter((other) => other !== last) : []
            const expected = `[${others.map((other) => `'app@${addressOf(other)}'`).join()}]`
            if ((await peer.evaluate('lists:sort(nodes())')) !== expected) return false
          }
          return true
        })
      },
      losses: () => Promise.all([...peers.values()].map(async (peer) => Number(await peer.evaluate(NODEDOWNS)))),
      eventsOf: (last) => agentOf(last).events(),
      planOf: (last) => agentOf(last).plan(),
      kill,
      start,
      stop,
    }
    mesh.serve(Array.from({ length: 10 }, (_, index) => index + 1))
    for (const last of RUNNING) await start(last)
    return mesh
  } catch (error) {
    await stop()
    throw error
  }
}
