// What the demo does, step by step. Every claim about a connection comes from the nodes, and the story fails if one does not hold.
import { setTimeout } from 'node:timers/promises'
import { AnyCodeError } from '../core/common/error.ts'
import { type Cluster, FUNCTION, type NodeView } from './cluster.ts'
import type { Screen } from './screen.ts'

/** What the story needs. */
export interface Stage {
  readonly cluster: Cluster
  readonly names: readonly string[]
  readonly screen: Screen
  /** Ends the story: its promise rejects. */
  readonly signal: AbortSignal
}

// How often to ask for the connections. The times in the story are as exact as this.
const LOOK_MS = 100

/**
 * Starts the discovery function, the nodes and the agent. Kills a node and starts it again, then kills the function. Rejects if running nodes
 * lost a connection to each other.
 */
export async function playStory(stage: Stage): Promise<void> {
  await openFunction(stage)
  await startNodes(stage)
  await gather(stage, 'connected')
  await pause(stage)
  await killNode(stage)
  await pause(stage)
  await killFunction(stage)
}

/** Starts again what a user kills, until the signal aborts. */
export async function stayLive(stage: Stage): Promise<never> {
  const { cluster, screen } = stage
  startFunction(stage)
  screen.tell('now kill -9 one of the pids yourself, and watch. Ctrl-C ends it')
  for (;;) {
    const nodes = await follow(stage, (nodes) => stopped(nodes).length > 0 || startAgent(stage) || !hasFunction(stage))
    if (!hasFunction(stage)) {
      screen.tell(`the discovery function stopped: ${cluster.endOf(FUNCTION)}`)
      await pause(stage)
      startFunction(stage)
    }
    for (const name of stopped(nodes)) screen.tell(`${name} stopped, and not by this demo: ${cluster.endOf(name)}`)
    if (stopped(nodes).length > 0) await heal(stage)
  }
}

/** Says why the nodes are not all connected to each other. Empty if they are. */
export function missing(nodes: readonly NodeView[]): string[] {
  return nodes.flatMap(({ name, pid, links = [] }) => {
    if (pid === undefined) return [`${name} does not run`]
    const gaps = nodes.filter((peer) => peer.name !== name && !links.includes(peer.name))
    return gaps.map((peer) => `${name} is not connected to ${peer.name}`)
  })
}

async function openFunction(stage: Stage): Promise<void> {
  const { cluster, screen } = stage
  startFunction(stage)
  await follow(stage, () => cluster.lookAtFunction().url !== undefined || !hasFunction(stage))
  const { url } = cluster.lookAtFunction()
  if (url === undefined) {
    throw new AnyCodeError('not_healed', `[demo] The discovery function did not start: ${cluster.endOf(FUNCTION)}`)
  }
  screen.tell(`it lists the nodes at ${url}/v1/topologies/demo/members`)
}

async function startNodes(stage: Stage): Promise<void> {
  const { cluster, names, screen } = stage
  if (cluster.isErlang) screen.tell(`starts ${names.length} Erlang nodes. They know neither rollcall nor each other`)
  else {
    screen.tell('erl is not in the PATH, so the nodes are JavaScript. Install Erlang to see Erlang nodes')
    screen.tell(`starts ${names.length} JavaScript nodes. Each has a built-in agent that asks the function`)
  }
  for (const name of names) cluster.start(name)
  if (!cluster.isErlang) return
  screen.show(await follow(stage, haveAnswered))
  await pause(stage)
}

async function killNode(stage: Stage): Promise<void> {
  const [first] = await follow(stage, () => true)
  if (first === undefined) return
  stage.screen.tell(`kills ${first.name}: kill -9 ${first.pid}`)
  await stage.cluster.kill(first.name)
  await heal(stage)
}

async function killFunction(stage: Stage): Promise<void> {
  const { cluster, screen } = stage
  screen.tell(`kills the discovery function: kill -9 ${cluster.lookAtFunction().pid}`)
  await cluster.kill(FUNCTION)
  // Until an agent has noticed, connections that stay prove nothing.
  await follow(stage, () => !startAgent(stage) && cluster.lookAtFunction().failure !== undefined)
  screen.tell(`lookups now fail: ${cluster.lookAtFunction().failure}`)
  const nodes = await requireConnected(stage)
  screen.tell('the cluster stays up: each node says that it is still connected to all the others')
  screen.show(nodes)
  await pause(stage)
}

/** Checks that the other nodes stay connected, then starts the stopped ones again. */
async function heal(stage: Stage): Promise<void> {
  const { cluster, screen } = stage
  const nodes = await requireConnected(stage)
  const gone = stopped(nodes)
  if (gone.length < nodes.length) screen.tell('the others are still connected to each other')
  screen.show(nodes)
  screen.tell(`starts ${gone.join(' and ')} again`)
  for (const name of gone) cluster.start(name)
  await gather(stage, 'whole again')
}

/** Asks the running nodes for a while, and rejects if two of them are not connected. Returns their last answers. */
function requireConnected(stage: Stage): Promise<NodeView[]> {
  const until = performance.now() + stage.screen.readingMs
  return follow(stage, (nodes) => {
    // A node that does not answer may have been killed a moment ago. It counts neither as connected nor as lost.
    if (!haveAnswered(nodes)) return false
    const [gap] = missing(nodes.filter(({ pid }) => pid !== undefined))
    if (gap !== undefined) throw new AnyCodeError('not_healed', `[demo] The cluster did not stay up: ${gap}.`)
    return performance.now() >= until
  })
}

/** Waits until all nodes are connected. Starts those processes again that end meanwhile. */
async function gather(stage: Stage, how: string): Promise<void> {
  const { cluster, screen } = stage
  const startedAt = performance.now()
  for (;;) {
    startFunction(stage)
    const nodes = await follow(stage, (nodes) => {
      startAgent(stage)
      return stopped(nodes).length > 0 || missing(nodes).length === 0 || !hasFunction(stage)
    })
    if (missing(nodes).length === 0) {
      screen.tell(`${how} after ${Math.round(performance.now() - startedAt)} ms`)
      return screen.show(nodes)
    }
    for (const name of stopped(nodes)) {
      screen.tell(`${name} ended, and starts again: ${cluster.endOf(name)}`)
      cluster.start(name)
    }
    await pause(stage)
  }
}

/** Starts the discovery function if it does not run. */
function startFunction({ cluster, screen, signal }: Stage): void {
  signal.throwIfAborted()
  const command = cluster.startFunction()
  if (command !== undefined) screen.tell(`starts the discovery function: ${command}`)
}

/** Starts the agent for all nodes if it does not run. Returns whether it did. */
function startAgent({ cluster, screen }: Stage): boolean {
  const command = cluster.startAgent()
  if (command !== undefined) screen.tell(`starts one agent, which asks the function and connects them: ${command}`)
  return command !== undefined
}

/** Asks for the connections until `isReached` is true for them. */
async function follow({ cluster, signal }: Stage, isReached: (nodes: NodeView[]) => boolean): Promise<NodeView[]> {
  for (;;) {
    const nodes = await cluster.look()
    signal.throwIfAborted()
    if (isReached(nodes)) return nodes
    await setTimeout(LOOK_MS, undefined, { signal })
  }
}

async function pause({ screen, signal }: Stage): Promise<void> {
  await setTimeout(screen.readingMs, undefined, { signal })
}

const hasFunction = ({ cluster }: Stage) => cluster.lookAtFunction().pid !== undefined
const haveAnswered = (nodes: readonly NodeView[]) => nodes.every(({ pid, links }) => pid === undefined || links)
const stopped = (nodes: readonly NodeView[]) => nodes.flatMap(({ name, pid }) => (pid === undefined ? [name] : []))
