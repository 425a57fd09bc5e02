import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { suite, test } from 'node:test'
import { parse } from 'yaml'
import type { AgentStatus } from '../../../../agent/status/status.ts'
import { generateInitFiles } from '../../../../cli/init/platform.ts'
import { startNamed } from '../../dns/named.ts'
import { makeCertificates } from '../../../support/certificates.ts'
import { temporaryDirectory } from '../../../support/cli-process.ts'
import { missingNamespaces, withResolvConf } from '../../../support/namespaces.ts'
import { joinReleases, missingReleases } from '../../../support/otp.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { itInFullRun } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'
import { type Controller, COOKIE } from '../controller/controller-mesh.ts'
import { COUNT_NODEDOWN, NODEDOWNS, startEpmd } from '../erlang.ts'
import { ACKNOWLEDGE_LATE } from '../hanging-sync.ts'
import {
  ALONE,
  BECOME_LEADER,
  type BootLab,
  type BootOptions,
  EPMD_PORT,
  joined,
  LISTENS,
  openBootLab,
} from './boot-lab.ts'

const skip = missingPrograms('erl', 'epmd', 'curl') || missingNamespaces()

async function statusOf(controller: Controller): Promise<AgentStatus> {
  return JSON.parse((await controller.run('status', '--json')).stdout)
}

/** Boots three nodes that no source lists, one after the other. Each must start with those before it, and with their global name. */
async function bootThree(lab: BootLab, optionsOf: (number: number) => BootOptions & { on?: number } = () => ({})) {
  const boot = (number: number) => lab.boot(optionsOf(number).on ?? number, optionsOf(number))
  const first = await boot(1)
  assert.deepEqual(first.atStart, joined([]))
  assert.equal(await first.evaluate(BECOME_LEADER), 'yes')
  const second = await boot(2)
  assert.deepEqual(second.atStart, joined([first], ['leader']))
  const third = await boot(3)
  assert.deepEqual(third.atStart, joined([first, second], ['leader']))
  for (const { output } of [first, second, third])
    assert.equal(
      output()
        .replace(/#ready.*/, '')
        .trim(),
      '',
    )
  return third
}

for (const otp of joinReleases) {
  suite(`A node on OTP ${otp} has its peers and their global names at its start`, {
    skip: skip || missingReleases([otp]),
    timeout: 600_000,
  }, () => {
    test('with epmd, and has no connection to the boot name', async (t) => {
      const lab = await openBootLab(t, { otp })
      await lab.control()
      const node = await bootThree(lab)
      assert.equal(await node.evaluate('nodes(hidden)'), "['remsh-rollcall@0.test']")
    })

    test('without epmd', async (t) => {
      const lab = await openBootLab(t, { otp })
      await lab.control({ beam: { port: 9100 } })
      await bootThree(lab, () => ({ epmdPort: 1, flags: ['-erl_epmd_port', '9100'] }))
    })

    itInFullRun('over IPv6', async (t) => {
      const lab = await openBootLab(t, { otp, family: 6 })
      await lab.control()
      await bootThree(lab)
    })

    test('over TLS', { skip: missingPrograms('openssl') }, async (t) => {
      const lab = await openBootLab(t, { otp })
      const directory = await temporaryDirectory()
      t.after(() => directory.remove())
      const names = lab.network.hosts.flatMap(({ address }) => [`DNS:${address}`, `IP:${address}`])
      const { tls, flags } = makeCertificates(directory.path, names.join())
      await lab.control({ beam: { tls } })
      await bootThree(lab, () => ({ flags }))
    })

    itInFullRun("with short names, on the controller's machine", async (t) => {
      const lab = await openBootLab(t, { otp, hosts: 1 })
      await lab.startEpmd(0)
      await lab.list(['n1@localhost', 'n2@localhost', 'n3@localhost'])
      await lab.control({ beam: { boot: 'boot@localhost', epmd: {} } })
      await bootThree(lab, (number) => ({ on: 0, name: `n${number}@localhost`, calls: ['boot@localhost'] }))
    })

    test('although global deletes them during its sync', async (t) => {
      const lab = await openBootLab(t, { otp })
      await lab.control()
      const first = await lab.boot(1)
      await first.evaluate(`${BECOME_LEADER}, ${ACKNOWLEDGE_LATE}`)
      const second = await lab.boot(2)
      assert.deepEqual(second.atStart, joined([first], ['leader']))
      assert.equal(await second.evaluate(BECOME_LEADER), 'no')
    })

    test('but no names with connect_all false, for which global:sync never returns', async (t) => {
      const lab = await openBootLab(t, { otp })
      await lab.control()
      const flags = ['-connect_all', 'false']
      const first = await lab.boot(1, { flags })
      assert.deepEqual((await lab.boot(2, { flags })).atStart, joined([first]))
    })

    itInFullRun('beside one member with connect_all false, which global never syncs with', async (t) => {
      const lab = await openBootLab(t, { otp })
      await lab.control()
      const first = await lab.boot(1)
      assert.equal(await first.evaluate(BECOME_LEADER), 'yes')
      const apart = await lab.boot(2, { flags: ['-connect_all', 'false'] })
      assert.deepEqual((await lab.boot(3)).atStart, joined([first, apart], ['leader']))
    })
  })
}

suite('The join at boot', { skip, timeout: 900_000 }, () => {
  test('has an event and metrics for each call, and logs wrong cookies only once a minute', async (t) => {
    const lab = await openBootLab(t)
    const controller = await lab.control(LISTENS)
    const node = await lab.boot(1)
    await lab.boot(2, { name: `other@${lab.host(2).address}` })
    await lab.boot(3, { cookie: 'wrong' })
    await lab.boot(4, { cookie: 'wrong' })
    assert.equal((await controller.emits('boot_joined')).node, node.node)
    const metrics = await lab.get('/metrics')
    assert.deepEqual(metrics.match(/^rollcall_boot_calls_total.*/gm), [
      'rollcall_boot_calls_total{result="joined"} 1',
      'rollcall_boot_calls_total{result="refused"} 3',
      'rollcall_boot_calls_total{result="failed"} 0',
    ])
    assert.ok(Number(/^rollcall_boot_wait_seconds_total (.*)/m.exec(metrics)?.[1]) > 0)
    await controller.end()
    assert.deepEqual(
      controller.events('boot_refused').map(({ code }) => code),
      ['not_listed', 'digest_wrong'],
    )
  })

  itInFullRun(
    'keeps a caller that no source lists, reports it after grace, and removes it only after a source has listed it',
    async (t) => {
      const lab = await openBootLab(t)
      const controller = await lab.control()
      const [one, two] = [await lab.boot(1), await lab.boot(2)]
      await lab.list([one.node, two.node])
      await one.evaluate(COUNT_NODEDOWN)
      const caller = await lab.boot(3)
      await controller.emits('node_not_listed', ({ node }) => node === caller.node)
      assert.deepEqual((await statusOf(controller)).unlisted, [caller.node])
      assert.equal(await one.evaluate(NODEDOWNS), '0')

      await lab.list([one.node, two.node, caller.node])
      await until('the caller to be listed', async () => (await statusOf(controller)).unlisted === undefined)
      await lab.list([one.node, two.node])
      await until('the caller to be removed', async () => (await caller.evaluate('nodes()')) === '[]')
    },
  )

  itInFullRun(
    'joins a node whose host lost power, and does not hold the grace period of its earlier incarnation against it',
    async (t) => {
      const lab = await openBootLab(t)
      // In a cluster of three, the plan keeps a missing node for `confirm`.
      const controller = await lab.control({
        topology: { policy: { disconnect: 'absent', grace: '2s', confirm: '10m' } },
      })
      const members = [await lab.boot(1), await lab.boot(2)]
      const earlier = await lab.boot(3)
      // The other name only shows that the controller has read the response without the earlier one.
      for (const last of [earlier.node, `app@${lab.host(4).address}`]) {
        await lab.list([...members.map(({ node }) => node), last])
        await until(`${last} to be listed`, async () =>
          (await statusOf(controller)).peers.some(({ node }) => node === last),
        )
      }
      const reports = controller.events('node_not_listed').length

      lab.host(3).reboot()
      const epmd = await startEpmd({ port: EPMD_PORT, enter: lab.host(3).enter })
      t.after(() => epmd.stop())
      assert.deepEqual((await lab.boot(3)).atStart, joined(members))
      assert.equal((await controller.emits('node_not_listed', reports + 1)).node, earlier.node)
    },
  )

  test('serves no epmd unless the config says so, and accepts calls once one runs', async (t) => {
    const lab = await openBootLab(t)
    const controller = await lab.control({ beam: { epmd: {} } })
    assert.match((await controller.emits('registration_failed')).msg ?? '', /epmd -daemon/)
    await lab.startEpmd(0)
    await controller.emits('registration_recovered')
    assert.deepEqual((await lab.boot(1)).atStart, joined([]))
    await controller.freeze()
    assert.deepEqual((await lab.boot(0, { waitsS: 2 })).atStart, ALONE)
  })

  test('works with the config and the lines of init fly, over IPv6 and by DNS', {
    skip: missingPrograms('named'),
  }, async (t) => {
    const lab = await openBootLab(t, { family: 6 })
    const records = [`shop-rollcall AAAA ${lab.host(0).address}`]
    const named = await startNamed({ zones: { internal: records }, host: lab.host(4), port: 53 })
    const directory = await temporaryDirectory({
      'fly.toml': 'app = "shop"\n',
      'rebar.config': '',
      'resolv.conf': `nameserver ${named.address}\n`,
    })
    t.after(() => Promise.all([named.stop(), directory.remove()]))
    const pack = async () => ({ tag: 'test', file: 'rollcall.tgz', bytes: Buffer.of() })
    const { files, notes } = await generateInitFiles('fly', { directory: directory.path, env: {}, pack })
    const { distribution, topologies } = parse(files['rollcall/rollcall.yaml'].replace(/\$\{RELEASE_COOKIE\}/, COOKIE))
    const enter = (number: number) => withResolvConf(lab.host(number).enter, join(directory.path, 'resolv.conf'))
    await lab.control({ enter: enter(0), beam: distribution.beam, topology: topologies.app })
    const vmArgs = join(directory.path, 'vm.args')
    const lines = notes.filter((line) => line.includes('-kernel')).join('\n')
    // A rebar3 release expands the variables of vm.args.src when it starts.
    await writeFile(vmArgs, lines.replace('${FLY_APP_NAME}', 'shop'))
    await bootThree(lab, (number) => ({
      name: `shop@${lab.host(number).address}`,
      enter: enter(number),
      calls: [],
      flags: ['-args_file', vmArgs],
    }))
  })
})
