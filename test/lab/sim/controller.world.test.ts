import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { NodeName } from '../../../core/model/node-name.ts'
import { invariants } from './invariants/all.ts'
import { run } from './run.ts'
import { scenarioOf, sizeOf } from './size.ts'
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

/** The violations in the first minutes of a seed's random scenario. */
async function violationsOf(seed: number, durationMs: number) {
  const scenario = { ...scenarioOf(seed, sizeOf(seed, true)), durationMs }
  return (await run(scenario, { seed, invariants })).violations
}

const partition = (left: readonly NodeName[], right: readonly NodeName[], forMs: number): Step => {
  return { at: AT, do: 'network', fault: { kind: 'partition', left, right }, forMs }
}
const refuse = (from: NodeName, to: NodeName): Step => {
  return { at: AT, do: 'network', fault: { kind: 'firewall', from: [from], to: [to] }, forMs: 60 * MINUTE }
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

  // A known limit. If a new rule removes it, remove its exemption from invariant (c) too.
  test('keeps a node that was delisted on the far side of a netsplit', async () => {
    const split = partition(LEFT, [...RIGHT, FIRST], 10 * MINUTE)
    const { links } = await play([split, { at: 5 * MINUTE, do: 'delist', nodes: [N1] }])
    assert.deepEqual(links, WHOLE)
  })

  test('leaves out one of two nodes that cannot connect to each other, at no cost for the others', async () => {
    const { lost, links } = await play([refuse(N1, N2), refuse(N2, N1), ...restart(N1, 3 * MINUTE)])
    assert.deepEqual([lost.length, links], [5, [0, 4, 4, 4, 4, 4]])
  })

  test('keeps out the one newcomer of a scale-up that cannot reach a member', async () => {
    const newcomers = nodes(3, 7)
    const [broken] = newcomers as [NodeName]
    const starts = newcomers.map((node): Step => ({ at: 3 * MINUTE, do: 'start', node }))
    const { lost, links } = await play([refuse(N1, broken), refuse(broken, N1), ...starts])
    assert.deepEqual([lost, links], [[], SIX.map(() => 7)])
  })

  test('has the members dial the nodes that no controller reaches together with them', async () => {
    const halves = [partition([FIRST], RIGHT, 60 * MINUTE), partition([SECOND_ONE], LEFT, 60 * MINUTE)]
    const { links } = await play([...halves, partition(LEFT, RIGHT, 5 * MINUTE)], [FIRST, SECOND_ONE])
    assert.deepEqual(links, WHOLE)
  })

  for (const wrong of [FIRST, SECOND_ONE]) {
    test(`keeps a node that only the source of ${wrong} omits`, async () => {
      const fault = { kind: 'omitting', nodes: [N1] } as const
      const omit: Step = { at: AT, do: 'source', source: 'dns', fault, forMs: 20 * MINUTE, seenBy: [wrong] }
      assert.deepEqual(await play([omit], [FIRST, SECOND_ONE]), { lost: [], links: WHOLE })
    })
  }

  test('does not connect a stopping node again, although its source still lists it', async () => {
    const { lost } = await play([
      { at: AT, do: 'source', source: 'dns', fault: { kind: 'frozen' }, forMs: 10 * MINUTE },
      { at: 3 * MINUTE, do: 'stop', node: N1, drainMs: 5 * MINUTE },
      partition([N1], SIX.slice(1), 2 * MINUTE + SECOND),
    ])
    assert.equal(lost.length, 5)
  })

  test('waits for its name after a restart that the nodes did not notice, and then goes on', async () => {
    const { lost, links } = await play([
      partition([FIRST], SIX, 2 * SECOND),
      { at: AT + SECOND, do: 'restartAgent', node: FIRST, keepState: true },
      ...restart(N1, 3 * MINUTE),
    ])
    assert.deepEqual([lost.length, links], [5, WHOLE])
  })

  test('makes one cluster in a cold start with another controller, which has reached one node first', async () => {
    assert.deepEqual(await violationsOf(175, 10 * MINUTE), [])
  })

  test('does not have the members dial an admitted node that turns out to have a new cookie', async () => {
    assert.deepEqual(await violationsOf(292, 6 * MINUTE), [])
  })

  test('passes its work on to another controller when it hangs', async () => {
    const hang: Step = { at: AT, do: 'pause', node: FIRST, forMs: 20 * MINUTE }
    const { lost, links } = await play([hang, ...restart(N1, 3 * MINUTE)], [FIRST, SECOND_ONE])
    assert.deepEqual([lost.length, links], [5, WHOLE])
  })
})

describe('a controller that takes boot calls', () => {
  /** Returns the partitions that it has reported, and whether each node had `rollcall_joined` after five minutes. */
  async function boot(steps: Step[]) {
    const healed: NodeName[][][] = []
    let isJoined: boolean[] = []
    const { violations } = await run(
      { name: 'boots', about: 'of six', nodes: SIX, controllers: [FIRST], boots: true, steps, durationMs: 15 * MINUTE },
      {
        seed: 1,
        invariants,
        watch({ time, machines }) {
          time.after(5 * MINUTE, () => (isJoined = SIX.map((node) => machines.get(node).joinedAt !== undefined)))
          return { partitionHealed: (_agent, sides) => void healed.push(sides) }
        },
      },
    )
    assert.deepEqual(violations, [])
    return { healed, isJoined }
  }
  const ALL = SIX.map(() => true)

  test('reports no partition for a cold start, a rolling deploy and a scale-up', async () => {
    const deploy = SIX.flatMap((node, index) => restart(node, AT + index * 10 * SECOND))
    const scaleUp = nodes(3, 7).map((node): Step => ({ at: 4 * MINUTE, do: 'start', node }))
    assert.deepEqual(await boot([...deploy, ...scaleUp]), { healed: [], isJoined: ALL })
  })

  for (const [where, left] of [
    ['sees both sides', []],
    ['is on one side', [FIRST]],
  ] as const) {
    test(`reports a netsplit once, with its sides, if it ${where}`, async () => {
      const { healed } = await boot([partition([...LEFT, ...left], RIGHT, 5 * MINUTE)])
      assert.deepEqual(
        healed.map((sides) => sides.toSorted((one, other) => one[0].localeCompare(other[0]))),
        [[LEFT, RIGHT]],
      )
    })
  }

  test('reports no partition if only it was cut off', async () => {
    assert.deepEqual((await boot([partition([FIRST], SIX, 5 * MINUTE)])).healed, [])
  })

  test('does not mark a node that restarts on its side of a netsplit, and so has no partition to report', async () => {
    const split = partition([FIRST, N1], SIX.slice(1), 5 * MINUTE)
    assert.deepEqual(await boot([split, ...restart(N1, 4 * MINUTE)]), { healed: [], isJoined: ALL.with(0, false) })
  })
})
