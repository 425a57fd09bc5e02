import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { suite, test, type TestContext } from 'node:test'
import { runRound } from '../../../../agent/once.ts'
import { dial } from '../../../../beam/dial.ts'
import { createNode } from '../../../../beam/node.ts'
import { parseConfig } from '../../../../core/config/config.ts'
import { hostOf } from '../../../../core/model/node-name.ts'
import { defaultRelease } from '../../../support/otp.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { createMemoryLog } from '../../../support/scripted.ts'
import { until } from '../../../support/until.ts'
import type { Peer } from '../erlang.ts'
import { startCollidingProxy } from './colliding-proxy.ts'
import { COOKIE, type ControlledMesh, openControlledMesh, seen } from './controller-mesh.ts'

const asController = ({ epmd }: ControlledMesh) => ({
  self: createNode('rollcall@127.0.0.1'),
  cookie: COOKIE,
  epmd: { port: epmd.port },
})
const logLinesOf = (stderr: string) =>
  stderr.split('\n').flatMap((line) => (line.startsWith('{') ? JSON.parse(line) : []))
/** The warning of a round that gives up has this code and, unlike the events of its attempts, no type. */
const isRoundGivenUp = ({ code, type }: { code?: unknown; type?: unknown }) =>
  code === 'name_in_use' && type === undefined
const watchersOf = (peers: readonly Peer[]) =>
  Promise.all(peers.map(({ evaluate }) => evaluate('whereis(rollcall_controller)')))

suite('Several controllers and rounds', { skip: missingPrograms('erl', 'epmd'), timeout: 600_000 }, () => {
  async function setUp(t: TestContext) {
    const mesh = await openControlledMesh({ otp: defaultRelease })
    t.after(() => mesh.end())
    const start = (last: number) => mesh.start(`n${last}@127.0.0.${last}`)
    const peers = await Promise.all([start(2), start(3), start(4)])
    const names = peers.map(({ node }) => node)
    await mesh.list(names)
    return { mesh, peers, names, start }
  }

  test('of two with one name, the second says so, takes no connection, and takes over when the first ends', async (t) => {
    const { mesh, peers, names, start } = await setUp(t)
    const first = await mesh.control()
    await mesh.untilFullMesh(peers)
    const watchers = await watchersOf(peers)
    const second = await mesh.control()
    await second.emits('agent_replaced', 3)
    const { msg = '' } = await second.emits('distribution_unreachable', ({ code }) => code === 'name_in_use')
    assert.match(msg, /rollcall@127\.0\.0\.1/)
    assert.deepEqual(await watchersOf(peers), watchers)
    await first.end()
    const added = await start(5)
    await mesh.list([...names, added.node])
    await mesh.untilFullMesh([...peers, added])
  })

  test('a round beside a controller with its name ends without an error, and says why it did nothing', async (t) => {
    const { mesh, peers } = await setUp(t)
    await mesh.control()
    await mesh.untilFullMesh(peers)
    const watchers = await watchersOf(peers)
    const log = createMemoryLog()
    await runRound(parseConfig(mesh.configOf(), { file: 'test', env: {} }), { log, timeoutMs: 5_000 })
    assert.ok(
      log.lines.some(({ level, fields }) => level === 'warn' && isRoundGivenUp(fields)),
      JSON.stringify(log.lines),
    )
    assert.deepEqual(await watchersOf(peers), watchers)
  })

  test('rounds that overlap form one cluster, and none fails', async (t) => {
    const { mesh, peers } = await setUp(t)
    const rounds = await Promise.all([1, 2, 3].map(() => mesh.run(['once'])))
    assert.deepEqual(
      rounds.map(({ code }) => code),
      [0, 0, 0],
      rounds.map(({ stderr }) => stderr).join('\n'),
    )
    await mesh.untilFullMesh(peers)
    assert.deepEqual(await seen(peers), Array(3).fill('{2,0,0}'))
  })

  test('a round that has only some of the groups gives them up while it waits for the others', async (t) => {
    const { mesh, peers } = await setUp(t)
    const [held, free] = peers
    const otherRound = await dial(held.node, asController(mesh))
    t.after(() => otherRound.close())
    await free.evaluate(`spawn(fun() ->
      net_kernel:monitor_nodes(true, [{node_type, hidden}]),
      receive {nodedown, 'rollcall@127.0.0.1', _} -> persistent_term:put(given_up, true) end
    end)`)
    // The source lists addresses, and each node has a basename of its own, so each is a group.
    const body = JSON.stringify(peers.map(({ node }) => ({ ip: hostOf(node) })))
    const server = createServer((_request, response) => response.end(body)).listen(0, '127.0.0.1')
    t.after(() => server.close())
    await once(server, 'listening')
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    const round = mesh.run(['once'], { topology: { sources: [{ http: { url, host: '{ip}' } }], groupBy: 'basename' } })
    const isGivenUp = async () => (await free.evaluate('persistent_term:get(given_up, false)')) === 'true'
    await until('the round to give up a node', isGivenUp, { timeoutMs: 40_000 })
    otherRound.close()
    const { code, stderr } = await round
    assert.deepEqual([code, logLinesOf(stderr).some(isRoundGivenUp)], [0, false], stderr)
    assert.equal(await held.evaluate('persistent_term:get(rollcall_joined, false)'), 'true')
  })

  // A node keeps the earlier of two handshakes if its own name sorts after the dialling one, and otherwise the later.
  for (const [basename, outcome] of [
    ['app', 'ends'],
    ['web', 'refuses'],
  ]) {
    test(`a round connects a node that ${outcome} its handshake because of another one with the same name`, async (t) => {
      const { mesh, peers, names } = await setUp(t)
      const added = await mesh.start(`${basename}@127.0.0.5`)
      const proxy = await startCollidingProxy(added, { ...asController(mesh), isRivalFirst: outcome === 'refuses' })
      t.after(() => proxy.close())
      await mesh.list([...names, { node: added.node, address: { host: '127.0.0.1', port: proxy.port } }])
      const { code, stderr } = await mesh.run(['once'])
      assert.deepEqual([code, /dial_failed/.test(stderr)], [0, false], stderr)
      await mesh.untilFullMesh([...peers, added])
    })
  }

  test('a round replaces a dead controller that has its name', async (t) => {
    const { mesh, peers } = await setUp(t)
    const dead = await mesh.control()
    await mesh.untilFullMesh(peers)
    dead.signal('SIGSTOP')
    const [peer] = peers
    await peer.evaluate('persistent_term:erase(rollcall_joined)')
    await mesh.list([peer.node])
    const { code, stderr } = await mesh.run(['once'])
    assert.deepEqual([code, await peer.evaluate('persistent_term:get(rollcall_joined, false)')], [0, 'true'], stderr)
  })

  test('a node stays while the source of any controller lists it', async (t) => {
    const { mesh, peers, names } = await setUp(t)
    const [a, b, unlisted] = peers
    const owner = await mesh.control({ name: 'owner@127.0.0.1' })
    await mesh.untilFullMesh(peers)
    await mesh.list(names, 'other')
    const other = await mesh.control({ name: 'other@127.0.0.1', list: 'other' })
    await other.emits('nodeup', 3)
    await seen(peers)
    await mesh.list([a.node, b.node])
    assert.match((await owner.emits('disconnect_disputed')).msg ?? '', /sources of another controller still list it/)
    assert.deepEqual(await seen(peers), Array(3).fill('{0,0,0}'))
    await mesh.list([a.node, b.node], 'other')
    await until('the node to be removed', async () => (await unlisted.evaluate('nodes()')) === '[]')
    await mesh.untilFullMesh([a, b])
  })
})
