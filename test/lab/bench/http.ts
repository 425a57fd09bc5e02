import { mkdtemp, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { cpuMs, type Serving, startServer } from './child.ts'
import { compare, type Figure, rateFigure, type Skipped, timeFigure } from './figure.ts'
import { type LoadOptions, requestsPerSecond } from './load.ts'

const TOPOLOGY = '/v1/topologies/web'
// The requests of one round. Short rounds let both servers meet the same load of the machine.
const SIZES = [
  { members: 10, gets: 1_500, plans: 750 },
  { members: 1_000, gets: 1_000, plans: 150 },
  { members: 10_000, gets: 200, plans: 16 },
]
// Servers run for weeks, and it takes about 30,000 requests until the compiler has optimised both.
const ROUNDS = { rounds: 25, warmup: 20 }
const CONNECTIONS = 16
const INTERVAL_MS = 5_000

interface Place {
  readonly root: string
  readonly directory: string
}

/**
 * The CPU time of `rollcall serve` at its defaults for one `GET members`, its 304 answer, and one `POST plan`. The floor is bare-server.ts,
 * which returns the same bytes. Linux only: it reads /proc.
 */
export async function httpFigures(place: Place): Promise<(Figure | Skipped)[]> {
  if (process.platform !== 'linux') return [{ name: 'CPU time of a request', skipped: 'needs /proc' }]
  const figures: Figure[] = []
  for (const size of SIZES) figures.push(...(await figuresOf(size, place)))
  return figures
}

async function figuresOf({ members, gets, plans }: (typeof SIZES)[number], place: Place): Promise<Figure[]> {
  const nodes = Array.from({ length: members }, (_, index) => nodeAt(index))
  const served = await serveDefaults({ static: { nodes } }, place)
  const started = [served]
  try {
    const list = `${served.url}${TOPOLOGY}/members`
    const bare = await startServer(['test/lab/bench/bare-server.ts', list], place)
    started.push(bare)
    const figure = async (name: string, path: string, load: Omit<LoadOptions, 'connections'>) => {
      const times = await compare(
        () => requestMs(served, `${TOPOLOGY}/${path}`, load),
        () => requestMs(bare, `${TOPOLOGY}/${path}`, load),
        ROUNDS,
      )
      return timeFigure(`CPU time of ${name}, ${members} members`, times)
    }
    const unchanged = {
      expected: 304,
      count: gets,
      headers: { 'if-none-match': (await fetch(list)).headers.get('etag') ?? '' },
    }
    const planned = { expected: 200, count: plans, method: 'POST', body: await steadyPlanRequest(served, nodes) }
    return [
      { ...(await figure('GET members', 'members', { expected: 200, count: gets })), aim: { atMost: 1.4 } },
      // A 304 does not depend on the length of the list.
      ...(members === SIZES[0]?.members ? [await figure('GET members with 304', 'members', unchanged)] : []),
      { ...(await figure('POST plan', 'plan', planned)), aim: { atMost: 2 } },
    ]
  } finally {
    for (const child of started) await child.end()
  }
}

/** The name of the node with this number. */
export function nodeAt(index: number): string {
  return `app@10.0.${index >> 8}.${index & 255}`
}

/** Starts `rollcall serve` with the topology `web` of one source, and no other setting. It writes its log to a file. */
export async function serveDefaults(source: object, { root, directory }: Place): Promise<Serving> {
  const own = await mkdtemp(join(directory, 'served-'))
  const config = join(own, 'rollcall.json')
  await writeFile(config, JSON.stringify({ topologies: { web: { sources: [source] } } }))
  return await startServer(['cli/main.ts', 'serve', '--port', '0', '--config', config], { root, log: join(own, 'log') })
}

/** The request of a node that is connected to all others. Its state is one interval old, so the plan has a new response of the source to read. */
async function steadyPlanRequest({ url }: Serving, [self, ...connected]: readonly string[]): Promise<string> {
  const response = await fetch(`${url}${TOPOLOGY}/plan`, { method: 'POST', body: JSON.stringify({ self, connected }) })
  if (!response.ok) throw new Error(`expected a plan, got ${response.status}`)
  const earlier = (key: string, value: unknown) => (/^at$|At$/.test(key) ? Number(value) - INTERVAL_MS : value)
  const { state } = JSON.parse(await response.text(), earlier) as { state: unknown }
  return JSON.stringify({ self, connected, state })
}

/** The CPU time of the server for one request, in ms. */
async function requestMs({ pid, url }: Serving, path: string, load: Omit<LoadOptions, 'connections'>): Promise<number> {
  const before = await cpuMs(pid)
  await requestsPerSecond(`${url}${path}`, { ...load, connections: CONNECTIONS })
  return ((await cpuMs(pid)) - before) / load.count
}

/** The requests per second of two URLs with the same response, measured in turns. */
export async function httpFigure(name: string, subjectUrl: string, floorUrl: string): Promise<Figure> {
  const rate = (url: string) => () => requestsPerSecond(url, { expected: 200, count: 4_000, connections: CONNECTIONS })
  return rateFigure(name, await compare(rate(subjectUrl), rate(floorUrl), { rounds: 15, warmup: 10 }))
}
