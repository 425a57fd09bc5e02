import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { RollcallError } from '../../../core/common/error.ts'
import { type MembersDocument, membersDocumentSchema } from '../../../core/protocol/documents.ts'
import { createTopologyCache, type TopologyCache } from '../../../functions/cache/topology-cache.ts'
import {
  complete,
  createClock,
  createMemoryLog,
  createScripted,
  failing,
  topologiesOf,
} from '../../support/scripted.ts'

const DOWN = failing(new RollcallError('dns_unreachable', 'No DNS server responded.'))

function setUp({
  topology = {},
  second = false,
  freshWaitMs,
}: {
  topology?: object
  second?: boolean
  freshWaitMs?: number
} = {}) {
  const clock = createClock()
  const log = createMemoryLog()
  const first = createScripted(complete('a@h', 'b@h'))
  const other = createScripted(complete('c@h'))
  const sources = [{ static: { nodes: [] } }, ...(second ? [{ dns: { query: 'x.test', basename: 'app' } }] : [])]
  const config = topologiesOf({ web: { interval: '5s', sources, ...topology } }).web
  assert.ok(config)
  const cache = createTopologyCache({
    topology: 'web',
    config,
    loaders: { static: async () => first.source, dns: async () => other.source },
    context: { now: clock.now, log, fetch },
    freshWaitMs,
  })
  return { clock, log, first, other, cache, document: () => documentOf(cache, clock.now()) }
}

async function documentOf(cache: TopologyCache, time: number): Promise<MembersDocument> {
  await cache.refresh()
  const view = cache.snapshot()
  assert.ok(view, 'a view')
  return membersDocumentSchema.parse(JSON.parse(view.render(time)))
}

function namesOf({ members }: MembersDocument): string[] {
  return members.map(({ node }) => node)
}

describe('a cache', () => {
  it('queries a source once per interval, however many callers there are', async () => {
    const { cache, first, clock } = setUp()
    await Promise.all(Array.from({ length: 1_000 }, async () => await cache.refresh()))
    assert.equal(first.asked(), 1)
    clock.pass(4_999)
    assert.equal(cache.refresh(), undefined, 'nothing to wait for while it is fresh')
    clock.pass(1)
    await Promise.all(Array.from({ length: 1_000 }, async () => await cache.refresh()))
    assert.equal(first.asked(), 2)
  })

  it('has the reasons for a partial and for an empty response in its document', async () => {
    const { first, other, document } = setUp({ second: true })
    const said = { reason: 'NXDOMAIN for A x.test from udp://10.0.0.53:53', code: 'dns_nxdomain' }
    first.say(async ({ source, now }) => ({ source, at: now(), outcome: 'complete', members: [], ...said }))
    other.say(async ({ source, now }) => ({
      source,
      at: now(),
      outcome: 'partial',
      members: [],
      reason: 'a page failed',
    }))
    assert.deepEqual((await document()).sources, [
      {
        source: 'static',
        outcome: 'complete',
        ageMs: 0,
        holdsMs: 5_000,
        ...said,
        notices: [{ kind: 'empty', code: said.code, message: said.reason }],
      },
      {
        source: 'dns',
        outcome: 'partial',
        ageMs: 0,
        holdsMs: 5_000,
        reason: 'a page failed',
        notices: [{ kind: 'partial', message: 'a page failed' }],
      },
    ])
  })

  it('queries no source on its own', async () => {
    const { first, cache } = setUp()
    assert.equal(cache.snapshot(), undefined)
    assert.deepEqual(cache.observations(), [])
    assert.equal(first.asked(), 0)
  })

  it('retries a failing source with a backoff that ends at the interval, and begins again after a response', async () => {
    const { cache, first, clock } = setUp()
    const delays = []
    for (const lookup of [...Array(6).fill(DOWN), complete('a@h'), DOWN]) {
      first.say(lookup)
      await cache.refresh()
      delays.push(cache.retryAfterMs())
      clock.pass(cache.retryAfterMs() - 1)
      await cache.refresh()
      clock.pass(1)
    }
    assert.deepEqual(delays, [500, 1_000, 2_000, 4_000, 5_000, 5_000, 5_000, 500])
    assert.equal(first.asked(), delays.length)
  })

  it('gives up a source that hangs a second after its own timeout, whose message would say more', async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const { cache, first, log } = setUp()
    let signal: AbortSignal | undefined
    first.say((context) => {
      signal = context.signal
      return new Promise(() => undefined)
    })
    const refresh = cache.refresh()
    const failuresAfter = async (ms: number) => {
      await turn()
      t.mock.timers.tick(ms)
      await turn()
      return JSON.stringify(log).split('source failed').length - 1
    }
    assert.equal(await failuresAfter(5_999), 0)
    assert.equal(await failuresAfter(1), 1)
    await refresh
    assert.equal(signal?.aborted, true)
    const [observation] = cache.observations()
    assert.equal(observation?.outcome === 'failed' && observation.error.code, 'timeout')
  })

  it('waits as long as a source asks', async () => {
    const { cache, first, clock } = setUp()
    first.say(failing(new RollcallError('throttled', 'Slow down.', { retryAfterMs: 3_600_000 })))
    await cache.refresh()
    assert.equal(cache.retryAfterMs(), 3_600_000)
    clock.pass(3_599_999)
    await cache.refresh()
    assert.equal(first.asked(), 1)
    clock.pass(1)
    await cache.refresh()
    assert.equal(first.asked(), 2)
  })

  it('queries on demand with interval never, and the callers of one second share a query', async () => {
    const { cache, first, clock } = setUp({ topology: { interval: 'never' } })
    await cache.refresh()
    clock.pass(999)
    await cache.refresh()
    assert.equal(first.asked(), 1)
    clock.pass(1)
    await cache.refresh()
    assert.equal(first.asked(), 2)
  })

  it('continues to query after the clock was set back', async () => {
    const { cache, first, clock } = setUp()
    await cache.refresh()
    clock.pass(-3_600_000)
    await cache.refresh()
    assert.equal(first.asked(), 2)
  })

  it('has no snapshot until a source has responded, which is not the same as an empty one', async () => {
    const { cache, first, clock, document } = setUp()
    first.say(DOWN)
    await cache.refresh()
    assert.equal(cache.snapshot(), undefined)
    first.say(complete())
    clock.pass(5_000)
    assert.deepEqual(namesOf(await document()), [])
  })

  it('keeps the last response of a failing source, marked as stale and with its age, until it is too old', async () => {
    const { cache, first, clock, document } = setUp({ topology: { policy: { stale: '1m' } } })
    await cache.refresh()
    first.say(DOWN)
    clock.pass(30_000)
    const { outcome, stale, ageMs, sources, ...rest } = await document()
    assert.deepEqual({ outcome, stale, ageMs }, { outcome: 'failed', stale: true, ageMs: 30_000 })
    const error = { code: 'dns_unreachable', message: 'No DNS server responded.' }
    assert.deepEqual(sources, [{ source: 'static', outcome: 'failed', ageMs: 30_000, error }])
    assert.deepEqual(
      rest.members.map(({ node }) => node),
      ['a@h', 'b@h'],
    )
    clock.pass(30_001)
    assert.equal(cache.snapshot(), undefined, 'at once, not only after the next ask')
    const [observation] = cache.observations()
    assert.deepEqual([observation?.outcome, observation?.members], ['failed', undefined])
  })

  it('gives the plan a failure, with the members of the last response', async () => {
    const { cache, first, clock } = setUp()
    await cache.refresh()
    first.say(DOWN)
    clock.pass(5_000)
    await cache.refresh()
    const [observation] = cache.observations()
    assert.equal(observation?.outcome, 'failed')
    assert.equal(observation?.at, clock.now())
    assert.equal(observation?.members?.length, 2)
  })

  it('responds with the known members while a source is slow, and uses the late response when it arrives', async () => {
    const { cache, first, clock, document } = setUp({ freshWaitMs: 0 })
    await cache.refresh()
    const { promise, resolve } = Promise.withResolvers<void>()
    first.say(async (context) => {
      await promise
      return await complete('late@h')(context)
    })
    clock.pass(5_000)
    const kept: Promise<void>[] = []
    await cache.refresh((ask) => kept.push(ask))
    const before = await document()
    assert.deepEqual([namesOf(before), before.ageMs, before.stale], [['a@h', 'b@h'], 5_000, false])
    resolve()
    await Promise.all(kept)
    assert.deepEqual(namesOf(await document()), ['late@h'])
  })

  it('calls a source that does not load in time a failure, and leaves no unhandled rejection', async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const config = topologiesOf({ web: { interval: '5s', sources: [{ static: { nodes: [] } }] } }).web
    assert.ok(config)
    const context = { now: createClock().now, log: createMemoryLog(), fetch }
    const loaders = { static: () => new Promise<never>(() => {}) }
    const cache = createTopologyCache({ topology: 'web', config, loaders, context })
    const refresh = cache.refresh()
    await new Promise(setImmediate)
    t.mock.timers.tick(6_000)
    await refresh
    const [observation] = cache.observations()
    assert.equal(observation?.outcome === 'failed' && observation.error.code, 'timeout')
  })

  it('queries again if a query died without an end, and uses only the new one', async (t) => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const { cache, first, clock, document } = setUp()
    const { promise, resolve } = Promise.withResolvers<void>()
    first.say(async (context) => {
      await promise
      return await complete('dead@h')(context)
    })
    const dead = cache.refresh()
    await new Promise(setImmediate)
    first.say(complete('new@h'))
    clock.pass(7_000) // the timers of a request that is over do not fire
    assert.deepEqual(namesOf(await document()), ['new@h'])
    resolve()
    t.mock.timers.tick(10_000)
    await dead
    assert.deepEqual(namesOf(await document()), ['new@h'])
  })

  it('passes every new query to the host, which must keep the process alive for it', async () => {
    const { cache } = setUp({ second: true })
    const kept: Promise<void>[] = []
    await cache.refresh((ask) => kept.push(ask))
    await cache.refresh((ask) => kept.push(ask))
    assert.equal(kept.length, 2)
  })

  it('merges its sources: leaving wins over up, and the order of the sources does not matter', async () => {
    const { first, other, document } = setUp({ second: true })
    first.say(complete('b@h', 'a@h'))
    other.say(complete({ node: 'a@h', status: 'leaving' }, 'c@h'))
    const { members, outcome } = await document()
    assert.equal(outcome, 'complete')
    assert.deepEqual(members, [
      { node: 'a@h', status: 'leaving' },
      { node: 'b@h', status: 'up' },
      { node: 'c@h', status: 'up' },
    ])
  })

  it('is partial while one of two sources fails, and stale only if it uses an old response', async () => {
    const { first, other, clock, document } = setUp({ second: true })
    other.say(DOWN)
    const never = await document()
    assert.deepEqual([never.outcome, never.stale, namesOf(never)], ['partial', false, ['a@h', 'b@h']])
    other.say(complete('c@h'))
    clock.pass(5_000)
    assert.equal((await document()).outcome, 'complete')
    first.say(DOWN)
    clock.pass(5_000)
    const now = await document()
    assert.deepEqual([now.outcome, now.stale, now.ageMs], ['partial', true, 5_000])
    assert.deepEqual(namesOf(now), ['a@h', 'b@h', 'c@h'])
  })

  it('gives equal content the same revision, whenever and in whatever order it arrived', async () => {
    const [one, two] = [setUp(), setUp()]
    two.first.say(complete('b@h', 'a@h'))
    two.clock.pass(123_456)
    assert.equal((await one.document()).revision, (await two.document()).revision)
    const revision = (await one.document()).revision
    one.first.say(DOWN)
    one.clock.pass(5_000)
    assert.notEqual((await one.document()).revision, revision, 'an outcome is content')
  })

  it('truncates a response to maxMembers, always to the same members, and calls it partial', async () => {
    const { first, clock, document } = setUp({ topology: { policy: { maxMembers: 2 } } })
    first.say(complete('c@h', 'a@h', 'b@h'))
    const { outcome, members } = await document()
    assert.deepEqual([outcome, members.map(({ node }) => node)], ['partial', ['a@h', 'b@h']])
    first.say(complete('b@h', 'c@h', 'a@h'))
    clock.pass(5_000)
    assert.deepEqual(namesOf(await document()), ['a@h', 'b@h'])
  })

  it('logs a failure and its end once', async () => {
    const { cache, first, clock, log } = setUp()
    for (const look of [DOWN, DOWN, complete('a@h'), complete('a@h')]) {
      first.say(look)
      await cache.refresh()
      clock.pass(5_000)
    }
    assert.deepEqual(
      log.lines.map(({ level, message }) => `${level}: ${message}`),
      ['warn: source failed', 'info: source recovered'],
    )
  })
})
