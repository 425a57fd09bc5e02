import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { missingPrograms } from '../../support/programs.ts'
import { type Figure, formatMs, type Skipped } from './figure.ts'
import { type BenchNodes, full, startNodes } from './mesh-nodes.ts'
import { startMeshAgent } from './mesh-agent.ts'

// `MESH=100 npm run bench -- mesh` connects 100 nodes.
const NODES = Number(process.env.MESH ?? 60)
const NAME = `a controller connects ${NODES} Erlang nodes`
const QUIET_MS = 20_000
const MEMORY_MB = 100

interface Place {
  readonly root: string
  readonly directory: string
}

/**
 * Measures how fast one controller connects nodes that run alone, from its last connection to a node on, and what it costs when nothing happens.
 * Its source pushes the list. joins.ts measures single joins, with the delays of DNS.
 */
export async function meshFigures(place: Place): Promise<(Figure | Skipped)[]> {
  const missing = missingPrograms('erl', 'epmd', 'ss')
  if (missing !== false) return [{ name: NAME, skipped: missing }]
  if (!existsSync(join(place.root, 'dist/agent/cli.js'))) return [{ name: NAME, skipped: 'needs npm run build' }]
  const floorMs = await withNodes(told)
  process.stderr.write(`${floorMs.toFixed(0)} ms if each node is told directly whom to connect to\n`)
  return await withNodes((nodes) => controlled(nodes, { ...place, floorMs }))
}

async function withNodes<T>(work: (nodes: BenchNodes) => Promise<T>): Promise<T> {
  const nodes = await startNodes(NODES)
  try {
    return await work(nodes)
  } finally {
    await nodes.end()
  }
}

/** How long it takes if each node is told to dial those that come after it. */
async function told(nodes: BenchNodes): Promise<number> {
  const { peers } = nodes
  const names = peers.map(({ node }) => `'${node}'`)
  const ends = peers.map((peer) => full(peer, NODES - 1))
  const startAt = Date.now()
  const dials = peers.map(({ evaluate }, index) => {
    return evaluate(`lists:foreach(fun net_kernel:connect_node/1, [${names.slice(index + 1).join()}])`)
  })
  const noticed = await Promise.all(ends)
  await Promise.all(dials)
  return Math.max(...noticed.map(({ fullAt }) => fullAt)) - startAt
}

async function controlled(nodes: BenchNodes, { floorMs, ...place }: Place & { floorMs: number }): Promise<Figure[]> {
  const agent = await startMeshAgent(nodes.epmd.port, place)
  try {
    const names = nodes.peers.map(({ node }) => node)
    const listedAt = Date.now()
    agent.list(names)
    const noticed = await Promise.all(nodes.peers.map((peer) => full(peer, NODES - 1)))
    const fullAt = Math.max(...noticed.map((each) => each.fullAt))
    const subjectMs = fullAt - Math.max(...noticed.map(({ hiddenAt }) => hiddenAt))
    const losses = noticed.reduce((sum, each) => sum + each.losses, 0)
    process.stderr.write(
      `${fullAt - listedAt} ms after the list, ${losses} nodedown, ${await agent.failures()} dial_failed\n`,
    )

    await delay(QUIET_MS / 2)
    const before = await agent.costs()
    await delay(QUIET_MS)
    const after = await agent.costs()
    const share = (after.cpuMs - before.cpuMs) / QUIET_MS
    const rate = ((after.bytes - before.bytes) * 1_000) / QUIET_MS
    const alone = { floor: '0', unit: 'x' } as const
    return [
      {
        name: `${NAME}, from its last connection on`,
        subject: formatMs(subjectMs),
        floor: formatMs(floorMs),
        value: subjectMs / floorMs,
        unit: 'x',
        aim: { atMost: 1.3 },
      },
      {
        name: 'the controller at rest: memory',
        subject: `${after.memoryMb.toFixed(0)} MB`,
        floor: '0',
        value: after.memoryMb,
        unit: 'MB',
        aim: { atMost: MEMORY_MB },
      },
      { ...alone, name: 'its CPU', subject: `${(share * 100).toFixed(2)} %`, value: share },
      { ...alone, name: 'its traffic in a second', subject: `${rate.toFixed(0)} bytes`, value: rate, unit: 'bytes' },
    ]
  } finally {
    await agent.end()
  }
}
