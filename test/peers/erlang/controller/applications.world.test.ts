// What an application sees of a controller, and what an operator sees of the application's nodes.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { suite, test, type TestContext } from 'node:test'
import { lookUpPort } from '../../../../beam/epmd/client.ts'
import { basenameOf, hostOf } from '../../../../core/model/node-name.ts'
import { temporaryDirectory } from '../../../support/cli-process.ts'
import { blocks, readDocument } from '../../../support/documents.ts'
import { freePort } from '../../../support/free-ports.ts'
import { joinReleases, missingReleases } from '../../../support/otp.ts'
import { until } from '../../../support/until.ts'
import { compile } from '../client/erlang-client.ts'
import type { Peer } from '../erlang.ts'
import { COOKIE, openControlledMesh, seen } from './controller-mesh.ts'

const OLD_NAME = `rollcall@${hostname()}`
const JOINED = 'persistent_term:get(rollcall_joined, false)'
// New connections wait in the backlog until `handshakes` gets a message. The node responds over those that it has.
const HOLD_HANDSHAKES = `
  {links, Links} = process_info(whereis(net_kernel), links),
  IsAcceptor = fun(Pid) -> is_pid(Pid) andalso process_info(Pid, initial_call) =:= {initial_call, {inet_tcp_dist, accept_loop, 3}} end,
  [Acceptor] = lists:filter(IsAcceptor, Links),
  Caller = self(),
  register(handshakes, spawn(fun() -> erlang:suspend_process(Acceptor), Caller ! held, receive resume -> ok end end)),
  receive held -> ok end`
const atAll = (peers: readonly Peer[], expression: string) =>
  Promise.all(peers.map(({ evaluate }) => evaluate(expression)))

for (const otp of joinReleases) {
  suite(`A controller and its applications, on OTP ${otp}`, {
    skip: missingReleases([otp], 'epmd'),
    timeout: 600_000,
  }, () => {
    /** Starts and lists three nodes. */
    async function setUp(t: TestContext, flags: readonly string[] = []) {
      const mesh = await openControlledMesh({ otp })
      t.after(() => mesh.end())
      const start = (last: number) => mesh.start(`n${last}@127.0.0.${last}`, { otp, flags })
      const peers = await Promise.all([start(2), start(3), start(4)])
      const list = (listed: readonly Peer[]) => mesh.list(listed.map(({ node }) => node))
      await list(peers)
      return { mesh, peers, list, start }
    }

    test('its default name is one that hash rings skip, and its state keeps the name without the prefix', async (t) => {
      const { mesh, peers } = await setUp(t)
      const directory = await temporaryDirectory()
      t.after(() => directory.remove())
      const state = join(directory.path, 'state.json')
      const controller = await mesh.control({ name: null, agent: { state } })
      await mesh.untilFullMesh(peers)
      assert.deepEqual(await atAll(peers, 'nodes(hidden)'), Array(3).fill(`['remsh-${OLD_NAME}']`))
      await controller.end()
      assert.ok((await readFile(state, 'utf8')).includes(`"${OLD_NAME}"`))
    })

    test('nodes that accept only the name without the prefix work, and doctor and plan do not blame their cookie', async (t) => {
      const { mesh, peers } = await setUp(t)
      const [allowing, ...others] = peers
      await allowing.evaluate(
        `net_kernel:allow([${[OLD_NAME, ...others.map(({ node }) => node)].map((name) => `'${name}'`).join()}])`,
      )
      for (const { evaluate } of others) {
        await evaluate(
          `[erlang:set_cookie(Node, ${COOKIE}) || Node <- ['${OLD_NAME}', ${peers.map(({ node }) => `'${node}'`).join()}], Node =/= node()]`,
        )
        await evaluate('erlang:set_cookie(node(), private)')
      }
      const doctor = await mesh.run(['doctor'], { name: null })
      assert.equal(doctor.stdout.match(/accepts the cookie/g)?.length, 3, doctor.stdout)
      const controller = await mesh.control({ name: null })
      await mesh.untilFullMesh(peers)
      assert.ok(
        controller
          .events()
          .some(({ msg }) => msg?.includes(`refuses the name remsh-${OLD_NAME} and accepts ${OLD_NAME}`)),
      )
      await controller.end()
      assert.match((await mesh.run(['plan'], { name: null })).stdout, /the nodes .*\b3 nodes/)
    })

    test('doctor warns if a name in the config would get into a hash ring', async (t) => {
      const { mesh, peers } = await setUp(t)
      assert.doesNotMatch((await mesh.run(['doctor'])).stdout, /hash ring/)
      await peers[0].evaluate('application:load({application, libring, [{vsn, "1.7.0"}]})')
      assert.match((await mesh.run(['doctor'])).stdout, /libring.*hash ring.* node .*remsh-rollcall@127\.0\.0\.1/)
      assert.doesNotMatch((await mesh.run(['doctor'], { name: null })).stdout, /hash ring/)
    })

    test('a node that has left the cluster in its shutdown is not connected again', async (t) => {
      const directory = await temporaryDirectory({
        'drain.erl': `-module(drain).
          -export([start/2, init/1, prep_stop/1, stop/1]).
          start(_, _) -> supervisor:start_link(?MODULE, []).
          init(_) -> {ok, {#{}, []}}.
          prep_stop(_) -> global:disconnect(), timer:sleep(infinity).
          stop(_) -> ok.`,
      })
      t.after(() => directory.remove())
      await compile(otp, directory.path, join(directory.path, 'drain.erl'))
      const { mesh, peers } = await setUp(t, ['-pa', directory.path])
      const [stopping, ...others] = peers
      await stopping.evaluate(
        'application:load({application, drain, [{mod, {drain, []}}]}), ok = application:start(drain)',
      )
      const controller = await mesh.control()
      await mesh.untilFullMesh(peers)
      await seen(others)
      stopping.signal('SIGTERM')
      const { node } = await controller.emits('dial_failed', ({ code }) => code === 'node_stopping')
      assert.equal(node, stopping.node)
      await mesh.untilFullMesh(others)
      assert.deepEqual(await seen(others), ['{0,1,0}', '{0,1,0}'])
    })

    test('status, doctor and the page name a removed node that came back, and a node with -hidden', async (t) => {
      const { mesh, peers, list } = await setUp(t, ['-hidden', 'false'])
      const [a, b, removed] = peers
      const hidden = await mesh.start('h@127.0.0.9', { otp, flags: ['-hidden'] })
      await list([...peers, hidden])
      const listen = `127.0.0.1:${await freePort()}`
      const controller = await mesh.control({ agent: { listen } })
      await controller.emits('nodeup', 4)
      await list([a, b, hidden])
      await controller.emits('member_absent')
      await until('the node to be removed', async () => (await removed.evaluate('nodes(connected)')) === '[]')
      await removed.evaluate(`net_kernel:connect_node('${a.node}')`)
      const reports = [
        (await controller.run('status')).stdout,
        (await controller.run('doctor')).stdout,
        await (await fetch(`http://${listen}/`)).text(),
      ]
      for (const report of reports) {
        assert.match(report, new RegExp(`not listed[^.]*: ${removed.node}\\.`))
        assert.match(report, new RegExp(`-hidden: ${hidden.node}\\.`))
      }
    })

    test('/readyz/<node> asks the node, and the heartbeat starts no process in it', async (t) => {
      const { mesh, peers } = await setUp(t)
      const [peer] = peers
      const listen = `127.0.0.1:${await freePort()}`
      const controller = await mesh.control({ agent: { listen } })
      await controller.emits('nodeup', 3)
      const ready = async () => (await fetch(`http://${listen}/readyz/${peer.node}`)).status
      await until('the node to be ready', async () => (await ready()) === 200)
      await until('the node to be marked', async () => (await peer.evaluate(JOINED)) === 'true')
      const spawned = await peer.evaluate(`
        erlang:trace(new_processes, true, [procs]), erlang:trace(whereis(rollcall_controller), true, ['receive']),
        [receive {trace, _, 'receive', heartbeat} -> ok end || _ <- [1, 2]],
        erlang:trace(all, false, [all]),
        [Event || {trace, _, spawned, Parent, _} = Event <- element(2, process_info(self(), messages)), node(Parent) =/= node() orelse Parent =:= whereis(rollcall_controller)]`)
      assert.equal(spawned, '[]')
      await peer.freeze()
      assert.equal(await ready(), 503)
    })

    test('the wait of the guide ends when the node has joined, also after a round of once', async (t) => {
      const [wait = assert.fail()] = blocks(await readDocument('docs/guides/boot.md'), 'erlang')
      const directory = await temporaryDirectory({
        'guide.erl': `-module(guide).\n-export([await_cluster/1]).\n${wait}`,
      })
      t.after(() => directory.remove())
      await compile(otp, directory.path, join(directory.path, 'guide.erl'))
      const { mesh, peers } = await setUp(t, ['-pa', directory.path])
      assert.equal(await peers[0].evaluate('guide:await_cluster(1)'), 'timeout')
      const waiting = atAll(peers, '{guide:await_cluster(120000), length(nodes())}')
      assert.equal((await mesh.run(['once'])).code, 0)
      assert.deepEqual(await waiting, Array(3).fill('{ok,2}'))
    })

    test('a node alone has joined only if no other listed node runs', async (t) => {
      const { mesh, peers, list } = await setUp(t)
      const [first, stopped] = peers
      const stranger = await mesh.start('stranger@127.0.0.9', { otp, cookie: 'another' })
      await stopped.kill()
      await list([first, stopped, stranger])
      await mesh.run(['once'])
      assert.equal(await first.evaluate(JOINED), 'false')
      await stranger.kill()
      await mesh.run(['once'])
      assert.equal(await first.evaluate(JOINED), 'true')
    })

    test('a round of once does not take the nearest node for the cluster', async (t) => {
      const { mesh, peers } = await setUp(t)
      const [a, b, near] = peers
      await a.evaluate(`net_kernel:connect_node('${b.node}')`)
      // The controller gets through to the members only when it watches the near node.
      const isWatched = until(
        'the watcher',
        async () => (await near.evaluate('whereis(rollcall_controller)')) !== 'undefined',
      )
      const far = await Promise.all(
        [a, b].map(async ({ node }) => {
          const target = {
            host: hostOf(node),
            port: await lookUpPort(basenameOf(node), { host: '127.0.0.1', port: mesh.epmd.port }),
          }
          return { node, address: await listen(t, (socket) => void isWatched.then(() => forward(socket, target))) }
        }),
      )
      await mesh.list([...far, near.node])
      const peersWhenJoined = near.evaluate(
        `(fun Wait() -> ${JOINED} orelse begin timer:sleep(1), Wait() end end)(), length(nodes())`,
      )
      const { code, stderr } = await mesh.run(['once'])
      assert.equal(code, 0, stderr)
      assert.equal(await peersWhenJoined, '2')
    })

    test('a node that starts Mnesia while it is being joined shares the database of the cluster', async (t) => {
      const { mesh, peers, list, start } = await setUp(t)
      const [member] = peers
      await mesh.control()
      await mesh.untilFullMesh(peers)
      const newcomer = await start(5)
      await atAll([member, newcomer], 'mnesia:start()')
      await member.evaluate(HOLD_HANDSHAKES)
      await list([...peers, newcomer])
      const port = await lookUpPort(basenameOf(member.node), { host: '127.0.0.1', port: mesh.epmd.port })
      const isProbing = `lists:any(fun(Port) -> (catch element(2, element(2, inet:peername(Port)))) =:= ${port} end, erlang:ports())`
      await until('the probe of the member', async () => (await newcomer.evaluate(isProbing)) === 'true')
      const joining = newcomer.evaluate(`mnesia:change_config(extra_db_nodes, ['${member.node}'])`)
      await until(
        'a dial of the member',
        async () => (await newcomer.evaluate(`ets:member(sys_dist, '${member.node}')`)) === 'true',
      )
      await member.evaluate('handshakes ! resume')
      await joining
      await mesh.untilFullMesh([...peers, newcomer])
      assert.equal(await newcomer.evaluate('length(mnesia:system_info(running_db_nodes))'), '2')
    })
  })
}

async function listen(t: TestContext, serve: (socket: Socket) => void): Promise<{ host: string; port: number }> {
  const server = createServer((socket) => serve(socket.on('error', () => undefined))).listen(0, '127.0.0.1')
  t.after(() => void server.close())
  await once(server, 'listening')
  return { host: '127.0.0.1', port: (server.address() as AddressInfo).port }
}

function forward(socket: Socket, target: { host: string; port: number }): void {
  socket.pipe(connect(target).on('error', () => socket.destroy())).pipe(socket)
}
