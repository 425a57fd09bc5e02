import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Cluster, FUNCTION, type NodeView } from '../../demo/cluster.ts'
import { missing, playStory, stayLive } from '../../demo/story.ts'

const NAMES = ['ada', 'bob', 'cyd']

/** A cluster in which every change happens at once. `alter` may change what the nodes say, given the names of the killed processes. */
function createFakeCluster(alter = (nodes: NodeView[], _killed: readonly string[]) => nodes): Cluster {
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
    async listNodes() {
      const links = (name: string) => NAMES.filter((peer) => peer !== name && running.has(peer))
      const nodes = NAMES.map((name) => (running.has(name) ? { name, pid: 4711, links: links(name) } : { name }))
      return alter(nodes, killed)
    },
    functionStatus: () => ({ url: 'http://f', ...(running.has(FUNCTION) ? { pid: 4712 } : { failure: 'refused' }) }),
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
  assert.deepEqual(missing(nodes), ['ada is not connected to bob', 'bob is not running'])
})

test('the demo starts the function, the nodes and the agent, then kills a node and the function', async () => {
  const stage = stageOf(createFakeCluster())
  await playStory(stage)
  assert.match(
    stage.told(),
    /^starting the discovery function.*starting 3 plain Erlang nodes.*starting a controller.*connected after.*killing ada.*still connected.*restarting ada\nreconnected after.*killing the discovery function.*refused\nthe cluster stays up/s,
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

test('the demo says that the cluster stays up only after an agent has noticed the outage, and every node has responded since', async () => {
  let polls = 0
  const cluster = createFakeCluster((nodes, killed) => {
    if (killed.includes(FUNCTION)) polls++
    return nodes.map((node) => (polls === 3 ? { ...node, links: undefined } : node))
  })
  const functionStatus = () => ({ ...cluster.functionStatus(), ...(polls < 2 && { failure: undefined }) })
  await playStory(stageOf({ ...cluster, functionStatus }))
  assert.equal(polls, 4)
})

test('the demo fails if the function ends before it listens', async () => {
  const stage = stageOf({ ...createFakeCluster(), functionStatus: () => ({}) })
  await assert.rejects(playStory(stage), { message: /The discovery function did not start: exit code 1/ })
})

test('after its story the demo restarts a function that the user has killed', async () => {
  const ending = new AbortController()
  let polls = 0
  const cluster = createFakeCluster((nodes) => {
    if (++polls === 1) void cluster.kill(FUNCTION)
    else ending.abort()
    return nodes
  })
  for (const name of NAMES) cluster.start(name)
  const stage = stageOf(cluster, ending.signal)
  await assert.rejects(stayLive(stage), { name: 'AbortError' })
  assert.match(stage.told(), /now kill.*the discovery function stopped: exit code 1\nstarting the discovery function/s)
})
