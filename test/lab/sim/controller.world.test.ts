import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { NodeName } from '../../../core/model/node-name.ts'
import { invariants } from './invariants/all.ts'
import { run } from './run.ts'
import { MINUTE, nodes, SECOND, type Step } from './step.ts'

const SIX = nodes(6)
const [N1, N2] = SIX as [NodeName, NodeName]
const [LEFT, RIGHT] = [SIX.slice(0, 3), SIX.slice(3)]
const [FIRST, SECOND_ONE] = ['rollcall@10.1.0.1', 'rollcall@10.1.0.2'] as const
const AT = 2 * MINUTE

/** Returns the connections that were lost after the first two minutes, and how many each node has in the end. */
async function play(steps: Step[], controllers: readonly NodeName[] = [FIRST]) {
  const lost: string[] = []
  const { world, violations } = await run(
    { name: 'one agent', about: 'for six nodes', nodes: SIX, controllers, steps, durationMs: 30 * MINUTE },
    {
      seed: 1,
      invariants,
      watch: ({ time }) => ({
        linkChanged: (a, b, up) => void (!up && time.now() >= AT && lost.push([a, b].toSorted().join(' '))),
      }),
    },
  )
  assert.deepEqual(violations, [])
  return { lost, links: SIX.map((node) => world.beam.links(node).size) }
}

const partition = (left: readonly NodeName[], right: readonly NodeName[], forMs: number): Step => {
  return { at: AT, do: 'network', fault: { kind: 'partition', left, right }, forMs }
}
const WHOLE = SIX.map(() => 5)
const restart = (node: NodeName, at: number): Step[] => [
  { at, do: 'crash', node, unlistMs: 5 * MINUTE },
  { at: at + 5 * SECOND, do: 'start', node },
]

describe('a controller of six nodes without agents', () => {
  for (const [what, controllers, left, right] of [
    ['sees both sides', [FIRST], [], []],
    ['is on one side', [FIRST], [FIRST], []],
    ['has another one on the other side', [FIRST, SECOND_ONE], [FIRST], [SECOND_ONE]],
  ] as const) {
    test(`keeps both halves of a netsplit whole, and joins them afterwards, if it ${what}`, async () => {
      const split = partition([...LEFT, ...left], [...RIGHT, ...right], 5 * MINUTE)
      const { lost, links } = await play([split], controllers)
      const between = LEFT.flatMap((a) => RIGHT.map((b) => `${a} ${b}`))
      assert.deepEqual(lost.toSorted(), between)
      assert.deepEqual(links, WHOLE)
    })
  }

  test('connects a node that starts after the controller was cut off for long', async () => {
    const { lost, links } = await play([partition([FIRST], SIX, 15 * MINUTE), ...restart(N1, 20 * MINUTE)])
    assert.deepEqual([lost.length, links], [5, WHOLE])
  })

  test('joins two nodes that could reach nobody, and not each other', async () => {
    const cutOff = [N1, N2].map((node) =>
      partition(
        [node],
        SIX.filter((other) => other !== node),
        5 * MINUTE,
      ),
    )
    const { links } = await play(cutOff)
    assert.deepEqual(links, WHOLE)
  })

  test('takes a node that has left the list out alone, and back when it is listed again', async () => {
    const delist: Step = { at: AT, do: 'delist', nodes: [N1] }
    const out = await play([delist])
    assert.deepEqual([out.lost.length, out.links], [5, [0, 4, 4, 4, 4, 4]])
    const back = await play([delist, { at: 15 * MINUTE, do: 'relist', nodes: [N1] }])
    assert.deepEqual([back.lost.length, back.links], [5, WHOLE])
  })

  test('leaves out one of two nodes that cannot connect to each other, at no cost for the others', async () => {
    const refuse = (from: NodeName, to: NodeName): Step => {
      return { at: AT, do: 'network', fault: { kind: 'firewall', from: [from], to: [to] }, forMs: 60 * MINUTE }
    }
    const { lost, links } = await play([refuse(N1, N2), refuse(N2, N1), ...restart(N1, 3 * MINUTE)])
    assert.deepEqual([lost.length, links], [5, [0, 4, 4, 4, 4, 4]])
  })

  test('passes its work on to another controller when it hangs', async () => {
    const hang: Step = { at: AT, do: 'pause', node: FIRST, forMs: 20 * MINUTE }
    const { lost, links } = await play([hang, ...restart(N1, 3 * MINUTE)], [FIRST, SECOND_ONE])
    assert.deepEqual([lost.length, links], [5, WHOLE])
  })
})
