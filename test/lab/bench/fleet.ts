import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { gzipSync } from 'node:zlib'
import { startUpstream } from '../../support/upstream.ts'
import { type Child, cpuMs, lineOf, type Serving, startNode, startServer } from './child.ts'
import { type Figure, formatMs, median, type Skipped } from './figure.ts'
import { putAll } from './load.ts'
import { memoryOf } from './memory.ts'

// `FLEET=1000 npm run bench -- fleet` is enough to compare two versions.
const AGENTS = Number(process.env.FLEET ?? 10_000)
const INTERVAL_MS = 5_000
const QUIET_MS = 25_000
const ROUNDS = 3
const CONNECTIONS = 64
const NAME = `${AGENTS} agents of one function on Node`
const PATH = '/v1/topologies/registered/members'

interface Place {
  readonly root: string
  readonly directory: string
}

/** A server with its agents. */
interface Fleet {
  readonly memoryMb: number
  /** Registers one more node. Resolves when the last agent has the new list, with the time in ms. */
  untilKnownMs(): Promise<number>
  end(): Promise<void>
}

/**
 * Measures what a fleet costs a function on Node if every agent waits for changes: memory, CPU time, queries of its source, and the time
 * until the last agent knows of a change, with few nodes and with one for each agent. The baseline is a server that only holds as many
 * requests, and answers them all. Linux only: it reads /proc.
 */
export async function fleetFigures(place: Place): Promise<(Figure | Skipped)[]> {
  if (process.platform !== 'linux') return [{ name: NAME, skipped: 'needs /proc' }]
  const upstream = await startUpstream()
  upstream.say('fleet.internal', ['10.0.0.1'])
  const { server } = upstream
  // On a busy machine the response can take long.
  const dns = { dns: { query: 'fleet.internal', types: ['A'], basename: 'app', server, timeout: '30s' } }
  const sources = [dns, { registry: { ttl: '1h', store: 'memory' } }]
  const topologies = { registered: { interval: `${INTERVAL_MS}ms`, sources, policy: { maxMembers: 2 * AGENTS } } }
  const config = join(place.directory, 'fleet.json')
  const started: Child[] = []
  try {
    await writeFile(config, JSON.stringify({ auth: 'local', topologies, log: { level: 'warn' } }))
    const served = await startServer(['cli/main.ts', 'serve', '--port', '0', '--config', config], place)
    const bare = await startServer(['test/lab/bench/bare-waits.ts'], place)
    started.push(served, bare)
    const [floor, subject] = [await startFleet(bare, place), await startFleet(served, place)]
    started.push(floor, subject)
    const quiet = await quietFigures([served, bare], () => upstream.asked('fleet.internal'))
    const subjects: number[] = []
    const floors: number[] = []
    for (let round = -1; round < ROUNDS; round++) {
      const [floorMs, subjectMs] = [await floor.untilKnownMs(), await subject.untilKnownMs()]
      if (round < 0) continue
      floors.push(floorMs)
      subjects.push(subjectMs)
    }
    await floor.end()
    await subject.end()
    await registerAll(served)
    const full = await startFleet(served, place)
    started.push(full)
    const [fewMs, fullMs] = [median(subjects), await full.untilKnownMs()]
    return [
      ratio(`${NAME}: memory of each thousand`, [subject.memoryMb, floor.memoryMb], perThousandMb),
      ...quiet,
      ratio('a registration, until the last agent has the short list', [fewMs, median(floors)], formatMs),
      ratio(`the same with ${AGENTS} nodes in the list, compared with the short one`, [fullMs, fewMs], formatMs),
      await listSizeFigure(served),
    ]
  } finally {
    for (const child of started) await child.end()
    await upstream.close()
  }
}

function ratio(name: string, [subject, floor]: [number, number], format: (value: number) => string): Figure {
  return { name, subject: format(subject), floor: format(floor), value: subject / floor, unit: 'x' }
}

function perThousandMb(value: number): string {
  return `${((value * 1_000) / AGENTS).toFixed(1)} MB`
}

/** Nothing changes for as long as one wait lasts, so each agent asks once or more. */
async function quietFigures([served, bare]: [Serving, Serving], asked: () => number): Promise<Figure[]> {
  const read = async () => [await cpuMs(served.pid), await cpuMs(bare.pid), asked(), performance.now()] as const
  const before = await read()
  await delay(QUIET_MS)
  const after = await read()
  const [subject, floor, asks, elapsedMs] = after.map((value, index) => value - (before[index] ?? 0)) as [
    number,
    number,
    number,
    number,
  ]
  const share = (ms: number) => `${((ms * 100_000) / AGENTS / elapsedMs).toFixed(2)}% of a core`
  const perInterval = (asks * INTERVAL_MS) / elapsedMs
  return [
    ratio('CPU time of each thousand while nothing changes', [subject, floor], share),
    {
      name: 'queries of the source in each interval',
      subject: perInterval.toFixed(2),
      floor: '1',
      value: perInterval,
      unit: 'x',
      // One request may fall on each end of the time.
      aim: { atMost: 1 + INTERVAL_MS / QUIET_MS },
    },
  ]
}

/** The function compresses a list only once it has been requested a few times. */
async function fetchCompressed({ url }: Serving): Promise<Response> {
  for (let attempt = 0; attempt < 10; attempt++) {
    const response = await fetch(`${url}${PATH}`)
    if (response.headers.get('content-encoding') === 'gzip') return response
    await response.arrayBuffer()
  }
  throw new Error('The function did not compress its list. Set FLEET to at least 100.')
}

async function listSizeFigure(server: Serving): Promise<Figure> {
  const response = await fetchCompressed(server)
  const sent = Number(response.headers.get('content-length'))
  const { members } = (await response.json()) as { members: { node: string }[] }
  const names = gzipSync(JSON.stringify(members.map(({ node }) => node))).length
  const format = (bytes: number) => `${Math.round(bytes / 1_000)} KB`
  return ratio('compressed size of that list, compared with its names alone', [sent, names], format)
}

/** Each node has its own address, because a shared one would make the list compress better than a real one. */
function bodyOf(nodeOrPath: string): string {
  const [, host] = nodeOrPath.split('@')
  return JSON.stringify({ id: crypto.randomUUID(), address: { host, port: 4_370 } })
}

async function registerAll({ url }: Serving): Promise<void> {
  const paths = Array.from({ length: AGENTS }, (_, index) => `${PATH}/app@10.1.${index >> 8}.${index & 255}`)
  await putAll(url, { paths, body: bodyOf, connections: CONNECTIONS })
}

let registered = 0

async function register({ url }: Serving): Promise<string> {
  const node = `app@10.2.0.${registered++}`
  const response = await fetch(`${url}${PATH}/${node}`, { method: 'PUT', body: bodyOf(node) })
  if (!response.ok) throw new Error(`expected a lease for ${node}, got ${response.status} ${await response.text()}`)
  const { revision } = (await response.json()) as { revision: string }
  return `W/"${revision}"`
}

async function startFleet(server: Serving, place: Place): Promise<Fleet & Child> {
  await register(server)
  const known = new Map<string, PromiseWithResolvers<number>>()
  const knownOf = (etag: string) => {
    const entry = known.get(etag) ?? Promise.withResolvers<number>()
    known.set(etag, entry)
    return entry.promise
  }
  const { resident: before } = await memoryOf(server)
  const peers = startNode(['test/lab/bench/fleet-peer.ts', `${server.url}${PATH}`, String(AGENTS)], place)
  const { promise: failure, reject } = Promise.withResolvers<never>()
  // At the end the agents are ended on purpose.
  failure.catch(() => undefined)
  if (peers.process.stdout !== null) {
    createInterface(peers.process.stdout).on('line', (line) => {
      const [word, etag = '', time] = line.split(' ')
      if (word === 'failed') reject(new Error(line))
      if (word !== 'known') return
      void knownOf(etag)
      known.get(etag)?.resolve(Number(time))
    })
  }
  await Promise.race([lineOf(peers, /^ready$/), failure])
  await delay(1_000)
  const { resident } = await memoryOf(server)
  return {
    ...peers,
    memoryMb: resident - before,
    async untilKnownMs() {
      const sentAt = performance.timeOrigin + performance.now()
      const registered = await register(server)
      return (await Promise.race([knownOf(registered), failure])) - sentAt
    },
  }
}
