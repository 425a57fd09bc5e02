import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type Child, lineOf, startNode } from './child.ts'
import { type Figure, formatMs, type Skipped } from './figure.ts'
import { putAll } from './load.ts'
import { startWorkerd } from './workerd.ts'
import { startPostgres } from '../../peers/postgres/postgres.ts'
import { missingPrograms } from '../../support/programs.ts'

const pathOf = (topology: string) => `/v1/topologies/${topology}/members`
const PATH = pathOf('web')
const NODES = 10_000
const CONNECTIONS = 64
const NAME = `CPU time for ${NODES} nodes that register`
// Linux counts the CPU time of a process in these steps.
const TICK_MS = 10

interface Place {
  readonly root: string
  readonly folder: string
}

/**
 * The CPU time of a function while all nodes of a large mesh register, as after a restart. The floor is a bare Hono route that reads the
 * same bodies and answers with the same text. Linux only: it reads /proc.
 */
export async function registryFigures(place: Place): Promise<(Figure | Skipped)[]> {
  if (process.platform !== 'linux') return [{ name: NAME, skipped: 'needs /proc' }]
  return [await nodeFigure(place), await workerdFigure(place), await sharedFigure(place)]
}

/** Two functions that share a PostgreSQL database. The floor is one function that has it alone. */
async function sharedFigure({ root, folder }: Place): Promise<Figure | Skipped> {
  const name = `${NAME} at two functions with one PostgreSQL database`
  const missing = missingPrograms('postgres')
  if (missing !== false) return { name, skipped: missing }
  const database = await startPostgres()
  const config = join(folder, 'shared.json')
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

async function nodeFigure({ root, folder }: Place): Promise<Figure> {
  const config = join(folder, 'registry.json')
  await writeFile(config, configOf({ store: 'memory' }))
  const started = [startNode(['cli/main.ts', 'serve', '--port', '0', '--config', config], { root })]
  try {
    const url = await lineOf(started[0] as ReturnType<typeof startNode>, /http:\/\/127\.0\.0\.1:\d+/)
    const bare = startNode(['test/lab/bench/bare-server.ts', `${url}${PATH}`], { root })
    started.push(bare)
    const floorUrl = await lineOf(bare, /http:\/\/127\.0\.0\.1:\d+/)
    const subjectMs = await registrationMs(started[0] as Child, url)
    return figureOf('Node', subjectMs, await registrationMs(bare, floorUrl))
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
  const names = Array.from({ length: NODES }, (_, index) => `${pathOf(topology)}/app@10.0.${index >> 8}.${index & 255}`)
  const body = JSON.stringify({ id: crypto.randomUUID(), address: { host: '10.0.0.1', port: 4_370 } })
  const paths = names.filter((_, index) => index % of === part)
  await putAll(url, { paths, body: () => body, connections: CONNECTIONS / of })
}

async function cpuOf(children: readonly Child[]): Promise<number> {
  const times = await Promise.all(children.map(({ pid }) => cpuMs(pid)))
  return times.reduce((sum, ms) => sum + ms, 0)
}

/** The CPU time of a process so far: proc_pid_stat(5), fields 14 and 15. */
export async function cpuMs(pid: number): Promise<number> {
  const stat = await readFile(`/proc/${pid}/stat`, 'utf8')
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  return (Number(fields[11]) + Number(fields[12])) * TICK_MS
}
