// The CPU time that the project from `init serve` takes for each request of a cluster at work. The requests are those
// of real clients, with the names of the measured cluster. The floor is bare-server.ts, which returns the same bytes.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { request as send } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { gzipSync } from 'node:zlib'
import { createClient } from '../../../clients/typescript/index.ts'
import { missingPrograms } from '../../support/programs.ts'
import { until } from '../../support/until.ts'
import { cpuMs, type Serving, startServer } from './child.ts'
import { type ClientRequests, type Recorded, recordClientRequests } from './client-requests.ts'
import { compare, type Figure, rateFigure, type Skipped, timeFigure } from './figure.ts'
import { type Place, startGeneratedServer } from './generated-project.ts'
import { type RequestParts, requestOf, requestsPerSecond, sendAll, waitForRateLimit } from './load.ts'

const TOPOLOGY = '/v1/topologies/web'
// The requests of one round. Short rounds let both servers meet the same load of the machine.
const SIZES = [
  { members: 10, count: 1_500, plans: 750 },
  { members: 1_000, count: 1_000, plans: 50 },
]
// Servers run for weeks, and it takes about 30,000 requests until the compiler has optimised both.
const ROUNDS = { rounds: 25, warmup: 20 }
const CONNECTIONS = 16
const RENEWAL_MS = 10_000
// As in rollcall_http.erl.
const COMPRESSED_ABOVE_BYTES = 8_000

type Size = (typeof SIZES)[number]
type Call = RequestParts & { readonly path: string }

interface Bench {
  readonly served: Serving & { readonly token: string }
  readonly bare: Serving
  readonly recorded: ClientRequests
}

export async function httpFigures(place: Place): Promise<(Figure | Skipped)[]> {
  const missing = process.platform === 'linux' ? missingPrograms('erl') : 'needs /proc'
  if (missing !== false) return [{ name: 'CPU time of a request', skipped: missing }]
  const served = await startGeneratedServer(place)
  let bare: Serving | undefined
  try {
    bare = await startServer(['test/lab/bench/bare-server.ts'], place)
    const bench = { served, bare, recorded: await recordClientRequests(served.token) }
    const figures: Figure[] = []
    for (const size of SIZES) figures.push(...(await figuresOf(bench, size)))
    return figures
  } finally {
    await served.end()
    await bare?.end()
  }
}

/** The registry keeps the members of the previous size, and grows to this one. */
async function figuresOf({ served, bare, recorded }: Bench, { members, count, plans }: Size): Promise<Figure[]> {
  const nodes = Array.from({ length: members }, (_, index) => nodeAt(index))
  const client = createClient({ url: served.url, token: served.token, topology: 'web' })
  const nodeRenewals = () => nodes.map((node) => nodeRenewal(recorded.nodeRenewal, node, nodes))
  const serviceRenewals = (since: string) => nodes.map((node) => serviceRenewal(recorded.serviceRenewal, node, since))
  let renewals: () => Call[]
  let renewedAt = 0

  async function renew(calls: readonly Call[]): Promise<void> {
    await sendCalls(served, calls, calls.length)
    renewedAt = Date.now()
  }

  async function measure(name: string, calls: () => readonly Call[], perRound: number): Promise<Figure> {
    async function ours(): Promise<number> {
      if (Date.now() - renewedAt > RENEWAL_MS) await renew(renewals())
      return await requestMs(served, calls(), perRound)
    }
    // The function compresses a long list only once several callers have asked for it.
    await ours()
    await copyResponse(calls()[0], served, bare)
    const times = await compare(ours, () => requestMs(bare, calls(), perRound), ROUNDS)
    assert.equal((await client.members()).members.length, members)
    return timeFigure(`CPU time of ${name}, ${members} members`, times)
  }

  // A new registry is partial for one `ttl`. The last node joins after the first one has made a plan.
  async function isComplete(): Promise<boolean> {
    await renew(nodeRenewals().slice(0, -1))
    return (await client.members()).outcome === 'complete'
  }
  await until('a complete list', isComplete, { intervalMs: 1_000 })
  const state = await stateAfter(planOf(recorded.plan, nodes.slice(0, -1)), served)
  renewals = nodeRenewals
  await renew(renewals())
  const plan = planOf(recorded.plan, nodes, state)
  const ofNodes = [
    { ...(await measure('an Erlang plan after a join', () => [plan], plans)), aim: { atMost: 2 } },
    await measure('an Erlang renewal', renewals, count),
  ]

  await renew(serviceRenewals((await client.members()).revision))
  const unchanged = serviceRenewals((await client.members()).revision)
  renewals = () => unchanged
  const list = { path: 'members', headers: recorded.list.headers }
  return [
    ...ofNodes,
    await measure('a JavaScript renewal', renewals, count),
    { ...(await measure('GET members', () => [list], count)), aim: { atMost: 1.4 } },
  ]
}

/** The name of the node with this number. */
export function nodeAt(index: number): string {
  return `app@10.0.${index >> 8}.${index & 255}`
}

function renewalOf({ method, query, headers, json }: Recorded, node: string, fields: object): Call {
  const id = Buffer.from(node.padEnd(16)).toString('hex')
  const body = JSON.stringify({ ...json, id, ...fields })
  return { method, path: `members/${encodeURIComponent(node)}?${query.toString()}`, headers, body }
}

/** The node reports that it is connected to all others. */
function nodeRenewal(recorded: Recorded, node: string, nodes: readonly string[]): Call {
  const peers = nodes.length - 1
  const firstPeer = nodes[node === nodes[0] ? 1 : 0]
  const report = { ...recorded.json.report, sentAt: Date.now(), connected: peers, expected: peers, firstPeer }
  return renewalOf(recorded, node, { report })
}

function serviceRenewal(recorded: Recorded, node: string, since: string): Call {
  const address = { ...recorded.json.address, host: node.split('@')[1] }
  return renewalOf({ ...recorded, query: new URLSearchParams({ since }) }, node, { address })
}

/** The request of the first node, which is connected to all others. */
function planOf({ method, headers, json }: Recorded, [self, ...connected]: readonly string[], state?: object): Call {
  const body = JSON.stringify({ ...json, self, connected, state })
  if (body.length <= COMPRESSED_ABOVE_BYTES) return { method, path: 'plan', headers, body }
  const compressed = { 'content-type': 'application/octet-stream', 'content-encoding': 'gzip' }
  return { method, path: 'plan', headers: { ...headers, ...compressed }, body: gzipSync(body) }
}

async function stateAfter(plan: Call, served: Serving): Promise<object> {
  const { body } = await responseTo(plan, served)
  return JSON.parse(/^state (.*)/m.exec(String(body))[1])
}

/** Makes the floor respond as the function does. */
async function copyResponse(call: Call, served: Serving, bare: Serving): Promise<void> {
  const { headers, body } = await responseTo(call, served)
  const kept = Object.entries(headers).filter(([name]) => !/^(connection|content-length|date|keep-alive)$/.test(name))
  const copy = JSON.stringify({ headers: Object.fromEntries(kept), base64: body.toString('base64') })
  assert.equal((await fetch(`${bare.url}/response`, { method: 'PUT', body: copy })).status, 204)
}

/** `fetch` would add headers of its own, and decompress the response. */
async function responseTo({ path, method, headers, body }: Call, { url }: Serving) {
  const [response] = await once(send(`${url}${TOPOLOGY}/${path}`, { method, headers }).end(body), 'response')
  const bytes = await buffer(response)
  assert.equal(response.statusCode, 200, String(bytes))
  return { headers: response.headers, body: bytes }
}

/** Sends `count` requests, and takes the calls in turn. */
async function sendCalls({ url }: Serving, calls: readonly Call[], count: number): Promise<void> {
  const each = calls.map(({ path, ...parts }) => requestOf(`${url}${TOPOLOGY}/${path}`, parts))
  const requests = Array.from({ length: count }, (_, index) => each[index % each.length])
  await sendAll(url, { requests, expected: 200, connections: CONNECTIONS })
}

/** The CPU time of the server for one request, in ms. */
async function requestMs(server: Serving, calls: readonly Call[], count: number): Promise<number> {
  await waitForRateLimit(count)
  const before = await cpuMs(server.pid)
  await sendCalls(server, calls, count)
  return ((await cpuMs(server.pid)) - before) / count
}

/** The requests per second of two URLs with the same response, measured in turns. */
export async function httpFigure(name: string, subjectUrl: string, floorUrl: string): Promise<Figure> {
  const rate = (url: string) => () => requestsPerSecond(url, { expected: 200, count: 4_000, connections: CONNECTIONS })
  return rateFigure(name, await compare(rate(subjectUrl), rate(floorUrl), { rounds: 15, warmup: 10 }))
}
