import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createConnectedNodes } from '../../../agent/controller/connected-nodes.ts'

const [NODE, PEER] = ['app@10.0.0.1', 'app@10.0.0.2']

/** Asks about a node without connections, whose only listed peer ran earlier. */
function confirmAlone({ reach, joinedAt, minPeers }) {
  const handle = { links: new Map(), async refresh() {} }
  const records = new Map([
    [NODE, { node: NODE, link: { phase: 'open', handle }, joinedAt }],
    [PEER, { node: PEER, link: { phase: 'waiting' }, runningAt: 0, failure: { reach } }],
  ])
  const group = { records, views: new Map([[NODE, handle]]) }
  const table = { ...group, groupOf: () => group, isInMesh: (node) => node === NODE }
  const facts = () => ({ ...table, planned: { listed: new Set([NODE, PEER]) }, hasLeaveNotice: () => false })
  return createConnectedNodes({ table, facts, settings: { minPeers } }, {}).confirm(NODE)
}

for (const reach of ['silent', 'refuses']) {
  test(`the last node stays ready unless minPeers is set, and a new one is held back: ${reach}`, async () => {
    await confirmAlone({ reach, joinedAt: 0 })
    await assert.rejects(confirmAlone({ reach, joinedAt: 0, minPeers: 1 }), { code: 'not_connected' })
    await assert.rejects(confirmAlone({ reach }), { code: 'not_connected' })
  })
}

test('a new node is ready if its peers have stopped', () => confirmAlone({ reach: 'stopped' }))
