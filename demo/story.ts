import { setTimeout } from 'node:timers/promises'
import { AnyCodeError } from '../core/common/error.ts'
import type { Cluster, NodeView } from './cluster.ts'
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

/** Starts the nodes, has them connected, kills one and starts it again. Rejects if the others lost a connection to each other. */
export async function playStory(stage: Stage): Promise<void> {
  const { cluster, names, screen } = stage
  if (!cluster.isErlang)
    screen.tell('erl is not in the PATH, so the nodes are JavaScript. Install Erlang to see Erlang nodes')
  const what = cluster.isErlang ? 'Erlang nodes. They know neither rollcall nor each other' : 'JavaScript nodes'
  screen.tell(`starts ${names.length} ${what}`)
  for (const name of names) cluster.start(name)
  if (cluster.isErlang) await pause(stage)
  await gather(stage, 'connected')
  await pause(stage)
  const [first] = await cluster.look()
  if (first === undefined) return
  screen.tell(`kills ${first.name}: kill -9 ${first.pid}`)
  await cluster.kill(first.name)
  await heal(stage)
}

/** Starts again what a user kills, until the signal aborts. */
export async function stayLive(stage: Stage): Promise<never> {
  const { cluster, screen } = stage
  screen.tell('now kill -9 one of the pids yourself, and watch. Ctrl-C ends it')
  for (;;) {
    const nodes = await follow(stage, (nodes) => stopped(nodes).length > 0 || startAgent(stage))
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

/** Checks that the other nodes stay connected, then starts the stopped ones again. */
async function heal(stage: Stage): Promise<void> {
  const { cluster, screen } = stage
  const until = performance.now() + screen.readingMs
  const nodes = await follow(stage, (nodes) => {
    const others = nodes.filter(({ pid }) => pid !== undefined)
    const [gap] = missing(others)
    // An agent that has just started has not asked all nodes yet.
    if (gap === undefined || others.some(({ links }) => links === undefined)) return performance.now() >= until
    throw new AnyCodeError('not_healed', `[demo] expected the other nodes to stay connected, got another end: ${gap}`)
  })
  const gone = stopped(nodes)
  if (gone.length < nodes.length) screen.tell('the others are still connected to each other')
  screen.show(nodes)
  screen.tell(`starts ${gone.join(' and ')} again`)
  for (const name of gone) cluster.start(name)
  await gather(stage, 'whole again')
}

/** Waits until all nodes are connected. Starts those again that end meanwhile. */
async function gather(stage: Stage, how: string): Promise<void> {
  const { cluster, screen } = stage
  const startedAt = performance.now()
  startAgent(stage)
  for (;;) {
    const nodes = await follow(stage, (nodes) => stopped(nodes).length > 0 || missing(nodes).length === 0)
    if (stopped(nodes).length === 0) {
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

/** Starts the agent for all nodes if it does not run. Returns whether it did. */
function startAgent({ cluster, screen }: Stage): boolean {
  const command = cluster.startAgent()
  if (command !== undefined) screen.tell(`starts one agent for all of them: ${command}`)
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

const stopped = (nodes: readonly NodeView[]) => nodes.flatMap(({ name, pid }) => (pid === undefined ? [name] : []))
