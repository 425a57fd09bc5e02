import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { ringNeighbours } from '../../../core/plan/partial-mesh.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import { random, sample } from '../../support/rounds.ts'
import { isFull, itInFullRun } from '../../support/suites.ts'
import { run } from './run.ts'
import { MINUTE, nodes, SECOND } from './step.ts'

const NO_NODES: ReadonlySet<NodeName> = new Set()
const INTERVAL_MS = 10 * SECOND

type Links = (node: NodeName) => Iterable<NodeName>

/** Counts the nodes that one of them reaches, over any number of others. */
function reached(running: ReadonlySet<NodeName>, linksOf: Links): number {
  const found = new Set([...running].slice(0, 1))
  for (const node of found) for (const peer of linksOf(node)) if (running.has(peer)) found.add(peer)
  return found.size
}

describe('mesh: { degree }, when three of ten nodes are lost at once', () => {
  const sizes = [{ count: 1_000, degree: 8 }, ...(isFull ? [{ count: 10_000, degree: 12 }] : [])]
  for (const { count, degree } of sizes) {
    test(`leaves ${count} nodes with degree ${degree} connected, in ten draws, though each list lacks one name in 20`, () => {
      const all = nodes(count)
      const next = random(count)
      const links = new Map(all.map((node) => [node, new Set<NodeName>()]))
      for (const self of all) {
        const listed = all.filter(() => next() >= 0.05)
        for (const peer of ringNeighbours(self, { nodes: listed, failed: NO_NODES, degree })) {
          links.get(self)?.add(peer)
          links.get(peer)?.add(self)
        }
      }
      for (let draw = 0; draw < 10; draw++) {
        const running = new Set(sample(all, 0.7 * count, next))
        assert.equal(
          reached(running, (node) => links.get(node) ?? []),
          running.size,
        )
      }
      const degrees = all.map((node) => links.get(node)?.size ?? 0)
      const many = degrees.filter((each) => each > 1.5 * degree).length
      assert.ok(many <= count / 500, `${many} nodes have more than 1.5 x ${degree} connections`)
    })
  }
})

itInFullRun(
  'agents form a mesh with degree 8, keep it whole without three of ten nodes, and repair it within ten rounds',
  async (t) => {
    const count = Number(process.env.NODES ?? (isFull ? 200 : 60))
    const degree = 8
    const all = nodes(count)
    const lost = all.filter((_, index) => index % 10 < 3)
    const running = new Set(all.filter((node) => !lost.includes(node)))
    const [joining = ''] = nodes(1, count + 1)
    // While a large mesh starts, nodes choose others in place of those that do not run yet. Such a connection may stay
    // for some minutes.
    const lossAt = (count > 400 ? 12 : 6) * MINUTE
    const joinAt = lossAt + 3 * MINUTE
    let changes = 0
    await run(
      {
        name: 'degree',
        about: 'three of ten nodes die at once, and one starts later',
        nodes: all,
        mesh: 'members',
        shape: { degree },
        intervalMs: INTERVAL_MS,
        steps: [
          ...lost.map((node) => ({ at: lossAt, do: 'crash', node, unlistMs: 5 * SECOND }) as const),
          { at: joinAt, do: 'start', node: joining },
        ],
        durationMs: joinAt + 10 * INTERVAL_MS,
      },
      {
        seed: 1,
        watch: ({ time, beam }) => {
          function check(at: number, of: ReadonlySet<NodeName>, most: number): void {
            time.after(at, () => {
              const degrees = [...of].map((node) => [...beam.links(node)].filter((peer) => of.has(peer)).length)
              const [least, largest] = [Math.min(...degrees), Math.max(...degrees)]
              t.diagnostic(`${at / SECOND} s: ${least} to ${largest} connections`)
              assert.equal(
                reached(of, (node) => beam.links(node)),
                of.size,
                `at ${at / SECOND} s`,
              )
              assert.ok(largest <= most, `${largest} connections at ${at / SECOND} s`)
            })
          }
          check(lossAt - SECOND, new Set(all), 1.5 * degree)
          check(lossAt + 1, running, 1.5 * degree)
          check(lossAt + 10 * INTERVAL_MS, running, 1.5 * degree)
          return {
            linkChanged() {
              if (time.now() >= joinAt) changes++
            },
          }
        },
      },
    )
    assert.ok(changes >= 4 && changes <= 2 * degree, `${changes} connections changed when a node joined`)
  },
)
