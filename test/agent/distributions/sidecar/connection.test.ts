import assert from 'node:assert/strict'
import { setImmediate as turn } from 'node:timers/promises'
import { type TestContext, test } from 'node:test'
import { createSidecarConnection } from '../../../../agent/distributions/sidecar/connection.ts'
import { createIdentity } from '../../../../agent/distributions/erlang/identity.ts'
import type { Clock } from '../../../../runtime/clock.ts'
import { acceptAs, startFake } from '../../../support/fake-node.ts'

const SELF = 'app@127.0.0.1'
const quiet = { debug() {}, info() {}, warn() {}, error() {} }

/** Returns the waits between the agent's first `count` attempts to reach its node on `port`. Only these waits move the time. */
async function waitsOf(t: TestContext, port: number, count: number): Promise<number[]> {
  const waits: number[] = []
  const { promise: enough, resolve } = Promise.withResolvers<void>()
  let now = 0
  const clock: Clock = {
    now: () => now,
    random: () => 1,
    async sleep(ms, signal) {
      now += ms
      if (waits.push(ms) === count) resolve()
      while (waits.length >= count && !signal.aborted) await turn()
    },
  }
  const sidecar = createSidecarConnection({
    self: SELF,
    log: quiet,
    clock,
    onUp() {},
    onIntent() {},
    identity: createIdentity(['rollcall-app@127.0.0.1']),
    dial: { cookie: 'right', port },
  })
  t.after(() => sidecar.close())
  const stop = new AbortController()
  const ended = sidecar.changes(stop.signal)[Symbol.asyncIterator]().next()
  await enough
  stop.abort()
  await ended
  return waits
}

test('a node that is not up yet is tried every 100 ms for ten seconds, then less and less often', async (t) => {
  const fake = await startFake(() => undefined)
  await fake.close()
  const waits = await waitsOf(t, fake.port, 106)
  assert.deepEqual(waits.slice(0, 100), Array(100).fill(100))
  assert.deepEqual(waits.slice(100), [500, 1_000, 2_000, 4_000, 5_000, 5_000])
})

test('a node that refuses its agent is not tried every 100 ms, because it logs each attempt as an error', async (t) => {
  const fake = await startFake(acceptAs(SELF, 'wrong', () => undefined))
  t.after(() => fake.close())
  assert.deepEqual(await waitsOf(t, fake.port, 4), [500, 1_000, 2_000, 4_000])
})
