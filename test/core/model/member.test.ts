import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FAILING, limitMembers, mergeMembers, up } from '../../../core/model/member.ts'

const failing = (node: string) => ({ node, ...FAILING })
const leaving = (node: string) => ({ node, status: 'leaving' as const })

test('in a merge a failing check wins over up, and a shutdown over both, in either order', () => {
  for (const [loser, winner] of [
    [up('a@h'), failing('a@h')],
    [up('a@h'), leaving('a@h')],
    [failing('a@h'), leaving('a@h')],
  ]) {
    assert.deepEqual(mergeMembers([[loser], [winner]]), [winner])
    assert.deepEqual(mergeMembers([[winner], [loser]]), [winner])
  }
})

test('a failing member counts toward the limit, and those that leave do not displace it', () => {
  assert.deepEqual(limitMembers([up('a@h'), failing('b@h')], 1), { members: [up('a@h')], isTruncated: true })
  const members = [leaving('a@h'), failing('b@h')]
  assert.deepEqual(limitMembers(members, 1), { members, isTruncated: false })
})
