// A controller asks the nodes for their names, and keeps apart those with different basenames or cookies.
import assert from 'node:assert/strict'
import { rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { itInFullRun } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'
import { COOKIE, seen } from './controller-mesh.ts'
import { LAB_TEST, openLab } from './names-lab.ts'

/** Forms a cluster of three, and then writes the cookie `rotated` to its controller's file. Two more hosts are free. */
async function rotateCookieFile(t: TestContext) {
  const lab = await openLab(t, 5)
  const cookieFile = join(lab.directory, 'cookie')
  await writeFile(cookieFile, COOKIE)
  const members = await Promise.all([1, 2, 3].map((number) => lab.start(number, 'app')))
  const controller = await lab.control({ beam: { cookie: undefined, cookieFile } })
  await lab.untilFullMesh(members)
  await seen(members)

  await writeFile(`${cookieFile}.next`, 'rotated')
  await rename(`${cookieFile}.next`, cookieFile)
  return { lab, controller, members }
}

test('a cluster whose running nodes switch to a new cookie stays one, and refuses the old', LAB_TEST, async (t) => {
  const { lab, controller, members } = await rotateCookieFile(t)
  for (const { evaluate } of members) await evaluate('erlang:set_cookie(rotated)')
  await lab.untilFullMesh([...members, await lab.start(4, 'app', { cookie: 'rotated' })])
  assert.deepEqual(await seen(members), ['{1,0,0}', '{1,0,0}', '{1,0,0}'])

  const late = await lab.start(5, 'app')
  await controller.emits('dial_failed', ({ node, code }) => node === late.node && code === 'cookie_rejected')
  assert.equal(await late.evaluate('nodes(connected)'), '[]')
})

test('a new node stays out, and status names the cookie, while a member still has the old one', LAB_TEST, async (t) => {
  const { lab, controller, members } = await rotateCookieFile(t)
  for (const { evaluate } of members.slice(1)) await evaluate('erlang:set_cookie(rotated)')
  const newcomer = await lab.start(4, 'app', { cookie: 'rotated' })
  await controller.emits('dial_failed', ({ node, code }) => node === newcomer.node && code === 'pair_apart')
  await until('status to fail and name the cookie', async () => {
    const { code, stdout } = await controller.run('status')
    return code === 1 && /cannot connect to each other\..*cookie/.test(stdout)
  })
  assert.equal(await newcomer.evaluate('nodes()'), '[]')

  await members[0].evaluate('erlang:set_cookie(rotated)')
  await lab.untilFullMesh([...members, newcomer])
  assert.deepEqual(await seen(members), ['{1,0,0}', '{1,0,0}', '{1,0,0}'])
})

itInFullRun('a short-lived node with its own basename leaves the topology formed when it ends', LAB_TEST, async (t) => {
  const lab = await openLab(t, 3)
  const members = await Promise.all([1, 2].map((number) => lab.start(number, 'app')))
  const controller = await lab.control()
  await lab.untilFullMesh(members)
  const runner = await lab.start(3, 'runner-4f2a')
  await runner.evaluate(`net_kernel:connect_node('${members[0].node}')`)
  await controller.emits('nodeup', ({ node }) => node === runner.node)
  await until('a formed topology', async () => (await lab.get('/readyz')).startsWith('200'))

  await runner.evaluate('init:stop()').catch(() => 'ended first')
  await controller.emits('nodedown', ({ node }) => node === runner.node)
  assert.match(await lab.get('/readyz'), /^200/)
})

test('with groupBy, a controller and a sidecar keep the basenames apart', LAB_TEST, async (t) => {
  const lab = await openLab(t, 6)
  const start = (basename: string, numbers: number[]) => Promise.all(numbers.map((each) => lab.start(each, basename)))
  const [blue, green, red] = await Promise.all([start('shop-1', [1, 2]), start('shop-2', [3, 4]), start('red', [5, 6])])
  const controller = await lab.control({ basename: 'shop-*', topology: { groupBy: 'basename' } })
  const sources = [{ static: { nodes: [...blue, ...red].map(({ node }) => node) } }]
  const sidecar = await lab.control({ basename: 'red', sidecarOf: 5, topology: { groupBy: 'basename', sources } })
  for (const agent of [controller, sidecar]) await agent.emits('formed')
  for (const group of [blue, green, red]) await lab.untilFullMesh(group)
  for (const { evaluate } of [...blue, ...green, ...red]) assert.equal(await evaluate('length(nodes())'), '1')
})

itInFullRun(
  'three nodes that are each alone with their basename fail every check until the config says more',
  LAB_TEST,
  async (t) => {
    const lab = await openLab(t, 3)
    const apps = await Promise.all([1, 2, 3].map((number) => lab.start(number, `app${number}`)))
    const advice = /app1@\S+, app2@\S+, app3@.*basename: \\?"app\*.*groupBy: basename/
    for (const command of ['once', 'doctor']) {
      const { code, stdout, stderr } = await lab.run([command])
      assert.equal(code, 1, command)
      assert.match(stdout + stderr, advice)
      assert.equal((await lab.run([command], { topology: { groupBy: 'basename' } })).code, 0, command)
    }
    assert.match((await lab.run(['plan'])).stdout, /not formed.*basename: "app\*"/s)

    const controller = await lab.control()
    await controller.emits('nodeup', 3)
    assert.match(await lab.get('/readyz'), /^503.*groupBy: basename/s)
    for (const command of ['status', 'doctor']) {
      const { code, stdout } = await controller.run(command)
      assert.equal(code, 1, command)
      assert.match(stdout, advice)
    }
    await controller.end()
    for (const { evaluate } of apps) assert.equal(await evaluate('nodes()'), '[]')

    assert.equal((await lab.run(['once'], { basename: 'app*' })).code, 0)
    await lab.untilFullMesh(apps)
  },
)
