import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { createCluster, LOOPBACK, type TestCluster } from '../../../support/cluster.ts'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { COUNT_NODEDOWN, type Peer } from '../erlang.ts'
import { lossesOf, startClient } from './erlang-client.ts'
import { missingReleases, joinReleases } from '../../../support/otp.ts'
import { until } from '../../../support/until.ts'

for (const otp of joinReleases) {
  describe(`the client for Erlang on OTP ${otp}`, { skip: missingReleases([otp]), timeout: 600_000 }, () => {
    const peers: Peer[] = []
    let cluster: TestCluster
    let url = ''

    before(async () => {
      cluster = await createCluster({ otp })
      const config = {
        auth: 'local',
        topologies: { web: { interval: '500ms', sources: [{ registry: { ttl: '6s' } }] } },
      }
      url = (await cluster.serve(LOOPBACK, config)).url
    })
    after(() => cluster?.close())

    async function start(name: string): Promise<Peer> {
      const peer = await cluster.boot(name)
      await startClient(peer, `url => "${url}", topology => web, register => true`)
      return peer
    }

    /** Counts the lost connections of these nodes while `work` runs. */
    async function lossesDuring(watched: readonly Peer[], work: () => Promise<void>): Promise<number> {
      for (const { evaluate } of watched)
        if ((await evaluate('ets:info(losses)')) === 'undefined') await evaluate(COUNT_NODEDOWN)
      const earlier = await lossesOf(watched)
      await work()
      return (await lossesOf(watched)) - earlier
    }

    it('connects five nodes that have nothing but a function, and a sixth that comes later', async () => {
      peers.push(...(await Promise.all([1, 2, 3, 4, 5].map((number) => start(`n${number}@127.0.0.1`)))))
      await untilFullMesh(peers)
      peers.push(await start('n6@127.0.0.1'))
      await untilFullMesh(peers)
      for (const { evaluate } of peers) {
        await until('the node to be formed', async () => {
          const status = await evaluate('[maps:get(Key, rollcall:status()) || Key <- [formed, left, troubles]]')
          return status === '[true,false,#{}]'
        })
      }
    })

    it('removes a node when it leaves, and it stays out', async () => {
      const leaver = peers.pop()
      assert.ok(leaver)
      const losses = await lossesDuring(peers, async () => {
        assert.equal(await leaver.evaluate('rollcall:leave()'), 'ok')
        await untilFullMesh(peers)
      })
      assert.equal(losses, peers.length)
      assert.equal(await leaver.evaluate('{nodes(), maps:get(left, rollcall:status())}'), '{[],true}')
    })
  })
}
