// A node that must stay unready starts before one that becomes ready, so the second shows that the time has passed.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { nowhere, responds, serveLoopback } from '../../../support/loopback.ts'
import { joinReleases } from '../../../support/otp.ts'
import { labSuite, openLab, startAlone, statusOf, untilStatus } from './client-lab.ts'

for (const otp of joinReleases) {
  describe(`ready, on OTP ${otp}`, labSuite(otp), () => {
    it('becomes true in an outage of the function or a source, but not after a mistake in the node', async (t) => {
      const serve = async (handle) => (await serveLoopback(t, handle)).url
      const failedSource = (minPeers: string) =>
        serve(responds(`source dns failed servfail\npeers\npolicy ${minPeers} yes\nrecheck 5000\nstate {}\n`))
      const mistakes = [
        [await serve(responds('', 401)), 'troubles', /HTTP 401/],
        [await serve(responds('', 302, { Location: '/login' })), 'troubles', /HTTP 302, Location: \/login/],
        [await failedSource('1'), 'sources', /failed/],
        [await nowhere(), 'troubles', /token fun failed/, 'token => fun() -> error(no_token) end'],
      ] as const
      const unready = await Promise.all(
        mistakes.map(async ([url, key, expected, options]) => {
          const node = await startAlone(t, otp, url, options)
          await untilStatus(node, key, expected)
          return node
        }),
      )
      const outages = [
        await nowhere(),
        await serve(() => undefined),
        await serve(responds('', 429, { 'Retry-After': 3600 })),
        await failedSource('-'),
      ]
      for (const node of await Promise.all(outages.map((url) => startAlone(t, otp, url)))) {
        await untilStatus(node, 'ready', 'true')
        assert.equal(await statusOf(node, 'joined'), 'false')
      }
      for (const node of unready) assert.equal(await statusOf(node, 'ready'), 'false', node.output())
    })

    it('stays false in an outage while the join of a node without a plan is held', async (t) => {
      const lab = await openLab(t, otp, { listed: [1, 2, 3] })
      for (const member of await lab.cluster([1, 2])) await untilStatus(member, 'sources', /complete/)
      await lab.stopFunction()
      const heal = lab.split([3], [2])
      const [held, alone] = await Promise.all([lab.boot(3), lab.boot(4)])
      await lab.start(held)
      await lab.start(alone)
      await untilStatus(alone, 'ready', 'true')
      await untilStatus(held, 'troubles', /cannot reach each other/)
      assert.equal(await statusOf(held, 'ready'), 'false')
      heal()
      await untilStatus(held, 'ready', 'true')
    })

    it('outlasts being delisted and a restart by the supervisor, and ends with leave()', async (t) => {
      let order = ''
      const { url } = await serveLoopback(t, (_, response) => void response.end(`${order}recheck 50\nstate {}\n`))
      const node = await startAlone(t, otp, url)
      await untilStatus(node, 'ready', 'true')
      order = 'leave\n'
      await untilStatus(node, 'left', 'true')
      await node.evaluate('[supervisor:Step(kernel_sup, rollcall) || Step <- [terminate_child, restart_child]]')
      assert.deepEqual([await statusOf(node, 'ready'), await statusOf(node, 'joined')], ['true', 'false'])
      await node.evaluate('rollcall:leave()')
      assert.equal(await statusOf(node, 'ready'), 'false')
    })
  })
}
