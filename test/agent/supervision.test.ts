import assert from 'node:assert/strict'
import { once } from 'node:events'
import { describe, it, type TestContext } from 'node:test'
import * as z from 'zod/mini'
import { createAgent } from '../../agent/agent.ts'
import type { Config } from '../../core/config/config.ts'
import { type Observation, up } from '../../core/model/member.ts'
import { defaultPolicy } from '../../core/model/policy.ts'
import type { Source } from '../../sources/source.ts'
import { complete, createFakeLog, createFakeMesh, failing, listing, looking } from '../support/fakes.ts'
import { createManualClock } from '../support/manual-clock.ts'

const SELF = 'a@10.0.0.1'
const [B, C, D] = ['b@10.0.0.2', 'c@10.0.0.3', 'd@10.0.0.4'] as const
const INTERVAL = 5_000

type Topologies = Record<string, { intervalMs?: number; sources: Record<string, Source<unknown>> }>

/** An agent with these topologies and sources, with the test's clock and mesh. */
function setUp(t: TestContext, topologies: Topologies) {
  const clock = createManualClock()
  const log = createFakeLog()
  const mesh = createFakeMesh(SELF)
  const config: Config = {
    node: SELF,
    topologies: Object.fromEntries(
      Object.entries(topologies).map(([topology, { intervalMs = INTERVAL, sources }]) => {
        // Source ids repeat among topologies. The kind tells which topology a source belongs to.
        const named = Object.keys(sources).map((id) => ({ id, kind: topology, options: {} }))
        return [topology, { intervalMs, sources: named, policy: { ...defaultPolicy, grace: 0 } }]
      }),
    ),
    agent: { leaveOnExit: false },
    log: { level: 'silent' },
  }
  const agent = createAgent(config, {
    log,
    clock,
    distribution: mesh,
    loadSource: async ({ id, kind }) => topologies[kind]?.sources[id] ?? assert.fail(`no source ${id}`),
  })
  t.after(() => agent.stop())
  const outcomes = (topology: string) =>
    Object.values(agent.plan()?.topologies[topology]?.sources ?? {}).map(({ outcome, error }) => error?.code ?? outcome)
  return { agent, clock, log, mesh, outcomes }
}

/** A passive source: it hears these nodes once, and then nothing more. */
function hearing(nodes: readonly string[]): Source<unknown> {
  return {
    options: z.unknown(),
    async *watch(_options, { source, now, signal }) {
      yield { source, at: now(), outcome: 'partial', reason: 'only heard', members: nodes.map(up) }
      if (!signal.aborted) await once(signal, 'abort')
    },
  }
}

function bad(): Record<string, Source<unknown>> {
  return {
    fails: failing('down'),
    throws: looking(() => {
      throw new TypeError('broken')
    }),
    hangs: looking(() => new Promise(() => undefined)),
    floods: {
      options: z.unknown(),
      async *watch(_options, { source, now }) {
        for (;;) yield complete(source, now(), [SELF])
      },
    },
  }
}

describe('several topologies with several sources each', () => {
  it('are queried side by side, however bad some of the sources are', async (t) => {
    const { agent, clock, mesh, outcomes } = setUp(t, {
      web: { sources: { ...bad(), one: listing(() => [SELF, B]), two: hearing([C]) } },
      jobs: { sources: { ...bad(), one: listing(() => [SELF, D]) } },
    })
    await agent.start()
    await clock.advance(1_000)
    assert.deepEqual([...mesh.links].sort(), [B, C, D])
    // The pending request has no result yet.
    assert.deepEqual(outcomes('web'), ['down', 'internal', undefined, 'complete', 'complete', 'partial'])
    assert.deepEqual(outcomes('jobs'), ['down', 'internal', undefined, 'complete', 'complete'])
  })

  it('disconnect nodes of one topology although the sources of another one fail', async (t) => {
    let nodes: string[] = [SELF, B, C, D]
    let isDown = false
    const failsLater = looking(async (_options, { source, now }) => {
      if (isDown) throw new TypeError('down')
      return complete(source, now(), [SELF])
    })
    const { agent, clock, mesh } = setUp(t, {
      web: { sources: { one: listing(() => nodes) } },
      jobs: { sources: { failsLater } },
    })
    await agent.start()
    await clock.advance(INTERVAL)
    isDown = true
    nodes = [SELF, C, D]
    await clock.advance(10 * INTERVAL)
    assert.deepEqual([...mesh.links].sort(), [C, D])
  })

  it('have their own intervals, and with never they are queried only on demand', async (t) => {
    const lookups: string[] = []
    const counted = (name: string, nodes: readonly string[]) =>
      looking(async (_options, { source, now }) => (lookups.push(name), complete(source, now(), nodes)))
    const { agent, clock, mesh } = setUp(t, {
      often: { intervalMs: 1_000, sources: { s: counted('often', [SELF, B]) } },
      seldom: { intervalMs: 10_000, sources: { s: counted('seldom', [SELF, C]) } },
      never: { intervalMs: 0, sources: { s: counted('never', [SELF, D]) } },
    })
    const count = (name: string) => lookups.filter((lookup) => lookup === name).length
    await agent.start()
    await clock.advance(20_000)
    assert.deepEqual([count('often'), count('seldom'), count('never')], [21, 3, 0])
    assert.deepEqual([...mesh.links].sort(), [B, C])
    const round = agent.discover()
    await clock.advance(100)
    assert.deepEqual((await round).connected.toSorted(), [B, C, D])
    assert.equal(count('never'), 1)
  })

  it('are all queried by one round on demand, which reports each failed source with its topology', async (t) => {
    const { agent, clock } = setUp(t, {
      web: { intervalMs: 0, sources: { s: listing(() => [SELF, B]), other: failing('down') } },
      jobs: { intervalMs: 0, sources: { s: failing('gone'), heard: hearing([SELF, C]) } },
    })
    const round = agent.discover()
    await clock.advance(1_000)
    const { connected, errors } = await round
    assert.deepEqual(connected.toSorted(), [B, C])
    assert.deepEqual(errors.map(({ topology, source, code }) => `${topology} ${source} ${code}`).sort(), [
      'jobs s gone',
      'web other down',
    ])
  })
})

describe('a source that cannot work', () => {
  it('is tried again without end, at least every 5 s, and is used as soon as it works', async (t) => {
    let opened = 0
    let works = false
    const source: Source<unknown> = {
      options: z.unknown(),
      async *watch(options, context) {
        opened++
        if (!works) throw new TypeError('broken')
        yield* hearing([SELF, B]).watch?.(options, context) ?? []
      },
    }
    const { agent, clock, mesh, log } = setUp(t, { web: { sources: { s: source } } })
    await agent.start()
    await clock.advance(5 * 60_000)
    assert.ok(opened >= 5 * 12 && opened <= 5 * 12 + 10, `${opened} times`)
    assert.equal(log.lines.filter((line) => line.includes('source_failed')).length, 1)
    works = true
    await clock.advance(INTERVAL)
    assert.deepEqual([...mesh.links], [B])
  })

  it('does not disturb a plan with invalid members', async (t) => {
    const cycle: Record<string, unknown> = {}
    cycle.node = cycle
    let deep: unknown = []
    for (let depth = 0; depth < 50_000; depth++) deep = [deep]
    const members = [
      cycle,
      deep,
      10n,
      Symbol('x'),
      null,
      undefined,
      () => 1,
      { node: deep },
      { node: 7n },
      up(C),
      up(C),
    ]
    const responses = [members, [up(C), null], [null], [null, null, up(C), up(C)], [up(C), undefined], [null, up(C)]]
    let lookups = 0
    const odd = looking(async (_options, { source, now }) => {
      const given: unknown = {
        source,
        at: now(),
        outcome: 'complete',
        members: responses[lookups++ % responses.length],
      }
      return given as Observation
    })
    const { agent, clock, mesh, log } = setUp(t, { web: { sources: { odd, good: listing(() => [SELF, B]) } } })
    await agent.start()
    await clock.advance(60_000)
    assert.deepEqual([...mesh.links].sort(), [B, C])
    assert.deepEqual(
      log.lines.filter((line) => line.includes('plan_failed')),
      [],
    )
    assert.equal(log.lines.filter((line) => line.includes('members_skipped')).length > 0, true)
  })
})
