// Two nodes are connected and their `global:sync` ends, but the names of one do not reach the other.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { until } from '../../../support/until.ts'
import type { Controller } from '../controller/controller-mesh.ts'
import type { Peer } from '../erlang.ts'
import { endSyncOneSided, HOLD_LOCK, introduce } from '../hanging-sync.ts'
import { sidecarOf, skip, startNodes, untilFinding } from './cluster.ts'

const IS_JOINED = 'persistent_term:get(rollcall_joined, false)'

/** Registers a global name on `owner`, and resolves with whether `peer` sees it. */
async function nameReaches(owner: Peer, peer: Peer): Promise<boolean> {
  const name = await owner.evaluate(`Name = erlang:unique_integer(),
    yes = global:register_name(Name, spawn(timer, sleep, [infinity])),
    Name`)
  return (await peer.evaluate(`is_pid(global:whereis_name(${name}))`)) === 'true'
}

/** Connects the nodes, or reconnects them, so that the names of `uninformed` do not reach `informed`. */
async function connectOneSided(informed: Peer, uninformed: Peer, dialler = informed): Promise<void> {
  const dialled = dialler === informed ? uninformed : informed
  await informed.evaluate(HOLD_LOCK)
  await dialler.evaluate(`global:disconnect(),
    (fun Dial() -> net_kernel:connect_node('${dialled.node}') orelse Dial() end)()`)
  await endSyncOneSided(informed, uninformed)
  await informed.evaluate('exit(whereis(lock_holder), kill)')
  assert.equal(await nameReaches(uninformed, informed), false)
}

async function assertReportedUntilRepair(agent: Controller, informed: Peer, uninformed: Peer): Promise<void> {
  await agent.emits(undefined, ({ code }) => code === 'not_joined')
  assert.match(await untilFinding(agent, 'not_joined'), /global:sync has not ended: n\d@[\d.]+\. /)
  await introduce(uninformed, informed)
  await until('the warning to end', async () => !(await agent.run('status')).stdout.includes('global:sync'))
  assert.equal(await nameReaches(uninformed, informed), true)
}

async function untilJoined(nodes: readonly Peer[]): Promise<void> {
  for (const { evaluate } of nodes) await until('the node to join', async () => (await evaluate(IS_JOINED)) === 'true')
}

describe('global names that reach only one of two nodes', { skip, concurrency: true }, () => {
  // The controller counts the lost connection as a drop of only one node, which depends on who has closed it.
  for (const [index, closer] of ['the node that lacks them', 'their owner'].entries()) {
    test(`are reported by a controller after a reconnect by ${closer}`, async (t) => {
      const { mesh, nodes } = await startNodes(t, 2)
      const [informed, uninformed] = nodes
      const controller = await mesh.control()
      await untilJoined(nodes)
      await controller.emits('nodeup', 2)
      await connectOneSided(informed, uninformed, nodes[index])
      await assertReportedUntilRepair(controller, informed, uninformed)
    })
  }

  test('are reported by a controller that was down when it happened', async (t) => {
    const { mesh, nodes } = await startNodes(t, 2)
    const earlier = await mesh.control()
    await untilJoined(nodes)
    await earlier.end()
    await connectOneSided(nodes[0], nodes[1])
    await assertReportedUntilRepair(await mesh.control(), nodes[0], nodes[1])
  })

  test('are reported by a sidecar', async (t) => {
    const { mesh, nodes } = await startNodes(t, 2)
    await connectOneSided(nodes[0], nodes[1])
    await assertReportedUntilRepair(await mesh.control(sidecarOf(nodes[1])), nodes[0], nodes[1])
  })
})

test('a controller fails its status, and names only the node that holds up all syncs', { skip }, async (t) => {
  const { mesh, nodes, names } = await startNodes(t, 3)
  await nodes[1].evaluate(HOLD_LOCK)
  const controller = await mesh.control()
  await controller.emits(undefined, ({ code, node }) => code === 'not_joined' && node !== names[1])
  await until('the status to name only that node', async () => {
    const { code, stdout } = await controller.run('status')
    return code === 1 && stdout.includes(`has not ended: ${names[1]}. `)
  })
})
