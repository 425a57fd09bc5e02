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
    compileClient: async () => undefined,
    startFunction: () => startOnce(FUNCTION),
    start: (name) => void running.add(name),
    async kill(name) {
      running.delete(name)
      killed.push(name)
    },
    async listNodes() {
      const links = (name: string) => NAMES.filter((peer) => peer !== name && running.has(peer))
      const failure = running.has(FUNCTION) ? undefined : 'refused'
      const nodes = NAMES.map((name) =>
        running.has(name) ? { name, pid: 4711, links: links(name), peersAtStart: 2, failure } : { name },
      )
      return alter(nodes, killed)
    },
    functionStatus: () => ({ url: 'http://f', pid: running.has(FUNCTION) ? 4712 : undefined }),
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

test('the demo starts the function and the nodes, then kills a node and the function', async () => {
  const stage = stageOf(createFakeCluster())
  await playStory(stage)
  assert.match(
    stage.told(),
    /starting the discovery function.*status page is at http:\/\/f\/.*starting 3 Erlang nodes.*connected after.*killing ada.*still connected.*restarting ada\nreconnected after.*killing the discovery function.*refused\nthe cluster stays up/s,
  )
})

test('the demo waits for the number of peers that the restarted node had at its start, and tells it as it is', async () => {
  let polls = 0
  const cluster = createFakeCluster((nodes) => {
    if (stage.told().includes('reconnected')) polls++
    return nodes.map((node) => ({ ...node, peersAtStart: polls < 2 ? undefined : 1 }))
  })
  const stage = stageOf(cluster)
  await playStory(stage)
  assert.match(stage.told(), /ada had 1 of 2 peers/)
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

test('the demo says that the cluster stays up only after a node has noticed the outage, and every node has responded since', async () => {
  let polls = 0
  const cluster = createFakeCluster((nodes, killed) => {
    if (killed.includes(FUNCTION)) polls++
    if (polls < 2) return nodes.map((node) => ({ ...node, failure: undefined }))
    return nodes.map((node) => (polls === 3 ? { ...node, links: undefined } : node))
  })
  await playStory(stageOf(cluster))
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
  assert.match(stage.told(), /now open.*the discovery function stopped: exit code 1\nstarting the discovery function/s)
})
