import assert from 'node:assert/strict'
import { after, before, suite, type TestContext, test } from 'node:test'
import { createAgent } from '../../../../agent/agent.ts'
import { driverOf } from '../../../../agent/distributions/adapter.ts'
import { createSidecar } from '../../../../agent/distributions/sidecar/sidecar.ts'
import type { NodeDriver } from '../../../../agent/distributions/driver.ts'
import { distributionOf } from '../../../../agent/distributions/member.ts'
import { startMember } from '../../../../beam/member.ts'
import { parseConfig } from '../../../../core/config/config.ts'
import { erlCall } from '../erl-call.ts'
import { COUNT_NODEDOWN, type Epmd, NODEDOWNS, type Peer, startEpmd, startErl } from '../erlang.ts'
import { missingReleases, joinReleases } from '../../../support/otp.ts'
import { until } from '../../../support/until.ts'

const cookie = 'leave'
const log = { debug() {}, info() {}, warn() {}, error() {} }
const signal = new AbortController().signal

for (const otp of joinReleases) {
  suite(`A node that leaves, on OTP ${otp}`, { skip: missingReleases([otp]), timeout: 600_000 }, () => {
    let epmd: Epmd
    let names = 0
    before(async () => {
      epmd = await startEpmd()
    })
    after(() => epmd.stop())

    async function start(t: TestContext, name = `n${++names}@127.0.0.1`): Promise<Peer> {
      const peer = await startErl({ name, cookie, epmdPort: epmd.port, otp })
      t.after(() => peer.kill())
      return peer
    }

    async function sidecar(t: TestContext, { node }: Peer): Promise<NodeDriver> {
      const config = { mode: 'sidecar' as const, cookie, epmd: { port: epmd.port } }
      const distribution = createSidecar(config, { self: node, log, env: {} })
      t.after(() => distribution.close())
      await distribution.list()
      return distribution
    }

    /** Starts a mesh of nodes with an agent each. */
    async function mesh(t: TestContext, count: number): Promise<{ peers: Peer[]; agents: NodeDriver[] }> {
      const peers = await Promise.all(Array.from({ length: count }, () => start(t)))
      const agents = await Promise.all(peers.map((peer) => sidecar(t, peer)))
      for (const { node } of peers.slice(1)) await agents[0]?.connect(node, { signal })
      for (const peer of peers) await linked(peer, peers.length - 1)
      // Late messages of `global` would connect a node again that has just left.
      await Promise.all(peers.map(({ evaluate }) => evaluate('global:sync()')))
      return { peers, agents }
    }

    async function linked(peer: Peer, count: number): Promise<void> {
      await until(
        `${count} connections of ${peer.node}`,
        async () => (await peer.evaluate('length(nodes())')) === `${count}`,
      )
    }

    /** Waits until the nodes of which an agent has a leave notice are exactly these. */
    async function hasNotices(agent: NodeDriver, nodes: readonly string[]): Promise<void> {
      await until(`the leave notices of [${nodes.join()}] at ${agent.self}`, async () => {
        const { leaveNotices } = await agent.report()
        return Object.keys(leaveNotices).join() === nodes.join()
      })
    }

    test('sends no notice to erl_call, which would take it for its reply', async (t) => {
      const peer = await start(t)
      const agent = await sidecar(t, peer)
      assert.equal(await erlCall(peer, 'timer sleep [200]'), 'ok')
      await agent.leave([], 'command')
      assert.equal(await erlCall(peer, 'timer sleep [200]'), 'ok')
    })

    test('sends a leave notice to all its peers, and to each that connects later', async (t) => {
      const { peers, agents } = await mesh(t, 3)
      const [a, b, c] = peers as [Peer, Peer, Peer]
      const [ofA, ofB, ofC] = agents as [NodeDriver, NodeDriver, NodeDriver]
      const later = await start(t)
      const ofLater = await sidecar(t, later)
      await ofA.leave([], 'command')
      await linked(a, 0)
      for (const agent of [ofB, ofC]) await hasNotices(agent, [a.node])
      await linked(b, 1)
      await later.evaluate(`net_kernel:connect_node('${a.node}')`)
      await hasNotices(ofLater, [a.node])
      await linked(a, 0)
      await ofA.connect(c.node, { signal })
      for (const agent of [ofB, ofC]) await hasNotices(agent, [])
    })

    test('leaves again before `global` connects it to the others', async (t) => {
      const { peers, agents } = await mesh(t, 3)
      const [a, b, c] = peers as [Peer, Peer, Peer]
      await a.evaluate('persistent_term:put(watcher, whereis(rollcall_agent))')
      await agents[0]?.leave([], 'command')
      await Promise.all([linked(a, 0), linked(b, 1), linked(c, 1)])
      // A late acknowledgement starts the process that leaves again. While it runs, the node leaves only after its next wait.
      await a.evaluate(`
        {dictionary, Own} = process_info(persistent_term:get(watcher), dictionary),
        [begin Ref = monitor(process, Pid), receive {'DOWN', Ref, _, _, _} -> ok end end || {leaver, Pid} <- Own]`)
      await c.evaluate(COUNT_NODEDOWN)
      await b.evaluate(`net_kernel:connect_node('${a.node}')`)
      await linked(b, 1)
      await linked(a, 0)
      assert.equal(await c.evaluate(NODEDOWNS), '0')
    })

    test('leaves again for a peer that gets the notice for the first time, while it still waits for another one', async (t) => {
      const [a, b, c] = await Promise.all([start(t), start(t), start(t)])
      const [agent, ofB] = await Promise.all([sidecar(t, a), sidecar(t, b), sidecar(t, c)])
      await a.evaluate('persistent_term:put(watcher, whereis(rollcall_agent))')
      await agent.leave([], 'command')
      await b.evaluate(`net_kernel:connect_node('${a.node}')`)
      await hasNotices(ofB, [a.node])
      await linked(a, 0)
      // From now on the wait of the process that leaves never ends.
      await a.evaluate(`
        {dictionary, Own} = process_info(persistent_term:get(watcher), dictionary), Test = self(),
        spawn(fun() -> Test ! (catch erlang:suspend_process(proplists:get_value(leaver, Own))), timer:sleep(infinity) end),
        receive _ -> ok end`)
      await c.evaluate(`net_kernel:connect_node('${a.node}')`)
      await linked(c, 0)
    })

    test('stays once it was reconnected twice, also if each leave is a cron job of its own', async (t) => {
      const [a, b] = [await start(t), await start(t)]
      async function runJob(step: (agent) => Promise<void>): Promise<void> {
        await b.evaluate(`net_kernel:connect_node('${a.node}'), global:sync()`)
        const agent = await sidecar(t, a)
        try {
          await step(agent)
        } finally {
          await agent.close()
        }
      }
      async function leave(agent): Promise<void> {
        await agent.leave([b.node], 'removal')
        await linked(b, 0)
      }
      await runJob(leave)
      await runJob(leave)
      await assert.rejects(runJob(leave), { code: 'eviction_undone' })
      await until('the end of the job', async () => (await a.evaluate('whereis(rollcall_agent)')) === 'undefined')
      const ofPeer = await sidecar(t, b)
      await assert.rejects(ofPeer.disconnect(a.node, { reason: 'absent', signal }), { code: 'eviction_undone' })
      await ofPeer.close()
      await linked(b, 1)
      await runJob((agent) => agent.stay())
      await runJob(leave)
    })

    test('keeps the connection of a node without an agent', async (t) => {
      const [a, b] = [await start(t), await start(t)]
      const agent = await sidecar(t, a)
      await agent.leave([], 'command')
      await b.evaluate(`net_kernel:connect_node('${a.node}')`)
      await agent.list()
      await linked(a, 1)
    })

    test('stays when it has started again beside the same agent', async (t) => {
      const [a, b] = [await start(t), await start(t)]
      const [agent, other] = [await sidecar(t, a), await sidecar(t, b)]
      await agent.connect(b.node, { signal })
      await agent.leave([], 'command')
      const life = agent.incarnation()
      await a.kill()
      await start(t, a.node)
      await until('the new node', async () => (await agent.list()).length === 0)
      assert.notEqual(agent.incarnation(), life)
      await b.evaluate(`net_kernel:connect_node('${a.node}')`)
      await hasNotices(other, [])
      assert.deepEqual(await agent.list(), [b.node])
    })

    for (const mode of ['sidecar', 'member']) {
      test(`is dialled by a ${mode} once it has restarted without an agent, and not while it still runs`, async (t) => {
        const node = mode === 'sidecar' ? (await start(t)).node : `js${++names}@127.0.0.1`
        const { peers, agents } = await mesh(t, 2)
        const [running, restarting] = peers
        const sources = [{ static: { nodes: [node, running.node, restarting.node] } }]
        const raw = {
          node,
          distribution: { beam: { mode, cookie, epmd: { port: epmd.port } } },
          topologies: { web: { interval: '200ms', sources } },
        }
        const agent = createAgent(parseConfig(raw, { file: 'test', env: {} }), { log })
        t.after(() => agent.stop())
        await agent.start()
        const isConnected = async (peer: Peer) => (await peer.evaluate('nodes(connected)')).includes(`'${node}'`)
        for (const peer of peers) await until('the first dial', () => isConnected(peer))
        await Promise.all(peers.map(({ evaluate }) => evaluate('global:sync()')))
        for (const leaver of agents) {
          await leaver.leave([node], 'command')
          await leaver.close()
        }
        await restarting.kill()
        const restarted = await start(t, restarting.node)
        await until('the dial of the restarted node', () => isConnected(restarted))
        assert.equal(await isConnected(running), false)
      })
    }

    test('exchanges leave notices with a JavaScript node', async (t) => {
      const a = await start(t)
      const agent = await sidecar(t, a)
      const member = await startMember({ name: `js${++names}@127.0.0.1`, cookie, epmd: { port: epmd.port }, env: {} })
      const distribution = driverOf(distributionOf(member))
      const stop = new AbortController()
      const changes = distribution.changes(stop.signal)[Symbol.asyncIterator]()
      const first = changes.next()
      t.after(async () => {
        stop.abort()
        await changes.return?.()
        await member.stop()
      })
      await agent.connect(member.name, { signal })
      await first
      await agent.leave([member.name], 'command')
      await hasNotices(distribution, [a.node])
      await agent.connect(member.name, { signal })
      await hasNotices(distribution, [])
      await distribution.leave([], 'command')
      await hasNotices(agent, [member.name])
    })
  })
}
