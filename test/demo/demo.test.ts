import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Cluster, NodeView } from '../../demo/cluster.ts'
import { missing, playStory } from '../../demo/story.ts'

const NAMES = ['ada', 'bob', 'cyd']

/** A cluster in which every change happens at once. `look` may change what a look shows. */
function createFakeCluster(look = (nodes: NodeView[]) => nodes): Cluster {
  const running = new Set<string>()
  return {
    isErlang: true,
    start: (name) => void running.add(name),
    startAgent: () => undefined,
    kill: async (name) => void running.delete(name),
    async look() {
      const links = (name: string) => [...running].filter((peer) => peer !== name)
      return look(NAMES.map((name) => (running.has(name) ? { name, pid: 4711, links: links(name) } : { name })))
    },
    endOf: () => '',
    end: async () => {},
  }
}

function play(cluster: Cluster) {
  const told: string[] = []
  const screen = { readingMs: 0, show: () => {}, tell: (sentence: string) => void told.push(sentence) }
  const played = playStory({ cluster, names: NAMES, screen, signal: new AbortController().signal })
  return { told, played }
}

test('the demo says which nodes are missing, and which connections', () => {
  const nodes = [
    { name: 'ada', pid: 1, links: ['cyd'] },
    { name: 'bob' },
    { name: 'cyd', pid: 3, links: ['ada', 'bob'] },
  ]
  assert.deepEqual(missing(nodes), ['ada is not connected to bob', 'bob does not run'])
})

test('the demo ends well if the other nodes stay connected', async () => {
  const { told, played } = play(createFakeCluster())
  await played
  assert.match(told.join('\n'), /connected after.*kills ada.*still connected.*starts ada again\nwhole again after/s)
})

test('the demo fails if two other nodes lose their connection', async () => {
  const { played } = play(
    createFakeCluster(([ada, ...others]) =>
      ada?.pid === undefined && others[0]?.pid
        ? [{ name: 'ada' }, ...others.map((node) => ({ ...node, links: [] }))]
        : [ada ?? { name: 'ada' }, ...others],
    ),
  )
  await assert.rejects(played, {
    code: 'not_healed',
    message: /stay connected, got another end: bob is not connected to cyd/,
  })
})
