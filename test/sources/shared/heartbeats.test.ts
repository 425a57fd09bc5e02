import assert from 'node:assert/strict'
import { test } from 'node:test'
import { followHeartbeats } from '../../../sources/shared/heartbeats.ts'
import { createManualClock, type ManualClock } from '../../support/manual-clock.ts'

interface Given {
  clock: ManualClock
  signal: AbortSignal
  /** The time of the agent. @default that of `clock` */
  now?: () => number
  onHeartbeat?: () => void
}

/** Follows heartbeats every 10 s, with a listener that hears nobody. `tell` reports a change. */
function follow({ clock, signal, now = clock.now, onHeartbeat = () => undefined }: Given) {
  let tell = () => {}
  const times: number[] = []
  const observations = followHeartbeats({
    context: { source: 'gossip', signal, now },
    clock,
    heartbeatMs: 10_000,
    open(onChange) {
      tell = onChange
      return {
        async sendHeartbeat() {
          onHeartbeat()
          return undefined
        },
        isReceiving: () => true,
        members: () => [],
        close: () => undefined,
      }
    },
    reason: () => 'a silent node may still run',
  })
  void (async () => {
    for await (const { at } of observations) times.push(at)
  })()
  return { tell: () => tell(), times }
}

test('a change between two heartbeats does not delay the next one', async (t) => {
  const clock = createManualClock({ random: () => 0.5 })
  const ended = new AbortController()
  t.after(() => ended.abort())
  const beats: number[] = []
  const { tell } = follow({ clock, signal: ended.signal, onHeartbeat: () => void beats.push(clock.now()) })
  await clock.advance(7_000)
  tell()
  await clock.advance(60_000)
  const waits = beats.slice(1).map((time, index) => time - (beats[index] ?? 0))
  assert.ok(waits.length >= 5 && waits.every((ms) => ms === waits[0]), waits.join())
})

test('each observation is later than the one before, also if the clock goes back a little', async (t) => {
  const clock = createManualClock()
  const ended = new AbortController()
  t.after(() => ended.abort())
  let asked = 0
  const { times } = follow({ clock, signal: ended.signal, now: () => 1_000_000 - Math.min(10, asked++) })
  await clock.advance(60_000)
  assert.ok(times.length >= 5 && times.every((at, index) => index === 0 || at > (times[index - 1] ?? 0)), times.join())
})
