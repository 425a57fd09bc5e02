import assert from 'node:assert/strict'
import { suite, test } from 'node:test'
import { startMember } from '../../../../beam/member.ts'
import { startEpmd, startErl } from '../erlang.ts'
import { missingReleases, releases } from '../../../support/otp.ts'
import { until } from '../../../support/until.ts'

for (const otp of releases) {
  suite(`A member and an idle node on OTP ${otp}`, { skip: missingReleases([otp]), timeout: 600_000 }, () => {
    test('stay connected for the tick time of the node, however long it is, and no longer', async (t) => {
      const epmd = await startEpmd()
      const flags = ['-kernel', 'net_ticktime', '600']
      const node = await startErl({ name: 'idle@127.0.0.1', cookie: 'tick', epmdPort: epmd.port, otp, flags })
      const member = await startMember({ name: 'js@127.0.0.1', cookie: 'tick', epmd: { port: epmd.port }, env: {} })
      t.after(async () => {
        await member.stop()
        await node.kill()
        await epmd.stop()
      })
      // Ten minutes would be too long. The clock of the connection is driven by hand; the handshake and the responses are real.
      t.mock.timers.enable({ apis: ['setInterval'] })
      await until('a connection that lasts for two minutes without a tick', async () => {
        await member.ping(node.node)
        t.mock.timers.tick(120_000)
        return member.nodes().includes(node.node)
      })
      t.mock.timers.tick(400_000)
      assert.deepEqual(member.nodes(), [node.node])
      t.mock.timers.tick(300_000)
      assert.deepEqual(member.nodes(), [])
    })
  })
}
