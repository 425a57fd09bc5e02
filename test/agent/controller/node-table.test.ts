import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createNodeTable } from '../../../agent/controller/node-table.ts'
import { createHiddenConnections } from '../../../agent/controller/connections/hidden-connections.ts'
import { createManualClock } from '../../support/manual-clock.ts'

const A = 'a@10.0.0.1'
const B = 'b@10.0.0.2'

for (const [type, whileOpening] of [
  ['visible', [A, B]],
  ['hidden', [A]],
] as const) {
  test(`a ${type} connection puts a node into the mesh ${type === 'hidden' ? 'only after' : 'before'} the first attempt to reach it has failed`, async (t) => {
    const ending = new AbortController()
    t.after(() => ending.abort())
    const toB = Promise.withResolvers<never>()
    const connector = {
      watch: async ({ node }) => (node === A ? { links: new Map([[B, type]]), close() {} } : await toB.promise),
    }
    const seams = { clock: createManualClock(), signal: ending.signal }
    const table = createNodeTable({ ...seams, rules: { isSplit: false, cookies: () => ['one'] }, onChange() {} })
    const connections = createHiddenConnections({ ...seams, table, settings: { maxWaitMs: 10_000 } }, { connector })
    const opening = connections.open(B)
    await connections.open(A)
    assert.deepEqual([...table.groupOf(A).mesh()], whileOpening)
    toB.reject(new Error('not an Erlang node'))
    await assert.rejects(opening)
    assert.deepEqual([...table.groupOf(A).mesh()], [A, B])
  })
}

for (const [limit, quietMs, maxMs] of [
  ['quiet time', 1_000, Infinity],
  ['time limit', Infinity, 1_000],
] as const) {
  test(`a clock that is set back does not lengthen the ${limit} of a wait for the table to settle`, async () => {
    const manual = createManualClock()
    let offsetMs = 0
    const clock = { ...manual, now: () => manual.now() + offsetMs }
    const { signal } = new AbortController()
    const table = createNodeTable({ clock, signal, rules: { isSplit: false, cookies: () => ['one'] }, onChange() {} })
    let hasSettled = false
    void table.settle(() => false, quietMs, maxMs).then(() => (hasSettled = true))
    offsetMs -= 3_600_000
    await manual.advance(3_000)
    assert.ok(hasSettled)
  })
}
