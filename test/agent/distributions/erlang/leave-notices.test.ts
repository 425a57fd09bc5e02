import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createLeaveNotices } from '../../../../agent/distributions/erlang/leave-notices.ts'

const HOUR_MS = 3_600_000

test('a farewell has an age, and is over when the node says that it stays', () => {
  let now = 1_000
  const farewells = createLeaveNotices(() => now)
  farewells.note('b@h', 'leaves')
  now += 500
  farewells.note('c@h', 'leaves')
  assert.deepEqual(farewells.ages(), { 'b@h': 500, 'c@h': 0 })
  farewells.note('b@h', 'stays')
  farewells.note('d@h', 'stays')
  assert.deepEqual(farewells.ages(), { 'c@h': 0 })
})

test('a clock that is set back makes no farewell last longer than it would from then on', () => {
  let now = 10 * HOUR_MS
  const farewells = createLeaveNotices(() => now)
  farewells.note('b@h', 'leaves')
  now -= HOUR_MS
  assert.deepEqual(farewells.ages(), { 'b@h': 0 })
  now += 1_000
  assert.deepEqual(farewells.ages(), { 'b@h': 1_000 })
})

test('the farewells of a day of deploys are not kept', () => {
  let now = 0
  const farewells = createLeaveNotices(() => now)
  for (let count = 0; count < 1_000; count++) {
    farewells.note(`n${count}@h`, 'leaves')
    now += HOUR_MS / 100
  }
  assert.ok(Object.keys(farewells.ages()).length <= 102)
})
