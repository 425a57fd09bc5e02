import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createLookup, type Look, poll } from '../../../sources/shared/poll.ts'
import { AnyCodeError } from '../../../core/common/error.ts'
import type { Observation } from '../../../core/model/member.ts'
import type { Source } from '../../../sources/source.ts'
import { complete, createFakeLog, looking } from '../../support/fakes.ts'
import { createManualClock, type ManualClock } from '../../support/manual-clock.ts'

/** Reads a poll to its end. Records the times of the requests, and the observations. */
function follow(
  t: TestContext,
  look: (clock: ManualClock) => Look,
  { intervalMs = 5_000, random = (): number => 1 } = {},
) {
  const clock = createManualClock({ random })
  const ended = new AbortController()
  t.after(() => ended.abort())
  const began = clock.now()
  const looks: number[] = []
  const given: Observation[] = []
  const asked: Look = async (signal) => {
    looks.push(clock.now() - began)
    return await look(clock)(signal)
  }
  const done = (async () => {
    for await (const observation of poll(asked, { intervalMs, signal: ended.signal, clock })) given.push(observation)
  })()
  return { clock, ended, looks, given, done }
}

const responses =
  (clock: ManualClock): Look =>
  async () =>
    complete('s', clock.now(), [])
const fails =
  (retryAfterMs?: number, code = 'down') =>
  (clock: ManualClock): Look =>
  async () => ({
    source: 's',
    at: clock.now(),
    outcome: 'failed',
    error: { code, message: '', ...(retryAfterMs !== undefined && { retryAfterMs }) },
  })

test('a poll queries at once and then at every interval', async (t) => {
  const { clock, looks, given } = follow(t, responses)
  await clock.advance(10_000)
  assert.deepEqual(looks, [0, 5_000, 10_000])
  assert.equal(given.length, 3)
})

test('each wait is 0.8 to 1.0 of the interval', async (t) => {
  const chances = [0, 0.5, 1]
  const { clock, looks } = follow(t, responses, { random: () => chances.shift() ?? 1 })
  await clock.advance(13_500)
  assert.deepEqual(looks, [0, 4_000, 8_500, 13_500])
})

test('the interval counts from start to start, and a slow lookup is still followed by a pause', async (t) => {
  const slow = (ms: number) => (clock: ManualClock) => async (signal: AbortSignal) => {
    await clock.sleep(ms, signal)
    return complete('s', clock.now(), [])
  }
  const some = follow(t, slow(2_000))
  await some.clock.advance(10_000)
  assert.deepEqual(some.looks, [0, 5_000, 10_000])
  const all = follow(t, slow(8_000))
  await all.clock.advance(17_000)
  assert.deepEqual(all.looks, [0, 8_500, 17_000])
})

test('a failing source is queried at its interval, however long it fails', async (t) => {
  const { clock, looks } = follow(t, fails())
  await clock.advance(30_000)
  assert.deepEqual(looks, [0, 5_000, 10_000, 15_000, 20_000, 25_000, 30_000])
})

test('only the first retry comes early, so a failing server gets no more requests than a healthy one', async (t) => {
  const { clock, looks } = follow(t, fails(), { random: () => 0 })
  await clock.advance(10_000)
  assert.deepEqual(looks, [0, 500, 4_500, 8_500])
})

test('the time of a failed lookup counts toward the interval, but not toward a Retry-After', async (t) => {
  const failsSlowly = (retryAfterMs?: number) => (clock: ManualClock) => async (signal: AbortSignal) => {
    await clock.sleep(10_000, signal)
    return await fails(retryAfterMs)(clock)(signal)
  }
  const silent = follow(t, failsSlowly())
  await silent.clock.advance(21_000)
  assert.deepEqual(silent.looks, [0, 10_500, 21_000])
  const busy = follow(t, failsSlowly(20_000))
  await busy.clock.advance(35_000)
  assert.deepEqual(busy.looks, [0, 35_000])
})

for (const code of ['http_429', 'too_many_requests', 'throttled']) {
  test(`the waits after ${code} double up to 30 s, and start again after a response`, async (t) => {
    let isThrottling = true
    const { clock, looks } = follow(t, (at) => (isThrottling ? fails(undefined, code)(at) : responses(at)))
    await clock.advance(95_000)
    assert.deepEqual(looks, [0, 5_000, 15_000, 35_000, 65_000, 95_000])
    isThrottling = false
    await clock.advance(30_000)
    isThrottling = true
    await clock.advance(10_000)
    assert.deepEqual(looks.slice(6), [125_000, 130_000, 135_000])
  })
}

test('a stale response is not a failure of the function, which is queried at its interval', async (t) => {
  const { clock, looks } = follow(t, (at) => async (signal) => ({ ...(await fails()(at)(signal)), members: [] }))
  await clock.advance(20_000)
  assert.deepEqual(looks, [0, 5_000, 10_000, 15_000, 20_000])
})

test('a throttled source with an interval above 30 s is queried at its interval', async (t) => {
  const { clock, looks } = follow(t, fails(undefined, 'http_429'), { intervalMs: 120_000 })
  await clock.advance(360_000)
  assert.deepEqual(looks, [0, 120_000, 240_000, 360_000])
})

test('a source that asks for a wait gets it, and the query comes up to an interval later', async (t) => {
  for (const [chance, afterMs] of [
    [0, 500],
    [1, 5_000],
  ] as const) {
    const random = () => chance
    const some = follow(t, fails(12_000), { random })
    await some.clock.advance(12_000 + afterMs)
    assert.deepEqual(some.looks, [0, 12_000 + afterMs])
    const ages = follow(t, fails(3_600_000), { random })
    await ages.clock.advance(3_600_000 + afterMs)
    assert.deepEqual(ages.looks, [0, 3_600_000 + afterMs])
  }
})

test('a source that asks for less than the interval is not queried more often', async (t) => {
  const { clock, looks } = follow(t, fails(0))
  await clock.advance(5_000)
  assert.deepEqual(looks, [0, 5_000])
})

test('an interval of 0 never polls', async (t) => {
  const { clock, looks, ended, done } = follow(t, responses, { intervalMs: 0 })
  await clock.advance(86_400_000)
  assert.deepEqual(looks, [])
  ended.abort()
  await done
})

test('the signal ends a poll during its wait and leaves no timer', async (t) => {
  const { clock, ended, done } = follow(t, responses)
  await clock.advance(1_000)
  assert.equal(clock.sleeping(), 1)
  ended.abort()
  await done
  assert.equal(clock.sleeping(), 0)
})

function lookOf(source: Source<unknown>, timeoutMs = 1_000) {
  const clock = createManualClock()
  const context = { source: 's', now: clock.now, log: createFakeLog(), fetch }
  return { clock, look: createLookup(source, { options: {}, context, clock, timeoutMs }) }
}

const { signal } = new AbortController()

test('an error of a lookup becomes a failure, with its code', async () => {
  const { look } = lookOf(
    looking(async () => {
      throw new AnyCodeError('refused', 'The request was refused.', { retryAfterMs: 7 })
    }),
  )
  const observation = await look(signal)
  assert.equal(observation.outcome, 'failed')
  assert.deepEqual(observation.outcome === 'failed' && observation.error, {
    code: 'refused',
    message: 'The request was refused.',
    retryAfterMs: 7,
  })
})

test('a lookup that hangs fails with timeout, and its signal has the reason', async () => {
  let own: AbortSignal | undefined
  const { clock, look } = lookOf(
    looking((_options, context) => {
      own = context.signal
      return new Promise(() => undefined)
    }),
  )
  const looking_ = look(signal)
  await clock.advance(999)
  assert.equal(own?.aborted, false)
  await clock.advance(1)
  const observation = await looking_
  assert.equal(observation.outcome === 'failed' && observation.error.code, 'timeout')
  assert.equal(own?.aborted, true)
})

test('a response cancels the deadline of its lookup', async () => {
  const { clock, look } = lookOf(looking(async (_options, { now }) => complete('s', now(), [])))
  assert.equal((await look(signal)).outcome, 'complete')
  assert.equal(clock.sleeping(), 0)
})

for (const [what, given] of Object.entries({
  nothing: undefined,
  'no time': { outcome: 'complete', members: [] },
  'a time that is not a number': { at: 'now', outcome: 'complete', members: [] },
  'no members': { at: 1, outcome: 'complete' },
  'another outcome': { at: 1, outcome: 'empty', members: [] },
  'a failure without an error': { at: 1, outcome: 'failed' },
  'a failure with members that are not a list': {
    at: 1,
    outcome: 'failed',
    members: 5,
    error: { code: 'a', message: 'b' },
  },
})) {
  test(`a lookup that gives ${what} fails with bad_observation`, async () => {
    const { look } = lookOf(looking(async () => given as unknown as Observation))
    const observation = await look(signal)
    assert.equal(observation.outcome === 'failed' && observation.error.code, 'bad_observation')
  })
}
