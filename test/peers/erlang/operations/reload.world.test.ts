import assert from 'node:assert/strict'
import { once } from 'node:events'
import { get } from 'node:http'
import { test } from 'node:test'
import { serveDnsCode } from '../../../cli/set-up.ts'
import { itInFullRunOr } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'
import { seen } from '../controller/controller-mesh.ts'
import { findings, listing, sidecarOf, skip, startNodes, urlOf } from './cluster.ts'

const RELOADS = 200
const BROKEN = ['topologies: [', '', listing(['no name']), { topology: { sources: [{ './missing.mjs': {} }] } }]
const REPORTING = ['env', `NODE_OPTIONS=--import=${new URL('report-resources.js', import.meta.url).href}`]
const agent = { listen: '127.0.0.1:0' }

/** Like a kubelet's probe, it uses a new connection. */
async function probe(url: string): Promise<number> {
  const [response] = await once(get(url, { agent: false }), 'response')
  await response.toArray()
  return response.statusCode
}

async function downsOf(nodes): Promise<number> {
  return (await seen(nodes)).reduce((sum, counts) => sum + Number(counts.split(',')[1]), 0)
}

for (const setup of ['controller', 'sidecar']) {
  itInFullRunOr(setup === 'controller')(
    `${setup}: ${RELOADS} reloads close no connection, fail no probe and leak nothing`,
    { skip },
    async (t) => {
      const { mesh, nodes, names } = await startNodes(t, 5)
      const own = setup === 'sidecar' ? sidecarOf(nodes[0]) : {}
      const running = await mesh.control({ ...own, ...listing(names.slice(0, 2)), agent, enter: REPORTING })
      const url = await urlOf(running)
      await mesh.untilFullMesh(nodes.slice(0, 2))
      await until('readiness', async () => (await probe(`${url}/readyz`)) === 200)
      const count = (type: string) => running.events(type).length
      const statuses: number[] = []

      async function reload(round: number): Promise<void> {
        // Each of the first reloads adds a node, so the next ones come during its join.
        const listed = names.slice(0, 2 + Math.ceil(round / 3))
        const isBroken = round % 5 === 0
        await running.edit(
          isBroken ? BROKEN[(round / 5) % BROKEN.length] : listing(listed, { maxWait: `${5 + (round % 2)}s` }),
        )
        running.signal('SIGHUP')
        async function hasEnded(): Promise<boolean> {
          statuses.push(
            ...(await Promise.all(['healthz', 'readyz'].map((path) => probe(`${url}/${path}`).catch(() => 0)))),
          )
          return count('reloaded') + count('reload_failed') === round
        }
        await until(`reload ${round}`, hasEnded, { intervalMs: 1 })
      }

      /** The agent's timers and sockets, and the processes and ports of each node. */
      async function resources(): Promise<number[]> {
        const next = count('resources') + 1
        running.signal('SIGUSR2')
        const { timers, sockets } = await running.emits('resources', next)
        const inNodes = nodes.map(({ evaluate }) => evaluate('{length(processes()), length(erlang:ports())}'))
        return [timers, sockets, ...(await Promise.all(inNodes)).join().match(/\d+/g).map(Number)]
      }

      for (let round = 1; round <= 20; round++) await reload(round)
      await mesh.untilFullMesh(nodes)
      for (const { evaluate } of setup === 'controller' ? nodes : []) {
        await until('a watcher', async () => (await evaluate('is_pid(whereis(rollcall_controller))')) === 'true')
      }
      const before = await resources()
      for (let round = 21; round <= RELOADS; round++) await reload(round)
      let after: number[] = []
      async function hasNotGrown(): Promise<boolean> {
        after = await resources()
        // The loop has no timer for the moment in which it starts a round.
        return after.every((value, index) => value <= before[index] + (index === 0 ? 1 : 0))
      }
      await until('no more resources than before', hasNotGrown, { hint: () => `${before.join()} -> ${after.join()}` })
      t.diagnostic(`${statuses.length} probes; resources: ${before.join()} -> ${after.join()}`)

      await mesh.untilFullMesh(nodes)
      assert.equal(await downsOf(nodes), 0)
      assert.deepEqual(new Set(statuses), new Set([200]))
      assert.deepEqual([count('reloaded'), count('reload_failed'), count('nodedown')], [160, 40, 0])
    },
  )
}

test('status, doctor and plan show an edit, and reload applies it', { skip }, async (t) => {
  const { mesh, nodes, names } = await startNodes(t, 4)
  const [a, b, c, d] = names
  const controller = await mesh.control(listing([a, b, c]))
  await mesh.untilFullMesh(nodes.slice(0, 3))
  await controller.emits('nodeup', 3)

  await controller.edit(listing([a, b]))
  assert.match((await controller.run('plan')).stdout, /^hold +n3@\S+ +no source lists it/m)

  await controller.edit(listing([a, b, { node: c, status: 'leaving' }, d], { drain: '0s' }))
  assert.match((await controller.run('status')).stdout, /config file differs.*rollcall reload/)
  const doctor = await controller.run('doctor')
  assert.match(doctor.stdout, /! The config file differs[^]*! n4@.*does not list it\. Run rollcall reload/)
  const { connect, disconnect } = JSON.parse((await controller.run('plan', '--json')).stdout)
  assert.deepEqual([connect, disconnect], [[{ node: d, reason: 'new', attempt: 1 }], [{ node: c, reason: 'leaving' }]])
  assert.equal(await nodes[3].evaluate('nodes()'), '[]')

  assert.equal((await controller.run('reload')).code, 0)
  await mesh.untilFullMesh([nodes[0], nodes[1], nodes[3]])
  assert.deepEqual(await findings(controller, 'config_changed'), [])
})

test('a controller whose source is replaced keeps its nodes ready, and discovers names', { skip }, async (t) => {
  const { mesh, nodes, names } = await startNodes(t, 3)
  const controller = await mesh.control({ ...listing(names.slice(0, 2)), agent })
  const url = await urlOf(controller)
  await mesh.untilFullMesh(nodes.slice(0, 2))
  await controller.emits('nodeup', 2)
  const watcher = await nodes[0].evaluate('whereis(rollcall_controller)')

  const server = await serveDnsCode(t, 0, ['127.0.0.1'])
  await controller.edit({ topology: { sources: [{ dns: { query: 'app.test.', server, basename: 'n*' } }] } })
  assert.deepEqual((await controller.run('reload')).stderr, '')
  await mesh.untilFullMesh(nodes)
  assert.equal(await nodes[0].evaluate('whereis(rollcall_controller)'), watcher)
  await until('the new node to be ready', async () => (await probe(`${url}/readyz/${names[2]}`)) === 200)
  assert.deepEqual([await downsOf(nodes), controller.events('nodedown')], [0, []])
})

test('a JavaScript node keeps its connection through a reload', { skip }, async (t) => {
  const { mesh, nodes, names } = await startNodes(t, 2)
  const member = await mesh.control({ name: 'js@127.0.0.1', beam: { mode: 'member' }, ...listing([names[0]]) })
  const connections = ({ evaluate }) => evaluate('erlang:nodes(hidden, #{connection_id => true})')
  await until('the first connection', async () => (await connections(nodes[0])) !== '[]')
  const before = await connections(nodes[0])
  await member.edit(listing(names))
  assert.equal((await member.run('reload')).code, 0)
  await until('the second connection', async () => (await connections(nodes[1])) !== '[]')
  assert.equal(await connections(nodes[0]), before)
})

test('a pause lasts through a reload, a crash and a run of once, until resume', { skip }, async (t) => {
  const { mesh, nodes } = await startNodes(t, 2)
  const options = { agent: { state: 'state.json' } }
  const first = await mesh.control(options)
  await mesh.untilFullMesh(nodes)
  assert.deepEqual(await first.run('pause'), { code: 0, signal: null, stdout: '', stderr: '' })
  await nodes[1].evaluate('global:disconnect()')
  assert.equal((await first.run('reload')).code, 0)
  await first.end('SIGKILL')

  const round = await mesh.run(['once'], options)
  assert.deepEqual([round.code, /paused. Run rollcall resume/.test(round.stderr)], [1, true])
  const second = await mesh.control(options)
  assert.equal((await second.emits('paused')).level, 40)
  await second.emits('nodeup')
  assert.match((await second.run('status')).stdout, /^paused/m)
  assert.equal(await nodes[1].evaluate('nodes()'), '[]')
  assert.equal((await second.run('resume')).code, 0)
  await mesh.untilFullMesh(nodes)
})
