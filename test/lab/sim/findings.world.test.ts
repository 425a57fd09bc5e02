import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { ageState } from '../../../agent/run/state-file.ts'
import type { Member } from '../../../core/model/member.ts'
import type { State } from '../../../core/plan/state.ts'
import { agent, members, names } from '../../support/rounds.ts'
import { exemptionsOf } from './exemptions.ts'
import { believedCuts } from './invariants/believed-cuts.ts'
import { dialRate } from './invariants/dial-rate.ts'
import { silentSources } from './invariants/silent-sources.ts'
import { run } from './run.ts'
import { MINUTE, nodes, SECOND } from './step.ts'

// These are defects, and the known limits in the manual. If a new rule removes a limit, change its test.
describe('found by the simulator', () => {
  const SIX = nodes(6)
  const [, , N3] = SIX as [string, string, string]

  // Seed 18, with `if (doubting)` removed from node-status.ts, and then without. Each response that omits the dead node makes the agents forget it,
  // and its penalty too. So the next response that lists it begins with the shortest waits again.
  test('a dead node whose record appears and disappears is dialled again after each response that lists it, and no other node is', async () => {
    const dials = new Map<string, number>()
    const { violations } = await run(
      {
        name: 'a dead record flaps',
        about: 'a node dies, and every other answer leaves it out',
        nodes: SIX,
        steps: [
          { at: MINUTE, do: 'crash', node: N3, unlistMs: 10 * MINUTE },
          { at: MINUTE, do: 'source', source: 'dns', fault: { kind: 'flipFlop', nodes: [N3] }, forMs: 10 * MINUTE },
        ],
        durationMs: 5 * MINUTE,
      },
      {
        seed: 1,
        driver: 'plan',
        invariants: [dialRate],
        watch: ({ time }) => ({
          planned({ self }, _input, { connect }) {
            if (time.now() <= 2 * MINUTE) return
            for (const { node } of connect) dials.set(`${self} ${node}`, (dials.get(`${self} ${node}`) ?? 0) + 1)
          },
        }),
      },
    )
    assert.deepEqual(violations, [])
    // The five other nodes dial it, in three minutes. A dead node that stays listed is dialled less and less often.
    assert.deepEqual(
      [...dials.keys()].sort(),
      SIX.filter((node) => node !== N3).map((node) => `${node} ${N3}`),
    )
    assert.ok(
      [...dials.values()].every((count) => count > 3 * 13 && count <= 3 * 42),
      JSON.stringify([...dials]),
    )
  })

  // Seed 234, 7 nodes, 3 hours, --driver plan. An agent that forgets a node also forgets that its source had brought it back.
  test('a node that was missing, listed again and has died since does not count as flapping of its source', () => {
    const mesh = agent()
    mesh.form(names(10))
    const without = (node: string) => names(10).filter((other) => other !== node)
    mesh.round(without('n2@h'))
    mesh.round(names(10))
    mesh.alive.delete('n2@h')
    mesh.rounds(6, without('n2@h'))
    mesh.round(without('n2@h').filter((node) => node !== 'n3@h'))
    mesh.round(without('n2@h'))
    assert.equal(mesh.plan.topologies.web?.sources.dns?.doubted, undefined)
  })

  // Seed 2007, 15 nodes, 1 hour. The last response of a failing registry removed a node that had restarted, five times a second.
  for (const mesh of ['beam', 'members'] as const) {
    test(`in a mesh of kind ${mesh}, a node that restarts while the source that reported it leaving fails is not removed`, async () => {
      let lost = 0
      const { violations, world } = await run(
        {
          name: 'a registry fails in a restart',
          about: 'a node is stopped and started again, and the registry that reported it leaving fails in between',
          nodes: SIX,
          mesh,
          sources: { dns: {}, registry: { saysLeaving: true, givesIds: true } },
          steps: [
            { at: 2 * MINUTE, do: 'stop', node: N3, drainMs: 10 * SECOND },
            {
              at: 2 * MINUTE + 10 * SECOND,
              do: 'source',
              source: 'registry',
              fault: { kind: 'error' },
              forMs: 8 * MINUTE,
            },
            { at: 2 * MINUTE + 15 * SECOND, do: 'start', node: N3 },
          ],
          durationMs: 15 * MINUTE,
        },
        {
          seed: 1,
          invariants: [silentSources],
          watch: ({ time }) => ({
            linkChanged(_a, _b, up) {
              if (!up && time.now() > 3 * MINUTE) lost++
            },
          }),
        },
      )
      assert.deepEqual([violations, lost], [[], 0])
      assert.equal(world.beam.links(N3).size, SIX.length - 1)
    })
  }

  // Seed 667098804, 12 nodes, 1 hour. The state has nothing about a forgotten node, not even that the source once listed it.
  test('a failing source does not protect a node that was forgotten and has come back', async () => {
    const { violations, world } = await run(
      {
        name: 'forgotten while a source fails',
        about:
          'a node dies and is unlisted while one of two sources fails; it comes back, and is left out by the other',
        nodes: SIX,
        sources: { dns: {}, registry: { saysLeaving: true, givesIds: true } },
        steps: [
          { at: 2 * MINUTE, do: 'source', source: 'dns', fault: { kind: 'error' }, forMs: 30 * MINUTE },
          { at: 3 * MINUTE, do: 'powerOff', node: N3, unlistMs: 10 * SECOND },
          { at: 12 * MINUTE, do: 'start', node: N3 },
          { at: 15 * MINUTE, do: 'delist', nodes: [N3] },
        ],
        durationMs: 20 * MINUTE,
      },
      { seed: 1, invariants: [believedCuts, silentSources] },
    )
    assert.deepEqual(violations, [])
    const removals = world.log.tail(Infinity).filter((line) => line.endsWith(` member_absent ${N3}`))
    // Its own agent still has its old state, so it disputes the removal by the others.
    assert.equal(removals.length, SIX.length - 1)
    assert.equal(world.beam.links(N3).size, SIX.length - 1)
  })

  // Seed 740908600, 19 nodes, 2.5 hours. A partial response brought back three nodes, and one stopped before the next complete response.
  test('a source is suspect because it brought back two nodes, even if a third one left before its next complete response', () => {
    const mesh = agent()
    mesh.form(names(10))
    const all = members(names(10))
    const [gone] = members(['n4@h']) as [Member]
    const others = all.filter(({ node }) => node !== gone.node)
    function partial(listed: Member[]): void {
      mesh.now += mesh.intervalMs
      const { intervalMs, policy, now: at } = mesh
      const observations = [{ source: 'dns', at, outcome: 'partial' as const, members: listed, reason: 'a part' }]
      mesh.decide({}, { topologies: { web: { sources: ['dns'], intervalMs, policy, observations } } })
    }
    mesh.round(names(10).filter((node) => !['n2@h', 'n3@h', 'n4@h'].includes(node)))
    partial(all)
    partial([...others, { ...gone, status: 'leaving' }])
    mesh.links.delete(gone.node)
    mesh.alive.delete(gone.node)
    partial(others)
    assert.ok(mesh.eventTypes().includes('member_forgotten'))
    mesh.round(others.filter(({ node }) => node !== 'n9@h'))
    assert.equal(mesh.plan.topologies.web?.sources.dns?.doubted, true)
  })

  // Seed 20275361, 14 nodes, 1 hour. A cache went on saying that the node leaves, and then the source omitted most nodes for ten minutes.
  test('a node that has started again stays, though a cache repeats that it leaves', () => {
    const mesh = agent()
    mesh.form(names(6))
    const leaving = members(names(6)).map((member, index) => (index === 0 ? { ...member, status: 'leaving' } : member))
    mesh.round({ dns: { names: leaving as Member[], holdsMs: 60_000 } })
    const intervals = { web: { intervalMs: mesh.intervalMs } }
    mesh.state = ageState(mesh.state as State, { now: mesh.now, topologies: intervals })
    for (const leftS of [40, 20])
      mesh.round({ dns: { names: leaving as Member[], holdsMs: leftS * SECOND } }, 20 * SECOND)
    assert.equal(mesh.dials.length, 5)
    for (let round = 0; round < 100; round++) {
      mesh.round({ dns: { names: names(1, 6), holdsMs: 60_000 } })
      assert.equal(mesh.plan.leave, false)
    }
  })

  // Seed 20279403, 14 nodes, 2.5 hours. One agent always asked the cache just after another, whose responses were frozen.
  test('a shared cache passes the wrong response for one agent on to all others', () => {
    const seenBy = [SIX[0] as string]
    const fault = { kind: 'omitting', nodes: [N3] } as const
    const exemptFor = (resolvers: 'each' | number) => {
      const scenario = {
        name: 'a cache between',
        about: 'one agent gets answers that omit a node',
        nodes: SIX,
        steps: [{ at: MINUTE, do: 'source' as const, source: 'dns', fault, forMs: 10 * MINUTE, seenBy }],
        durationMs: 20 * MINUTE,
        sources: { dns: { cache: { ttlMs: 5 * SECOND, resolvers } } },
      }
      return exemptionsOf(scenario).map((exemption) => exemption.seenBy && [...exemption.seenBy])
    }
    assert.deepEqual([exemptFor('each'), exemptFor(1)], [[seenBy], [undefined]])
  })
})
