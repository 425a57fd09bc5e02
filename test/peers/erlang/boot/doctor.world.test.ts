import assert from 'node:assert/strict'
import { suite, test } from 'node:test'
import { missingNamespaces } from '../../../support/namespaces.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { until } from '../../../support/until.ts'
import type { Controller } from '../controller/controller-mesh.ts'
import { openBootLab } from './boot-lab.ts'

const skip = missingPrograms('erl', 'epmd') || missingNamespaces()
const JOINED_AT_BOOT = 'persistent_term:get(rollcall_joined_at_boot, false)'

/** The results of `doctor` that concern the join at boot, one line for each. */
async function findingsOf(controller: Controller): Promise<string[]> {
  const { checks } = JSON.parse((await controller.run('doctor', '--json')).stdout)
  const found = checks.filter(({ code = '', message }) => code.startsWith('boot_') || message.includes('at boot'))
  return found.map(({ status, code = '-', message }) => `${status} ${code} ${message}`)
}

function assertLines(found: readonly string[], expected: readonly RegExp[]): void {
  assert.equal(found.length, expected.length, found.join('\n'))
  for (const [index, pattern] of expected.entries()) assert.match(found[index], pattern)
}

suite('doctor, on the join at boot', { skip, timeout: 600_000 }, () => {
  test('says for each node whether it joined, and checks its flags and whether it can reach the controllers', async (t) => {
    const lab = await openBootLab(t, { hosts: 7 })
    const controller = await lab.control()
    const good = await lab.boot(1)
    const optional = ['-kernel', 'sync_nodes_optional', `['${lab.bootName()}']`]
    const others = await Promise.all([
      lab.boot(2, { calls: [] }),
      lab.boot(3, { calls: [], flags: optional }),
      lab.boot(4, { calls: [], flags: [...optional, '-kernel', 'sync_nodes_timeout', '300'] }),
      lab.boot(5, { calls: [lab.bootName(), lab.bootName(6)] }),
    ])
    await lab.list([good, ...others].map(({ node }) => node))
    for (const { evaluate } of [good, others[2], others[3]])
      await until('the note of the join', async () => (await evaluate(JOINED_AT_BOOT)) === 'true')
    assertLines(await findingsOf(controller), [
      /^warning boot_flags app@10.77.0.3: no boot call .*#several-environments.* -kernel sync_nodes_optional "\['boot@10.77.0.1'\]" -kernel sync_nodes_timeout 1$/,
      /^warning boot_flags app@10.77.0.4: without sync_nodes_timeout/,
      /^warning boot_flags app@10.77.0.5: sync_nodes_timeout makes every boot last at least 300 ms/,
      /^warning boot_flags The nodes call different controllers/,
      /^warning boot_unreachable app@10.77.0.6 cannot reach boot@10.77.0.7 .* epmd/,
      /^ok - app@10.77.0.2 joined at boot, and can reach boot@10.77.0.1$/,
      /^ok - app@10.77.0.5 joined at boot/,
      /^ok - app@10.77.0.6 joined at boot/,
      /^warning boot_missed app@10.77.0.3 did not join at boot/,
      /^warning boot_missed app@10.77.0.4 did not join at boot/,
    ])
  })

  test('confirms nothing for a node with the right flags that started before the controller', async (t) => {
    const lab = await openBootLab(t)
    await lab.list([(await lab.boot(1)).node])
    assertLines(await findingsOf(await lab.control()), [/^warning boot_missed app@10.77.0.2 did not join at boot/])
  })

  test('says that a node with a short name cannot call a boot name with a dot', async (t) => {
    const lab = await openBootLab(t, { hosts: 1 })
    await lab.startEpmd(0)
    await lab.list(['app@localhost'])
    const controller = await lab.control({ beam: { epmd: {} } })
    await lab.boot(0, { name: 'app@localhost' })
    assertLines(await findingsOf(controller), [
      /^warning boot_flags app@localhost: a node with a short name cannot call boot@10.77.0.1/,
      /^warning boot_missed app@localhost/,
    ])
  })

  test('says that a node that starts its distribution after the boot makes no call', async (t) => {
    const lab = await openBootLab(t)
    const controller = await lab.control()
    const name = `app@${lab.host(1).address}`
    const start = `net_kernel:start(['${name}', longnames])`
    await lab.boot(1, { isDistributed: false, flags: ['-eval', start] })
    await lab.list([name])
    assertLines(await findingsOf(controller), [
      /^warning boot_flags app@10.77.0.2: the distribution starts after the boot/,
      /^warning boot_missed app@10.77.0.2/,
    ])
  })

  test('advises to extend the sync_nodes settings that a node has, and that advice works', async (t) => {
    const lab = await openBootLab(t)
    const controller = await lab.control()
    const member = await lab.boot(1)
    const own = ['-kernel', 'sync_nodes_mandatory', `['${member.node}']`, '-kernel', 'sync_nodes_timeout', '3000']
    const node = await lab.boot(2, { calls: [], flags: own })
    await lab.list([member.node, node.node])
    const [advice] = await findingsOf(controller)
    assert.match(advice, /already waits for app@10.77.0.2. Add 'boot@10.77.0.1' to its sync_nodes_optional, and keep/)

    const optional = ['-kernel', 'sync_nodes_optional', `['${lab.bootName()}']`]
    assert.equal((await lab.boot(3, { calls: [], flags: [...own, ...optional] })).atStart.hasJoined, true)
  })
})
