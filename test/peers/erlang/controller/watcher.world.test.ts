// The controller's process in a real node, for requests that a whole controller sends only in a race.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { watchNode } from '../../../../agent/controller/connections/remote-calls.ts'
import { dial } from '../../../../beam/dial.ts'
import { createNode } from '../../../../beam/node.ts'
import { systemClock } from '../../../../runtime/clock.ts'
import { COOKIE, openCluster } from '../../../support/cluster.ts'
import { missingPrograms } from '../../../support/programs.ts'

it('a sync sets rollcall_joined once the node has every required peer, even one that is named twice', {
  skip: missingPrograms('erl', 'epmd'),
}, async (t) => {
  const { boot, epmd } = await openCluster(t)
  const [own, peer] = await Promise.all(['a', 'b'].map((name) => boot(`${name}@127.0.0.1`, { client: 'none' })))
  await own.evaluate(`net_kernel:connect_node('${peer.node}')`)
  const self = createNode('rollcall@127.0.0.1')
  const connection = await dial(own.node, { self, cookie: COOKIE, epmd: { port: (await epmd()).port } })
  t.after(() => connection.close())
  const listeners = { onChange() {}, onHeartbeat() {}, onEnd() {}, isRegistered: async () => true }
  const handle = await watchNode(connection, { ...listeners, clock: systemClock, signal: t.signal })

  async function termAfterSync(required: string[]): Promise<string> {
    const caller = { name: own.node, creation: handle.creation }
    await handle.syncGlobal({ caller, members: [peer.node], required }, t.signal)
    return await own.evaluate('persistent_term:get(rollcall_joined, false)')
  }
  assert.equal(await termAfterSync([peer.node, 'absent@127.0.0.1']), 'false')
  assert.equal(await termAfterSync([peer.node, peer.node]), 'true')
})
