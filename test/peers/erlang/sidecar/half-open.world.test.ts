// test/guarantees/ has the half-open connections of the two nodes that dial. Here it is a third node that holds them.
import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { COOKIE, openCluster } from '../../../support/cluster.ts'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { joinReleases } from '../../../support/otp.ts'
import { until } from '../../../support/until.ts'
import { filterPackets, labSuite } from '../client/client-lab.ts'
import { NO_LINGER, PENDING_DIALS } from '../erlang.ts'

const HOLDER = 3
// Records why the node loses each peer. With `wait_pending`, a new connection has replaced one that it still held.
const RECORD_REASONS = `Caller = self(),
  register(reasons, spawn(fun() ->
    net_kernel:monitor_nodes(true, [nodedown_reason]),
    Caller ! recording,
    timer:sleep(infinity)
  end)),
  receive recording -> ok end`
const REASONS = `{messages, Messages} = process_info(whereis(reasons), messages),
  [Reason || {nodedown, _, [{nodedown_reason, Reason}]} <- Messages]`

for (const otp of joinReleases) {
  /** Parts two groups and repairs the network. All nodes have given the other group up, apart from the holder. */
  async function setUp(t: TestContext, groups: readonly number[][]) {
    const cluster = await openCluster(t, { hosts: 4, otp, flags: ['-kernel', 'net_ticktime', '3600'] })
    const hosts = groups.flat()
    const nodes = await Promise.all(hosts.map((host) => cluster.boot(host, { client: 'none' })))
    const nodeOn = (host: number) => nodes[hosts.indexOf(host)]
    for (const { node } of nodes.slice(1)) await nodes[0].evaluate(`true = net_kernel:connect_node('${node}')`)
    await untilFullMesh(nodes)
    await nodeOn(HOLDER).evaluate(RECORD_REASONS)

    // The holder gets no reset, as behind a firewall, or while TCP's backoff delays its next packet.
    for (const { evaluate } of nodes) await evaluate(NO_LINGER)
    filterPackets(cluster.machine(HOLDER), 'tcp flags rst drop')
    const heal = cluster.split(groups[0], groups[1])
    for (const host of hosts.filter((each) => each !== HOLDER)) {
      const others = groups.find((group) => !group.includes(host)).map((other) => `'${cluster.nameOf(other)}'`)
      await nodeOn(host).evaluate(`[erlang:disconnect_node(Node) || Node <- [${others.join()}]]`)
    }
    for (const { evaluate } of nodes) {
      await until('the pending dials to end', async () => (await evaluate(PENDING_DIALS)) === '[]')
    }
    heal()
    return { cluster, nodes, nodeOn }
  }

  describe(`a sidecar closes the half-open connections of a third node, on OTP ${otp}`, labSuite(otp), () => {
    for (const [situation, { groups, dialler, dialled }] of Object.entries({
      'in the other group': {
        groups: [
          [1, 2],
          [HOLDER, 4],
        ],
        dialler: 1,
        dialled: 4,
      },
      'in its own group': {
        groups: [
          [1, 2],
          [HOLDER, 4],
        ],
        dialler: 4,
        dialled: 1,
      },
      'to its node, which has no peer left': { groups: [[1], [HOLDER, 4]], dialler: 1, dialled: 4 },
    })) {
      it(situation, async (t) => {
        const { cluster, nodes, nodeOn } = await setUp(t, groups)
        cluster.configure(dialler, {
          node: cluster.nameOf(dialler),
          distribution: { beam: { cookie: COOKIE } },
          topologies: { web: { sources: [{ static: { nodes: [dialler, dialled].map(cluster.nameOf) } }] } },
        })
        cluster.rollcall(dialler, 'agent')

        const reasons = async () => (await nodeOn(HOLDER).evaluate(REASONS)).match(/\w+/g) ?? []
        await until('the half-open connections to end', async () => (await reasons()).length >= groups[0].length)
        assert.deepEqual(new Set(await reasons()), new Set(['disconnect']))
        await untilFullMesh(nodes)
        await nodeOn(HOLDER).evaluate('yes = global:register_name(leader, whereis(reasons))')
        for (const { evaluate } of nodes) {
          await until('the global name', async () => (await evaluate('is_pid(global:whereis_name(leader))')) === 'true')
        }
      })
    }
  })
}
