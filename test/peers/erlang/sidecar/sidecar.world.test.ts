import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { after, before, suite, type TestContext, test } from 'node:test'
import { atom } from '../../../../beam/etf/term.ts'
import { dial } from '../../../../beam/dial.ts'
import { createNode } from '../../../../beam/node.ts'
import { call } from '../../../../beam/rpc.ts'
import { type Clock, systemClock } from '../../../../runtime/clock.ts'
import { createSidecar } from '../../../../agent/distributions/sidecar/sidecar.ts'
import type { NodeDriver } from '../../../../agent/distributions/driver.ts'
import type { BeamConfig } from '../../../../core/config/config.ts'
import { type Epmd, type Peer, type PeerOptions, startElixir, startEpmd, startErl } from '../erlang.ts'
import { freePort } from '../../../support/free-ports.ts'
import { missingReleases, releases } from '../../../support/otp.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { itInFullRunOr } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'

const cookie = 'secret'
const quiet = { debug() {}, info() {}, warn() {}, error() {} }
const signal = new AbortController().signal
const absent = { reason: 'absent', signal } as const
const leaving = { reason: 'leaving', signal } as const

suite('A sidecar', { skip: missingPrograms('erl'), timeout: 600_000 }, () => {
  let epmd: Epmd
  let names = 0
  before(async () => {
    epmd = await startEpmd()
  })
  after(() => epmd.stop())

  /** Starts nodes on different hosts, and ends them after the test. */
  async function start(t: TestContext, count: number, options: Partial<PeerOptions> = {}): Promise<Peer[]> {
    const starting = Array.from({ length: count }, (_, index) => {
      const name = `n${++names}@127.0.0.${2 + index}`
      return startErl({ name, cookie, epmdPort: epmd.port, ...options })
    })
    const peers = await Promise.all(starting)
    t.after(() => Promise.all(peers.map((peer) => peer.kill())))
    return peers
  }

  function sidecar(
    t: TestContext,
    peer: { node: string },
    config: Partial<BeamConfig> = {},
    clock: Partial<Clock> = {},
  ): NodeDriver {
    const settings: BeamConfig = { mode: 'sidecar', cookie, epmd: { port: epmd.port }, ...config }
    const distribution = createSidecar(settings, {
      self: peer.node,
      log: quiet,
      clock: { ...systemClock, ...clock },
    })
    t.after(() => distribution.close())
    return distribution
  }

  /** Registers a name in epmd for which no node runs. */
  async function register(t: TestContext, name: string, port: number): Promise<void> {
    const body = [120, port >> 8, port & 255, 77, 0, 0, 6, 0, 6, 0, name.length, ...Buffer.from(name), 0, 0]
    const socket = connect(epmd.port, '127.0.0.1')
    t.after(() => socket.destroy())
    socket.write(Buffer.from([0, body.length, ...body]))
    const [result] = (await once(socket, 'data')) as [Buffer]
    assert.deepEqual([...result.subarray(0, 2)], [118, 0])
  }

  /** Resolves when `peer` has exactly these visible connections. The node itself checks this. */
  async function linked(peer: Peer, others: readonly Peer[]): Promise<void> {
    const wanted = `lists:sort([${others.map(({ node }) => `'${node}'`).join(',')}])`
    const loop = `Wait = fun Wait() -> case lists:sort(nodes()) of Wanted -> ok; _ -> receive after 5 -> Wait() end end end, Wait()`
    assert.equal(await peer.evaluate(`Wanted = ${wanted}, ${loop}`), 'ok')
  }

  async function mesh(peers: readonly Peer[]): Promise<void> {
    const [first, ...others] = peers
    for (const { node } of others) assert.equal(await first?.evaluate(`net_kernel:connect_node('${node}')`), 'true')
    await settled(peers)
  }

  /** Waits for a full mesh in which `global` has finished its exchange. A late message of it would connect a removed node again. */
  async function settled(peers: readonly Peer[]): Promise<void> {
    await untilFullMesh(peers)
    await Promise.all(peers.map(({ evaluate }) => evaluate('global:sync()')))
  }

  async function untilFullMesh(peers: readonly Peer[]): Promise<void> {
    await Promise.all(
      peers.map((peer) =>
        linked(
          peer,
          peers.filter((other) => other !== peer),
        ),
      ),
    )
  }

  /** Monitors the process of the agent at a node. Resolves when the monitor is set; `ended` gives the exit reason. */
  async function monitorAgent({ evaluate }: Peer): Promise<{ ended: Promise<string> }> {
    const ended = evaluate(
      'monitor(process, rollcall_agent), register(watching, self()), receive {_, _, _, _, Reason} -> Reason end',
    )
    await until('the monitor', async () => (await evaluate('whereis(watching)')) !== 'undefined')
    return { ended }
  }

  /** Loads a `global` that does not export disconnect/0, as before OTP 25.1. Deleting the module is not enough: any call loads it again. */
  async function removeGlobalDisconnect(peer: Peer): Promise<void> {
    const steps = [
      'File = code:which(global)',
      '{ok, {_, [{_, Exports}]}} = beam_lib:chunks(File, [labeled_exports])',
      '{_, 0, Label} = lists:keyfind(disconnect, 1, Exports)',
      '{ok, _, Chunks} = beam_lib:all_chunks(File)',
      '{_, <<Count:32, Entries/binary>>} = lists:keyfind("ExpT", 1, Chunks)',
      'Kept = << <<Function:64, At:32>> || <<Function:64, At:32>> <= Entries, At =/= Label >>',
      'Table = {"ExpT", <<(Count - 1):32, Kept/binary>>}',
      '{ok, Beam} = beam_lib:build_module(lists:keystore("ExpT", 1, Chunks, Table))',
      'code:unstick_mod(global)',
      '{module, _} = code:load_binary(global, File, Beam)',
      'erlang:function_exported(global, disconnect, 0)',
    ]
    assert.equal(await peer.evaluate(steps.join(', ')), 'false')
  }

  test('connects its node, lists the connections without its own, and is hidden under one stable name', async (t) => {
    const [a, b, hidden] = [...(await start(t, 2)), ...(await start(t, 1, { flags: ['-hidden'] }))] as [
      Peer,
      Peer,
      Peer,
    ]
    const distribution = sidecar(t, a)
    assert.equal(distribution.self, a.node)
    assert.deepEqual(await distribution.list(), [])
    await distribution.connect(b.node, { signal })
    await distribution.connect(b.node, { signal })
    await distribution.connect(hidden.node, { signal })
    assert.deepEqual((await distribution.list()).sort(), [b.node, hidden.node].sort())
    assert.equal(await a.evaluate('nodes()'), `['${b.node}']`)
    assert.match(await a.evaluate('nodes(hidden)'), new RegExp(`'remsh-rollcall-${a.node}'`))
    await linked(b, [a])
    assert.equal(await b.evaluate('nodes(connected)'), `['${a.node}']`)
  })

  test('reports each new and each lost connection, whichever side opened it', async (t) => {
    const [a, b, c] = (await start(t, 3)) as [Peer, Peer, Peer]
    await mesh([a, b])
    const changes = sidecar(t, a).changes(signal)[Symbol.asyncIterator]()
    assert.deepEqual((await changes?.next())?.value, { node: a.node, up: true })
    assert.deepEqual((await changes?.next())?.value, { node: b.node, up: true })
    await c.evaluate(`net_kernel:connect_node('${a.node}')`)
    assert.deepEqual((await changes?.next())?.value, { node: c.node, up: true })
    await c.kill()
    assert.deepEqual((await changes?.next())?.value, { node: c.node, up: false })
    await changes?.return?.()
  })

  test('its stream of changes ends with its signal and with close', async (t) => {
    const [a] = (await start(t, 1)) as [Peer]
    const distribution = sidecar(t, a)
    const stop = new AbortController()
    const first = distribution.changes(stop.signal)[Symbol.asyncIterator]()
    const second = distribution.changes(signal)[Symbol.asyncIterator]()
    for (const changes of [first, second]) await changes?.next()
    const [stopped, closed] = [first?.next(), second?.next()]
    stop.abort()
    assert.equal((await stopped)?.done, true)
    await distribution.close()
    assert.equal((await closed)?.done, true)
    await assert.rejects(distribution.list(), { code: 'closed' })
  })

  for (const size of [3, 4]) {
    itInFullRunOr(size === 3)(
      `removes one node from a mesh of ${size}, ten times of ten, and the others stay connected`,
      async (t) => {
        const peers = await start(t, size)
        const [a, b, ...others] = peers as [Peer, Peer, ...Peer[]]
        let now = Date.now()
        const distribution = sidecar(t, a, {}, { now: () => now })
        await mesh(peers)
        // This also counts connections that are lost only for a moment.
        const watch = `Test = self(), spawn(fun() -> register(drops, self()), net_kernel:monitor_nodes(true), Test ! ok, W = fun W(N) -> receive {nodedown, _} -> W(N + 1); {get, P} -> P ! {drops, N}, W(N); _ -> W(N) end end, W(0) end), receive ok -> ok end`
        for (const peer of [a, ...others]) await peer.evaluate(watch)
        for (let round = 1; round <= 10; round++) {
          await distribution.disconnect(b.node, absent)
          await Promise.all([linked(b, []), untilFullMesh([a, ...others])])
          now += 61_000
          await distribution.connect(b.node, { signal })
          await settled(peers)
          // The count is the number of times that it disconnected b, so no other connection was lost.
          for (const peer of [a, ...others]) {
            assert.equal(await peer.evaluate('drops ! {get, self()}, receive {drops, N} -> N end'), String(round))
          }
        }
      },
    )
  }

  test('does not remove a node that has an agent, even if it is listed as leaving', async (t) => {
    const [a, b, c] = (await start(t, 3)) as [Peer, Peer, Peer]
    const [distribution, other] = [sidecar(t, a), sidecar(t, b)]
    await mesh([a, b, c])
    await other.list()
    await assert.rejects(distribution.disconnect(b.node, absent), { code: 'disputed' })
    assert.deepEqual((await distribution.list()).sort(), [b.node, c.node].sort())
    await assert.rejects(distribution.disconnect(b.node, leaving), { code: 'disputed' })
    await untilFullMesh([a, b, c])
  })

  test('may end the connection of a node that left through its own agent, until that agent connects it again', async (t) => {
    const [a, b, c] = (await start(t, 3)) as [Peer, Peer, Peer]
    const [distribution, other] = [sidecar(t, a), sidecar(t, b)]
    await mesh([a, b, c])
    await other.leave([a.node, c.node], 'command')
    await untilFullMesh([a, c])
    // A peer that does not know of the leave connects to the node again.
    await mesh([a, b, c])
    await distribution.disconnect(b.node, absent)
    await Promise.all([linked(b, []), untilFullMesh([a, c])])
    await other.connect(a.node, { signal: AbortSignal.timeout(60_000) })
    await untilFullMesh([a, b, c])
    await assert.rejects(sidecar(t, c).disconnect(b.node, absent), { code: 'disputed' })
  })

  test('may remove a node again after its agent has stopped', async (t) => {
    const [a, b] = (await start(t, 2)) as [Peer, Peer]
    const [distribution, other] = [sidecar(t, a), sidecar(t, b)]
    await mesh([a, b])
    await other.list()
    await assert.rejects(distribution.disconnect(b.node, absent), { code: 'disputed' })
    const { ended } = await monitorAgent(b)
    await other.close()
    assert.equal(await ended, 'noconnection')
    await distribution.disconnect(b.node, absent)
    await linked(b, [])
  })

  test('disconnects a hidden node by its only connection', async (t) => {
    const [a, b, c] = (await start(t, 3)) as [Peer, Peer, Peer]
    const [hidden] = (await start(t, 1, { flags: ['-hidden'] })) as [Peer]
    await mesh([a, b, c])
    const distribution = sidecar(t, a)
    await distribution.connect(hidden.node, { signal })
    await distribution.disconnect(hidden.node, absent)
    assert.deepEqual((await distribution.list()).sort(), [b.node, c.node].sort())
    await untilFullMesh([a, b, c])
  })

  test('does not remove an unconnected node, or one that cannot be asked for its agent', async (t) => {
    const [a, b, c] = (await start(t, 3)) as [Peer, Peer, Peer]
    await mesh([b, c])
    const distribution = sidecar(t, a)
    await distribution.disconnect(b.node, absent)
    await untilFullMesh([b, c])
    await distribution.connect(b.node, { signal })
    await untilFullMesh([a, b, c])
    await b.evaluate("erlang:set_cookie(node(), other), erlang:set_cookie('rollcall-x@127.0.0.9', secret)")
    await assert.rejects(distribution.disconnect(b.node, absent), { code: 'peer_not_asked', message: /cookie/ })
    await untilFullMesh([a, b, c])
  })

  test('leave disconnects its own node, and the others stay connected', async (t) => {
    const [a, b, c] = (await start(t, 3)) as [Peer, Peer, Peer]
    await mesh([a, b, c])
    const distribution = sidecar(t, a)
    await distribution.leave([], 'command')
    await Promise.all([linked(a, []), untilFullMesh([b, c])])
    assert.deepEqual(await distribution.list(), [])
  })

  // Within a quarter of a second after two nodes have connected, `global` does the same about one time in two.
  test('leave disconnects a peer that connects again at once', async (t) => {
    const [a, b] = (await start(t, 2)) as [Peer, Peer]
    await mesh([a, b])
    let isBack = false
    // The peer connects again during the first pause between two disconnects.
    async function sleep(ms: number, own: AbortSignal): Promise<void> {
      if (isBack) return await systemClock.sleep(ms, own)
      await settled([b])
      await mesh([b, a])
      isBack = true
    }
    await sidecar(t, a, {}, { sleep }).leave([], 'command')
    assert.ok(isBack)
    assert.equal(await a.evaluate('nodes()'), '[]')
  })

  test('leave also disconnects a hidden node', async (t) => {
    const [a, b] = (await start(t, 2)) as [Peer, Peer]
    const [hidden] = (await start(t, 1, { flags: ['-hidden'] })) as [Peer]
    await mesh([a, b])
    const distribution = sidecar(t, hidden)
    await distribution.connect(a.node, { signal })
    await distribution.leave([], 'command')
    assert.deepEqual(await distribution.list(), [])
    await untilFullMesh([a, b])
  })

  test('leave closes the connections to hidden members, which global ignores, and no other hidden connection', async (t) => {
    const [a] = (await start(t, 1)) as [Peer]
    const [member, shell] = (await start(t, 2, { flags: ['-hidden'] })) as [Peer, Peer]
    const distribution = sidecar(t, a)
    await distribution.connect(member.node, { signal })
    await distribution.connect(shell.node, { signal })
    await distribution.leave([member.node, 'gone@127.0.0.1'], 'command')
    assert.deepEqual(await distribution.list(), [shell.node])
  })

  test('before OTP 25.1 it disconnects a node only if that isolates no other one', async (t) => {
    const [a, b] = (await start(t, 2)) as [Peer, Peer]
    await removeGlobalDisconnect(b)
    await mesh([a, b])
    const distribution = sidecar(t, a)
    await assert.rejects(distribution.disconnect(b.node, absent), { code: 'cut_unsafe' })
    assert.deepEqual(await distribution.list(), [b.node])
    const off = { flags: ['-kernel', 'prevent_overlapping_partitions', 'false'] }
    const [c, d] = (await start(t, 2, off)) as [Peer, Peer]
    await removeGlobalDisconnect(d)
    await mesh([c, d])
    const other = sidecar(t, c)
    await other.disconnect(d.node, absent)
    assert.deepEqual(await other.list(), [])
  })

  test('close leaves the mesh unchanged and only unregisters its name', async (t) => {
    const [a, b, c] = (await start(t, 3)) as [Peer, Peer, Peer]
    await mesh([a, b, c])
    const distribution = sidecar(t, a)
    await distribution.list()
    assert.match(await a.evaluate('whereis(rollcall_agent)'), /^</)
    const { ended } = await monitorAgent(a)
    await distribution.close()
    assert.equal(await ended, 'noconnection')
    assert.equal(await a.evaluate('whereis(rollcall_agent)'), 'undefined')
    await untilFullMesh([a, b, c])
    assert.equal(await a.evaluate('nodes(hidden)'), '[]')
  })

  test('finds its node again after a restart, and reports all connections again', async (t) => {
    const [a, b] = (await start(t, 2)) as [Peer, Peer]
    await mesh([a, b])
    const distribution = sidecar(t, a)
    const changes = distribution.changes(signal)[Symbol.asyncIterator]()
    assert.deepEqual((await changes?.next())?.value, { node: a.node, up: true })
    assert.deepEqual((await changes?.next())?.value, { node: b.node, up: true })
    await a.kill()
    await assert.rejects(distribution.list(), { code: /not_registered|connection_lost|port_unreachable/ })
    await assert.rejects(distribution.list(), { code: /not_registered|port_unreachable/ })
    await assert.rejects(distribution.connect(b.node, { signal }), { code: /not_registered|port_unreachable/ })
    assert.deepEqual((await changes?.next())?.value, { node: a.node, up: false })
    const again = await startErl({ name: a.node, cookie, epmdPort: epmd.port })
    t.after(() => again.kill())
    assert.deepEqual((await changes?.next())?.value, { node: a.node, up: true })
    assert.deepEqual((await changes?.next())?.value, { node: b.node, up: false })
    assert.deepEqual(await distribution.list(), [])
    await again.evaluate(`net_kernel:connect_node('${b.node}')`)
    assert.deepEqual((await changes?.next())?.value, { node: b.node, up: true })
    await changes?.return?.()
  })

  test('replaces an agent with the same name and says so, and reconnects after it was replaced itself', async (t) => {
    const [a, b] = (await start(t, 2)) as [Peer, Peer]
    await mesh([a, b])
    const warnings: string[] = []
    const log = { ...quiet, warn: (_: object, message: string) => void warnings.push(message) }
    const firstCodes: string[] = []
    const firstLog = { ...quiet, warn: ({ code }) => void firstCodes.push(code) }
    const config: BeamConfig = { mode: 'sidecar', cookie, epmd: { port: epmd.port } }
    const [first, second] = [firstLog, log].map((own) => createSidecar(config, { self: a.node, log: own })) as [
      NodeDriver,
      NodeDriver,
    ]
    t.after(() => Promise.all([first.close(), second.close()]))
    await first.list()
    assert.deepEqual(firstCodes, [])
    assert.deepEqual(await second.list(), [b.node])
    assert.match(warnings.join(), /^replaced the connection of another agent/)
    await second.close()
    assert.deepEqual(await first.list(), [b.node])
    assert.equal(firstCodes[0], 'connection_lost')
    await untilFullMesh([a, b])
  })

  test('reports another agent beside its node, and takes over when that one stops', async (t) => {
    const [a] = (await start(t, 1)) as [Peer]
    const [first, second] = [sidecar(t, a, { name: 'one@127.0.0.2' }), sidecar(t, a, { name: 'two@127.0.0.2' })]
    await first.list()
    await assert.rejects(second.list(), { code: 'agent_already_running' })
    const taken = second.list()
    await first.close()
    assert.deepEqual(await taken, [])
  })

  test('controls an Elixir node', { skip: missingPrograms('elixir') }, async (t) => {
    const [b] = (await start(t, 1)) as [Peer]
    const elixir = await startElixir({ name: 'elixir@127.0.0.3', cookie, epmdPort: epmd.port })
    t.after(() => elixir.kill())
    const distribution = sidecar(t, elixir)
    await distribution.connect(b.node, { signal })
    assert.equal(await elixir.evaluate('Node.list()'), `[:"${b.node}"]`)
    await linked(b, [elixir])
    await Promise.all([elixir.evaluate(':global.sync()'), b.evaluate('global:sync()')])
    const changes = distribution.changes(signal)[Symbol.asyncIterator]()
    assert.deepEqual((await changes?.next())?.value, { node: elixir.node, up: true })
    assert.deepEqual((await changes?.next())?.value, { node: b.node, up: true })
    await distribution.disconnect(b.node, absent)
    assert.deepEqual((await changes?.next())?.value, { node: b.node, up: false })
    await changes?.return?.()
    assert.deepEqual(await distribution.list(), [])
  })

  test('calls the functions in the config instead', async (t) => {
    const [a] = (await start(t, 1)) as [Peer]
    await a.evaluate('spawn(fun() -> ets:new(calls, [named_table, public]), receive stop -> ok end end)')
    const distribution = sidecar(t, a, {
      connect: ['ets', 'insert_new', 'calls'],
      disconnect: ['application', 'set_env', 'rollcall', 'gone'],
      list: ['erlang', 'nodes', 'known'],
    })
    // insert_new/2 expects a tuple, so it fails for a node name. The message must contain that error.
    await assert.rejects(distribution.connect('x@127.0.0.9', { signal }), {
      code: 'rpc_failed',
      message: /insert_new.*badarg/,
    })
    await distribution.disconnect('x@127.0.0.9', absent)
    assert.equal(await a.evaluate('application:get_env(rollcall, gone)'), "{ok,'x@127.0.0.9'}")
    assert.ok((await distribution.list()).includes(a.node))
    const failing = sidecar(t, a, { connect: ['erlang', 'is_list'], list: ['erlang', 'node'] })
    await distribution.close()
    await assert.rejects(failing.connect('x@127.0.0.9', { signal }), {
      code: 'connect_failed',
      message: /returned false/,
    })
    await assert.rejects(failing.list(), { code: 'list_malformed' })
  })

  test('reaches a node with a fixed port and no epmd', async (t) => {
    const port = await freePort()
    const flags = ['-erl_epmd_port', String(port)]
    const [a, b] = (await start(t, 2, { epmdPort: await freePort(), flags })) as [Peer, Peer]
    const distribution = sidecar(t, a, { port, epmd: { port: 1 } })
    await distribution.connect(b.node, { signal })
    assert.deepEqual(await distribution.list(), [b.node])
    await settled([a, b])
    await distribution.disconnect(b.node, absent)
    await Promise.all([linked(a, []), linked(b, [])])
  })

  test('controls nodes over IPv6', async (t) => {
    const flags = ['-proto_dist', 'inet6_tcp']
    const [a] = (await start(t, 1, { name: `six${++names}@::1`, flags })) as [Peer]
    const [b] = (await start(t, 1, { name: `six${++names}@::1`, flags })) as [Peer]
    const distribution = sidecar(t, a)
    await distribution.connect(b.node, { signal })
    assert.deepEqual(await distribution.list(), [b.node])
    await settled([a, b])
    await distribution.disconnect(b.node, absent)
    await Promise.all([linked(a, []), linked(b, [])])
    await assert.rejects(distribution.connect('nobody@::1', { signal }), { code: 'not_registered', message: /\[::1\]/ })
  })

  suite('says why a dial failed', () => {
    test('name_kind_mismatch', async (t) => {
      const [a] = (await start(t, 1)) as [Peer]
      const message = /long name.* b@short a short one/
      await assert.rejects(sidecar(t, a).connect('b@short', { signal }), { code: 'name_kind_mismatch', message })
      const [short] = (await start(t, 1, { name: 'short@localhost' })) as [Peer]
      const other = {
        code: 'name_kind_mismatch',
        message: /b@127\.0\.0\.3 has a long name.* short@localhost a short one/,
      }
      await assert.rejects(sidecar(t, short).connect('b@127.0.0.3', { signal }), other)
    })

    test('name_kind_mismatch also if only the handshake shows how the node was started', async (t) => {
      const [a] = (await start(t, 1)) as [Peer]
      await start(t, 1, { name: 'started@localhost' })
      const mismatch = {
        code: 'name_kind_mismatch',
        message: /started@localhost.*short name.*RELEASE_DISTRIBUTION=name/,
      }
      // First as a peer, then as this agent's own node.
      await assert.rejects(sidecar(t, a).connect('started@127.0.0.1', { signal }), mismatch)
      await assert.rejects(sidecar(t, { node: 'started@127.0.0.1' }).list(), mismatch)
    })

    test('not_registered, without a dial that could connect a starting peer unchecked', async (t) => {
      const [a] = (await start(t, 1)) as [Peer]
      const dial = '{net_kernel, connect_node, 1}'
      await a.evaluate(`erlang:trace_pattern(${dial}, true, [call_count])`)
      await assert.rejects(sidecar(t, a).connect('nobody@127.0.0.2', { signal }), { code: 'not_registered' })
      assert.equal(await a.evaluate(`erlang:trace_info(${dial}, call_count)`), '{call_count,0}')
    })

    test('epmd_unreachable and port_unreachable, with where it was seen', async (t) => {
      const [a] = (await start(t, 1)) as [Peer]
      const distribution = sidecar(t, a)
      const message = /The agent remsh-rollcall-n\d+@127\.0\.0\.2/
      await assert.rejects(distribution.connect('b@256.1.1.1', { signal }), { code: 'epmd_unreachable', message })
      await register(t, 'ghost', await freePort())
      await assert.rejects(distribution.connect('ghost@127.0.0.2', { signal }), { code: 'port_unreachable', message })
    })

    test('cookie_rejected, with one handshake for each name however often the peer is dialled', async (t) => {
      const [a] = (await start(t, 1)) as [Peer]
      const [b] = (await start(t, 1, { name: `other${++names}@127.0.0.3`, cookie: 'other' })) as [Peer]
      const distribution = sidecar(t, a)
      for (let dials = 0; dials < 3; dials++) {
        await assert.rejects(distribution.connect(b.node, { signal }), { code: 'cookie_rejected' })
      }
      // Another process writes the log. After this call it has written everything.
      await b.evaluate('logger_std_h:filesync(default)')
      const refusals = b.output().match(/rollcall-n\d+@127\.0\.0\.2'? rejected/g)
      assert.equal(refusals?.length, 2, b.output())
    })

    test('not_allowed', async (t) => {
      const [a, b] = (await start(t, 2)) as [Peer, Peer]
      await b.evaluate("net_kernel:allow(['friend@127.0.0.9'])")
      const message = new RegExp(`net_kernel:allow\\(\\['${a.node}', 'remsh-rollcall-${a.node}'\\]\\)`)
      await assert.rejects(sidecar(t, a).connect(b.node, { signal }), { code: 'not_allowed', message })
    })

    test('connect_refused if only the node itself cannot connect', async (t) => {
      const [a, b] = (await start(t, 2)) as [Peer, Peer]
      await a.evaluate(`erlang:set_cookie('${b.node}', wrong)`)
      const message = /although a hidden handshake from this agent works/
      await assert.rejects(sidecar(t, a).connect(b.node, { signal }), { code: 'connect_refused', message })
    })

    test('and forgets it after a successful dial', async (t) => {
      const [a, b] = (await start(t, 2)) as [Peer, Peer]
      const distribution = sidecar(t, a)
      await a.evaluate(`erlang:set_cookie('${b.node}', wrong)`)
      await assert.rejects(distribution.connect(b.node, { signal }), { code: 'connect_refused' })
      await a.evaluate(`erlang:set_cookie('${b.node}', ${cookie})`)
      await distribution.connect(b.node, { signal })
      await settled([a, b])
      await distribution.disconnect(b.node, absent)
      await linked(a, [])
      await b.evaluate("net_kernel:allow(['friend@127.0.0.9'])")
      await assert.rejects(distribution.connect(b.node, { signal }), { code: 'not_allowed' })
    })
  })

  for (const otp of releases) {
    test(`in a partial mesh, one connection of OTP ${otp} can end without the others`, {
      skip: missingReleases([otp]),
    }, async (t) => {
      const partial = (peer: Peer) => {
        const settings: BeamConfig = { mode: 'sidecar', cookie, epmd: { port: epmd.port } }
        const distribution = createSidecar(settings, { self: peer.node, log: quiet, isPartial: true })
        t.after(() => distribution.close())
        return distribution
      }
      const [ordinary] = (await start(t, 1, { otp })) as [Peer]
      const peers = (await start(t, 4, { otp, flags: ['-connect_all', 'false'] })) as [Peer, Peer, Peer, Peer]
      const [a, b, c, d] = peers
      await assert.rejects(partial(ordinary).connect(a.node, { signal }), { code: 'full_mesh_node' })
      const distribution = partial(a)
      for (const { node } of [b, c, d]) await distribution.connect(node, { signal })
      for (const { node } of [c, d]) await b.evaluate(`net_kernel:connect_node('${node}')`)
      await distribution.disconnect(b.node, { reason: 'not_chosen', signal })
      // If b still listed a, its call below would connect the two again.
      await linked(b, [c, d])
      // Global would tell the others of a lost connection, and they would end theirs. Its reply comes after that.
      const globals = `[sys:get_state({global_name_server, Node}) || Node <- [node() | nodes()]], ok`
      for (const _round of [1, 2]) for (const peer of peers) await peer.evaluate(globals)
      await linked(a, [c, d])
      await linked(b, [c, d])
      await linked(c, [a, b])
    })
  }

  test('an aborted dial ends with the reason of its signal', async (t) => {
    const [a] = (await start(t, 1)) as [Peer]
    const reason = new Error('enough')
    await assert.rejects(sidecar(t, a).connect('b@127.0.0.9', { signal: AbortSignal.abort(reason) }), reason)
  })

  test('another process cannot be mistaken for an agent', async (t) => {
    const [a, b] = (await start(t, 2)) as [Peer, Peer]
    await mesh([a, b])
    const stranger = await dial(b.node, { self: createNode('shell@127.0.0.9'), cookie, epmd: { port: epmd.port } })
    assert.deepEqual(await call(stranger, 'erlang', 'whereis', [atom('rollcall_agent')]), atom('undefined'))
    await sidecar(t, a).disconnect(b.node, absent)
    await linked(b, [])
    stranger.close()
  })
})
