// What a controller tells the nodes and their operator while packets are dropped. The nodes' own state is the judge.
import assert from 'node:assert/strict'
import { suite, type TestContext, test } from 'node:test'
import { missingNamespaces } from '../../../support/namespaces.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { until } from '../../../support/until.ts'
import type { ControllerOptions } from '../controller/controller-mesh.ts'
import { COUNT_NODEDOWN, NODEDOWNS, type Peer } from '../erlang.ts'
import { ALONE, BECOME_LEADER, type BootOptions, joined, LISTENS, openBootLab } from './boot-lab.ts'

const skip = missingPrograms('erl', 'epmd', 'nft', 'curl') || missingNamespaces()
const IS_JOINED = 'persistent_term:get(rollcall_joined, false)'
// No tick ends a connection during the test, so a node keeps reporting a peer that is gone.
const NO_TICKS = { flags: ['-kernel', 'net_ticktime', '3600'] }
const FAST_TICKS = { flags: ['-kernel', 'net_ticktime', '8'] }

/** Starts a controller on host 0, and listed members on the hosts from 1. The first one has the global name `leader`. Two more hosts are free. */
async function startCluster(t: TestContext, size: number, boot: BootOptions, options: ControllerOptions = {}) {
  const lab = await openBootLab(t, { hosts: size + 3 })
  const controller = await lab.control({ ...LISTENS, ...options })
  const members: Peer[] = []
  for (let number = 1; number <= size; number++) members.push(await lab.boot(number, boot))
  const names = members.map(({ node }) => node)
  await lab.list(names)
  await controller.emits('nodeup', size)
  await members[0].evaluate(BECOME_LEADER)
  const split = (some: number[], others: number[]) => lab.network.split(some.map(lab.host), others.map(lab.host))
  return { lab, controller, members, names, split }
}

const untilPeers = ({ node, evaluate }: Peer, count: number) =>
  until(`${count} peers of ${node}`, async () => (await evaluate('length(nodes())')) === String(count), {
    timeoutMs: 60_000,
  })

suite('A controller that is cut off from the members', { skip, timeout: 900_000 }, () => {
  test('does not tell a caller that is cut off with it that it has joined, until it has', async (t) => {
    const { lab, controller, members, split } = await startCluster(t, 2, NO_TICKS)
    const heal = split([0, 3], [1, 2])
    await controller.emits('distribution_unreachable')
    const caller = await lab.boot(3)
    assert.deepEqual(caller.atStart, ALONE)
    assert.equal((await controller.emits('boot_failed')).code, 'not_joined')

    await lab.list([...members, caller].map(({ node }) => node))
    await until('the caller to be listed', async () => (await controller.run('status')).stdout.includes(caller.node))
    assert.equal(await caller.evaluate(IS_JOINED), 'false')
    heal()
    await until('the late mark', async () => (await caller.evaluate(IS_JOINED)) === 'true')
    assert.notEqual(await caller.evaluate('nodes()'), '[]')
  })

  test('gives a caller that can reach them its peers and their global names', async (t) => {
    const { lab, controller, members, split } = await startCluster(t, 2, NO_TICKS)
    for (const { evaluate } of members) await evaluate(COUNT_NODEDOWN)
    split([0], [1, 2])
    await controller.emits('distribution_unreachable')
    assert.deepEqual((await lab.boot(3, NO_TICKS)).atStart, joined(members, ['leader']))
    for (const { evaluate } of members) assert.equal(await evaluate(NODEDOWNS), '0')
  })

  test('does not call the one node on its side ready', async (t) => {
    const topology = { policy: { minPeers: 2 } }
    const { lab, members, names, split } = await startCluster(t, 4, FAST_TICKS, { topology })
    const readiness = () => lab.get(`/readyz/${names[0]}`)
    await until('the node to be ready', async () => (await readiness()).startsWith('200'))
    split([0, 1], [2, 3, 4])
    await untilPeers(members[0], 0)
    await until('the controller to lose the others', async () =>
      (await lab.get('/metrics')).includes(`rollcall_node_outside_timestamp_seconds{node="${names[3]}"`),
    )
    assert.match(await readiness(), /^503/)
  })
})

suite('A controller', { skip, timeout: 900_000 }, () => {
  test('lets the first node of a cluster join although the hosts of stale records are off', async (t) => {
    const lab = await openBootLab(t)
    for (const number of [2, 3]) lab.host(number).plug(false)
    await lab.list([1, 2, 3].map((number) => `app@${lab.host(number).address}`))
    await lab.control()
    const first = await lab.boot(1)
    assert.deepEqual([first.atStart, (await lab.boot(4)).atStart], [joined([]), joined([first])])
  })

  test('shows a host without power in its log, status and metrics while its peers are still connected to it', async (t) => {
    const { lab, controller, members, names } = await startCluster(t, 2, NO_TICKS)
    lab.host(2).plug(false)
    assert.equal((await controller.emits('node_silent')).node, names[1])
    assert.equal(await members[0].evaluate('nodes()'), `['${names[1]}']`)
    const { code, stdout } = await controller.run('status')
    assert.notEqual(code, 0)
    assert.match(stdout, /silent +app@10\.77\.0\.3 +no response for/)
    assert.match(await lab.get('/metrics'), /^rollcall_peers\{state="silent"\} 1$/m)

    lab.host(2).plug(true)
    assert.equal((await controller.emits('node_responding')).node, names[1])
  })

  test('reports the sides of a partition when it heals, and none for a cold start, a deploy or a scale-up', async (t) => {
    const { lab, controller, members, names, split } = await startCluster(t, 4, FAST_TICKS)
    for (const number of [3, 4]) {
      await members[number - 1].kill()
      members[number - 1] = await lab.boot(number, FAST_TICKS)
    }
    members.push(await lab.boot(5, FAST_TICKS))
    names.push(members[4].node)
    await lab.list(names)
    await controller.emits('nodeup', ({ node }) => node === names[4])
    await Promise.all(members.map((member) => untilPeers(member, 4)))
    assert.deepEqual(controller.events('partition_healed'), [])

    const heal = split([1, 2, 3], [4, 5])
    await controller.emits('dial_failed', ({ code }) => code === 'pair_apart')
    await Promise.all(members.map((member, index) => untilPeers(member, index < 3 ? 2 : 1)))
    const earlier = controller.events('partition_healed').length
    heal()
    const { sides, durationMs } = await controller.emits('partition_healed', earlier + 1)
    assert.deepEqual(sides, [names.slice(0, 3), names.slice(3)])
    assert.ok(durationMs > 0)
    assert.match(await lab.get('/metrics'), /^rollcall_events_total\{type="partition_healed"\} [1-9]/m)
  })
})
