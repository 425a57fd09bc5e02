import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { invariants } from './invariants/all.ts'
import { countNetsplits } from './netsplits.ts'
import type { NetworkFault } from './network.ts'
import { run } from './run.ts'
import { MINUTE, nodes, type Step } from './step.ts'

const ALL = nodes(6)
const [N1, N2, N3, N4] = ALL as [string, string, string, string]

/** Starts a mesh during faults that last for 10 minutes. Returns the netsplits and the connections at the end of each minute. */
async function minutesOf(faults: NetworkFault[], more: Step[] = []) {
  const steps = [...faults.map((fault): Step => ({ at: 0, do: 'network', fault, forMs: 10 * MINUTE })), ...more]
  const counts = { netsplits: 0, unavoidable: 0 }
  const minutes = [{ ...counts, links: 0 }]
  const { violations } = await run(
    { name: 'pairs', about: 'nodes that cannot meet', nodes: ALL, steps, durationMs: 11 * MINUTE },
    {
      seed: 1,
      invariants,
      watch: (world) => ({
        linkChanged: countNetsplits(world, counts),
        everyMinute: () => void minutes.push({ ...counts, links: [...world.beam.pairs()].length }),
      }),
    },
  )
  assert.deepEqual(violations, [])
  return (minute: number) => minutes[minute] ?? assert.fail()
}

describe('in a mesh of six', () => {
  for (const [who, left, right, links] of [
    ['two nodes', [N1], [N2], 10],
    ['two zones', [N1, N2], [N3, N4], 6],
  ] as const) {
    test(`${who} that cannot meet cause netsplits only at first, and are connected when they can`, async () => {
      const after = await minutesOf([{ kind: 'partition', left, right }])
      assert.deepEqual(after(4), { ...after(1), links })
      assert.equal(after(9).links, links)
      assert.equal(after(11).links, 15)
    })
  }

  test('a node that nobody can dial is connected to all, and its stop costs the smallest number of netsplits', async () => {
    const stop: Step = { at: 5 * MINUTE, do: 'crash', node: N1, unlistMs: 0 }
    const after = await minutesOf([{ kind: 'firewall', from: ALL, to: [N1] }], [stop])
    assert.equal(after(1).links, 15)
    assert.deepEqual(after(9), { netsplits: after(1).netsplits + 5, unavoidable: 5, links: 10 })
  })
})
