// A node starts while a visible node is connected to it with which `global` never syncs.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { startMember } from '../../../../beam/member.ts'
import { COOKIE, LOOPBACK, openCluster } from '../../../support/cluster.ts'
import { joinReleases } from '../../../support/otp.ts'
import { until } from '../../../support/until.ts'
import type { Peer } from '../erlang.ts'
import { HOLD_LOCK, SYNCERS } from '../hanging-sync.ts'
import { type Lab, labSuite, openLab, statusOf, untilStatus } from './client-lab.ts'
import { startClient } from './erlang-client.ts'

const TOOL = 3

function bootTool(lab: Lab): Promise<Peer> {
  const name = `admin@${lab.host(TOOL).address}`
  return lab.boot(TOOL, { name, client: 'none', flags: ['-connect_all', 'false'] })
}

for (const otp of joinReleases) {
  describe(`a start beside a node without global, on OTP ${otp}`, labSuite(otp), () => {
    it("waits for a member's global names, and not for a node with -connect_all false", async (t) => {
      const lab = await openLab(t, otp, { listed: [1, 2] })
      const [member] = await lab.cluster([1])
      await member.evaluate(HOLD_LOCK)
      const [added, tool] = await Promise.all([lab.boot(2), bootTool(lab)])
      await tool.evaluate(`true = net_kernel:connect_node('${added.node}')`)
      await lab.start(added, 'join_timeout => 0')
      const waitsForMember = `length(nodes()) =:= 2 andalso ${SYNCERS} =/= []`
      await until('the sync', async () => (await added.evaluate(waitsForMember)) === 'true')
      assert.equal(await statusOf(added, 'joined'), 'false')

      await member.evaluate('exit(whereis(lock_holder), kill)')
      await untilStatus(added, 'joined', 'true')
      assert.deepEqual([await statusOf(added, 'ready'), await added.evaluate('length(nodes())')], ['true', '2'])
    })

    it('takes such a node for its peer only once it is listed', async (t) => {
      const lab = await openLab(t, otp, { listed: [1] })
      await lab.stopFunction()
      const [added, tool] = await Promise.all([lab.boot(1), bootTool(lab)])
      const start = lab.start(added, 'join_timeout => 3000')
      await untilStatus(added, 'troubles', /Cannot reach the function/)
      await tool.evaluate(`true = net_kernel:connect_node('${added.node}')`)
      await start
      assert.equal(await statusOf(added, 'joined'), 'false')

      const nodes = [added.node, tool.node]
      await lab.startFunction({ web: { sources: [{ static: { nodes } }], policy: { minPeers: 1 } } })
      await untilStatus(added, 'joined', 'true')
    })

    it('does not wait for a visible JavaScript node', async (t) => {
      const cluster = await openCluster(t, { otp })
      const added = await cluster.boot('app@127.0.0.1')
      const { port } = await cluster.epmd()
      const visible = await startMember({ name: 'js@127.0.0.1', cookie: COOKIE, epmd: { port }, hidden: false })
      t.after(() => visible.stop())
      await added.evaluate(`true = net_kernel:connect_node('${visible.name}')`)
      const sources = [{ static: { nodes: [added.node, visible.name] } }]
      const { url } = await cluster.serve(LOOPBACK, { auth: 'none', topologies: { web: { sources } } })
      await startClient(added, `url => "${url}", topology => web, join_timeout => 0`)
      await untilStatus(added, 'joined', 'true')
    })
  })
}
