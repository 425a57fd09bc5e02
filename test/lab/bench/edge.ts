import { createHash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { bundle } from '../../../infra/aws/bundle.ts'
import { CEILINGS } from '../../support/bundle-ceilings.ts'
import { workerBytes } from '../../support/worker-bundle.ts'
import { startUpstream } from '../../support/upstream.ts'
import { lineOf, startNode } from './child.ts'
import { type Figure, median, timeFigure } from './figure.ts'
import { httpFigure } from './http.ts'
import { startWorkerd } from './workerd.ts'

const PATH = '/v1/topologies/web/members'
const MEMBERS = 100
const IMPORTS = 21
// During the start every function has a whole CPU, during a call only one with 1,769 MB:
// https://docs.aws.amazon.com/lambda/latest/dg/configuration-memory.html
const MEMORY_MB = 512
const CALL_CPU = MEMORY_MB / 1_769

interface Place {
  readonly root: string
  readonly directory: string
}

/** The size of the Worker, and its requests per second on workerd. */
export async function edgeFigures(place: Place): Promise<Figure[]> {
  return [await sizeFigure(), await workerdFigure(place)]
}

function configOf(nodes: readonly string[], more: object = {}): string {
  return JSON.stringify({ topologies: { web: { sources: [{ static: { nodes } }] } }, auth: 'none', ...more })
}

/** In ms of CPU time. */
interface ColdStart {
  readonly importMs: number
  /** The import included, because the caller waits for that too. */
  readonly answerMs: number
}

/**
 * The handler in a new process, bundled as in infra/aws, compared with a bare Hono handler with the same warm-up: the CPU time of its
 * `import()`, and of its first response. Lambda limits the CPU time, so a call takes as much longer as the function has less of a CPU.
 */
export async function coldFigures({ root, directory }: Place): Promise<Figure[]> {
  const [subject, floor] = [join(directory, 'lambda'), join(directory, 'bare-lambda')]
  await bundle(subject, 'functions/lambda.ts')
  await bundle(floor, 'test/lab/bench/bare-lambda.ts')
  const subjects: ColdStart[] = []
  const floors: ColdStart[] = []
  // The first run of each reads the files into the disk cache.
  for (let round = -1; round < IMPORTS; round++) {
    const [bare, own] = [await coldStart(floor, root), await coldStart(subject, root)]
    if (round < 0) continue
    floors.push(bare)
    subjects.push(own)
  }
  const figure = (name: string, timeOf: (start: ColdStart) => number) =>
    timeFigure(name, { subject: median(subjects.map(timeOf)), floor: median(floors.map(timeOf)) })
  const callMs = ({ importMs, answerMs }: ColdStart) => answerMs - importMs
  return [
    {
      ...figure('CPU time of a cold Lambda up to its first response', ({ answerMs }) => answerMs),
      aim: { atMost: 1.3 },
    },
    figure('of that, the import', ({ importMs }) => importMs),
    figure('of that, the call', callMs),
    figure(
      `the wait for that response with ${MEMORY_MB} MB, where a call has ${CALL_CPU.toFixed(2)} of a CPU`,
      (start) => start.importMs + callMs(start) / CALL_CPU,
    ),
  ]
}

// The response also proves that the function read the config. Without a config the import would not include the routes.
const COLD_START = `
const [, file, config, path] = process.argv
process.env.ROLLCALL_CONFIG = config
const requestContext = { domainName: 'localhost', http: { method: 'GET', path } }
const event = { version: '2.0', rawPath: path, rawQueryString: '', headers: {}, requestContext }
const cpuTime = () => {
  const { user, system } = process.cpuUsage()
  return user + system
}
const start = cpuTime()
const { handler } = await import(file)
const imported = cpuTime() - start
const { statusCode } = await handler(event)
const answered = cpuTime() - start
if (statusCode !== 200) process.exit(1)
console.log('cold start ' + imported + ' ' + answered)
`

async function coldStart(directory: string, root: string): Promise<ColdStart> {
  const args = ['--input-type=module', '-e', COLD_START, join(directory, 'index.mjs'), configOf(['a@h']), PATH]
  const child = startNode(args, { root })
  try {
    const [imported, responded] = (await lineOf(child, /cold start \d+ \d+/)).split(' ').slice(2).map(Number)
    return { importMs: Number(imported) / 1e3, answerMs: Number(responded) / 1e3 }
  } finally {
    await child.end()
  }
}

/** The size of the Worker, beside its ceiling. */
async function sizeFigure(): Promise<Figure> {
  const bytes = await workerBytes()
  return {
    name: 'the Worker, compressed',
    subject: `${bytes} bytes`,
    floor: `${CEILINGS.worker} bytes`,
    value: bytes,
    unit: 'bytes',
    aim: { atMost: CEILINGS.worker },
  }
}

/** `GET members` of the Worker, compared with a bare Hono worker that returns the same bytes from the same workerd. */
async function workerdFigure(place: Place): Promise<Figure> {
  const nodes = Array.from({ length: MEMBERS }, (_, index) => `app@10.0.0.${index}`)
  const rollcall = `(name = "ROLLCALL_CONFIG", text = ${JSON.stringify(configOf(nodes, { log: { level: 'warn' } }))})`
  const workers = [
    { name: 'rollcall', bindings: [rollcall] },
    {
      name: 'bare',
      entry: join(place.root, 'test/lab/bench/bare-worker.ts'),
      bindings: ['(name = "ROLLCALL", service = "rollcall")'],
    },
  ]
  const workerd = await startWorkerd(workers, place)
  try {
    const urlOf = (name: string) => `${workerd.urls.get(name)}${PATH}`
    return await httpFigure('GET members on workerd, 100 of them (log: warn)', urlOf('rollcall'), urlOf('bare'))
  } finally {
    await workerd.end()
  }
}

/** The CPU time of a new isolate's first plan, with a token and a DNS lookup, compared with its second. */
export async function firstRequestFigures(place: Place): Promise<Figure[]> {
  const upstream = await startUpstream()
  const token = 'the-token-of-this-benchmark'
  const dns = { query: 'web.test.', basename: 'app', server: upstream.server }
  const config = JSON.stringify({
    topologies: { web: { sources: [{ dns }] }, other: { sources: [{ dns }] } },
    auth: [{ name: 'nodes', sha256: createHash('sha256').update(token).digest('hex') }],
  })
  const bindings = [`(name = "ROLLCALL_CONFIG", text = ${JSON.stringify(config)})`]
  const request = {
    method: 'POST',
    headers: { authorization: `Bearer ${token}`, accept: 'text/plain' },
    body: JSON.stringify({ self: 'app@10.0.0.1', connected: [] }),
  }
  upstream.say('web.test', ['10.0.0.1', '10.0.0.2', '10.0.0.3'])
  // Each Worker has its own isolate. The first one also pays for the process, so it does not count.
  const workers = Array.from({ length: IMPORTS + 1 }, (_, index) => ({ name: `w${index}`, bindings }))
  const workerd = await startWorkerd(workers, place)
  const threadMs = async () => Number.parseInt(await readFile(`/proc/${workerd.pid}/schedstat`, 'utf8'), 10) / 1e6

  async function planMs(url: string, topology: string): Promise<number> {
    const before = await threadMs()
    const text = await (await fetch(`${url}/v1/topologies/${topology}/plan`, request)).text()
    if (!text.includes('app@10.0.0.3')) throw new Error(`expected a plan, got ${text}`)
    // The kernel updates the time of a running thread only at each tick.
    await setTimeout(20)
    return (await threadMs()) - before
  }

  try {
    const [first, second]: number[][] = [[], []]
    for (const url of workerd.urls.values()) {
      first.push(await planMs(url, 'web'))
      second.push(await planMs(url, 'other'))
    }
    const times = { subject: median(first.slice(1)), floor: median(second.slice(1)) }
    return [timeFigure("CPU time of a Worker's first plan, against its second", times)]
  } finally {
    await workerd.end()
    await upstream.close()
  }
}
