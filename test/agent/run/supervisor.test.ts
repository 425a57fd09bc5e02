import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { supervise } from '../../../agent/run/supervisor.ts'
import { createManualClock, type ManualClock } from '../../support/manual-clock.ts'

function setUp(
  t: TestContext,
  open: (signal: AbortSignal, clock: ManualClock) => AsyncIterable<number>,
  { silenceMs = Infinity, extraSilenceMs = (): number => 0 } = {},
) {
  const clock = createManualClock()
  const ended = new AbortController()
  t.after(() => ended.abort())
  const began = clock.now()
  const opened: number[] = []
  const items: number[] = []
  const errors: unknown[] = []
  const done = supervise(
    (signal) => {
      opened.push(clock.now() - began)
      return open(signal, clock)
    },
    {
      name: 'test',
      signal: ended.signal,
      clock,
      silenceMs,
      extraSilenceMs,
      onItem: (item) => void items.push(item),
      onEnd: (error) => errors.push(error),
    },
  )
  return { clock, ended, opened, items, errors, done }
}

const codes = (errors: unknown[]) => errors.map((error) => (error as { code?: string }).code)

test('a stream that ends is opened again, with a backoff that grows to 5 s', async (t) => {
  const { clock, opened, errors } = setUp(t, async function* () {})
  await clock.advance(21_000)
  assert.deepEqual(opened, [0, 2_000, 6_000, 11_000, 16_000, 21_000])
  assert.ok(codes(errors).every((code) => code === 'watch_ended'))
})

test('a stream that gives one item and then fails each time backs off too', async (t) => {
  const { clock, opened, items } = setUp(t, async function* () {
    yield 1
    throw new Error('broken')
  })
  await clock.advance(16_000)
  assert.deepEqual(opened, [0, 2_000, 6_000, 11_000, 16_000])
  assert.deepEqual(items, [1, 1, 1, 1, 1])
})

test('a stream that lasted long is opened again soon', async (t) => {
  const { clock, opened } = setUp(t, async function* (_signal, clock) {
    await clock.sleep(60_000, new AbortController().signal)
    yield 1
  })
  await clock.advance(125_000)
  assert.deepEqual(opened, [0, 61_000, 122_000])
})

test('a silent stream counts as dead, and its signal aborts', async (t) => {
  const signals: AbortSignal[] = []
  const { clock, errors } = setUp(
    t,
    (signal) => {
      signals.push(signal)
      return { [Symbol.asyncIterator]: () => ({ next: () => new Promise(() => undefined) }) }
    },
    { silenceMs: 10_000 },
  )
  await clock.advance(10_000)
  assert.deepEqual(codes(errors), ['timeout'])
  assert.equal(signals[0]?.aborted, true)
})

test('a stream may be silent for longer after an item that says so', async (t) => {
  const open = async function* (signal: AbortSignal, clock: ManualClock) {
    for (let item = 0; ; item++) {
      yield item
      await clock.sleep(60_000, signal)
    }
  }
  const { clock, items, errors } = setUp(t, open, { silenceMs: 10_000, extraSilenceMs: () => 50_001 })
  await clock.advance(120_000)
  assert.deepEqual([items, errors], [[0, 1, 2], []])
})

test('a stream that floods leaves time for everything else', async (t) => {
  const { items, ended, done } = setUp(t, async function* () {
    for (let item = 0; ; item++) yield item
  })
  for (let count = 0; count < 10; count++) await turn()
  assert.ok(items.length > 0 && items.length < 100, `${items.length} items in 10 turns`)
  ended.abort()
  await done
})

test('the signal ends a stream that hangs, runs its finally block, and leaves no timer', async (t) => {
  let closed = false
  const { clock, ended, done } = setUp(t, async function* (signal, clock) {
    try {
      yield 1
      await clock.sleep(Infinity, signal)
    } finally {
      closed = true
    }
  })
  await clock.advance(1_000)
  ended.abort()
  await done
  await turn()
  assert.equal(closed, true)
  assert.equal(clock.sleeping(), 0)
})
