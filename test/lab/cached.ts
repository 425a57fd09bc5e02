import { parseArgs } from 'node:util'
import { durationOf, seedOf } from './sim/flags.ts'
import { type CachedMesh, type CachedMeshOptions, RUNNING, startCachedMesh } from '../peers/dns/cached-mesh.ts'

const USAGE = `usage: node test/lab/cached.ts [--ttl 60s] [--minutes 20] [--shared] [--seed N]

Four Erlang nodes with sidecars find each other by a DNS name with ten addresses, six of which refuse connections. An answer has eight of
them, drawn anew, and a dnsdist before each agent (--shared: one for all) repeats it for the TTL. Nobody may be removed for the given time.
Then one node is stopped, and at last one that runs is left out by a zone of seven addresses: that takes some 10 TTLs more.
Needs erl and dnsdist. Ends with 1 where a node was removed that should have stayed.
`

/** The results of a mesh behind caches. */
export interface Story {
  /** While all nodes ran and each was listed from time to time: the agents' events about removals, and the number of lost connections. */
  readonly sampled: { readonly removals: readonly string[]; readonly losses: number }
  /** After the running node 2 was missing: the number of responses until it was removed, and the lost connections of each node. */
  readonly leftOut: { readonly answers: number; readonly losses: readonly number[] }
}

// Events that report another node, or this one, as gone.
const REMOVALS = new Set<string>(['member_absent', 'member_leaving', 'disconnect_disputed', 'leaving', 'nodedown'])

/**
 * Runs a mesh until each cache has received so many new responses. Then it stops a node and starts it again, and omits another one from the
 * answers.
 */
export async function runCachedMesh(
  { answers, ...options }: CachedMeshOptions & { answers: number },
  say: (text: string) => void = () => {},
): Promise<Story> {
  const mesh = await startCachedMesh(options)
  try {
    await mesh.connected(RUNNING)
    say('4 nodes are connected')
    await mesh.answered(answers)
    const sampled = { removals: removalsIn(mesh), losses: sum(await mesh.losses()) }
    say(`after ${answers} answers: ${sampled.removals.length} removals, ${sampled.losses} connections lost`)
    await stopOne(mesh, say)
    return { sampled, leftOut: await leaveOut(mesh, say) }
  } finally {
    await mesh.stop()
  }
}

function removalsIn(mesh: CachedMesh): string[] {
  return RUNNING.flatMap((last) =>
    mesh.eventsOf(last).flatMap(({ type, node, msg }) => {
      // An agent that queries another node briefly connects to it, under its own name.
      const isAbout = node === undefined || mesh.nodes.includes(node)
      return REMOVALS.has(type) && isAbout ? `${mesh.nodes[last - 1]}: ${type} ${node ?? ''} (${msg})` : []
    }),
  )
}

/** Ends node 4 with its agent. Resolves when the others have forgotten it, although no response lists all remaining nodes. */
async function stopOne(mesh: CachedMesh, say: (text: string) => void): Promise<void> {
  const after = stopwatch()
  await mesh.kill(4)
  await mesh.connected([1, 2, 3])
  say(`a stopped node is disconnected ${after()}`)
  mesh.serve([1, 2, 3, 5, 6, 7, 8, 9, 10])
  await mesh.answered(1)
  for (const last of [1, 2, 3]) {
    await mesh.until('the stopped node to be forgotten', () => {
      const about = mesh.eventsOf(last).filter(({ node }) => node === mesh.nodes[3])
      return about.at(-1)?.type === 'member_forgotten'
    })
  }
  say(`it is forgotten ${after()}`)
}

/** Starts node 4 again. Omits node 2 once the responses can list every node and are trusted. */
async function leaveOut(mesh: CachedMesh, say: (text: string) => void): Promise<Story['leftOut']> {
  mesh.serve([1, 2, 3, 4, 5, 6, 7])
  await mesh.start(4)
  await mesh.connected(RUNNING)
  for (const last of RUNNING) {
    await mesh.until('answers that are believed', async () => {
      const { topologies } = await mesh.planOf(last)
      return topologies.web?.sources.dns?.doubted === undefined
    })
  }
  await mesh.answered(1)
  say('the zone has 7 addresses, and its answers are believed')
  const [before, had, after] = [await mesh.losses(), mesh.answers(), stopwatch()]
  mesh.serve([1, 3, 4, 5, 6, 7])
  await mesh.connected([1, 3, 4])
  const answers = Math.max(...mesh.answers().map((count, index) => count - (had[index] ?? 0)))
  const losses = (await mesh.losses()).map((count, index) => count - (before[index] ?? 0))
  say(`a node that runs and is left out is out ${after()}, after ${answers} answers without it`)
  return { answers, losses }
}

function sum(counts: readonly number[]): number {
  return counts.reduce((total, count) => total + count, 0)
}

function stopwatch(): () => string {
  const begun = performance.now()
  return () => `after ${((performance.now() - begun) / 1_000).toFixed(1)} s`
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      ttl: { type: 'string', default: '60s' },
      minutes: { type: 'string', default: '20' },
      shared: { type: 'boolean', default: false },
      seed: { type: 'string', default: String(Date.now() % 1_000_000) },
      help: { type: 'boolean', default: false },
    },
  })
  if (values.help) return console.log(USAGE)
  const [ttlMs, forMs] = [durationOf('ttl', values.ttl), durationOf('minutes', `${values.minutes}m`)]
  const seed = seedOf('seed', values.seed)
  const say = (text: string) => console.log(`${new Date().toISOString().slice(11, 19)} ${text}`)
  say(`TTL ${values.ttl}, seed ${seed}, ${values.shared ? 'one cache for all' : 'a cache for each agent'}`)
  const options = { net: 100 + (process.pid % 100), ttlMs, intervalMs: 5_000, shared: values.shared, seed }
  const { sampled } = await runCachedMesh({ ...options, answers: Math.ceil(forMs / ttlMs) }, say)
  for (const removal of sampled.removals) console.log(removal)
  if (sampled.removals.length + sampled.losses > 0) process.exitCode = 1
}

if (import.meta.main) await main()
