import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { createClusterView } from '../../../agent/controller/cluster-view.ts'
import { type JoinInput, type Pair, planJoins, planUndo } from '../../../agent/controller/joins/plan-joins.ts'
import type { LinkType } from '../../../agent/distributions/erlang/link-types.ts'

/** Each letter is a node. */
interface Story {
  /** Sets of nodes that are connected to each other, separated by spaces. */
  nodes: string
  newcomers: string
  /** The pairs that cannot connect. */
  broken?: string
  /** The pairs whose probe never ends. */
  slow?: string
  failedBefore?: string
  unreachable?: string
  /** Members that have stopped responding. */
  silent?: string
  stopping?: string
  connecting?: string
}

const hasPair = (pairs = '', a: string, b: string) => pairs.split(' ').some((pair) => pair === a + b || pair === b + a)
const show = (pairs: readonly Pair[]) => pairs.map((pair) => pair.join('')).join(' ')

function inputOf(story: Story): JoinInput {
  const { nodes, newcomers, failedBefore, unreachable = '', silent = '', stopping = '', connecting = '' } = story
  const all = nodes.replaceAll(' ', '').split('')
  const viewOf = (node: string) => {
    const peers = nodes.split(' ').flatMap((set) => (set.includes(node) ? set.replace(node, '').split('') : []))
    const links = new Map<string, LinkType>(peers.map((peer) => [peer, 'visible']))
    return { links, isStopping: stopping.includes(node), preventsPartitions: true }
  }
  const cluster = createClusterView(
    all.filter((node) => !(unreachable + silent).includes(node)).map((node) => [node, viewOf(node)] as const),
  )
  const failedPairs = all.map(
    (node) => [node, new Set(all.filter((other) => hasPair(failedBefore, node, other)))] as const,
  )
  return {
    newcomers: newcomers.split(''),
    views: cluster.views,
    mesh: cluster.mesh(all),
    connecting: new Set(connecting),
    unreachable: new Set(unreachable),
    failedPairs: new Map(failedPairs.filter(([, peers]) => peers.size > 0)),
    probeOf: () => undefined,
  }
}

/** Plans until no probe is left to start, and returns one line for each step. */
function tell(story: Story): string[] {
  const probes = new Map()
  let input: JoinInput = { ...inputOf(story), probeOf: (a, b) => probes.get(a + b) ?? probes.get(b + a) }
  const lines: string[] = []
  for (;;) {
    const { probe, admit, connect, out } = planJoins(input)
    for (const [node, why] of out)
      lines.push(`${node} stays out: ${why.reason === 'pair_failed' ? show([why.pair]) : why.reason}`)
    if (admit.length > 0) lines.push(`connect ${show(connect)}`)
    if (probe.length === 0) return lines
    lines.push(`probe ${show(probe)}`)
    for (const [a, b] of probe)
      probes.set(a + b, hasPair(story.slow, a, b) ? 'running' : hasPair(story.broken, a, b) ? 'failed' : 'passed')
    const connecting = new Set([...input.connecting, ...admit])
    input = { ...input, newcomers: input.newcomers.filter((node) => !out.has(node)), connecting }
  }
}

const STORIES: Record<string, Record<string, [Story, string[]]>> = {
  'in a cold start': {
    'all nodes connect without a probe': [{ nodes: 'a b c', newcomers: 'bc' }, ['connect ab ac bc']],
    'a single pair is probed, so that a failure has a cause': [
      { nodes: 'a b', newcomers: 'b', broken: 'ab' },
      ['probe ab', 'b stays out: ba'],
    ],
    'the first node has no priority if it is the broken one': [
      { nodes: 'a b c', newcomers: 'b', broken: 'ab ac', failedBefore: 'ab ac' },
      ['probe ab ac', 'connect bc'],
    ],
  },
  'a newcomer': {
    'probes each member before its first connection': [
      { nodes: 'abc x', newcomers: 'x' },
      ['probe xa xb xc', 'connect xa xb xc'],
    ],
    'stays out if it cannot reach one member': [
      { nodes: 'abc x', newcomers: 'x', broken: 'xb' },
      ['probe xa xb xc', 'x stays out: xb'],
    ],
    'tries the pair that failed before first and alone': [
      { nodes: 'abc x', newcomers: 'x', broken: 'xb', failedBefore: 'xb' },
      ['probe xb', 'x stays out: xb'],
    ],
    'joins when that pair works again': [
      { nodes: 'abc x', newcomers: 'x', failedBefore: 'xb' },
      ['probe xb', 'probe xa xc', 'connect xa xb xc'],
    ],
    'does not wait for a member that has stopped responding': [
      { nodes: 'abc x', newcomers: 'x', silent: 'c' },
      ['probe xa xb', 'connect xa xb'],
    ],
    'probes a member that only the controller cannot reach': [
      { nodes: 'abc x', newcomers: 'x', unreachable: 'c', broken: 'xc' },
      ['probe xa xb xc', 'x stays out: xc'],
    ],
    'probes a node that is still connecting': [
      { nodes: 'ab x y', newcomers: 'y', connecting: 'x' },
      ['probe ya yb yx', 'connect ya yb yx'],
    ],
    'is not connected while it stops': [{ nodes: 'ab x', newcomers: 'x', stopping: 'x' }, ['x stays out: stopping']],
  },
  'established members win': {
    'however many nodes join at once': [
      { nodes: 'ab x y z', newcomers: 'xyz', broken: 'xa' },
      ['probe xa xb ya yb za zb', 'x stays out: xa', 'connect ya yb', 'probe zy', 'connect za zb zy'],
    ],
    'a healthy newcomer neither waits for a broken one nor connects to it': [
      { nodes: 'ab x y', newcomers: 'xy', slow: 'xa' },
      ['probe xa xb ya yb', 'connect ya yb'],
    ],
    'a newcomer stays out with a broken node that it would pull in': [
      { nodes: 'abc xy', newcomers: 'y', broken: 'xa' },
      ['probe ya yb yc xa xb xc', 'y stays out: xa', 'x stays out: xa'],
    ],
    'of two newcomers that cannot reach each other, the first one joins': [
      { nodes: 'ab x y', newcomers: 'xy', broken: 'xy' },
      ['probe xa xb ya yb', 'connect xa xb', 'probe yx', 'y stays out: yx'],
    ],
  },
  'nodes that the controller cannot reach': {
    'are probed by one member, then by all, and dialled': [
      { nodes: 'ab xy', newcomers: 'x', unreachable: 'xy' },
      ['probe xa ya', 'probe xb yb', 'connect xa xb ya yb'],
    ],
    'cost one probe if their host is off': [
      { nodes: 'abc x', newcomers: 'x', unreachable: 'x', broken: 'xa xb xc' },
      ['probe xa', 'x stays out: xa'],
    ],
    'stay out together, because they may be connected to each other': [
      { nodes: 'ab x y', newcomers: 'x', unreachable: 'xy', broken: 'ya' },
      ['probe xa ya', 'x stays out: ya', 'y stays out: ya'],
    ],
    'tie together the newcomers that are connected to them': [
      { nodes: 'abc vx wy', newcomers: 'vw', unreachable: 'xy', broken: 'ya' },
      ['probe xa ya', 'v stays out: ya', 'x stays out: ya', 'y stays out: ya', 'w stays out: ya'],
    ],
  },
}

for (const [title, stories] of Object.entries(STORIES)) {
  describe(`joins: ${title}`, () => {
    for (const [name, [story, steps]] of Object.entries(stories)) test(name, () => assert.deepEqual(tell(story), steps))
  })
}

describe('a join that failed halfway', () => {
  const undone = (nodes: string) => planUndo(['x'], inputOf({ nodes, newcomers: '' }))

  test('is undone if the node is connected to a part of the mesh', () => {
    assert.deepEqual(undone('abc ax'), ['x'])
  })

  test('is left alone if the node has no connection, or one to the other half of a netsplit', () => {
    assert.deepEqual([undone('abc x'), undone('abc ax xy')], [[], []])
  })
})
