import assert from 'node:assert/strict'
import { test } from 'node:test'
import { leaveMesh } from '../../../../agent/distributions/erlang/leave-mesh.ts'
import { createIdentity, wireNames } from '../../../../agent/distributions/erlang/identity.ts'
import { atom, isAtom } from '../../../../beam/etf/term.ts'
import { startMember } from '../../../../beam/member.ts'
import { createFakeLog } from '../../../support/fakes.ts'
import { freePort } from '../../../support/free-ports.ts'

const [VISIBLE, HIDDEN] = ['app@127.0.0.2', 'cart@127.0.0.3']

test('a removal disconnects a node twice if a peer is always back, and then closes only hidden connections', async (t) => {
  const options = { cookie: 'c', port: await freePort() }
  const node = await startMember({ name: 'app@127.0.0.1', env: {}, ...options })
  t.after(() => node.stop())
  const disconnect = t.mock.fn(() => [atom(VISIBLE)])
  const closed = []
  node.expose({
    global: { sync: () => atom('ok'), disconnect },
    erlang: {
      function_exported: () => atom('true'),
      nodes: (kind) => (isAtom(kind, 'hidden') ? [HIDDEN] : [VISIBLE, HIDDEN]).map(atom),
      disconnect_node: (peer) => closed.push(peer.name),
    },
  })
  const identity = createIdentity(wireNames('rollcall@127.0.0.1', { isDefault: false }), createFakeLog())
  const connection = await identity.dial(node.name, options)
  t.after(() => connection.close())
  await leaveMesh(connection, [VISIBLE, HIDDEN], { clock: { async sleep() {} }, signal: t.signal, syncMs: 1_000 })
  assert.equal(disconnect.mock.callCount(), 2)
  assert.deepEqual(closed, [HIDDEN])
})
