import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createAgent } from '../../agent/agent.ts'
import { parseConfig } from '../../core/config/config.ts'
import { createFakeDriver, createFakeLog, createFakeMesh, listing } from '../support/fakes.ts'
import { createManualClock } from '../support/manual-clock.ts'

const NODES = ['a@h', 'b@h', 'c@h', 'd@h']
const [SELF] = NODES

for (const { name, isOwn, policy, peers } of [
  { name: "an agent with the user's own distribution disconnects a delisted node", isOwn: true, policy: {}, peers: 2 },
  { name: 'that agent obeys disconnect: never', isOwn: true, policy: { disconnect: 'never' }, peers: 3 },
  { name: "an agent with one of rollcall's distributions keeps a delisted node", isOwn: false, policy: {}, peers: 3 },
]) {
  test(name, async (t) => {
    const mesh = createFakeMesh(SELF)
    const clock = createManualClock()
    let listed = NODES
    const web = { sources: [{ static: { nodes: [] } }], policy }
    const agent = createAgent(parseConfig({ node: SELF, topologies: { web } }), {
      distribution: isOwn ? mesh : createFakeDriver(mesh),
      loadSource: async () => listing(() => listed),
      clock,
      log: createFakeLog(),
    })
    t.after(() => agent.stop())
    await agent.start()
    await clock.advance(1_000)
    listed = NODES.slice(0, -1)
    await clock.advance(120_000)
    assert.equal((await mesh.list()).length, peers)
  })
}
