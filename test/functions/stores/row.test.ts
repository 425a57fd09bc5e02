import assert from 'node:assert/strict'
import { test } from 'node:test'
import { claim, startClock } from '../../../core/registry/lease.ts'
import { claimWithWorkers } from '../../../core/registry/workers.ts'
import { createRowReader } from '../../../functions/stores/row.ts'
import { createMemoryLog } from '../../support/scripted.ts'

const AT = { clock: startClock(0), now: 0, ttlMs: 30_000 }
const FAILING = { node: 'a@h', id: '1', status: 'failing', address: { host: 'h', port: 80 }, meta: { zone: 'a' } }

function readBack(lease) {
  const reader = createRowReader({ topology: 'web', context: { log: createMemoryLog() } })
  return reader.lease('a@h', JSON.stringify(lease))
}

test('the row of a failing worker is read whole', () => {
  const { lease } = claimWithWorkers({ ...FAILING, workerGroup: 'a' }, undefined, AT).write
  const { member, workers } = readBack(lease)
  assert.deepEqual([member, workers], [lease.member, lease.workers])
})

test('an early renewal of a failing row needs a write only if the check passes', () => {
  const stored = readBack(claim(FAILING, undefined, AT).write.lease)
  assert.equal(claim(FAILING, stored, AT).write, undefined)
  assert.equal(claim({ ...FAILING, status: 'up' }, stored, AT).write.lease.member.status, 'up')
})
