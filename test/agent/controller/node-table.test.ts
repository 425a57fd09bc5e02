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
