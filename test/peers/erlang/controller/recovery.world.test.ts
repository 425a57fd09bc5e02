// No failure outlasts its cause. Each wait that these tests rule out is far longer than the mesh's time limit.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import { temporaryDirectory } from '../../../support/cli-process.ts'
import { freePort } from '../../../support/free-ports.ts'
import { defaultRelease as otp } from '../../../support/otp.ts'
import { itInFullRun, itInFullRunOr } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'
import { COOKIE, openControlledMesh } from './controller-mesh.ts'
import { LAB_TEST as options, openLab } from './names-lab.ts'

const NAMES = ['a@127.0.0.1', 'b@127.0.0.1', 'c@127.0.0.1']
// Even the first backoff lasts for minutes.
const LONG_BACKOFF = { policy: { maxWait: '10h' } }
// The peers of a dead host never notice.
const NO_TICKS = { flags: ['-kernel', 'net_ticktime', '3600'] }

async function openMesh(t, names = NAMES) {
  const [mesh, directory] = await Promise.all([openControlledMesh({ otp }), temporaryDirectory()])
  t.after(async () => {
    await mesh.end()
    await directory.remove()
  })
  await mesh.list(names)
  const startAll = (given?) => Promise.all(names.map((name) => mesh.start(name, given)))
  return { mesh, startAll, agent: { state: join(directory.path, 'state.json') } }
}

itInFullRun('a controller that restarts with the corrected cookie ignores its stored backoff', options, async (t) => {
  const { mesh, startAll, agent } = await openMesh(t)
  const nodes = await startAll()
  const wrong = await mesh.control({ agent, topology: LONG_BACKOFF, cookie: 'mistyped' })
  await wrong.emits('dial_failed', nodes.length)
  await wrong.end()
  const stored = await readFile(agent.state, 'utf8')
  assert.match(stored, /"(retryAt|dialledAt)"/)
  // As 0.3.0 stored a refusal.
  await writeFile(agent.state, stored.replaceAll('"attempt"', '"refusedAt":1,"attempt"'))
  const corrected = await mesh.control({ agent, topology: LONG_BACKOFF })
  await mesh.untilFullMesh(nodes)
  assert.deepEqual(corrected.events('state_unreadable'), [])
})

itInFullRun('nodes connect after the rollback of a wrong cookie, and after the next restart', options, async (t) => {
  const { mesh, startAll } = await openMesh(t, NAMES.slice(0, 2))
  let nodes = []
  const controller = await mesh.control({ topology: { policy: { maxWait: '2s' } } })
  for (const cookie of [COOKIE, 'mistyped', COOKIE, COOKIE]) {
    await Promise.all(nodes.map((node) => node.kill()))
    nodes = await startAll({ cookie })
    if (cookie === COOKIE) await mesh.untilFullMesh(nodes)
    else await controller.emits('dial_failed', ({ code }) => code === 'cookie_rejected')
  }
})

test('the leave notice of a node ends when it restarts without an agent', options, async (t) => {
  const { mesh, startAll } = await openMesh(t)
  const [leaver, ...others] = await startAll()
  const controller = await mesh.control()
  await controller.emits('nodeup', NAMES.length)
  await mesh.untilFullMesh([leaver, ...others])
  await leaver.evaluate(`{rollcall_agent, 'rollcall@127.0.0.1'} ! {says, node(), leaves, self()}, global:disconnect()`)
  await controller.emits('nodedown')
  await leaver.kill()
  await mesh.untilFullMesh([await mesh.start(leaver.node), ...others])
})

itInFullRun(
  'a member whose first dial was closed is dialled again, marked as joined, and removed',
  options,
  async (t) => {
    const { mesh } = await openMesh(t)
    const port = await freePort()
    const flags = ['-kernel', 'inet_dist_listen_min', String(port)]
    const nodes = await Promise.all(NAMES.map((name, index) => mesh.start(name, index === 0 ? { flags } : {})))
    const [proxied, ...others] = nodes
    for (const { node } of others) await proxied.evaluate(`true = net_kernel:connect_node('${node}')`)
    await mesh.untilFullMesh(nodes)
    // That is more than the attempts of one dial.
    let refusals = 5
    const proxy = createServer((socket) => {
      socket.on('error', () => socket.destroy())
      if (refusals-- > 0) {
        socket.destroy()
        return
      }
      const upstream = connect(port, '127.0.0.1').on('error', () => socket.destroy())
      socket.pipe(upstream).pipe(socket)
    })
    await once(proxy.listen(0, '127.0.0.1'), 'listening')
    t.after(() => proxy.close())
    const address = { host: '127.0.0.1', port: proxy.address().port }
    await mesh.list([{ node: proxied.node, address }, ...NAMES.slice(1)])
    await mesh.control()
    await until(
      'rollcall_joined',
      async () => (await proxied.evaluate('persistent_term:get(rollcall_joined)')) === 'true',
    )
    await mesh.list(NAMES.slice(1))
    await mesh.untilFullMesh(others)
  },
)

test('a node that was replaced while its source is suspect is in no report', options, async (t) => {
  const { mesh, startAll } = await openMesh(t)
  const [replaced, ...others] = await startAll()
  const controller = await mesh.control({ topology: { policy: { disconnect: 'absent', confirm: '1h' } } })
  await controller.emits('nodeup', NAMES.length)
  await mesh.list(NAMES.slice(2))
  await controller.emits('guard_raised')
  await mesh.list(NAMES)
  await controller.emits('guard_released')
  await replaced.kill()
  const nodes = [...others, await mesh.start('d@127.0.0.1')]
  await mesh.list(nodes.map(({ node }) => node))
  await controller.emits('source_doubted')
  await controller.emits('dial_failed', ({ code }) => code === 'not_registered')
  await controller.emits('nodeup', ({ node }) => node === 'd@127.0.0.1')
  const commands = [['status'], ['status', '--mesh'], ['plan'], ['discover']]
  const results = await Promise.all(commands.map((args) => controller.run(...args)))
  assert.match(results[0].stdout, /3 of 3/)
  for (const { code, stdout } of results) {
    assert.equal(code, 0, stdout)
    assert.doesNotMatch(stdout, /of 4/)
  }
})

test('a restarted controller reports a dead member as silent, and admits its replacement', options, async (t) => {
  const lab = await openLab(t, 4)
  await lab.list('delete', 4)
  const agent = { state: join(lab.directory, 'state.json') }
  const nodes = await Promise.all([1, 2, 3].map((number) => lab.start(number, 'app', NO_TICKS)))
  const first = await lab.control({ agent })
  await lab.untilFullMesh(nodes)
  await first.end()
  lab.hosts[3].plug(false)
  await lab.list('delete', 3)
  const restarted = await lab.control({ agent })
  await restarted.emits('node_silent', ({ node }) => node === nodes[2].node)
  const replacement = await lab.start(4, 'app', NO_TICKS)
  // List it only now. After the join, its application's `global:register_name` would wait for the dead member.
  await lab.list('add', 4)
  const survivors = `['${nodes[0].node}','${nodes[1].node}']`
  await until('the join', async () => (await replacement.evaluate('lists:sort(nodes())')) === survivors)
})

for (const command of ['agent', 'once']) {
  itInFullRunOr(command === 'agent')(
    `members join a node that only they can reach, or it is a failure: ${command}`,
    options,
    async (t) => {
      const lab = await openLab(t, 4)
      lab.network.split([lab.hosts[0]], lab.hosts.slice(3))
      const names = ['app', 'app', 'app', 'app@unknown.test']
      const nodes = await Promise.all(names.map((name, index) => lab.start(index + 1, name)))
      async function verdictOfAgent() {
        const controller = await lab.control()
        await controller.emits('nodeup', 3)
        await controller.emits('node_ignored')
        return await controller.run('status')
      }
      const { code, stdout, stderr } = await (command === 'once' ? lab.run(['once']) : verdictOfAgent())
      await lab.untilFullMesh(nodes.slice(0, 3))
      assert.equal(code, 1)
      assert.match(stdout + stderr, /finds a running node at 10\.77\.0\.5/)
    },
  )
}
