import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type Child, cpuMs, lineOf, type Serving, startNode, startServer } from './child.ts'
import { startEtcd } from './etcd.ts'
import { compare, type Figure, formatMs, rateFigure, type Skipped } from './figure.ts'
import { nodeAt, serveDefaults } from './http.ts'
import { putAll, requestOf, sendAll } from './load.ts'
import { startWorkerd } from './workerd.ts'
import { startPostgres } from '../../peers/postgres/postgres.ts'
import { missingPrograms } from '../../support/programs.ts'

const pathOf = (topology: string) => `/v1/topologies/${topology}/members`
const PATH = pathOf('web')
const NODES = 10_000
const CONNECTIONS = 64
const NAME = `CPU time for ${NODES} nodes that register`
const ADDRESS = { host: '10.0.0.1', port: 4_370 }
// For the comparison with etcd: so many nodes restart again and again. Each restart has a new id, so each one is written to disk.
const RESTARTING = 1_000
const WRITES = [
  { callers: 'one caller', connections: 1, count: 300, atLeast: 1 },
  { callers: `${CONNECTIONS} callers`, connections: CONNECTIONS, count: 2_000, atLeast: 1.2 },
]
// A server runs for weeks, so the compiler gets time to optimise it.
const WARMUP_WRITES = 20_000

interface Place {
  readonly root: string
  readonly directory: string
}

/**
 * The CPU time of a function while all nodes of a large mesh register, as after a restart. The floor is a bare Hono route that reads the
 * same bodies and answers with the same text. Linux only: it reads /proc.
 */
export async function registryFigures(place: Place): Promise<(Figure | Skipped)[]> {
  if (process.platform !== 'linux') return [{ name: NAME, skipped: 'needs /proc' }]
  return [await nodeFigure(place), await workerdFigure(place), await sharedFigure(place)]
}

/**
 * The registrations per second of `rollcall serve` at its defaults, with SQLite. The floor is etcd, which stores the same JSON under the same
 * names through its HTTP gateway. Both sync to the same disk before they respond.
 */
export async function writeFigures(place: Place): Promise<(Figure | Skipped)[]> {
  const name = 'registrations with SQLite against puts of etcd'
  const missing = missingPrograms('etcd')
  if (missing !== false) return [{ name, skipped: missing }]
  const started: Child[] = []
  try {
    const served = await serveDefaults({ registry: {} }, place)
    started.push(served)
    const etcd = await startEtcd(place)
    started.push(etcd)
    const register = writer(served, (node, body) => requestOf(`${served.url}${PATH}/${node}`, { method: 'PUT', body }))
    const put = writer(etcd, (node, value) => {
      const body = JSON.stringify({ key: btoa(`${PATH}/${node}`), value: btoa(value) })
      return requestOf(`${etcd.url}/v3/kv/put`, { method: 'POST', body })
    })
    for (const write of [register, put]) await write({ count: WARMUP_WRITES, connections: CONNECTIONS })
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
  return ({ count, connections }: { count: number; connections: number }): Promise<number> => {
    const requests = Array.from({ length: count }, () => requestFor(nodeAt(sent++ % RESTARTING), newRegistration()))
    return sendAll(url, { requests, expected: 200, connections })
  }
}

function newRegistration(): string {
  return JSON.stringify({ id: crypto.randomUUID(), address: ADDRESS })
}

/** Two functions that share a PostgreSQL database. The floor is one function that has it alone. */
async function sharedFigure({ root, directory }: Place): Promise<Figure | Skipped> {
  const name = `${NAME} at two functions with one PostgreSQL database`
  const missing = missingPrograms('postgres')
  if (missing !== false) return { name, skipped: missing }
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
  const [floorMs = Number.NaN, subjectMs = Number.NaN] = measured
  return {
    name,
    subject: formatMs(subjectMs),
    floor: formatMs(floorMs),
    value: subjectMs / floorMs,
    unit: 'x',
    aim: { atMost: 1.5 },
  }
}

async function nodeFigure({ root, directory }: Place): Promise<Figure> {
  const config = join(directory, 'registry.json')
  await writeFile(config, configOf({ store: 'memory' }))
  const served = await startServer(['cli/main.ts', 'serve', '--port', '0', '--config', config], { root })
  const started = [served]
  try {
    const bare = await startServer(['test/lab/bench/bare-server.ts', `${served.url}${PATH}`], { root })
    started.push(bare)
    return figureOf('Node', await registrationMs(served, served.url), await registrationMs(bare, bare.url))
  } finally {
    for (const child of started) await child.end()
  }
}

async function workerdFigure(place: Place): Promise<Figure> {
  const rollcall = `(name = "ROLLCALL_CONFIG", text = ${JSON.stringify(configOf({ store: 'durable-object' }))})`
  const measured: number[] = []
  for (const worker of [
    { name: 'registry', bindings: [rollcall], hasObjects: true },
    { name: 'bare', entry: join(place.root, 'test/lab/bench/bare-worker.ts') },
  ]) {
    const workerd = await startWorkerd([worker], place)
    try {
      measured.push(await registrationMs(workerd, workerd.urls.get(worker.name) ?? ''))
    } finally {
      await workerd.end()
    }
  }
  const [subjectMs = Number.NaN, floorMs = Number.NaN] = measured
  return figureOf('a Durable Object', subjectMs, floorMs)
}

function configOf(registry: object, topology = 'web'): string {
  const topologies = { [topology]: { sources: [{ registry }] } }
  return JSON.stringify({ topologies, auth: 'none', log: { level: 'warn' } })
}

function figureOf(host: string, subjectMs: number, floorMs: number): Figure {
  return {
    name: `${NAME} on ${host}`,
    subject: formatMs(subjectMs),
    floor: formatMs(floorMs),
    value: subjectMs - floorMs,
    unit: 'ms',
    aim: { atMost: 10_000 },
  }
}

async function registrationMs(child: Child, url: string): Promise<number> {
  const before = await cpuOf([child])
  await registerAll(url)
  return (await cpuOf([child])) - before
}

/** Registers the nodes, or one of equal parts of them. */
async function registerAll(url: string, { topology = 'web', part = 0, of = 1 } = {}): Promise<void> {
  const names = Array.from({ length: NODES }, (_, index) => `${pathOf(topology)}/${nodeAt(index)}`)
  const body = newRegistration()
  const paths = names.filter((_, index) => index % of === part)
  await putAll(url, { paths, body: () => body, connections: CONNECTIONS / of })
}

async function cpuOf(children: readonly Child[]): Promise<number> {
  const times = await Promise.all(children.map(({ pid }) => cpuMs(pid)))
  return times.reduce((sum, ms) => sum + ms, 0)
}
