import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { describe, it } from 'node:test'
import { isTimedOut, withDeadline, withTimeout } from '../../runtime/with-timeout.ts'

const LONG_MS = 600_000

/** Resolves with the reason when the signal aborts. */
function abortOf(signal: AbortSignal): Promise<unknown> {
  const { promise, resolve } = Promise.withResolvers<unknown>()
  if (signal.aborted) resolve(signal.reason)
  signal.addEventListener('abort', () => resolve(signal.reason))
  return promise
}

describe('work with a time limit', () => {
  it('gives the result of the work, and leaves no listener and no timer', async () => {
    const { signal } = new AbortController()
    const timers = () => process.getActiveResourcesInfo().filter((resource) => resource === 'Timeout').length
    const before = timers()
    let own: AbortSignal | undefined
    const given = await withTimeout({ ms: LONG_MS, signal }, async (limit) => {
      own = limit
      assert.equal(limit.aborted, false)
      assert.deepEqual([getEventListeners(signal, 'abort').length, timers()], [1, before + 1])
      return 'given'
    })
    assert.equal(given, 'given')
    assert.deepEqual([getEventListeners(signal, 'abort').length, timers()], [0, before])
    assert.equal(own?.aborted, true, 'what the work has begun beside ends with it')
  })

  it('throws the error of the work, and leaves nothing either', async () => {
    const { signal } = new AbortController()
    const failing = withTimeout({ ms: LONG_MS, signal }, async () => assert.fail('of the work'))
    await assert.rejects(failing, { message: 'of the work' })
    assert.equal(getEventListeners(signal, 'abort').length, 0)
  })

  it('aborts the signal of the work when the time is over', async () => {
    const reason = await withTimeout({ ms: 1 }, async (limit) => {
      await abortOf(limit)
      assert.equal(isTimedOut(limit), true)
      return limit.reason
    })
    assert.match(String(reason), /^TimeoutError: .* 1 ms/)
  })

  it('aborts it with the reason of the outer signal, also if that was aborted before', async () => {
    const ending = new AbortController()
    const reason = new Error('of the caller')
    const asked = withTimeout({ ms: LONG_MS, signal: ending.signal }, async (limit) => [
      await abortOf(limit),
      isTimedOut(limit),
    ])
    ending.abort(reason)
    assert.deepEqual(await asked, [reason, false])
    assert.equal(await withTimeout({ ms: LONG_MS, signal: ending.signal }, abortOf), reason)
  })

  it('accepts a time that is too long for a timer', async () => {
    assert.equal(await withTimeout({ ms: Infinity }, async (limit) => limit.aborted), false)
  })
})

describe('a deadline', () => {
  const expected = 'a response'
  const ignoresSignal = () => new Promise<never>(() => undefined)

  it('gives the result of the work, or its error', async () => {
    assert.equal(await withDeadline(async () => 'given', { ms: LONG_MS, expected }), 'given')
    const failing = () => {
      throw new Error('of the work')
    }
    await assert.rejects(withDeadline(failing, { ms: LONG_MS, expected }), { message: 'of the work' })
  })

  it('ends work that ignores its signal', async () => {
    const message = / 1 ms waiting for a response/
    await assert.rejects(withDeadline(ignoresSignal, { ms: 1, expected }), { code: 'timeout', message })
  })

  it('ends it with the outer signal, also if that was aborted before', async () => {
    const ending = new AbortController()
    const ended = { code: 'aborted', message: /a response.*agent is stopping/ }
    const waiting = assert.rejects(withDeadline(ignoresSignal, { ms: LONG_MS, expected, signal: ending.signal }), ended)
    ending.abort()
    await waiting
    await assert.rejects(withDeadline(ignoresSignal, { ms: LONG_MS, expected, signal: ending.signal }), ended)
  })

  it('measures the time with the clock that it is given', async () => {
    const asked: number[] = []
    const clock = { now: () => 0, random: () => 0, sleep: async (ms: number) => void asked.push(ms) }
    await assert.rejects(withDeadline(ignoresSignal, { ms: LONG_MS, expected, clock }), { code: 'timeout' })
    assert.deepEqual(asked, [LONG_MS])
  })
})
