// A source that lists one virtual address, which forwards to real nodes in turn, as a Kubernetes Service or a Docker Swarm service does.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { until } from '../../../support/until.ts'
import { EPMD_PORT } from '../boot/boot-lab.ts'
import { LAB_TEST as options, openLab } from './names-lab.ts'

const VIRTUAL = '10.77.0.100'
const PINNED = { flags: ['-kernel', 'inet_dist_listen_min', '9100', 'inet_dist_listen_max', '9100'] }
const OBSERVED = /Different nodes answer at 10\.77\.0\.100 .*load balancer.*headless/

/** Lists only the virtual address. On the host `from`, the connections to it that `match` go to the hosts 1 to `count` in turn. */
async function openBalancedLab(t: TestContext, { count = 2, from = 0, match = '' } = {}) {
  const lab = await openLab(t, Math.max(count, from))
  const turns = lab.hosts.slice(1, count + 1).map(({ address }, index) => `${index} : ${address}`)
  const rules = [
    'add table ip balancer',
    'add chain ip balancer out { type nat hook output priority -100; }',
    `add rule ip balancer out ip daddr ${VIRTUAL} ${match} dnat to numgen inc mod ${count} map { ${turns.join(', ')} }`,
  ]
  // The host has the address itself, so it refuses what is not forwarded, as with IPVS.
  await lab.on(from, ['ip', 'addr', 'add', `${VIRTUAL}/32`, 'dev', 'eth0'])
  await lab.on(from, ['ip', 'route', 'replace', 'local', VIRTUAL, 'dev', 'eth0', 'src', lab.hosts[from].address])
  await lab.on(from, ['nft', rules.join('\n')])
  await lab.named.update('update delete app.test A', `update add app.test 0 A ${VIRTUAL}`)
  return lab
}

test('every report names the load balancer, and none says to name the nodes after it', options, async (t) => {
  const lab = await openBalancedLab(t)
  await Promise.all([1, 2].map((number) => lab.start(number, 'app', PINNED)))
  for (const basename of [undefined, 'app']) {
    const [once, doctor] = [await lab.run(['once'], { basename }), await lab.run(['doctor'], { basename })]
    assert.deepEqual([once.code, doctor.code], [1, 1])
    const controller = await lab.control({ basename })
    const { msg } = await controller.emits(basename === undefined ? 'node_ignored' : 'dial_failed')
    for (const report of [once.stderr, doctor.stdout, msg, (await controller.run('status')).stdout]) {
      assert.match(report, OBSERVED)
      assert.doesNotMatch(report, /RELEASE_NODE|Name it after/)
    }
    await controller.end()
  }
})

test('a node with a hostname behind a load balancer stays a member, with a warning that lasts', options, async (t) => {
  const lab = await openBalancedLab(t)
  await Promise.all([1, 2].map((number) => lab.start(number, `app@box${number}.test`, PINNED)))
  assert.match((await lab.run(['doctor'])).stdout, OBSERVED)
  const controller = await lab.control()
  assert.match((await controller.emits('node_ignored')).msg, OBSERVED)
  await controller.emits('nodeup')
  // A second node shows that the address was scanned again while the first was connected.
  await Promise.all([1, 2].map((number) => lab.start(number, `other@box${number}.test`, { cookie: 'another' })))
  await until('another scan', async () => /other/.test(await lab.get('/v1/status')))
  assert.match((await controller.run('status')).stdout, /^ {2}dns .*\(app@box1\.test, app@box2\.test\)/m)
})

test('a load balancer that forwards only epmd is recognised by the ports that it lists', options, async (t) => {
  const lab = await openBalancedLab(t, { match: `tcp dport ${EPMD_PORT}` })
  await Promise.all([lab.start(1, 'app', PINNED), lab.start(2, 'app')])
  for (const basename of [undefined, 'app']) assert.match((await lab.run(['once'], { basename })).stderr, OBSERVED)
})

test(
  'with one node behind the address, the advice is to rename it or to look for a load balancer',
  options,
  async (t) => {
    const lab = await openBalancedLab(t, { count: 1 })
    await lab.start(1, 'app')
    for (const basename of [undefined, 'app']) {
      const { stderr } = await lab.run(['once'], { basename })
      assert.match(stderr, /(Name it after|RELEASE_NODE).* If 10\.77\.0\.100 is a load balancer/)
      assert.doesNotMatch(stderr, OBSERVED)
    }
  },
)

test('a sidecar and its doctor name the load balancer', options, async (t) => {
  const lab = await openBalancedLab(t, { from: 3 })
  await Promise.all([1, 2, 3].map((number) => lab.start(number, 'app', PINNED)))
  const given = { basename: 'app', sidecarOf: 3 }
  assert.match((await lab.run(['doctor'], given)).stdout, OBSERVED)
  const sidecar = await lab.control(given)
  assert.match((await sidecar.emits('dial_failed')).msg, OBSERVED)
})
