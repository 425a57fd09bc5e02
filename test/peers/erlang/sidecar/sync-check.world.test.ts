import assert from 'node:assert/strict'
import { describe, test, type TestContext } from 'node:test'
import { SYNC } from '../../../../agent/distributions/sidecar/sync-check.ts'
import { openCluster } from '../../../support/cluster.ts'
import { joinReleases, missingReleases } from '../../../support/otp.ts'
import { itInFullRun } from '../../../support/suites.ts'
import { soon, until } from '../../../support/until.ts'
import type { Controller } from '../controller/controller-mesh.ts'
import { ACKNOWLEDGE_LATE, HOLD_LOCK, provokeStaleLock } from '../hanging-sync.ts'
import { sidecarOf, skip, startNodes } from '../operations/cluster.ts'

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

for (const otp of joinReleases) {
  test(`the check on OTP ${otp} restores the names that global deletes`, {
    skip: missingReleases([otp]),
  }, async (t) => {
    const cluster = await openCluster(t, { otp })
    const [own, peer] = await Promise.all(
      ['a', 'b'].map((name) => cluster.boot(`${name}@127.0.0.1`, { client: 'none' })),
    )
    await peer.evaluate(`yes = global:register_name(name, whereis(init)), ${ACKNOWLEDGE_LATE}`)
    await own.evaluate(`true = net_kernel:connect_node('${peer.node}')`)
    assert.equal(await soon('the sync', own.evaluate(`Members = ['${peer.node}'], ${SYNC}`)), 'ok')
    assert.equal(await own.evaluate('node(global:whereis_name(name))'), `'${peer.node}'`)
  })
}

/** Starts a cluster of three nodes with sidecars. */
async function startCluster(t: TestContext) {
  const { mesh, nodes, names } = await startNodes(t, 3)
  const sidecars = await Promise.all(nodes.map((node) => mesh.control(sidecarOf(node))))
  await mesh.untilFullMesh(nodes)
  return { mesh, nodes, names, sidecars }
}

/** Waits until a sidecar's `status` fails and names only `stuck`. */
async function untilNamed(sidecar: Controller, stuck: string): Promise<void> {
  await until(`the status to name ${stuck}`, async () => {
    const { code, stdout } = await sidecar.run('status')
    return code === 1 && stdout.includes(`global:sync has not ended: ${stuck}. `)
  })
}

async function untilFine(sidecar: Controller): Promise<void> {
  await until('the status to pass', async () => (await sidecar.run('status')).code === 0)
}

const repairsOf = (sidecar: Controller) => sidecar.events().filter(({ msg }) => msg?.includes('holds a stale lock'))

describe('sidecars whose global:sync hangs', { skip, concurrency: true }, () => {
  test('release a stale lock with one disconnect of the node that holds it', async (t) => {
    const { mesh, nodes, sidecars } = await startCluster(t)
    await provokeStaleLock(nodes[1], nodes[0])
    await sidecars[1].emits(undefined, ({ msg }) => msg?.includes(`stale lock for ${nodes[0].node}`))
    await mesh.untilFullMesh(nodes)
    assert.equal(await soon('the name', nodes[1].evaluate('global:register_name(name, whereis(init))')), 'yes')
    assert.equal(await nodes[2].evaluate('node(global:whereis_name(name))'), `'${nodes[1].node}'`)
    assert.deepEqual(
      sidecars.map((sidecar) => repairsOf(sidecar).length),
      [0, 1, 0],
    )
  })

  itInFullRun('leave a stale lock alone while they are paused', async (t) => {
    const { mesh, nodes, sidecars } = await startCluster(t)
    const [, sidecar] = sidecars
    assert.equal((await sidecar.run('pause')).code, 0)
    await provokeStaleLock(nodes[1], nodes[0])
    await untilNamed(sidecar, nodes[1].node)
    assert.deepEqual(repairsOf(sidecar), [])

    await sidecar.run('resume')
    await mesh.untilFullMesh(nodes)
    await untilFine(sidecar)
  })

  test('all name the stuck node and fail their status, and ignore a peer with connect_all false', async (t) => {
    const { mesh, nodes, names, sidecars } = await startCluster(t)
    const stuck = nodes[1]
    const apart = await mesh.start('apart@127.0.0.1', { flags: ['-connect_all', 'false'] })
    await mesh.list([...names, apart.node])
    const sidecarOfApart = await mesh.control(sidecarOf(apart))
    await until('the peer to connect', async () => (await apart.evaluate('length(nodes())')) === '3')

    await stuck.evaluate(`${HOLD_LOCK}, global:disconnect()`)
    for (const sidecar of sidecars) await untilNamed(sidecar, stuck.node)
    await untilFine(sidecarOfApart)

    await stuck.evaluate('exit(whereis(lock_holder), kill)')
    for (const sidecar of sidecars) await untilFine(sidecar)
    assert.deepEqual(sidecars.flatMap(repairsOf), [])
  })
})
