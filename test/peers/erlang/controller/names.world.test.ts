// A controller whose source lists only addresses, with real nodes on hosts of their own and a real name server.
import assert from 'node:assert/strict'
import { rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { makeCertificates } from '../../../support/certificates.ts'
import { defaultRelease as otp } from '../../../support/otp.ts'
import { itInFullRun } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'
import { callFlags, PATIENT_S } from '../boot/boot-lab.ts'
import type { Peer } from '../erlang.ts'
import { COOKIE, seen } from './controller-mesh.ts'
import { LAB_TEST as options, openLab } from './names-lab.ts'

const peersOf = (peer: Peer) => peer.evaluate('nodes()')

/** Only losses are checked: a node can be joined before its application counts the connections. */
async function assertNoLoss(peers: readonly Peer[]): Promise<void> {
  for (const counts of await seen(peers)) assert.match(counts, /,0,0\}$/)
}

test(
  'each build of a rolling deploy is a cluster of its own, and a replaced name is not dialled again',
  options,
  async (t) => {
    const lab = await openLab(t, 3)
    const old = await Promise.all([1, 2, 3].map((number) => lab.start(number, 'shop-old')))
    const controller = await lab.control()
    await lab.untilFullMesh(old)
    await seen(old)
    const fresh: Peer[] = []
    for (const number of [1, 2, 3]) {
      const replaced = old.shift()
      const { node } = replaced
      await replaced.kill()
      fresh.push(await lab.start(number, 'shop-new'))
      await controller.emits('member_leaving', (event) => event.node === node)
      await Promise.all([lab.untilFullMesh(fresh), lab.untilFullMesh(old)])
      await until('the old name to be gone', async () => !(await lab.get('/v1/status')).includes(`{"node":"${node}"`))
    }
    await assertNoLoss(fresh)
    assert.doesNotMatch(JSON.stringify(controller.events('dial_failed')), /RELEASE_NODE/)
    assert.match(await lab.get('/readyz'), /^200/)
  },
)

test('a healthy group does not hide a broken one in any report', options, async (t) => {
  const lab = await openLab(t, 2)
  const [good, , rabbit, ...shops] = await Promise.all([
    lab.start(1, 'blog'),
    lab.start(2, 'blog', { cookie: 'another' }),
    lab.start(2, 'rabbit', { cookie: 'another' }),
    lab.start(1, 'shop'),
    lab.start(2, 'shop'),
  ])
  const once = await lab.run(['once'])
  assert.equal(once.code, 1)
  assert.match(once.stderr, /in blog, 1 of 2 .*blog@10.77.0.3.*cookie/i)
  await lab.untilFullMesh(shops)
  assert.match((await lab.run(['plan'])).stdout, /web +not formed.* 3 of 4 .*blog@\S+ \(cookie_rejected\)/)
  assert.match((await lab.run(['doctor'])).stdout, /shop: the 2 .*connected to each other/)

  const controller = await lab.control()
  await controller.emits('dial_failed', ({ code }) => code === 'cookie_rejected')
  await controller.emits('nodeup', 3)
  assert.match((await controller.emits('node_ignored')).msg, new RegExp(`^${rabbit.node} has a different cookie`))
  assert.match(await lab.get('/readyz'), /^503.*in blog, /i)
  assert.match(await lab.get(`/readyz/${shops[0].node}`), /^200/)
  const status = await controller.run('status')
  assert.equal(status.code, 1)
  assert.match(status.stdout, /blog {2}not formed: 1 of 2 nodes.*\n {2}shop {2}2 of 2 nodes/)
  const matrix = (await controller.run('status', '--mesh')).stdout
  assert.match(matrix, /^shop: All 2 members are connected to each other\n +1 2\n.* · ●\n.* ● ·$/m)
  assert.equal(matrix.match(/●/g).length, 2)
  const metrics = await lab.get('/metrics')
  for (const line of [
    'formed{topology="web"} 0',
    'group_formed{group="blog"} 0',
    'group_formed{group="shop"} 1',
    'source_empty{topology="web",source="dns",code=""} 0',
  ]) {
    assert.ok(metrics.includes(`rollcall_${line}\n`), line)
  }
  assert.match(
    await lab.get('/'),
    /<p class="bad">blog: 1 node refuses the connection.*<p class="ok">shop: All 2 members/s,
  )
  assert.deepEqual(await Promise.all([good, rabbit].map(peersOf)), ['[]', '[]'])
})

itInFullRun(
  'nodes with similar basenames get a hint, and its pattern connects them and nobody else',
  options,
  async (t) => {
    const lab = await openLab(t, 2)
    const [hidden, liar, ...apps] = await Promise.all([
      lab.start(1, 'app8', { flags: ['-hidden'] }),
      lab.start(1, 'app9@localhost'),
      lab.start(1, 'app1'),
      lab.start(2, 'app2'),
    ])
    const [, basename] = /write basename: "(.*?)"/.exec((await lab.run(['look'])).stdout)
    const { code, stderr } = await lab.run(['once'], { basename })
    assert.equal(code, 0)
    assert.match(stderr, /calls itself app9@localhost, so the others would dial/)
    await lab.untilFullMesh(apps)
    assert.deepEqual(await Promise.all([hidden, liar].map((peer) => peer.evaluate('nodes(connected)'))), ['[]', '[]'])
  },
)

test(
  'one node is not a formed cluster while another listed address has none, or one that refuses',
  options,
  async (t) => {
    const lab = await openLab(t, 2)
    await lab.start(1, 'shop-1')
    assert.match((await lab.run(['plan'])).stdout, /not formed, 1 of 2 .*\n.*No member was found at 10\.77\.0\.3/)
    await lab.start(2, 'shop-2', { cookie: 'another' })
    const refused = await lab.run(['once'], { basename: 'shop-*' })
    assert.deepEqual([refused.code, /shop-2@10.77.0.3.*same cookie/.test(refused.stderr)], [1, true])
  },
)

itInFullRun(
  'with every epmd unreachable and a restart of the controller, only the node that the source drops is disconnected',
  options,
  async (t) => {
    const lab = await openLab(t, 4)
    const peers = await Promise.all([1, 2, 3, 4].map((number) => lab.start(number, 'shop')))
    const agent = { state: join(lab.directory, 'state.json') }
    const first = await lab.control({ agent })
    await lab.untilFullMesh(peers)
    await first.emits('nodeup', 4)
    await seen(peers)
    const drop = 'table inet outage { chain out { type filter hook output priority 0; tcp dport 4369 drop; }; }'
    await lab.on(0, ['nft', drop])
    await first.end()
    const second = await lab.control({ agent })
    await second.emits('nodeup', 4)
    // Its removal shows that the grace period has passed for the others too.
    const removed = peers.pop()
    await lab.named.update(`update delete app.test A ${lab.hosts[4].address}`)
    await until('the dropped node to be alone', async () => (await peersOf(removed)) === '[]')
    await lab.untilFullMesh(peers)
    assert.deepEqual(await seen(peers), ['{0,1,0}', '{0,1,0}', '{0,1,0}'])
  },
)

test(
  'a booting node joins its own group, also with a host name that the controller cannot resolve',
  options,
  async (t) => {
    const lab = await openLab(t, 3)
    await lab.named.update(`update delete app.test A ${lab.hosts[3].address}`)
    const inetrc = join(lab.directory, 'inetrc')
    const entries = [1, 2, 3].map((number) => `{host, {10,77,0,${number + 1}}, ["box${number}.pod"]}.`)
    await writeFile(inetrc, [...entries, '{lookup, [file]}.\n'].join('\n'))
    const resolver = ['-kernel', 'inetrc', `"${inetrc}"`]
    const [shop, blog] = await Promise.all([
      lab.start(1, 'shop@box1.pod', { flags: resolver }),
      lab.start(2, 'blog@box2.pod', { flags: resolver }),
    ])
    const boot = `boot@${lab.hosts[0].address}`
    const controller = await lab.control({ beam: { boot, epmd: { serve: true } } })
    await controller.emits('nodeup', 2)
    const note = 'persistent_term:put(at_start, nodes())'
    const flags = [...resolver, ...callFlags([boot]), '-kernel', 'net_setuptime', String(PATIENT_S), '-eval', note]
    const callers = await Promise.all(
      ['shop', 'blog', 'wiki'].map((name) => lab.start(3, `${name}@box3.pod`, { flags })),
    )
    const atStart = await Promise.all(callers.map(({ evaluate }) => evaluate('persistent_term:get(at_start)')))
    assert.deepEqual(atStart, [`['${shop.node}']`, `['${blog.node}']`, '[]'])
    await controller.emits('boot_joined', 3)
  },
)

itInFullRun(
  'nodes over TLS whose allow lists have only the controller are named, and keep their connection to it',
  options,
  async (t) => {
    const lab = await openLab(t, 2)
    const { tls, flags } = makeCertificates(
      lab.directory,
      otp === '25' ? 'DNS:one,DNS:10.77.0.2,DNS:10.77.0.3' : 'DNS:one,IP:10.77.0.2,IP:10.77.0.3',
    )
    const peers = await Promise.all([1, 2].map((number) => lab.start(number, 'shop', { flags })))
    const allowed = ['remsh-rollcall@one', ...peers.map(({ node }) => node)].map((name) => `'${name}'`)
    await Promise.all(peers.map(({ evaluate }) => evaluate(`net_kernel:allow([${allowed.join()}])`)))
    const controller = await lab.control({ beam: { tls } })
    await lab.untilFullMesh(peers)
    const watchers = () => Promise.all(peers.map(({ evaluate }) => evaluate('whereis(rollcall_controller)')))
    const before = await watchers()
    assert.match((await controller.run('plan')).stdout, /dns {2}complete, 2 members\n/)
    assert.deepEqual(await watchers(), before)
  },
)

itInFullRun(
  'after a change of the cookie file, old and new nodes are two groups until the last old one is gone',
  options,
  async (t) => {
    const lab = await openLab(t, 3)
    const cookieFile = join(lab.directory, 'cookie')
    await writeFile(cookieFile, `${COOKIE}\n`)
    const old = await Promise.all([1, 2, 3].map((number) => lab.start(number, 'shop')))
    const controller = await lab.control({ basename: 'shop', beam: { cookie: undefined, cookieFile } })
    await lab.untilFullMesh(old)

    async function replace(number: number): Promise<Peer> {
      await old.shift().kill()
      return await lab.start(number, 'shop', { cookie: 'the next one' })
    }
    // The first new node can be faster than the file.
    const fresh = [await replace(1)]
    await controller.emits('dial_failed', ({ code }) => code === 'cookie_rejected')
    await writeFile(`${cookieFile}.next`, 'the next one')
    await rename(`${cookieFile}.next`, cookieFile)
    await until('the new node to be ready', async () => (await lab.get(`/readyz/${fresh[0].node}`)).startsWith('200'))
    assert.match((await controller.run('status')).stdout, /web \(previous cookie\) {2}2 of 2 nodes/)
    await lab.untilFullMesh(old)
    await writeFile(cookieFile, '')
    await controller.emits('cookie_unreadable')
    for (const number of [2, 3]) {
      fresh.push(await replace(number))
      await lab.untilFullMesh(fresh)
    }
    await assertNoLoss(fresh)
    await fresh.pop().kill()
    const late = await lab.start(3, 'shop')
    await controller.emits('dial_failed', ({ node, code }) => node === late.node && code === 'cookie_rejected')
  },
)
