// A controller reports each partition when it heals. boot/cut-off.world.test.ts has the nodes that join at boot.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from '../../../support/until.ts'
import type { Peer } from '../erlang.ts'
import { HOLD_LOCK } from '../hanging-sync.ts'
import { LAB_TEST, openLab } from './names-lab.ts'

const IS_JOINED = 'persistent_term:get(rollcall_joined, false)'
const FAST_TICKS = { flags: ['-kernel', 'net_ticktime', '8'] }

const namesOf = (peers: readonly Peer[]) => peers.map(({ node }) => node)

test('a partition that begins before the first global:sync has ended is reported', LAB_TEST, async (t) => {
  const lab = await openLab(t, 4)
  const peers = await Promise.all([1, 2, 3, 4].map((number) => lab.start(number, 'app', FAST_TICKS)))
  const halves = [peers.slice(0, 2), peers.slice(2)]
  // The locks keep the syncs from ending before the network fails.
  for (const { evaluate } of peers) await evaluate(HOLD_LOCK)
  const controller = await lab.control()
  await controller.emits('nodeup', 4)

  const heal = lab.network.split(lab.hosts.slice(1, 3), lab.hosts.slice(3))
  await controller.emits('dial_failed', ({ code }) => code === 'pair_apart')
  for (const { evaluate } of peers) assert.equal(await evaluate(IS_JOINED), 'false')
  heal()
  // `global` may also have disconnected the nodes of one half from each other.
  const isAboutBoth = ({ sides }) => halves.every((half) => half.some(({ node }) => sides.flat().includes(node)))
  const { sides } = await controller.emits('partition_healed', isAboutBoth)
  for (const side of sides) assert.ok(halves.some((half) => side.every((node) => namesOf(half).includes(node))))
})

test('a partition that the nodes end by themselves at once is reported', LAB_TEST, async (t) => {
  const lab = await openLab(t, 2)
  const peers = await Promise.all([1, 2].map((number) => lab.start(number, 'app')))
  const controller = await lab.control()
  await controller.emits('nodeup', 2)
  for (const { evaluate } of peers) await until('the mark', async () => (await evaluate(IS_JOINED)) === 'true')

  await peers[0].evaluate(`erlang:disconnect_node('${peers[1].node}'),
    (fun Dial() -> net_kernel:connect_node('${peers[1].node}') orelse Dial() end)()`)
  const { sides } = await controller.emits('partition_healed')
  assert.deepEqual(sides.toSorted(), [[peers[0].node], [peers[1].node]])
})
