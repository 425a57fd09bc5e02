// Each node and each controller has a host of its own, and packets between some of them are dropped.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { suite, test, type TestContext } from 'node:test'
import { temporaryDirectory } from '../../../support/cli-process.ts'
import { createNetwork, missingNamespaces } from '../../../support/namespaces.ts'
import { missingReleases, defaultRelease as otp } from '../../../support/otp.ts'
import { itInFullRun } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'
import { openControlledMesh } from './controller-mesh.ts'

const PORT = 9_100
// No tick ends a connection during a test, so the controller has to notice a dead host by itself.
const FLAGS = ['-erl_epmd_port', String(PORT), '-kernel', 'net_ticktime', '3600']
const LISTEN = '127.0.0.1:8788'
const skip = missingNamespaces() || missingReleases([otp], 'nft', 'curl')

/** Hosts 0 to 6 are for nodes, 7 and 8 for controllers. */
async function setUp(t: TestContext) {
  const network = createNetwork(9)
  const mesh = await openControlledMesh({ otp })
  t.after(async () => {
    await mesh.end()
    network.remove()
  })
  const host = (index: number) => network.hosts[index] ?? assert.fail()
  const nameAt = (index: number) => `app@${host(index).address}`
  const optionsAt = (index: number) => {
    const { address, enter } = host(index)
    return { name: `rollcall@${address}`, enter, beam: { epmd: undefined, port: PORT }, agent: { listen: LISTEN } }
  }
  const start = (index: number) => mesh.start(nameAt(index), { otp, enter: host(index).enter, flags: FLAGS })
  const runAt = (index: number, ...command: string[]) => {
    const [program = '', ...args] = host(index).enter
    return execFileSync(program, [...args, ...command], { encoding: 'utf8' })
  }
  return {
    mesh,
    runAt,
    host,
    nameAt,
    optionsAt,
    start,
    startAll: (...indexes: number[]) => Promise.all(indexes.map(start)),
    list: (...indexes: number[]) => mesh.list(indexes.map(nameAt)),
    split: (some: number[], others: number[]) => network.split(some.map(host), others.map(host)),
    /** The body of a response of the controller on a host. */
    get: (index: number, path: string) => runAt(index, 'curl', '--silent', '--noproxy', '*', `http://${LISTEN}${path}`),
  }
}

suite('A controller among broken hosts', { skip, timeout: 600_000 }, () => {
  test('has members dial the nodes that it cannot reach, and its metrics show them while the cluster is split', async (t) => {
    const { mesh, nameAt, optionsAt, startAll, list, split, get } = await setUp(t)
    const nodes = await startAll(0, 1, 2, 3)
    await list(0, 1, 2, 3)
    split([7], [2, 3])
    split([8], [0, 1])
    const heal = split([0, 1], [2, 3])
    const [controller] = await Promise.all([mesh.control(optionsAt(7)), mesh.control(optionsAt(8))])
    await controller.emits('dial_failed', 2)
    await Promise.all([mesh.untilFullMesh(nodes.slice(0, 2)), mesh.untilFullMesh(nodes.slice(2))])
    assert.ok(get(7, '/metrics').includes(`rollcall_node_outside_timestamp_seconds{node="${nameAt(2)}"`))
    heal()
    await mesh.untilFullMesh(nodes)
    await controller.emits('nodeup', 4)
  })

  itInFullRun(
    'joins a node whose host is back after a power loss, and does not call it ready while the host is off',
    async (t) => {
      const { mesh, host, nameAt, optionsAt, start, startAll, list, get } = await setUp(t)
      const [victim = assert.fail(), ...others] = await startAll(0, 1, 2)
      await list(0, 1, 2)
      const controller = await mesh.control(optionsAt(7))
      await mesh.untilFullMesh([victim, ...others])
      await controller.emits('nodeup', 3)
      // The application's messages would find the dead connections.
      for (const { evaluate } of others) await evaluate('exit(whereis(controller_app), kill)')
      host(0).reboot()
      await victim.kill()
      const restarted = await start(0)
      await until('the node to be back', async () => (await restarted.evaluate('length(nodes())')) === '2')
      const readiness = () => get(7, `/readyz/${nameAt(0)}`)
      await until('the node to be ready', () => readiness().includes('"status":"ready"'))
      host(0).plug(false)
      assert.match(readiness(), /peer_silent/)
    },
  )

  test('stops dialling a node that the plan has dropped', async (t) => {
    const { mesh, optionsAt, start, startAll, list } = await setUp(t)
    const [gone = assert.fail(), ...others] = await startAll(0, 1, 2)
    await list(0, 1, 2)
    const controller = await mesh.control(optionsAt(7))
    await mesh.untilFullMesh([gone, ...others])
    await gone.kill()
    await list(1, 2)
    await until(
      'the plan to drop it',
      async () =>
        !(await controller.run('status', '--json')).stdout.match(/"peers":.*?"events"/s)?.[0].includes(gone.node),
    )
    const unlisted = await start(0)
    // A listed node that starts later shows that enough time has passed for a dial.
    await list(1, 2, 3)
    await mesh.untilFullMesh([...others, await start(3)])
    assert.equal(await unlisted.evaluate('nodes(connected)'), '[]')
  })

  itInFullRun('ends each round of once with 0 while a listed host is off', async (t) => {
    const { mesh, optionsAt, startAll, list, runAt } = await setUp(t)
    const directory = await temporaryDirectory()
    t.after(() => directory.remove())
    const nodes = await startAll(0, 1)
    await list(0, 1, 2)
    // As behind a router. On the same network, a dial would fail early for lack of an ARP reply.
    runAt(2, 'nft', 'add table ip off; add chain ip off in { type filter hook input priority 0; policy drop; }')
    for (const round of ['without a state', 'with the state of the first']) {
      const { code, stderr } = await mesh.run(['once', '--state', join(directory.path, 'state.json')], optionsAt(7))
      assert.equal(code, 0, `${round}: ${stderr}`)
    }
    await mesh.untilFullMesh(nodes)
  })
})
