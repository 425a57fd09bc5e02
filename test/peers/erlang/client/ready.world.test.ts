// A node that must stay unready starts before one that becomes ready, so the second shows that the time has passed.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { openCluster } from '../../../support/cluster.ts'
import { nowhere, responds, serveLoopback } from '../../../support/loopback.ts'
import { joinReleases } from '../../../support/otp.ts'
import { itInFullRun, itInFullRunOr } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'
import { filterPackets, labSuite, logOf, openLab, PATIENT, startAlone, statusOf, untilStatus } from './client-lab.ts'
import { startClient } from './erlang-client.ts'
import { stubPlan } from './stub-plan.ts'

// The members never drop a dead node.
const NO_TICKS = ['-kernel', 'net_ticktime', '3600']
const MAY_BE_ALONE = 'ready_alone_after => 1000'

for (const otp of joinReleases) {
  describe(`ready, on OTP ${otp}`, labSuite(otp), () => {
    it('becomes true without a peer only with ready_alone_after, in an outage, and without a mistake in the node', async (t) => {
      const serve = async (handle) => (await serveLoopback(t, handle)).url
      const failedSource = (minPeers?: number) =>
        serve(
          responds(stubPlan({ lines: 'source dns failed servfail\n', isFormed: false, minPeers, recheckMs: 5_000 })),
        )
      const mistakes = [
        [await serve(responds('', 401)), 'troubles', /HTTP 401/],
        [await serve(responds('', 302, { Location: '/login' })), 'troubles', /HTTP 302, Location: \/login/],
        [await failedSource(1), 'sources', /failed/],
        [await nowhere(), 'troubles', /token fun failed/, `${MAY_BE_ALONE}, token => fun() -> error(no_token) end`],
      ] as const
      const unready = await Promise.all(
        mistakes.map(async ([url, key, expected, options = MAY_BE_ALONE]) => {
          const node = await startAlone(t, otp, url, options)
          await untilStatus(node, key, expected)
          return node
        }),
      )
      const outages = [
        await nowhere(),
        await serve(() => undefined),
        await serve(responds('', 429, { 'Retry-After': 3600 })),
        await failedSource(),
      ]
      for (const node of await Promise.all(outages.map((url) => startAlone(t, otp, url)))) {
        await untilStatus(node, 'troubles', /no peer and discovery is down/)
        assert.match(await logOf(node), /WARNING.*\n.*set the ready_alone_after option/)
        unready.push(node)
      }
      for (const node of await Promise.all(outages.map((url) => startAlone(t, otp, url, MAY_BE_ALONE)))) {
        await untilStatus(node, 'ready', 'true')
        assert.equal(await statusOf(node, 'joined'), 'false')
      }
      for (const node of unready) assert.equal(await statusOf(node, 'ready'), 'false', node.output())
    })

    itInFullRun('stays false in an outage while the join of a node without a plan is held', async (t) => {
      const lab = await openLab(t, otp, { listed: [1, 2, 3] })
      for (const member of await lab.cluster([1, 2])) await untilStatus(member, 'sources', /complete/)
      await lab.stopFunction()
      const heal = lab.split([3], [2])
      const [held, alone] = await Promise.all([lab.boot(3), lab.boot(4)])
      await lab.start(held, 'ready_alone_after => 30000')
      await lab.start(alone, 'ready_alone_after => 30000')
      await untilStatus(alone, 'ready', 'true')
      await untilStatus(held, 'troubles', /cannot reach each other/)
      assert.equal(await statusOf(held, 'ready'), 'false')
      heal()
      await untilStatus(held, 'ready', 'true')
    })

    itInFullRun(
      'stays false beside a node with a lease whose firewall rejects epmd, until that node has gone',
      async (t) => {
        const lab = await openLab(t, otp)
        const [member] = await lab.cluster([1])
        for (const host of [1, 2]) filterPackets(lab.host(host), 'iifname != "lo" tcp dport 4369 reject')
        const added = await lab.boot(2)
        await lab.start(added, PATIENT)
        assert.match(await logOf(added), /has a lease, but its host refuses the connection/)
        assert.deepEqual([await statusOf(member, 'ready'), await statusOf(added, 'ready')], ['true', 'false'])
        await member.evaluate('rollcall:leave()')
        await untilStatus(added, 'ready', 'true')
      },
    )

    it('stays false without register in a registry, and says so until it has a peer', async (t) => {
      const lab = await openLab(t, otp)
      const forgetful = await lab.boot(1)
      await lab.start(forgetful, `${PATIENT}, register => false`)
      assert.equal(await statusOf(forgetful, 'ready'), 'false')
      assert.match(await statusOf(forgetful, 'troubles'), /Set the register option/)
      assert.match(await logOf(forgetful), /WARNING.*\n.*Set the register option/)
      await lab.cluster([2])
      await untilStatus(forgetful, 'ready', 'true')
      await untilStatus(forgetful, 'troubles', '#{}')
    })

    for (const listed of [
      [1, 2, 3],
      [1, 3],
    ]) {
      itInFullRunOr(listed.length === 3)(
        `does not wait for a dead member, which the health names, with ${listed.join()} listed`,
        async (t) => {
          const lab = await openLab(t, otp, { listed, flags: NO_TICKS })
          const [survivor, dead] = await lab.cluster([1, 2])
          await survivor.evaluate('global:sync()')
          lab.split([2], [1, 3, 7])
          // As a broadcasting application does, fill the buffer of the connection.
          await survivor.evaluate(`spawn(fun Send() -> {replica, '${dead.node}'} ! <<0:800000>>, Send() end)`)
          const added = await lab.boot(3)
          await lab.start(added)
          await untilStatus(added, 'ready', 'true')
          assert.equal(await added.evaluate('nodes()'), `['${survivor.node}']`)
          assert.equal(await statusOf(added, 'joined'), 'false')
          const health = async () => JSON.parse((await lab.get('/v1/topologies/web/health')).body)
          await until('the fault', async () => /does not respond/.test((await health()).message))
          const { reasons, members } = await health()
          assert.deepEqual(reasons[0].nodes, [dead.node])
          assert.equal(members.find(({ node }) => node === added.node).status, 'connected')
        },
      )
    }

    itInFullRun(
      'stays false beside a dead member while a running one is missing, or minPeers is not met',
      async (t) => {
        async function assertUnready(web: object, unreachable: number[]): Promise<void> {
          const lab = await openLab(t, otp, { web, flags: NO_TICKS })
          for (const member of await lab.cluster([1, 2, 3])) await member.evaluate('global:sync()')
          lab.split([3], [1, 2, 4, 7])
          for (const host of unreachable) lab.split([4], [host])
          const added = await lab.boot(4)
          await lab.start(added, 'join_check => false')
          await untilStatus(added, 'troubles', /global:sync waits/)
          assert.equal(await statusOf(added, 'ready'), 'false')
        }
        await Promise.all([assertUnready({}, [2]), assertUnready({ policy: { minPeers: 3 } }, [])])
      },
    )

    it('is true with neither distribution nor a URL or with ignore, and false with only one of the two', async (t) => {
      const { boot } = await openCluster(t, { otp })
      const [local, named] = await Promise.all([boot('a@127.0.0.1', { isDistributed: false }), boot('b@127.0.0.1')])
      const ready = (options: string) => `ignore = rollcall:start_link(${options}), maps:get(ready, rollcall:status())`
      assert.equal(await local.evaluate(ready('nil')), 'true')
      await startClient(local, `url => "${await nowhere()}", topology => web`)
      assert.equal(await statusOf(local, 'ready'), 'false')
      assert.equal(await named.evaluate(ready('ignore')), 'true')
      assert.equal(await named.evaluate(ready('#{url => ignore}')), 'false')
      assert.equal(await named.evaluate(ready('nil')), 'false')
    })

    it('outlasts being delisted and a restart by the supervisor, and ends with leave()', async (t) => {
      let order = ''
      const { url } = await serveLoopback(t, (_, response) => void response.end(stubPlan({ lines: order })))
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
