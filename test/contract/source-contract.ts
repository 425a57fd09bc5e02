import assert from 'node:assert/strict'
import type { RequestListener } from 'node:http'
import { describe, it, type TestContext } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import type { Clock } from '../../runtime/clock.ts'
import { openSource } from '../../agent/plugins/open.ts'
import { parseConfig } from '../../core/config/config.ts'
import { RollcallError } from '../../core/common/error.ts'
import { factOf } from '../../core/common/excerpt.ts'
import type { Observation } from '../../core/model/member.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { exchange, resolvConf } from '../../runtime/dns/exchange.ts'
import { asUsersPlugin } from './as-plugin.ts'
import { CONTRACT_NOW, createRestlessClock, httpContract, type HttpOptions } from './http-contract.ts'
import type { Source, SourceContext } from '../../sources/source.ts'
import type { Log } from '../../runtime/log.ts'
import { HANG_MS, soon } from '../support/until.ts'
import { BAD_BODIES, serveLoopback } from '../support/loopback.ts'

/** What a source reads in a test: a server on the loopback, a directory or a program. It ends with its test (`t.after`). */
export interface Fixture {
  /** The options with which the source finds it, as in a config. */
  readonly options: Record<string, unknown>
  /** Other parts of the source's context, for example a `fetch`. */
  readonly context?: Partial<SourceContext>
  /** The nodes that the source should list. */
  readonly nodes?: readonly NodeName[]
  /**
   * The expected error code.
   * @default any documented code
   */
  readonly code?: string
  /** For a fixture that never answers: resolves when the source waits for it. */
  readonly asked?: Promise<unknown>
}

/** Creates a fixture for one test. */
export type OpenFixture = (t: TestContext) => Fixture | Promise<Fixture>

export interface SourceContractOptions {
  /** For the titles of the tests. */
  readonly name: string
  /** As in a config. */
  readonly kind: string
  /** Returns the source, with new state for each test. Called after its options have been parsed. @default clock systemClock */
  readonly load: (clock?: Clock) => Source<unknown> | Promise<Source<unknown>>
  /** The methods that the source must have, and no others. */
  readonly methods?: readonly SourceMethod[]
  /** The source can only listen. Without a message it knows nothing, so it never reports `complete`. */
  readonly listens?: boolean
  /** This node's own name. The fixtures list it like any other node. */
  readonly self?: NodeName
  /** Valid options. */
  readonly good: Record<string, unknown>
  /** Invalid values, by the key that the message must name. */
  readonly bad: Record<string, unknown>
  /**
   * Parses the options as part of a config.
   * @default `parseConfig`
   */
  readonly parse?: (options: Record<string, unknown>) => Promise<unknown>
  /** Gives a valid response with this node and at least one other. Lists one of them twice if the format allows it. */
  readonly lists: OpenFixture
  /** Explicitly reports that there are no nodes; absent if the source has no such response. */
  readonly empty?: OpenFixture
  /** One invalid entry among valid ones, by what is wrong with it; `nodes` are the valid ones. Empty if no entry can be invalid. */
  readonly invalidEntries: Record<string, OpenFixture>
  /** Each way in which the fixture can fail, by name. Empty if it cannot fail. */
  readonly failing: Record<string, OpenFixture>
  /** Never answers; absent if the source waits for nothing. */
  readonly hangs?: OpenFixture
  /** Answers without end; absent if the source reads nothing. */
  readonly floods?: OpenFixture
  /** For a source over HTTP: how it finds its server. */
  readonly http?: HttpOptions
}

type SourceMethod = 'look' | 'watch'

const SELF = 'app@10.0.0.1'
// A time limit for each test, so that a test that hangs does not stop the whole run.
const TIMEOUT_MS = 180_000
// Only a limit for tests that hang. `At once` is within this time, and the source's deadline is after it.
const AT_ONCE_MS = 60_000
const LATER_MS = 24 * 3_600_000
// A source may use 8 MB. The rest is memory that the garbage collector has not freed yet.
const MAX_GROWTH_BYTES = 192 * 1024 * 1024

/**
 * The behaviour that every source must have. An invalid entry makes a response `partial`, with a reason: the entry could be a known node,
 * and a `complete` response without it would count as its absence. A built-in plugin is tested a second time, loaded as
 * a user's plugin is.
 */
export function sourceContract(options: SourceContractOptions): void {
  describeContract(options)
  const asPlugin = asUsersPlugin(options)
  if (asPlugin !== undefined) describeContract({ ...options, ...asPlugin })
}

function describeContract(options: SourceContractOptions): void {
  const { name, kind, load, good, bad, self = SELF, listens = false, methods = ['look'] } = options
  const parse = options.parse ?? (async (given) => parseOptions(kind, given))

  /** A source with its fixture. A test can ask it once or more often. */
  async function setUp(t: TestContext, opens: OpenFixture, { isPatient = false } = {}) {
    const fixture = await opens(t)
    const ended = new AbortController()
    t.after(() => ended.abort())
    const parsed = (await parse(fixture.options)) as Record<string, unknown>
    const given = isPatient && 'timeout' in parsed ? { ...parsed, timeout: LATER_MS } : parsed
    const source = await load()
    const { log, lines } = createKeptLog()
    const context: SourceContext = {
      source: 'contract',
      self,
      signal: ended.signal,
      now: () => CONTRACT_NOW,
      log,
      fetch,
      exchange,
      resolvConf,
      ...fixture.context,
    }
    function watch(): AsyncIterable<Observation> {
      return source.watch?.(given, context) ?? assert.fail('expected a source with watch')
    }

    /** The first observation that matches. Also returns a failed observation, and throws if the source does. */
    async function query(
      method: SourceMethod,
      isWanted: (observation: Observation) => boolean = () => true,
    ): Promise<Observation> {
      if (method === 'look') return (await source.look?.(given, context)) ?? assert.fail('expected a source with look')
      for await (const observation of watch()) {
        if (isWanted(observation) || observation.outcome === 'failed') return observation
      }
      return assert.fail('expected the watch to go on until it is wanted no more, got its end')
    }
    return { ...fixture, ended, lines, query, watch }
  }

  /** Like {@link query}, for a fixture with known nodes. A source that listens reports them one after the other. */
  async function namesIn(
    method: SourceMethod,
    { query, nodes = [] }: Awaited<ReturnType<typeof setUp>>,
  ): Promise<Observation> {
    const isWhole = ({ members = [] }: Observation) => !listens || members.length >= nodes.length
    const observation = await soon('the nodes', query(method, isWhole))
    assert.deepEqual(sortedNames(observation), [...nodes].sort())
    return observation
  }

  describe(`the ${name} source keeps the contract`, () => {
    it('accepts its options, and refuses others with key and path', async () => {
      await parse(good)
      for (const [key, value] of [...Object.entries(bad), ['graze', true]] as [string, unknown][]) {
        await assert.rejects(parse({ ...good, [key]: value }), (error) => {
          assert.ok(error instanceof RollcallError, String(error))
          assert.equal(error.code, 'config')
          const { sentence = '' } = /topologies\.web\.sources\[0\](?<sentence>.*)$/.exec(error.message)?.groups ?? {}
          assert.ok(sentence.includes(key), `expected ${key} in: ${error.message}`)
          assert.equal(/unknown (key|option)/i.test(sentence), !(key in bad), error.message)
          return true
        })
      }
    })

    it('has the methods that it declares, and no others', async () => {
      await parse(good)
      const source = await load()
      assert.deepEqual(
        (['look', 'watch'] as const).filter((method) => source[method] !== undefined),
        methods,
      )
    })

    for (const method of methods) {
      it(`lists the nodes, self included, each once and with the current time, when queried by ${method}`, {
        timeout: TIMEOUT_MS,
      }, async (t) => {
        const subject = await setUp(t, options.lists)
        assert.ok(subject.nodes?.includes(self) && subject.nodes.length > 1, 'expected a fixture with self and others')
        const observation = await namesIn(method, subject)
        assert.equal(observation.outcome, listens ? 'partial' : 'complete')
        assert.equal(observation.source, 'contract')
        assert.equal(observation.at, CONTRACT_NOW)
        for (const { status } of observation.members ?? []) assert.equal(status, 'up')
      })

      const { empty } = options
      if (empty !== undefined) {
        it(`is complete without members only if the response says so, by ${method}`, {
          timeout: TIMEOUT_MS,
        }, async (t) => {
          const { query } = await setUp(t, empty)
          const observation = await query(method)
          const { outcome, members } = observation
          assert.deepEqual([outcome, members], ['complete', []])
          assert.match(
            (observation.outcome === 'complete' && observation.reason) || '',
            /\w \w/,
            'no reason for the empty list',
          )
        })
      }

      for (const [problem, opens] of Object.entries(options.invalidEntries)) {
        it(`skips ${problem}, keeps the rest and says so, by ${method}`, { timeout: TIMEOUT_MS }, async (t) => {
          const subject = await setUp(t, opens)
          assert.ok(subject.nodes !== undefined && subject.nodes.length > 0, 'expected a fixture with good entries too')
          const observation = await namesIn(method, subject)
          assert.equal(observation.outcome, 'partial')
          if (listens) return assert.notDeepEqual(subject.lines, [])
          assert.match(observation.outcome === 'partial' ? observation.reason : '', /\S/)
        })
      }

      for (const [failure, opens] of Object.entries(options.failing)) {
        it(`fails with a code and without members at ${failure}, by ${method}`, { timeout: TIMEOUT_MS }, async (t) => {
          const { query, code } = await setUp(t, opens)
          assertFailure(await outcomeOf(query(method)), code)
        })
      }

      const { hangs, floods } = options
      if (hangs !== undefined) {
        it(`ends at once when its signal aborts, and leaves nothing open, by ${method}`, {
          timeout: TIMEOUT_MS,
        }, async (t) => {
          const { query, asked, ended } = await setUp(t, hangs, { isPatient: true })
          const before = resources()
          const outcome = outcomeOf(query(method))
          await asked
          ended.abort(new Error('enough'))
          const isOver = await within(AT_ONCE_MS, outcome)
          assert.ok(isOver, `expected the ${method} to end at once, got no end within ${AT_ONCE_MS} ms`)
          const { observation } = await outcome
          assert.ok(observation === undefined || observation.outcome === 'failed', JSON.stringify(observation))
          await assertNothingLeft(before)
        })

        it(`sends no request after its signal has aborted, by ${method}`, { timeout: TIMEOUT_MS }, async (t) => {
          const { query, ended } = await setUp(t, hangs, { isPatient: true })
          const before = resources()
          ended.abort(new Error('enough'))
          const { observation } = await outcomeOf(query(method))
          assert.ok(observation === undefined || observation.outcome === 'failed', JSON.stringify(observation))
          await assertNothingLeft(before)
        })
      }

      if (floods !== undefined) {
        it(`stops reading an endless response before it fills the memory, by ${method}`, {
          timeout: TIMEOUT_MS,
        }, async (t) => {
          const { query, code } = await setUp(t, floods)
          const before = resources()
          const watched = watchMemory()
          const outcome = await outcomeOf(query(method))
          const growth = watched.end()
          assertFailure(outcome, code)
          assert.ok(growth < MAX_GROWTH_BYTES, `grew by ${Math.round(growth / 1e6)} MB`)
          await assertNothingLeft(before)
        })
      }
    }

    if (methods.includes('watch')) {
      it('ends at once while it waits for more, and leaves nothing open', { timeout: TIMEOUT_MS }, async (t) => {
        const { watch, ended } = await setUp(t, options.lists)
        const before = resources()
        const iterator = watch()[Symbol.asyncIterator]()
        assert.equal((await iterator.next()).done, false)
        const rest = (async () => {
          while ((await iterator.next()).done !== true);
        })().catch(() => undefined)
        await turn()
        ended.abort(new Error('enough'))
        assert.ok(
          await within(AT_ONCE_MS, rest),
          `expected the watch to end at once, got no end within ${AT_ONCE_MS} ms`,
        )
        await assertNothingLeft(before)
      })
    } else {
      it('is queried again after 0.8 to 1.0 of the interval, at random', { timeout: TIMEOUT_MS }, async (t) => {
        const { options: given } = await options.lists(t)
        const parsed = (await parse(given)) as Record<string, unknown>
        const { clock, waits } = createRestlessClock((ms) => ms <= 5_000, [0, 0.5, 1])
        const log = createKeptLog().log
        const config = { id: 'contract', kind, options: parsed }
        const common = { topology: 'web', intervalMs: 5_000, self, log, clock, load: async () => await load() }
        const opened = await openSource(config, common)
        const ended = new AbortController()
        t.after(() => ended.abort())
        let looks = 0
        for await (const { outcome } of opened.watch(ended.signal)) {
          assert.equal(outcome, 'complete')
          if (++looks === 4) break
        }
        assert.deepEqual(waits, [4_000, 4_500, 5_000])
      })
    }

    if (options.http !== undefined) httpContract({ kind, http: options.http, self, load, parse })

    it('uses only the clock that it is given', { timeout: TIMEOUT_MS }, async (t) => {
      t.mock.method(Date, 'now', () => {
        // fetch reads the real clock, even after the response of an earlier test.
        const frames = new Error('a source read Date.now').stack?.split('\n').slice(1) ?? []
        const caller = frames.find((frame) => !/source-contract|node:internal\/test_runner/.test(frame))
        assert.doesNotMatch(caller ?? '', /^(?!.*node_modules).*\/(agent|functions|core)\//, 'a source read Date.now')
        return CONTRACT_NOW
      })
      const subject = await setUp(t, options.lists)
      await namesIn(methods[0] ?? 'look', subject)
    })
  })
}

/**
 * The options as `parseConfig` returns them for the only source of a topology `web`. A busy machine can exceed a source's default timeout,
 * so that is replaced by one that only a hang reaches.
 */
export function parseOptions(kind: string, options: Record<string, unknown>): Record<string, unknown> {
  const raw = { topologies: { web: { sources: [{ [kind]: options }] } } }
  const { web } = parseConfig(raw, { file: 'rollcall.yaml', env: {} }).topologies
  const parsed = web?.sources[0]?.options ?? {}
  return 'timeout' in parsed && !('timeout' in options) ? { ...parsed, timeout: HANG_MS } : parsed
}

/** Returns a function that makes a fixture of a request handler. `optionsOf` gives the source's options for the address of the server. */
export function servedFixtures(optionsOf: (url: string) => Fixture['options']) {
  return (handle: RequestListener, rest: Partial<Fixture> = {}): OpenFixture =>
    async (t) => {
      const { url, asked } = await serveLoopback(t, handle)
      return { options: optionsOf(url), asked, ...rest }
    }
}

/** One fixture for each response body that no source may accept, for `failing`. */
export function badBodies(fixtureOf: (body: string) => OpenFixture): Record<string, OpenFixture> {
  return Object.fromEntries(Object.entries(BAD_BODIES).map(([what, body]) => [what, fixtureOf(body)]))
}

interface Outcome {
  observation?: Observation
  thrown?: unknown
}

async function outcomeOf(asked: Promise<Observation>): Promise<Outcome> {
  try {
    return { observation: await asked }
  } catch (thrown) {
    return { thrown }
  }
}

/** A failure is never an empty response: the source either throws or reports `failed`. */
function assertFailure({ observation, thrown }: Outcome, expected: string | undefined): void {
  if (observation !== undefined) assert.equal(observation.outcome, 'failed', JSON.stringify(observation).slice(0, 500))
  else assert.ok(thrown instanceof RollcallError, `expected a RollcallError, got ${String(thrown)}`)
  const error = observation?.outcome === 'failed' ? observation.error : (thrown as RollcallError)
  assert.match(error.code, /^[a-z][a-z0-9_]*$/)
  assert.notEqual(error.code, 'internal', error.message)
  assert.match(error.message, /^[^\s[][^\n]*$/, `not one line without a prefix: ${error.message}`)
  assert.match(factOf(error.message), /\S \S/, `no first sentence that says what failed: ${error.message}`)
  assert.doesNotMatch(error.message, /\bundefined\b|\[object /, `a value is missing: ${error.message}`)
  if (expected !== undefined) assert.equal(error.code, expected, error.message)
}

function sortedNames({ members = [] }: Observation): NodeName[] {
  return members.map(({ node }) => node).sort()
}

async function within(ms: number, work: Promise<unknown>): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<false>()
  const timer = setTimeout(resolve, ms, false)
  try {
    return await Promise.race([promise, work.then(() => true)])
  } finally {
    clearTimeout(timer)
  }
}

/** The resources that keep this process alive, with their counts. */
function resources(): Map<string, number> {
  const counts = new Map<string, number>()
  for (const kind of process.getActiveResourcesInfo()) counts.set(kind, (counts.get(kind) ?? 0) + 1)
  return counts
}

/** Closed resources disappear within a few turns. Others never do. */
async function assertNothingLeft(before: ReadonlyMap<string, number>): Promise<void> {
  const deadline = performance.now() + AT_ONCE_MS
  let left: string[] = []
  do {
    await turn()
    left = [...resources()].flatMap(([kind, count]) =>
      kind !== 'Immediate' && count > (before.get(kind) ?? 0) ? [`${count - (before.get(kind) ?? 0)} ${kind}`] : [],
    )
  } while (left.length > 0 && performance.now() < deadline)
  assert.deepEqual(left, [], 'expected nothing left open')
}

function watchMemory(): { end: () => number } {
  const used = () => {
    const { heapUsed, external } = process.memoryUsage()
    return heapUsed + external
  }
  const before = used()
  let most = before
  const note = () => void (most = Math.max(most, used()))
  const timer = setInterval(note, 5)
  return {
    end() {
      clearInterval(timer)
      note()
      return most - before
    },
  }
}

function createKeptLog(): { log: Log; lines: string[] } {
  const lines: string[] = []
  const note = (_fields: object, message: string) => void lines.push(message)
  return { lines, log: { debug: () => undefined, info: note, warn: note, error: note } }
}
