import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createLeaveNotices } from '../../../../agent/distributions/erlang/leave-notices.ts'

const HOUR_MS = 3_600_000

test('a leave notice has an age, and is withdrawn when the node announces that it stays', () => {
  let now = 1_000
  const notices = createLeaveNotices(() => now)
  notices.note('b@h', 'leaves')
  now += 500
  notices.note('c@h', 'leaves')
  assert.deepEqual(notices.ages(), { 'b@h': 500, 'c@h': 0 })
  notices.note('b@h', 'stays')
  notices.note('d@h', 'stays')
  assert.deepEqual(notices.ages(), { 'c@h': 0 })
})

test('if the clock is set back, the age of a leave notice counts from then', () => {
  let now = 10 * HOUR_MS
  const notices = createLeaveNotices(() => now)
  notices.note('b@h', 'leaves')
  now -= HOUR_MS
  assert.deepEqual(notices.ages(), { 'b@h': 0 })
  now += 1_000
  assert.deepEqual(notices.ages(), { 'b@h': 1_000 })
})

test('old leave notices do not pile up over a day of deploys', () => {
  let now = 0
  const notices = createLeaveNotices(() => now)
  for (let count = 0; count < 1_000; count++) {
    notices.note(`n${count}@h`, 'leaves')
    now += HOUR_MS / 100
  }
  assert.ok(Object.keys(notices.ages()).length <= 102)
})
