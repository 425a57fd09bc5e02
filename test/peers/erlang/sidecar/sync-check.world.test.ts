import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SYNC } from '../../../../agent/distributions/sidecar/sync-check.ts'
import { soon } from '../../../support/until.ts'
import { skip, startNodes } from '../operations/cluster.ts'

test('the check of global:sync ends beside peers without global, and dials no node', { skip }, async (t) => {
  const { mesh, nodes, names } = await startNodes(t, 3)
  const [own, peer, unconnected] = nodes
  const apart = await mesh.start('apart@127.0.0.1', { flags: ['-connect_all', 'false'] })
  await own.evaluate(`[true = net_kernel:connect_node(Node) || Node <- ['${peer.node}', '${apart.node}']]`)
  await mesh.list([own.node])
  const member = await mesh.control({ name: 'js@127.0.0.1', beam: { mode: 'member', hidden: false } })
  await member.emits('nodeup')

  const check = `Members = [${[...names, apart.node, 'js@127.0.0.1'].map((name) => `'${name}'`).join()}], ${SYNC}`
  assert.equal(await soon('the sync', own.evaluate(check)), 'ok')
  assert.equal(await soon('the check with connect_all false', apart.evaluate(check)), 'true')
  assert.equal(await unconnected.evaluate('nodes(connected)'), '[]')
})
