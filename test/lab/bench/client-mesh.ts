// How long many nodes with the Erlang client take to reach a full mesh, against the released client. A round boots the
// VMs once, because that takes most of its time, and forms the cluster three times, each with a new discovery function.
import { setTimeout as delay } from 'node:timers/promises'
import { createClient } from '../../../clients/typescript/client.ts'
import type { Peer } from '../../peers/erlang/erlang.ts'
import { untilFullMesh } from '../../support/full-mesh.ts'
import { LAST_RELEASE } from '../../support/released-source.ts'
import { HANG_MS, soon, until } from '../../support/until.ts'
import { buildClients, missingBuild, missingClients, type Place, REGISTRY, withServe } from './client-lab.ts'
import { clientStart, untilConnected, withNodes } from './erlang-nodes.ts'
import { type Figure, median, type Skipped, timeFigure } from './figure.ts'

const SIZE = 30
const NAME = `Erlang client against ${LAST_RELEASE.version}, ${SIZE} nodes`
const ROUNDS = Number(process.env.ROUNDS ?? 3)
// The longest backoff between two plans. After it, a client reacts to a change at once.
const SETTLE_MS = 5_000

// Each node notes the time of its last new connection itself, because `start_link` may return later than that.
const WATCH = `
  Parent = self(),
  Watch = fun Watch(At) ->
    receive
      {nodeup, _} -> Watch(os:system_time(millisecond));
      {last, From} -> From ! At, Watch(At)
    end
  end,
  register(watch, spawn(fun() -> Parent ! {watching, net_kernel:monitor_nodes(true)}, Watch(0) end)),
  receive {watching, ok} -> ok end`
const LAST_NODEUP = 'watch ! {last, self()}, receive At -> At end'

/** The times until the full mesh, in ms. */
interface Round {
  readonly fromVms: number
  readonly fromClients: number
  readonly merge: number
}

/** Measures a cold start, and a merge of two halves. The two clients take turns, so a busy machine slows both. */
export async function clientMeshFigures(place: Place): Promise<(Figure | Skipped)[]> {
  const missing = missingClients() || missingBuild(place)
  if (missing !== false) return [{ name: NAME, skipped: missing }]
  const { current, released } = await buildClients(place)
  const subjects: Round[] = []
  const floors: Round[] = []
  for (let round = 0; round < ROUNDS; round++) {
    process.stderr.write('released client\n')
    floors.push(await runRound(place, released))
    process.stderr.write('current client\n')
    subjects.push(await runRound(place, current))
  }

  function figure(name: string, key: keyof Round): Figure {
    const subject = median(subjects.map((round) => round[key]))
    const floor = median(floors.map((round) => round[key]))
    return { ...timeFigure(`${NAME}: ${name}`, { subject, floor }), aim: { atMost: 1 } }
  }
  return [
    figure('cold start, from the start of the VMs', 'fromVms'),
    figure('cold start, from the start of the clients', 'fromClients'),
    figure('two connected halves merge', 'merge'),
  ]
}

function runRound(place: Place, flags: readonly string[]): Promise<Round> {
  return withServe(place, { web: REGISTRY }, (url) => {
    const startedAt = Date.now()
    const boot = [...flags, '-eval', `${WATCH}, ${startIn(url, 'web')}.`]
    return withNodes(boot, async ({ peers }) => formThrice(place, await peers, startedAt), SIZE)
  })
}

async function formThrice(place: Place, nodes: readonly Peer[], startedAt: number): Promise<Round> {
  const fromVms = (await fullMeshAt(nodes)) - startedAt
  process.stderr.write(`  from the VMs: ${fromVms} ms\n`)
  await dissolve(nodes)
  const fromClients = await withServe(place, { web: REGISTRY }, (url) => coldStartMs(nodes, url))
  process.stderr.write(`  from the clients: ${fromClients} ms\n`)
  await dissolve(nodes)
  const merge = await withServe(place, { left: REGISTRY, right: REGISTRY }, (url) => mergeMs(nodes, url))
  process.stderr.write(`  merge: ${merge} ms\n`)
  return { fromVms, fromClients, merge }
}

async function coldStartMs(nodes: readonly Peer[], url: string): Promise<number> {
  const startedAt = Date.now()
  await onAll(nodes, startIn(url, 'web'))
  return (await fullMeshAt(nodes)) - startedAt
}

/** Each half forms in a topology of its own. Then both registries list the other half too. */
async function mergeMs(nodes: readonly Peer[], url: string): Promise<number> {
  const left = nodes.slice(0, SIZE / 2)
  const right = nodes.slice(SIZE / 2)
  await onAll(left, startIn(url, 'left'))
  await onAll(right, startIn(url, 'right'))
  await Promise.all([left, right].map(fullMeshAt))
  await delay(SETTLE_MS)

  function list(half: readonly Peer[], topology: string): Promise<unknown>[] {
    const registry = createClient({ url, topology, timeoutMs: HANG_MS })
    return half.map(({ node }) => registry.register({ node, id: 'bench' }))
  }
  const listedAt = Date.now()
  await Promise.all([...list(left, 'right'), ...list(right, 'left')])
  return (await fullMeshAt(nodes)) - listedAt
}

/** Waits for the full mesh, and returns the time of its last connection. */
async function fullMeshAt(nodes: readonly Peer[]): Promise<number> {
  // `meshOf` polls, which would slow the nodes while they connect.
  await soon(`a mesh of ${nodes.length} nodes`, onAll(nodes, untilConnected(nodes.length - 1)))
  await soon('global to sync', untilFullMesh(nodes))
  const times = await onAll(nodes, LAST_NODEUP)
  return Math.max(...times.map(Number))
}

/** Stops the clients, and closes all connections. */
async function dissolve(nodes: readonly Peer[]): Promise<void> {
  await onAll(nodes, 'ok = supervisor:terminate_child(kernel_sup, rollcall)')
  await onAll(nodes, 'ok = supervisor:delete_child(kernel_sup, rollcall)')
  // A late message of `global` can connect two nodes again.
  await until('every node to be alone', async () => {
    for (const { evaluate } of nodes) await evaluate('global:disconnect()')
    const lists = await onAll(nodes, 'timer:sleep(500), nodes()')
    return lists.every((list) => list === '[]')
  })
}

function startIn(url: string, topology: string): string {
  return clientStart(`url => "${url}", topology => ${topology}, register => true`)
}

function onAll(nodes: readonly Peer[], expression: string): Promise<string[]> {
  return Promise.all(nodes.map(({ evaluate }) => evaluate(expression)))
}
