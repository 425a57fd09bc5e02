import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createLostPairs } from '../../../agent/controller/lost-pairs.ts'

const ALL = ['a', 'b', 'c']

/** The drops after these reports of lost connections, each as `node peer reason`. */
function dropsAfter(reports: string[], connected: string[]) {
  const pairs = createLostPairs()
  pairs.take(ALL, () => true)
  for (const report of reports) pairs.note(...report.split(' '))
  return Object.fromEntries(pairs.take(connected, () => true))
}

test('a node gets the reason of the end that has closed its first lost connection', () => {
  const drops = dropsAfter(['a c connection_closed', 'c a disconnect', 'b c connection_closed'], ['a', 'b'])
  assert.deepEqual(drops, { c: { reason: 'disconnect', peer: 'a' } })
})

test('the disconnects that global makes afterwards do not hide the cause', () => {
  assert.equal(dropsAfter(['a c connection_closed', 'b c disconnect'], ['a', 'b']).c.reason, 'connection_closed')
  assert.equal(dropsAfter(['b c disconnect', 'a c net_tick_timeout'], ['a', 'b']).c.reason, 'net_tick_timeout')
})

test('a node that is back before the next report has dropped, and its peers have not', () => {
  assert.deepEqual(Object.keys(dropsAfter(['c a net_tick_timeout', 'c b net_tick_timeout'], ALL)), ['c'])
})

test('the end of a remote shell is not a drop', () => {
  assert.deepEqual(dropsAfter(['a remsh connection_closed'], ALL), {})
})
