import assert from 'node:assert/strict'
import { test } from 'node:test'
import { settledHeap } from '../../support/settled-heap.ts'
import { refusal, setUp } from './registry-app.ts'

test('a registration beyond maxMembers is refused, 20,000 times in a row, and uses no memory', async () => {
  const quiet = () => {}
  const log = { debug: quiet, info: quiet, warn: quiet, error: quiet }
  const { put, members, clock } = setUp({ policy: { maxMembers: 1_000 }, interval: '1h', log })
  for (let index = 0; index < 1_000; index++) assert.equal((await put(`n${index}@h`, { id: '1' })).status, 200)
  const before = await settledHeap()
  const codes = new Set<number>()
  for (let index = 1_000; index < 21_000; index++) codes.add((await put(`n${index}@h`, { id: '1' })).status)
  assert.deepEqual([...codes], [503])
  const grown = (await settledHeap()) - before
  assert.ok(grown < 1024 * 1024, `${grown} bytes`)
  assert.deepEqual(await refusal(put('z@h', { id: '1' })), [503, 'registry_full'])
  assert.equal((await put('n5@h', { id: '2' })).status, 200, 'who is in it goes on')
  assert.equal((await members()).length, 1_000)
  clock.pass(120_000)
  assert.equal((await put('z@h', { id: '1' })).status, 200, 'their leases have ended')
})
