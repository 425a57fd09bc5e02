// The table of boot delays in docs/guides/boot.md. No test measures time. Where a node has to give up, its
// `net_setuptime` is short. Elsewhere it is so long that the controller's event shows who ended the call.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { suite, type TestContext, test } from 'node:test'
import { temporaryDirectory } from '../../../support/cli-process.ts'
import { missingNamespaces, withResolvConf } from '../../../support/namespaces.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { itInFullRun, itInFullRunOr } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'
import { startNamed } from '../../dns/named.ts'
import type { Controller } from '../controller/controller-mesh.ts'
import { COUNT_NODEDOWN, NODEDOWNS } from '../erlang.ts'
import { ALONE, type BootLab, joined, openBootLab } from './boot-lab.ts'

const skip = missingPrograms('erl', 'epmd', 'named', 'nft') || missingNamespaces()
const IMPATIENT = { waitsS: 2 }

/** Starts a nameserver on the last host. Its zone `test` has these addresses for `app.test`. */
async function startDns(t: TestContext, lab: BootLab, addresses: readonly string[] = []) {
  const host = lab.host(lab.network.hosts.length - 1)
  const named = await startNamed({ zones: { test: addresses.map((address) => `app A ${address}`) }, host, port: 53 })
  const directory = await temporaryDirectory({ 'resolv.conf': `nameserver ${host.address}\n` })
  t.after(() => Promise.all([named.stop(), directory.remove()]))
  // A paused nameserver must be late, however slow the machine is. After a timeout, the state file's list would count.
  const topology = { sources: [{ dns: { query: 'app.test.', basename: 'app', server: named.server, timeout: '2m' } }] }
  return { named, topology, resolvConf: join(directory.path, 'resolv.conf') }
}

/** Starts a controller that holds every caller, because its DNS is silent. */
async function controlWithoutDns(t: TestContext, lab: BootLab): Promise<Controller> {
  const { named, topology } = await startDns(t, lab)
  await named.pause()
  return await lab.control({ topology })
}

/** Starts a controller and two members that count their lost connections. */
async function startCluster(t: TestContext) {
  const lab = await openBootLab(t)
  const controller = await lab.control()
  const members = [await lab.boot(1), await lab.boot(2)] as const
  await Promise.all(members.map(({ evaluate }) => evaluate(COUNT_NODEDOWN)))
  const losses = () => Promise.all(members.map(({ evaluate }) => evaluate(NODEDOWNS)))
  return { lab, controller, members, losses }
}

suite('A node boots alone', { skip, timeout: 900_000 }, () => {
  test('if the controller is down, or its name is unknown', async (t) => {
    const lab = await openBootLab(t)
    const { resolvConf } = await startDns(t, lab)
    assert.deepEqual((await lab.boot(1)).atStart, ALONE)
    const enter = withResolvConf(lab.host(2).enter, resolvConf)
    assert.deepEqual((await lab.boot(2, { enter, calls: ['boot@unknown.test'] })).atStart, ALONE)
  })

  test('with a wrong cookie, another basename or a host outside hosts, and if the controller is paused', async (t) => {
    const lab = await openBootLab(t, { hosts: 6 })
    const controller = await lab.control({
      topology: { hosts: ['10.77.0.0/30', lab.host(3).address, lab.host(4).address] },
    })
    await lab.boot(1)
    const refused = [
      await lab.boot(2, { cookie: 'wrong' }),
      await lab.boot(3, { name: `other@${lab.host(3).address}` }),
      await lab.boot(5),
    ]
    await controller.run('pause')
    refused.push(await lab.boot(4))
    for (const { atStart } of refused) assert.deepEqual(atStart, ALONE)
    await controller.emits('boot_refused', 4)
    const causes = controller
      .events('boot_refused')
      .map(({ msg = '' }) => /cookie|basename|hosts|paused/.exec(msg)?.[0])
    assert.deepEqual(causes, ['cookie', 'basename', 'hosts', 'paused'])
  })

  for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
    itInFullRunOr(signal === 'SIGKILL')(`if the controller gets ${signal} during the wait`, async (t) => {
      const lab = await openBootLab(t)
      const controller = await controlWithoutDns(t, lab)
      const booting = lab.boot(1)
      await lab.watched(1)
      await controller.end(signal)
      const { atStart } = await booting
      assert.deepEqual(atStart, ALONE, JSON.stringify({ atStart, events: controller.events() }))
    })
  }

  test('if its packets to two controllers are dropped, or its DNS is silent', async (t) => {
    const lab = await openBootLab(t)
    const { named, resolvConf } = await startDns(t, lab)
    await Promise.all([lab.control(), lab.control({ on: 3 }), named.pause()])
    lab.network.lose({ from: lab.host(1) })
    const enter = withResolvConf(lab.host(2).enter, resolvConf)
    const nodes = await Promise.all([
      lab.boot(1, { ...IMPATIENT, calls: [lab.bootName(), lab.bootName(3)] }),
      lab.boot(2, { ...IMPATIENT, enter, calls: ['boot@controller.test'] }),
    ])
    for (const { atStart } of nodes) assert.deepEqual(atStart, ALONE)
  })

  itInFullRun('if the controller is frozen before the proof, after it, or both', async (t) => {
    const lab = await openBootLab(t)
    const controller = await controlWithoutDns(t, lab)
    // Long enough to be held before they give up, also on a busy machine.
    const afterProof = lab.boot(1, { waitsS: 20 })
    await lab.watched(1)
    await controller.freeze()
    const both = lab.boot(2, { waitsS: 20 })
    assert.deepEqual((await lab.boot(3, IMPATIENT)).atStart, ALONE)
    controller.signal('SIGCONT')
    await lab.watched(2)
    await controller.freeze()
    assert.deepEqual([(await afterProof).atStart, (await both).atStart], [ALONE, ALONE])
  })

  test('if a member refuses it, and the cluster is not disturbed', async (t) => {
    const { lab, controller, members, losses } = await startCluster(t)
    await members[1].evaluate(`erlang:set_cookie('app@${lab.host(3).address}', other)`)
    assert.deepEqual((await lab.boot(3)).atStart, ALONE)
    assert.equal((await controller.emits('boot_failed')).code, 'pair_apart')
    assert.deepEqual(await losses(), ['0', '0'])
  })

  itInFullRun('if its packets to a member are dropped, and a healthy caller beside it joins', async (t) => {
    const { lab, members, losses } = await startCluster(t)
    lab.network.split([lab.host(3)], [lab.host(2)])
    const [broken, healthy] = await Promise.all([lab.boot(3, { waitsS: 5 }), lab.boot(4)])
    assert.deepEqual([broken.atStart, healthy.atStart], [ALONE, joined(members)])
    assert.deepEqual(await losses(), ['0', '0'])
  })

  itInFullRun('if the controller cannot dial it', async (t) => {
    const { lab, controller } = await startCluster(t)
    // For the controller, this is an address of its own host.
    const node = await lab.boot(3, { name: 'app@127.0.0.2' })
    assert.deepEqual(node.atStart, ALONE)
    assert.equal((await controller.emits('boot_failed')).node, node.node)
  })

  itInFullRun('if the DNS of a controller that has just started stays silent', async (t) => {
    const lab = await openBootLab(t)
    const controller = await controlWithoutDns(t, lab)
    assert.deepEqual((await lab.boot(1, { waitsS: 5 })).atStart, ALONE)
    assert.match((await controller.emits('boot_failed')).msg ?? '', /It waited for/)
  })
})

suite('A node boots with its peers', { skip, timeout: 900_000 }, () => {
  itInFullRun('if its packets to one of two controllers are dropped, whichever it calls first', async (t) => {
    const { lab, members } = await startCluster(t)
    lab.network.lose({ to: lab.host(4) })
    const names = [lab.bootName(), lab.bootName(4)]
    for (const calls of [names, names.toReversed()]) {
      const node = await lab.boot(3, { waitsS: 10, calls })
      assert.deepEqual(node.atStart, joined(members))
      await node.kill()
    }
  })

  itInFullRun(
    'that still respond if a member is frozen, and does not count as joined while global waits for that member',
    async (t) => {
      const { lab, controller, members } = await startCluster(t)
      const caller = `app@${lab.host(3).address}`
      await lab.list([...members.map(({ node }) => node), caller])
      await controller.emits('nodeup', 2)
      await members[1].freeze()
      const booting = lab.boot(3, { waitsS: 20 })
      await controller.emits('nodeup', ({ node }) => node === caller)
      const call = await lab.observe(3)
      assert.equal(await call('persistent_term, get, [rollcall_joined, false]'), 'false')
      assert.deepEqual((await booting).atStart.peers, [members[0].node])
      await until(
        'the late mark',
        async () => (await call('persistent_term, get, [rollcall_joined, false]')) === 'true',
      )
    },
  )

  test('if the controller has just started, and if its DNS responds late', async (t) => {
    const lab = await openBootLab(t, { hosts: 6 })
    const { named, topology } = await startDns(t, lab, [lab.host(1).address, lab.host(2).address])
    const members = await Promise.all([lab.boot(1, { calls: [] }), lab.boot(2, { calls: [] })])
    const first = await lab.control({ topology })
    const third = await lab.boot(3)
    assert.deepEqual(third.atStart, joined(members))

    await Promise.all([first.end(), third.kill(), named.pause()])
    await lab.control({ topology })
    const booting = lab.boot(4)
    await lab.watched(4)
    named.resume()
    assert.deepEqual((await booting).atStart, joined(members))
  })

  test('if one source of a controller that has just started stays silent, and another lists a running node', async (t) => {
    const lab = await openBootLab(t)
    const { named, topology } = await startDns(t, lab)
    const member = await lab.boot(1, { calls: [] })
    await named.pause()
    await lab.control({ topology: { sources: [...topology.sources, { static: { nodes: [member.node] } }] } })
    assert.deepEqual((await lab.boot(2)).atStart, joined([member]))
  })

  itInFullRun(
    'if new nodes have replaced those in the state file of a controller whose DNS responds late',
    async (t) => {
      const lab = await openBootLab(t, { hosts: 6 })
      const directory = await temporaryDirectory()
      t.after(() => directory.remove())
      const { named, topology } = await startDns(t, lab, [lab.host(1).address])
      const options = { topology, agent: { state: join(directory.path, 'state.json') } }
      await lab.startEpmd(1)
      const earlier = await lab.control(options)
      await earlier.emits('dial_failed')
      await earlier.end()

      const member = await lab.boot(2, { calls: [] })
      await named.update(`update add app.test. 0 A ${lab.host(2).address}`)
      await named.pause()
      await lab.control(options)
      const booting = lab.boot(3)
      await lab.watched(3)
      named.resume()
      assert.deepEqual((await booting).atStart, joined([member]))
    },
  )
})
