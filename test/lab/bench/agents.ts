import { connect, createServer, type Server, type Socket } from 'node:net'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { setTimeout as delay } from 'node:timers/promises'
import { createClient } from '../../../clients/typescript/client.ts'
import { startUpstream, type Upstream } from '../../support/upstream.ts'
import { type AgentsHost, onNode, onWorkerd } from './agents-hosts.ts'
import { listedMs } from './agents-listed.ts'
import { type Child, lineOf, startNode } from './child.ts'
import { type Figure, formatMs } from './figure.ts'

const AGENTS = 1_000
const PROCESSES = 4
const WAIT_MS = 25_000
const INTERVAL_MS = 5_000
// Each agent's wait ends once in this time, so every agent has asked.
const QUIET_MS = 25_000
// Each agent asks three times in this time.
const POLLED_MS = 15_000
const ROUNDS = 10

interface Place {
  readonly root: string
  readonly directory: string
}

/** The function that the agents ask, and their number. */
interface Asking {
  readonly url: string
  readonly root: string
  readonly started: Child[]
}

/**
 * Measures 1000 agents of one topology, on Node and on workerd: how often the function asks its source, the traffic per agent while nothing
 * changes, and the time until the last agent knows of a registration. The baseline for that time is a server that only holds as many
 * requests.
 */
export async function agentsFigures(place: Place): Promise<Figure[]> {
  return [...(await hostFigures(onNode, place)), ...(await hostFigures(onWorkerd, place))]
}

async function hostFigures(host: AgentsHost, place: Place): Promise<Figure[]> {
  const { root } = place
  const upstream = await startUpstream()
  const dns = (query: string) => ({ dns: { query, types: ['A'], basename: 'app', server: upstream.server } })
  const registry = { registry: { ttl: '10m', store: host.store } }
  const topologies = {
    quiet: { interval: `${INTERVAL_MS}ms`, sources: [dns('quiet.internal'), registry] },
    polled: { interval: `${INTERVAL_MS}ms`, sources: [dns('polled.internal')] },
    registered: { interval: `${INTERVAL_MS}ms`, sources: [registry] },
  }
  for (const name of ['quiet.internal', 'polled.internal']) upstream.say(name, ['10.0.0.1', '10.0.0.2'])
  const started: Child[] = []
  try {
    const served = await host.serve(topologies, place)
    started.push(served)
    const bare = await host.serveBare(place)
    started.push(bare)
    const asking = { url: served.url, root, started }
    const figures = await quietFigures({ ...asking, topology: 'quiet', forMs: QUIET_MS }, { host, upstream })
    // An agent that may not wait polls at each interval.
    if (host === onWorkerd) {
      figures.push(...(await quietFigures({ ...asking, topology: 'polled', forMs: POLLED_MS }, { host, upstream })))
    }
    const known = { subject: await untilKnownMs(asking), floor: await untilKnownMs({ ...asking, url: bare.url }) }
    const listing = { agents: AGENTS, rounds: ROUNDS }
    const listed = { subject: await listedMs(served.url, listing), floor: await listedMs(bare.url, listing) }
    return [
      ...figures,
      untilKnownFigure(
        `${host.name}: a registration, until the last of ${AGENTS} agents knows (p99 of ${ROUNDS})`,
        known,
      ),
      untilKnownFigure(`${host.name}: the same, until it is answered, ${AGENTS} members listed`, listed),
    ]
  } finally {
    for (const child of started) await child.end()
    await upstream.close()
  }
}

function untilKnownFigure(name: string, times: { subject: readonly number[]; floor: readonly number[] }): Figure {
  const [subject, floor] = [at(times.subject, 0.99), at(times.floor, 0.99)]
  // The aim is at most one second.
  return {
    name,
    subject: formatMs(subject),
    floor: formatMs(floor),
    value: subject / 1_000,
    unit: 'x',
    aim: { atMost: 1 },
  }
}

interface Quiet extends Asking {
  readonly topology: 'quiet' | 'polled'
  readonly forMs: number
}

async function quietFigures(
  { url, root, started, topology, forMs }: Quiet,
  { host, upstream }: { host: AgentsHost; upstream: Upstream },
): Promise<Figure[]> {
  const wire = await countBytes(url)
  try {
    const peers = await startPeers({ url: wire.url, root, topology })
    started.push(...peers)
    const query = `${topology}.internal`
    const [askedBefore, bytesBefore] = [upstream.asked(query), wire.bytes()]
    const startedAt = performance.now()
    await Promise.race([delay(forMs), failureOf(peers)])
    const elapsedMs = performance.now() - startedAt
    const asks = upstream.asked(query) - askedBefore
    // Zero requests would be a failure: the agents would never see a change.
    if (asks === 0) throw new Error(`expected ${query} to be asked for in ${forMs} ms, got no ask`)
    const asked = (asks * INTERVAL_MS) / elapsedMs
    const bytes = (wire.bytes() - bytesBefore) / AGENTS / (elapsedMs / 1_000)
    for (const peer of peers) await peer.end()
    const isPolled = topology === 'polled'
    return [
      {
        name: `${host.name}: asks upstream per interval, ${AGENTS} agents${isPolled ? ' that poll' : ''}`,
        subject: asked.toFixed(2),
        floor: '1',
        value: asked,
        unit: 'x',
        // One request may fall on each end of the interval.
        aim: { atMost: 1 + INTERVAL_MS / forMs },
      },
      {
        name: `${host.name}: bytes per agent and second, nothing changes${isPolled ? ', polled' : ''}`,
        subject: `${bytes.toFixed(0)} bytes`,
        floor: '0',
        value: bytes,
        unit: 'bytes',
        // The aim applies only to the long poll.
        ...(!isPolled && { aim: { atMost: 100 } }),
      },
    ]
  } finally {
    await wire.close()
  }
}

/** Measures how long each registration takes until the last agent knows of it, in ms. */
async function untilKnownMs({ url, root, started }: Asking): Promise<number[]> {
  const heard = new Map<string, { count: number; all: PromiseWithResolvers<number> }>()
  const entryOf = (revision: string) => {
    const entry = heard.get(revision) ?? { count: 0, all: Promise.withResolvers<number>() }
    heard.set(revision, entry)
    return entry
  }
  const peers = await startPeers({ url, root, topology: 'registered' }, (line) => {
    const [word, revision = '', time] = line.split(' ')
    if (word !== 'heard') return
    const entry = entryOf(revision)
    if (++entry.count === AGENTS) entry.all.resolve(Number(time))
  })
  started.push(...peers)
  const failure = failureOf(peers)
  const client = createClient({ url, topology: 'registered' })
  const times: number[] = []
  // The first round is a warm-up.
  for (let round = -1; round < ROUNDS; round++) {
    const sentAt = performance.timeOrigin + performance.now()
    const { revision } = await client.register({ node: `app@10.0.0.${round + 1}`, id: String(sentAt) })
    const heardAt = await Promise.race([entryOf(revision).all.promise, failure])
    if (round >= 0) times.push(heardAt - sentAt)
    // All wait again.
    await delay(500)
  }
  for (const peer of peers) await peer.end()
  return times
}

interface Peers {
  readonly url: string
  readonly root: string
  readonly topology: string
}

type Peer = ReturnType<typeof startNode>

async function startPeers(
  { url, root, topology }: Peers,
  onLine: (line: string) => void = () => undefined,
): Promise<Peer[]> {
  const args = [url, topology, AGENTS / PROCESSES, WAIT_MS, INTERVAL_MS].map(String)
  const peers = Array.from({ length: PROCESSES }, () => startNode(['test/lab/bench/agents-peer.ts', ...args], { root }))
  for (const { process: child } of peers) {
    if (child.stdout !== null) createInterface(child.stdout).on('line', onLine)
  }
  await Promise.all(peers.map((peer) => lineOf(peer, /^ready$/)))
  // After its first list, a client sends another request, which then waits.
  await delay(1_000)
  return peers
}

/** Rejects if a client process ends, because the others would wait for it forever. */
function failureOf(peers: readonly Peer[]): Promise<never> {
  const { promise, reject } = Promise.withResolvers<never>()
  for (const { process: child } of peers) child.once('exit', () => reject(new Error('expected agents, got their end')))
  // At the end the clients are ended on purpose, so this rejection is ignored.
  promise.catch(() => undefined)
  return promise
}

/** A proxy in front of the function that counts the bytes in both directions. */
async function countBytes(url: string): Promise<{ url: string; bytes: () => number; close: () => Promise<void> }> {
  const { port } = new URL(url)
  let bytes = 0
  const sockets = new Set<Socket>()
  const server: Server = createServer((near) => {
    const far = connect(Number(port), '127.0.0.1')
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      sockets.add(from)
      from.on('data', (chunk: Buffer) => (bytes += chunk.length))
      from.on('error', () => to.destroy())
      from.on('close', () => to.destroy())
      from.pipe(to)
    }
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  const address = server.address()
  if (address === null || typeof address === 'string') throw new Error('expected a TCP port')
  return {
    url: `http://127.0.0.1:${address.port}`,
    bytes: () => bytes,
    async close() {
      for (const socket of sockets) socket.destroy()
      server.close()
      await once(server, 'close')
    },
  }
}

function at(values: readonly number[], share: number): number {
  const sorted = values.toSorted((a, b) => a - b)
  return sorted[Math.min(sorted.length - 1, Math.ceil(share * sorted.length) - 1)] ?? Number.NaN
}
