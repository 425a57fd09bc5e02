import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Member } from '../../../core/model/member.ts'
import { newestIncarnations } from '../../../core/sources/newest-incarnation.ts'

const up = (id?: string): Member => ({ node: 'a@h', status: 'up', ...(id && { id }) })
const leaving = (id?: string): Member => ({ ...up(id), status: 'leaving' })
const other: Member = { node: 'b@h', status: 'leaving' }

for (const [what, members, wanted] of [
  ['runs if one of its two registrations leaves', [leaving(), up()], [up()]],
  ['runs if an earlier start of it leaves', [leaving('old'), up('new')], [up('new')]],
  ['leaves if all its registrations leave', [leaving('old'), leaving('new')], [leaving('old'), leaving('new')]],
  ['leaves if one of two registrations of the same start does', [up('1'), leaving('1')], [up('1'), leaving('1')]],
  ['runs if another start left two registrations', [up('old'), leaving('old'), up('new')], [up('new')]],
] as const) {
  test(`a node ${what}, in either order`, () => {
    assert.deepEqual(newestIncarnations([...members, other]), [...wanted, other])
    assert.deepEqual(newestIncarnations([other, ...members.toReversed()]), [other, ...wanted.toReversed()])
  })
}
