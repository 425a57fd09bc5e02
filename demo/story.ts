// What the demo does, step by step. Every claim about a connection comes from the nodes, and the story fails if one does not hold.
import { setTimeout } from 'node:timers/promises'
import { AnyCodeError } from '../core/common/error.ts'
import { type Cluster, FUNCTION, type NodeView } from './cluster.ts'
import { clientCall } from './erlang.ts'
import type { Screen } from './screen.ts'

/** What the story needs. */
export interface Stage {
  readonly cluster: Cluster
  readonly names: readonly string[]
  readonly screen: Screen
  /** Ends the story: its promise rejects. */
  readonly signal: AbortSignal
}

// How often to ask for the connections. The times in the story are only as precise as this.
const POLL_MS = 100

/**
 * Starts the discovery function and the nodes. Kills a node and starts it again, then kills the function. Rejects if a
 * process does not start, or if running nodes lost a connection to each other.
 */
export async function playStory(stage: Stage): Promise<void> {
  const isErlang = await compileClient(stage)
  const url = await openFunction(stage)
  const kind = isErlang
    ? `Erlang nodes. Each calls ${clientCall(url)}`
    : 'JavaScript nodes. Each has a built-in agent that queries the function'
  await startNodes(stage, kind)
  await pause(stage)
  await killNode(stage)
  if (isErlang) await tellPeersAtStart(stage)
  await pause(stage)
  await killFunction(stage)
}

/** Restarts whatever the user kills, until the signal aborts. */
export async function stayLive(stage: Stage): Promise<never> {
  const { cluster, screen } = stage
  startFunction(stage)
  screen.tell(`now open ${cluster.functionStatus().url}/ and kill -9 one of the pids yourself. Press Ctrl-C to exit`)
  for (;;) {
    const nodes = await pollUntil(stage, (nodes) => stopped(nodes).length > 0 || !hasFunction(stage))
    if (!hasFunction(stage)) {
      screen.tell(`the discovery function stopped: ${cluster.endOf(FUNCTION)}`)
      await pause(stage)
      startFunction(stage)
    }
    for (const name of stopped(nodes)) screen.tell(`${name} was stopped from outside the demo: ${cluster.endOf(name)}`)
    if (stopped(nodes).length > 0) await recover(stage)
  }
}

/** Says why the nodes are not all connected to each other. Empty if they are. */
export function missing(nodes: readonly NodeView[]): string[] {
  return nodes.flatMap(({ name, pid, links = [] }) => {
    if (pid === undefined) return [`${name} is not running`]
    const gaps = nodes.filter((peer) => peer.name !== name && !links.includes(peer.name))
    return gaps.map((peer) => `${name} is not connected to ${peer.name}`)
  })
}

/** Returns whether the nodes will be Erlang nodes. */
async function compileClient({ cluster, screen, signal }: Stage): Promise<boolean> {
  signal.throwIfAborted()
  screen.tell('preparing the Erlang client in clients/erlang')
  const failure = await cluster.compileClient()
  signal.throwIfAborted()
  if (failure !== undefined) screen.tell(`the client cannot run here, so the nodes are JavaScript: ${failure}`)
  return failure === undefined
}

/** Starts the discovery function, and returns its URL. */
async function openFunction(stage: Stage): Promise<string> {
  const { cluster, screen } = stage
  startFunction(stage)
  await pollUntil(stage, () => cluster.functionStatus().url !== undefined || !hasFunction(stage))
  const { url } = cluster.functionStatus()
  if (url === undefined) {
    throw new AnyCodeError('not_healed', `The discovery function did not start: ${cluster.endOf(FUNCTION)}`)
  }
  screen.tell(`it lists the nodes at ${url}/v1/topologies/demo/members`)
  screen.tell(`its status page is at ${url}/`)
  return url
}

async function startNodes(stage: Stage, kind: string): Promise<void> {
  const { cluster, names, screen } = stage
  const startedAt = performance.now()
  screen.tell(`starting ${names.length} ${kind}`)
  for (const name of names) cluster.start(name)
  const [failed] = stopped(await pollUntil(stage, haveResponded))
  if (failed !== undefined) throw new AnyCodeError('not_healed', `${failed} did not start: ${cluster.endOf(failed)}`)
  await waitUntilConnected(stage, 'connected', startedAt)
}

async function killNode(stage: Stage): Promise<void> {
  const [first] = await pollUntil(stage, () => true)
  if (first === undefined) return
  stage.screen.tell(`killing ${first.name}: kill -9 ${first.pid}`)
  await stage.cluster.kill(first.name)
  await recover(stage)
}

async function tellPeersAtStart(stage: Stage): Promise<void> {
  const [first, ...peers] = await pollUntil(
    stage,
    ([node]) => node?.pid === undefined || node.peersAtStart !== undefined,
  )
  if (first?.peersAtStart === undefined) return
  const count = `${first.peersAtStart} of ${peers.length} peers`
  stage.screen.tell(`${first.name} had ${count} when start_link returned, which is when the rest of an app starts`)
}

async function killFunction(stage: Stage): Promise<void> {
  const { cluster, screen } = stage
  screen.tell(`killing the discovery function: kill -9 ${cluster.functionStatus().pid}`)
  await cluster.kill(FUNCTION)
  // Until a node has noticed, connections that stay prove nothing.
  const reporter = (await pollUntil(stage, (nodes) => nodes.some(hasFailure))).find(hasFailure)
  screen.tell(`${reporter?.name} reports: ${reporter?.failure}`)
  const nodes = await requireConnected(stage)
  screen.tell('the cluster stays up: each node says that it is still connected to all the others')
  screen.show(nodes)
  await pause(stage)
}

/** Checks that the other nodes stay connected, then starts the stopped ones again. */
async function recover(stage: Stage): Promise<void> {
  const { cluster, screen } = stage
  const nodes = await requireConnected(stage)
  const gone = stopped(nodes)
  if (gone.length < nodes.length) screen.tell('the others are still connected to each other')
  screen.show(nodes)
  screen.tell(`restarting ${gone.join(' and ')}`)
  for (const name of gone) cluster.start(name)
  await waitUntilConnected(stage, 'reconnected', performance.now())
}

/** Asks the running nodes for a while, and rejects if two of them are not connected. Returns their last responses. */
function requireConnected(stage: Stage): Promise<NodeView[]> {
  const until = performance.now() + stage.screen.readingMs
  return pollUntil(stage, (nodes) => {
    // A node that does not respond may have been killed a moment ago. It counts neither as connected nor as lost.
    if (!haveResponded(nodes)) return false
    const [gap] = missing(nodes.filter(({ pid }) => pid !== undefined))
    if (gap !== undefined) throw new AnyCodeError('not_healed', `The cluster did not stay up: ${gap}.`)
    return performance.now() >= until
  })
}

/** Waits until all nodes are connected. Restarts any process that exits meanwhile. */
async function waitUntilConnected(stage: Stage, how: string, startedAt: number): Promise<void> {
  const { cluster, screen } = stage
  for (;;) {
    startFunction(stage)
    const nodes = await pollUntil(
      stage,
      (nodes) => stopped(nodes).length > 0 || missing(nodes).length === 0 || !hasFunction(stage),
    )
    if (missing(nodes).length === 0) {
      screen.tell(`${how} after ${Math.round(performance.now() - startedAt)} ms`)
      return screen.show(nodes)
    }
    for (const name of stopped(nodes)) {
      screen.tell(`${name} exited, and is restarted: ${cluster.endOf(name)}`)
      cluster.start(name)
    }
    await pause(stage)
  }
}

/** Starts the discovery function if it does not run. */
function startFunction({ cluster, screen, signal }: Stage): void {
  signal.throwIfAborted()
  const command = cluster.startFunction()
  if (command !== undefined) screen.tell(`starting the discovery function: ${command}`)
}

/** Asks for the connections until `isReached` is true for them. */
async function pollUntil({ cluster, signal }: Stage, isReached: (nodes: NodeView[]) => boolean): Promise<NodeView[]> {
  for (;;) {
    const nodes = await cluster.listNodes()
    signal.throwIfAborted()
    if (isReached(nodes)) return nodes
    await setTimeout(POLL_MS, undefined, { signal })
  }
}

async function pause({ screen, signal }: Stage): Promise<void> {
  await setTimeout(screen.readingMs, undefined, { signal })
}

const hasFunction = ({ cluster }: Stage) => cluster.functionStatus().pid !== undefined
const hasFailure = ({ failure }: NodeView) => failure !== undefined
const haveResponded = (nodes: readonly NodeView[]) => nodes.every(({ pid, links }) => pid === undefined || links)
const stopped = (nodes: readonly NodeView[]) => nodes.flatMap(({ name, pid }) => (pid === undefined ? [name] : []))
