import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type Child, cpuMs, lineOf, type Serving, startNode } from './child.ts'
import { startEtcd } from './etcd.ts'
import { compare, type Figure, rateFigure, type Skipped, timeFigure } from './figure.ts'
import { startGeneratedServer } from './generated-project.ts'
import { nodeAt } from './http.ts'
import { putAll, requestOf, sendAll, waitForRateLimit } from './load.ts'
import { startPostgres } from '../../peers/postgres/postgres.ts'
import { missingPrograms } from '../../support/programs.ts'

const pathOf = (topology: string) => `/v1/topologies/${topology}/members`
const PATH = pathOf('web')
const NODES = 10_000
const CONNECTIONS = 64
const ADDRESS = { host: '10.0.0.1', port: 4_370 }
// For the comparison with etcd: so many nodes restart again and again. Each restart has a new id, so each one is written to disk.
const RESTARTING = 1_000
const WRITES = [
  { callers: 'one caller', connections: 1, count: 300, atLeast: 1 },
  { callers: `${CONNECTIONS} callers`, connections: CONNECTIONS, count: 2_000, atLeast: 1.2 },
]
// A server runs for weeks, so the compiler gets time to optimise it.
const WARMUP = { rounds: 4, count: 5_000 }

interface Place {
  readonly root: string
  readonly directory: string
}

/**
 * The registrations per second of the project from `init serve`, with SQLite and a token. The floor is etcd, which
 * stores the same JSON under the same names through its HTTP gateway. Both sync to the same disk before they respond.
 */
export async function writeFigures(place: Place): Promise<(Figure | Skipped)[]> {
  const name = 'registrations with SQLite against puts of etcd'
  const missing = missingPrograms('etcd')
  if (missing !== false) return [{ name, skipped: missing }]
  const started: Child[] = []
  try {
    const served = await startGeneratedServer(place)
    started.push(served)
    const etcd = await startEtcd(place)
    started.push(etcd)
    const headers = { authorization: `Bearer ${served.token}` }
    const register = writer(served, (node, body) =>
      requestOf(`${served.url}${PATH}/${node}`, { method: 'PUT', headers, body }),
    )
    const put = writer(etcd, (node, value) => {
      const body = JSON.stringify({ key: btoa(`${PATH}/${node}`), value: btoa(value) })
      return requestOf(`${etcd.url}/v3/kv/put`, { method: 'POST', body })
    })
    for (let round = 0; round < WARMUP.rounds; round++) {
      for (const write of [register, put]) await write({ count: WARMUP.count, connections: CONNECTIONS })
    }
    const figures: Figure[] = []
    for (const { callers, atLeast, ...load } of WRITES) {
      const rates = await compare(
        () => register(load),
        () => put(load),
        { rounds: 15, warmup: 2 },
      )
      figures.push({ ...rateFigure(`${name}, ${callers}`, rates), aim: { atLeast } })
    }
    return figures
  } finally {
    for (const child of started) await child.end()
  }
}

/** Makes a function that sends `count` registrations with new ids to a server, and returns how many it stored per second. */
function writer({ url }: Serving, requestFor: (node: string, registration: string) => Buffer) {
  let sent = 0
  return async ({ count, connections }: { count: number; connections: number }): Promise<number> => {
    const requests = Array.from({ length: count }, () => requestFor(nodeAt(sent++ % RESTARTING), newRegistration()))
    await waitForRateLimit(count)
    return await sendAll(url, { requests, expected: 200, connections })
  }
}

function newRegistration(): string {
  return JSON.stringify({ id: crypto.randomUUID(), address: ADDRESS })
}

/**
 * The CPU time of two functions that share a PostgreSQL database while all nodes of a large cluster register, as after a restart. The
 * baseline is one function that has the database alone. Linux only: it reads /proc.
 */
export async function registryFigures({ root, directory }: Place): Promise<(Figure | Skipped)[]> {
  const name = `CPU time for ${NODES} nodes that register at two functions with one PostgreSQL database`
  const missing = process.platform === 'linux' ? missingPrograms('postgres') : 'needs /proc'
  if (missing !== false) return [{ name, skipped: missing }]
  const database = await startPostgres()
  const config = join(directory, 'shared.json')
  const measured: number[] = []
  try {
    for (const count of [1, 2]) {
      await writeFile(config, configOf({ store: 'postgres', url: database.url }, `of${count}`))
      const args = ['cli/main.ts', 'serve', '--port', '0', '--config', config]
      const functions = Array.from({ length: count }, () => startNode(args, { root }))
      try {
        const urls = await Promise.all(functions.map((started) => lineOf(started, /http:\/\/127\.0\.0\.1:\d+/)))
        const before = await cpuOf(functions)
        await Promise.all(
          urls.map((url, index) => registerAll(url, { topology: `of${count}`, part: index, of: count })),
        )
        measured.push((await cpuOf(functions)) - before)
      } finally {
        for (const started of functions) await started.end()
      }
    }
  } finally {
    await database.remove()
  }
  const [floor = Number.NaN, subject = Number.NaN] = measured
  return [{ ...timeFigure(name, { subject, floor }), aim: { atMost: 1.5 } }]
}

function configOf(registry: object, topology: string): string {
  const topologies = { [topology]: { sources: [{ registry }] } }
  return JSON.stringify({ topologies, auth: 'none', log: { level: 'warn' } })
}

/** Registers one of equal parts of the nodes. */
async function registerAll(
  url: string,
  { topology, part, of }: { topology: string; part: number; of: number },
): Promise<void> {
  const names = Array.from({ length: NODES }, (_, index) => `${pathOf(topology)}/${nodeAt(index)}`)
  const body = newRegistration()
  const paths = names.filter((_, index) => index % of === part)
  await putAll(url, { paths, body: () => body, connections: CONNECTIONS / of })
}

async function cpuOf(children: readonly Child[]): Promise<number> {
  const times = await Promise.all(children.map(({ pid }) => cpuMs(pid)))
  return times.reduce((sum, ms) => sum + ms, 0)
}
