import assert from 'node:assert/strict'
import test from 'node:test'
import { createEvictions } from '../../../../agent/distributions/erlang/evictions.ts'

const MINUTE = 60_000
const NODE = 'b@h'

test('a removed node that stays away may be removed again at once', () => {
  const evictions = createEvictions()
  assert.equal(evictions.noteUp(NODE, 0), undefined)
  evictions.note(NODE, 0)
  assert.equal(evictions.refusal(NODE, 1), undefined)
  assert.equal(evictions.noteUp(NODE, MINUTE + 1), undefined)
  assert.equal(evictions.refusal(NODE, MINUTE + 2), undefined)
})

test('a node that is reconnected within a minute is removed after a minute, then after twice as long, up to an hour', () => {
  const evictions = createEvictions()
  let now = 0
  const waits: number[] = []
  for (let time = 0; time < 8; time++) {
    evictions.note(NODE, now)
    waits.push((evictions.noteUp(NODE, now + 1_000) ?? 0) / MINUTE)
    assert.equal(evictions.noteUp(NODE, now + 2_000), undefined)
    const { code, retryAfterMs = 0 } = evictions.refusal(NODE, now + 2_000) ?? assert.fail('expected a refusal')
    assert.equal(code, 'eviction_undone')
    now += 2_000 + retryAfterMs
    assert.equal(evictions.refusal(NODE, now), undefined)
  }
  assert.deepEqual(waits, [1, 2, 4, 8, 16, 32, 60, 60])
})
