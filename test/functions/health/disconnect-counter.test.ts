import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createDisconnectCounter } from '../../../functions/health/disconnect-counter.ts'
import { nodesOf } from '../../support/reports.ts'

type Totals = Record<string, number>

const listOf = (totals: Totals) => Object.entries(totals).map(([reason, count]) => ({ reason, count, node: 'b@h' }))

/** The counts after these reports of one node. */
function countsAfter(...reports: (Totals | undefined)[]): Totals {
  const counter = createDisconnectCounter(() => true)
  for (const totals of reports) counter.update('a@h', totals && listOf(totals))
  return counter.read()
}

describe('the counter of disconnects', () => {
  it("skips a running node's history, but not that of a node that has just started", () => {
    assert.equal(countsAfter({ disconnect: 5 }, { disconnect: 7 }).disconnect, 2)
    assert.equal(countsAfter(undefined, { disconnect: 5 }).disconnect, 5)
  })

  it('counts nothing twice after a request without totals', () => {
    assert.equal(countsAfter({}, { disconnect: 5 }, undefined, { disconnect: 5 }).disconnect, 5)
  })

  it('does not take a late report for a restart', () => {
    const counter = createDisconnectCounter(() => true)
    for (const time of [0, 2, 1, 3]) counter.update('a@h', listOf({ disconnect: time }), time)
    assert.equal(counter.read().disconnect, 3)
  })

  it('keeps growing when a node restarts', () => {
    const { disconnect, killed } = countsAfter({}, { disconnect: 5, killed: 1 }, { disconnect: 2, killed: 1 })
    assert.deepEqual([disconnect, killed], [7, 2])
  })

  it('has at most 20 reasons, and always room for the usual ones', () => {
    const unusual = Array.from({ length: 30 }, (_, index) => ({ [`reason_${index}`]: 1 }))
    const counts = countsAfter({}, ...unusual, { net_tick_timeout: 1 })
    assert.deepEqual([Object.keys(counts).length, counts.other, counts.net_tick_timeout], [20, 14, 1])
  })

  it('forgets the totals of former members only', () => {
    const counter = createDisconnectCounter((node) => node === 'member@h')
    for (const node of ['member@h', 'former@h', ...nodesOf(10)]) counter.update(node, [])
    counter.update('member@h', listOf({ disconnect: 1 }))
    counter.update('former@h', listOf({ disconnect: 2 }))
    assert.equal(counter.read().disconnect, 1)
  })
})
