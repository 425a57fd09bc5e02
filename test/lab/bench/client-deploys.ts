// The requests of real registered nodes in a crash loop and in a rolling deploy, against those of the released client.
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Peer, startErl } from '../../peers/erlang/erlang.ts'
import { untilFullMesh } from '../../support/full-mesh.ts'
import { LAST_RELEASE } from '../../support/released-source.ts'
import { buildClients, missingBuild, missingClients, type Place, REGISTRY, withServe } from './client-lab.ts'
import { clientStart, withNodes } from './erlang-nodes.ts'
import type { Figure, Skipped } from './figure.ts'

const MINUTE_MS = 60_000
const DAY_MS = 86_400_000
// A new registry is partial for 30 s, and the nodes learn of the end with their next renewal.
const SETTLE_MS = 45_000
const RESTARTS = 6
const RESTART_MS = 20_000
const UPTIME_MS = 2_000
const DEPLOY_SIZE = 30
const DEPLOY_STEP_MS = 3_000
// A new node counts as a lasting member after this time.
const START_MS = 10_000

interface Meter {
  readonly requests: readonly { node: string; at: number }[]
  readonly join: (peer: Peer) => Promise<unknown>
  readonly health: () => Promise<string>
}

export async function clientDeployFigures(place: Place): Promise<(Figure | Skipped)[]> {
  const missing = missingClients() || missingBuild(place)
  if (missing !== false) return [{ name: 'requests in a deploy', skipped: missing }]
  const { current, released } = await buildClients(place)

  function crashLoops(end: (peer: Peer) => Promise<unknown>): Promise<number[]> {
    return Promise.all([current, released].map((flags) => withMeter(place, (meter) => crashLoop(meter, flags, end))))
  }
  process.stderr.write('crash loops, 3 minutes\n')
  const [failing, killed] = await Promise.all([crashLoops(failApplication), crashLoops((peer) => peer.kill())])
  process.stderr.write('deploys, 6 minutes\n')
  const own = await withMeter(place, (meter) => deploy(meter, current))
  const old = await withMeter(place, (meter) => deploy(meter, released))
  return [
    figure('requests a day of 5 nodes, of which one fails every 20 s', failing, 85_000),
    figure('the same if it is killed, and so does not deregister', killed, 85_000),
    figure(`requests per lasting member and minute in a deploy of ${DEPLOY_SIZE}`, [own.rate, old.rate], 13),
    figure('steps of that deploy with a degraded health', [own.degraded, old.degraded], 0),
  ]
}

function figure(name: string, amounts: readonly number[], atMost: number): Figure {
  const [value, floor] = amounts.map((amount) => Number(amount.toPrecision(3)))
  return {
    name,
    subject: String(value),
    floor: `${floor} (${LAST_RELEASE.version})`,
    value,
    unit: 'count',
    aim: { atMost },
  }
}

/** Runs `work` beside `rollcall serve` and a proxy, at which each node has a path of its own. */
function withMeter<Result>(place: Place, work: (meter: Meter) => Promise<Result>): Promise<Result> {
  return withServe(place, { web: REGISTRY }, async (url) => {
    const requests = []
    const proxy = createServer({ keepAliveTimeout: MINUTE_MS }, (incoming, outgoing) => {
      const [, node, path] = /^\/([^/]+)(.*)/.exec(incoming.url)
      requests.push({ node: decodeURIComponent(node), at: Date.now() })
      const forwarded = request(url + path, { method: incoming.method, headers: incoming.headers, agent: false })
      forwarded.on('response', (response) => response.pipe(outgoing.writeHead(response.statusCode, response.headers)))
      forwarded.on('error', (error) => outgoing.destroy(error))
      incoming.pipe(forwarded)
    })
    await once(proxy.listen(0, '127.0.0.1'), 'listening')

    function join({ node, evaluate }: Peer): Promise<string> {
      const own = `http://127.0.0.1:${proxy.address().port}/${encodeURIComponent(node)}`
      return evaluate(clientStart(`url => "${own}", topology => web, register => true`))
    }
    const health = async () => (await (await fetch(`${url}/v1/topologies/web/health`)).json()).status
    try {
      return await work({ requests, join, health })
    } finally {
      proxy.close().closeAllConnections()
    }
  })
}

async function form({ join }: Meter, nodes: readonly Peer[]): Promise<void> {
  for (const node of nodes) await join(node)
  await untilFullMesh(nodes)
  await sleep(SETTLE_MS)
}

/** Returns the requests a day. */
function crashLoop(meter: Meter, flags: string[], end: (peer: Peer) => Promise<unknown>): Promise<number> {
  async function measure({ peers, epmd }): Promise<number> {
    await form(meter, await peers)
    const since = Date.now()
    for (let round = 1; round <= RESTARTS; round++) {
      const peer = await startErl({ name: 'failing@127.0.0.1', cookie: 'bench', epmdPort: epmd.port, flags })
      try {
        await meter.join(peer)
        await sleep(UPTIME_MS)
      } finally {
        await end(peer)
      }
      await sleep(since + round * RESTART_MS - Date.now())
    }
    return (meter.requests.filter(({ at }) => at >= since).length * DAY_MS) / (Date.now() - since)
  }
  return withNodes(flags, measure, 4)
}

/** A later child fails: the supervisor stops the client, and the permanent application halts the node. */
async function failApplication(peer: Peer): Promise<void> {
  await peer.evaluate('supervisor:terminate_child(kernel_sup, rollcall)')
  await peer.kill()
}

/** Each new node joins before an old one stops. All VMs boot first, because that would slow the others. */
function deploy(meter: Meter, flags: string[]): Promise<{ rate: number; degraded: number }> {
  async function measure({ peers }) {
    const nodes = await peers
    const [old, fresh] = [nodes.slice(0, DEPLOY_SIZE), nodes.slice(DEPLOY_SIZE)]
    await form(meter, old)
    const since = Date.now()
    const until = since + DEPLOY_SIZE * DEPLOY_STEP_MS
    const spans = new Map()
    let degraded = 0
    for (const [index, peer] of old.entries()) {
      spans.set(fresh[index].node, { from: Math.min(Date.now() + START_MS, until), to: until })
      await meter.join(fresh[index])
      spans.set(peer.node, { from: since, to: Date.now() })
      await peer.evaluate('timer:apply_after(100, init, stop, [])')
      await sleep(Math.max(0, since + (index + 1) * DEPLOY_STEP_MS - Date.now()))
      if ((await meter.health()) === 'degraded') degraded++
    }
    await untilFullMesh(fresh)
    const counted = meter.requests.filter(({ node, at }) => at >= spans.get(node).from && at < spans.get(node).to)
    const memberMs = [...spans.values()].reduce((sum, { from, to }) => sum + to - from, 0)
    return { rate: (counted.length * MINUTE_MS) / memberMs, degraded }
  }
  return withNodes(flags, measure, 2 * DEPLOY_SIZE)
}
