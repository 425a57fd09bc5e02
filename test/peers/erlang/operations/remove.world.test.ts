import assert from 'node:assert/strict'
import { test } from 'node:test'
import { itInFullRun } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'
import { type Controller, seen } from '../controller/controller-mesh.ts'
import { listing, sidecarOf, skip, startNodes, urlOf } from './cluster.ts'

// Without the command, no node would ever be removed.
const SLOW = { topology: { policy: { disconnect: 'absent', grace: '1h', confirm: '1h' } } }

async function membersOf(controller: Controller): Promise<string[]> {
  return JSON.parse((await controller.run('status', '--json')).stdout).peers.map(({ node }) => node)
}

test('with two controllers, either one removes most of a cluster, and the nodes stay out', { skip }, async (t) => {
  const { mesh, nodes, names } = await startNodes(t, 3)
  const owner = await mesh.control(SLOW)
  await mesh.untilFullMesh(nodes)
  const other = await mesh.control({ ...SLOW, name: 'other@127.0.0.1' })
  await other.emits('nodeup', 3)
  await seen(nodes)

  await mesh.list([names[2]])
  for (const [index, controller] of [other, owner].entries()) {
    const { code, stderr } = await controller.run('remove', names[index])
    assert.deepEqual([code, stderr], [0, ''])
    assert.equal(await nodes[index].evaluate('nodes()'), '[]')
  }
  for (const controller of [owner, other]) {
    assert.equal((await controller.run('discover')).code, 0)
    assert.deepEqual(await membersOf(controller), [names[2]])
  }
  assert.equal((await owner.run('remove', names[0])).code, 0)
  assert.deepEqual(await seen(nodes), ['{0,2,0}', '{0,2,0}', '{0,2,0}'])

  // A node that is listed again is a member like any other: it also comes back after a later loss.
  await mesh.list(names)
  await mesh.untilFullMesh(nodes)
  for (const controller of [owner, other]) await controller.run('discover')
  await nodes[0].evaluate('global:disconnect()')
  await mesh.untilFullMesh(nodes)
})

itInFullRun('remove refuses a node that may still be listed, and names the source', { skip }, async (t) => {
  const { mesh, nodes, names } = await startNodes(t, 3)
  const controller = await mesh.control(SLOW)
  await mesh.untilFullMesh(nodes)
  await seen(nodes)

  async function assertRefused(node: string, cause: RegExp, exitCode = 1): Promise<void> {
    const { code, stderr } = await controller.run('remove', node)
    assert.match(stderr, cause)
    assert.equal(code, exitCode)
  }

  await assertRefused(names[2], /still listed by the exec source/)
  await assertRefused('n9@127.0.0.1', /n9@127.0.0.1 is not in the cluster/)
  await assertRefused('n3', /Invalid node name/, 2)
  await mesh.list({ not: 'a list' })
  await assertRefused(names[2], /exec source is failing/)

  await mesh.list(names.slice(0, 2))
  const other = await mesh.control({ ...listing(names), name: 'other@127.0.0.1' })
  await other.emits('nodeup', 3)
  await assertRefused(names[2], /another controller still list it/)
  await other.end()

  const sidecar = await mesh.control({ ...sidecarOf(nodes[2]), ...listing(names) })
  await sidecar.emits('formed')
  await assertRefused(names[2], /has a sidecar.*rollcall leave/)
  assert.match((await sidecar.run('remove', names[0])).stderr, /rollcall leave on the host of n1@/)
  assert.deepEqual(await seen(nodes), ['{0,0,0}', '{0,0,0}', '{0,0,0}'])
})

test('remove takes out a node that was delisted before the controller started', { skip }, async (t) => {
  const { mesh, nodes, names } = await startNodes(t, 3)
  assert.equal((await mesh.run(['once'])).code, 0)
  await mesh.untilFullMesh(nodes)
  const controller = await mesh.control(listing(names.slice(0, 2)))
  await controller.emits('formed')
  await seen(nodes)
  assert.equal((await controller.run('remove', names[2])).code, 0)
  await until('the controller to let go', async () => (await nodes[2].evaluate('nodes(connected)')) === '[]')
  await mesh.untilFullMesh(nodes.slice(0, 2))
  assert.deepEqual(await seen(nodes), ['{0,1,0}', '{0,1,0}', '{0,2,0}'])
})

test('by default a delisted node stays, and the reports name it until remove takes it out', { skip }, async (t) => {
  const { mesh, nodes, names } = await startNodes(t, 4)
  const controller = await mesh.control({ agent: { listen: '127.0.0.1:0' }, topology: { policy: { grace: '1s' } } })
  await controller.emits('nodeup', 4)
  await seen(nodes)
  await mesh.list(names.slice(0, 3))
  await controller.emits('member_absent')

  const remark = /no longer listed: n4@127\.0\.0\.1\. .*policy\.disconnect: absent/
  for (const command of ['status', 'doctor', 'plan']) {
    const { code, stdout } = await controller.run(command)
    assert.match(stdout, remark)
    assert.doesNotMatch(stdout, /removal on hold/)
    assert.equal(code, 0, stdout)
  }
  assert.match(await (await fetch(await urlOf(controller))).text(), remark)
  assert.deepEqual(await seen(nodes), Array(4).fill('{0,0,0}'))

  assert.equal((await controller.run('remove', names[3])).code, 0)
  assert.equal(await nodes[3].evaluate('nodes()'), '[]')
  assert.doesNotMatch((await controller.run('status')).stdout, remark)
})
