import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Cluster, FUNCTION, type NodeView } from '../../demo/cluster.ts'
import { missing, playStory, stayLive } from '../../demo/story.ts'

const NAMES = ['ada', 'bob', 'cyd']

/** A cluster in which every change happens at once. `look` may change what the nodes say, given the names of the killed processes. */
function createFakeCluster(look = (nodes: NodeView[], _killed: readonly string[]) => nodes): Cluster {
  const running = new Set<string>()
  const killed: string[] = []
  const startOnce = (name: string) => (running.has(name) ? undefined : running.add(name) && `rollcall ${name}`)
  return {
    isErlang: true,
    startFunction: () => startOnce(FUNCTION),
    start: (name) => void running.add(name),
    startAgent: () => startOnce('agent'),
    async kill(name) {
      running.delete(name)
      killed.push(name)
    },
    async look() {
      const links = (name: string) => NAMES.filter((peer) => peer !== name && running.has(peer))
      const nodes = NAMES.map((name) => (running.has(name) ? { name, pid: 4711, links: links(name) } : { name }))
      return look(nodes, killed)
    },
    lookAtFunction: () => ({ url: 'http://f', ...(running.has(FUNCTION) ? { pid: 4712 } : { failure: 'refused' }) }),
    endOf: () => 'exit code 1',
    end: async () => {},
  }
}

// The default signal only ends a story that would wait forever.
function stageOf(cluster: Cluster, signal = AbortSignal.timeout(60_000)) {
  const told: string[] = []
  const screen = { readingMs: 0, show: () => {}, tell: (sentence: string) => void told.push(sentence) }
  return { cluster, names: NAMES, screen, signal, told: () => told.join('\n') }
}

test('the demo says which nodes are missing, and which connections', () => {
  const nodes = [
    { name: 'ada', pid: 1, links: ['cyd'] },
    { name: 'bob' },
    { name: 'cyd', pid: 3, links: ['ada', 'bob'] },
  ]
  assert.deepEqual(missing(nodes), ['ada is not connected to bob', 'bob does not run'])
})

test('the demo starts the function, the nodes and the agent, then kills a node and the function', async () => {
  const stage = stageOf(createFakeCluster())
  await playStory(stage)
  assert.match(
    stage.told(),
    /^starts the discovery function.*starts 3 Erlang nodes.*starts one agent.*connected after.*kills ada.*still connected.*starts ada again\nwhole again after.*kills the discovery function.*refused\nthe cluster stays up/s,
  )
})

for (const victim of ['ada', FUNCTION]) {
  test(`the demo fails if two nodes lose their connection after it has killed ${victim}`, async () => {
    const cluster = createFakeCluster((nodes, killed) =>
      nodes.map((node) => (node.name === 'bob' && killed.includes(victim) ? { ...node, links: ['ada'] } : node)),
    )
    await assert.rejects(playStory(stageOf(cluster)), {
      code: 'not_healed',
      message: /did not stay up: bob is not connected to cyd/,
    })
  })
}

test('the demo says that the cluster stays up only after an agent has noticed the outage, and every node has answered since', async () => {
  let looks = 0
  const cluster = createFakeCluster((nodes, killed) => {
    if (killed.includes(FUNCTION)) looks++
    return nodes.map((node) => (looks === 3 ? { ...node, links: undefined } : node))
  })
  const lookAtFunction = () => ({ ...cluster.lookAtFunction(), ...(looks < 2 && { failure: undefined }) })
  await playStory(stageOf({ ...cluster, lookAtFunction }))
  assert.equal(looks, 4)
})

test('the demo fails if the function ends before it listens', async () => {
  const stage = stageOf({ ...createFakeCluster(), lookAtFunction: () => ({}) })
  await assert.rejects(playStory(stage), { message: /The discovery function did not start: exit code 1/ })
})

test('after its story the demo starts a function again that the user has killed', async () => {
  const ending = new AbortController()
  let looks = 0
  const cluster = createFakeCluster((nodes) => {
    if (++looks === 1) void cluster.kill(FUNCTION)
    else ending.abort()
    return nodes
  })
  for (const name of NAMES) cluster.start(name)
  const stage = stageOf(cluster, ending.signal)
  await assert.rejects(stayLive(stage), { name: 'AbortError' })
  assert.match(stage.told(), /now kill.*the discovery function stopped: exit code 1\nstarts the discovery function/s)
})
