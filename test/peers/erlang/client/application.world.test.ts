// The client in an application that talks to its peers, and drains when it stops.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { responds, serveLoopback } from '../../../support/loopback.ts'
import { joinReleases, missingReleases, releases } from '../../../support/otp.ts'
import { itInFullRun } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'
import { erlCall } from '../erl-call.ts'
import type { Peer } from '../erlang.ts'
import { type Lab, labSuite, logOf, openLab, PATIENT, startAlone, statusOf, untilStatus } from './client-lab.ts'
import { loadChanged, lossesOf, sharedModule } from './erlang-client.ts'
import { stubPlan } from './stub-plan.ts'

const SHORT_DRAIN = { web: { interval: '1s', policy: { disconnect: 'absent', drain: '2s' } } }
// Gets the result of each attempt to evict a node.
const EVICTED = '{rollcall_report, evicted, 4}'

const talkTo = ({ node }: Peer) => `spawn(fun Send() -> {replica, '${node}'} ! sync, timer:sleep(300), Send() end)`
const untilPrints = (peer: Peer, text: string) => until(text, () => peer.output().includes(text), { hint: peer.output })
const countLogged = async (peer: Peer, text: string) => (await logOf(peer)).split(text).length - 1

for (const otp of releases) {
  it(`the client sends nothing to erl_call, which would take it for its reply, on OTP ${otp}`, {
    skip: missingReleases([otp]),
  }, async (t) => {
    const { url } = await serveLoopback(t, responds(stubPlan({ recheckMs: 60_000 })))
    const peer = await startAlone(t, otp, url)
    await untilStatus(peer, 'formed', 'true')
    // The client responds to this only after it has handled the nodeup.
    assert.match(await erlCall(peer, 'rollcall status []'), /formed/)
    assert.equal(await erlCall(peer, 'rollcall leave []'), 'ok')
    assert.match(await erlCall(peer, 'rollcall status []'), /left/)
  })
}

for (const otp of joinReleases) {
  async function startShop(lab: Lab, host: number): Promise<Peer> {
    const directory = await sharedModule(otp, join(import.meta.dirname, 'shop.erl'))
    const peer = await lab.boot(host, { flags: ['-pa', directory, '-kernel', 'logger_level', 'info'] })
    await peer.evaluate(`shop:boot(#{${lab.clientOptions(PATIENT)}})`)
    return peer
  }

  async function drain(peer: Peer): Promise<void> {
    peer.signal('SIGTERM')
    await untilPrints(peer, 'draining')
  }

  describe(`an application with the client, on OTP ${otp}`, labSuite(otp), () => {
    it('gets the messages sent on nodeup, and both nodes log the arrival once', async (t) => {
      const lab = await openLab(t, otp)
      const nodes = [await startShop(lab, 1), await startShop(lab, 2)]
      for (const [node, peer] of [nodes, nodes.toReversed()]) {
        await untilPrints(node, `state from ${peer.node}`)
        await untilPrints(node, `rollcall: connected to ${peer.node}`)
        await untilStatus(node, 'formed', 'true')
        assert.equal(await countLogged(node, 'rollcall: connected to'), 1)
      }
    })

    itInFullRun('can count each event', async (t) => {
      const lab = await openLab(t, otp)
      const [node] = await lab.cluster(
        [1],
        {},
        'on_event => fun(Event, Values, _) -> ets:insert(events, {Event, Values}) end',
      )
      await node.evaluate('rollcall:leave(), rollcall_events:flush()')
      assert.equal(
        await node.evaluate('lists:usort([Values || {_, Values} <- ets:tab2list(events)])'),
        '[#{count => 1}]',
      )
    })

    itInFullRun('stays after two leaves until its client restarts, beside a talking node', async (t) => {
      const lab = await openLab(t, otp, SHORT_DRAIN)
      const [peer, node] = [await startShop(lab, 1), await lab.boot(2)]
      await lab.start(node, PATIENT)
      await peer.evaluate(`register(talker, ${talkTo(node)})`)
      await node.evaluate('rollcall:leave()')
      await untilStatus(node, 'troubles', /Something reconnects.*Stop the node/)
      await untilPrints(peer, 'it has its own client')
      assert.equal(await lossesOf([peer]), 2)
      assert.equal(await countLogged(node, 'Something reconnects'), 1)

      await peer.evaluate('exit(whereis(talker), kill)')
      await node.evaluate('[supervisor:Step(kernel_sup, rollcall) || Step <- [terminate_child, restart_child]]')
      assert.doesNotMatch(await statusOf(node, 'troubles'), /Something reconnects/)
      assert.equal(await node.evaluate('rollcall:leave(), nodes()'), '[]')
    })

    it('keeps its peers while it drains, also one that starts later', async (t) => {
      const lab = await openLab(t, otp, SHORT_DRAIN)
      const [peer, node] = [await startShop(lab, 1), await startShop(lab, 2)]
      await drain(node)
      const later = await lab.boot(3)
      await later.evaluate(`code:ensure_loaded(rollcall_report), erlang:trace_pattern(${EVICTED}, true, [call_count])`)
      await lab.start(later, PATIENT)
      const hasTried = `element(2, erlang:trace_info(${EVICTED}, call_count)) > 0`
      await until('the attempt to evict the node', async () => (await later.evaluate(hasTried)) === 'true')
      await untilFullMesh([peer, node, later])
      assert.equal(await lossesOf([peer, node, later]), 0)
      assert.doesNotMatch(await logOf(peer), /WARNING/)
    })

    it('stays out if it sends nothing, although each new node dials it', async (t) => {
      const lab = await openLab(t, otp, { listed: [1, 2, 3, 4, 5, 6] })
      const [node] = await lab.cluster([1, 2, 3])
      await node.evaluate('global:sync(), rollcall:leave()')
      for (const host of [4, 5, 6]) {
        const before = await lossesOf([node])
        await lab.start(await lab.boot(host))
        const hasLeft = async () => (await lossesOf([node])) > before && (await node.evaluate('nodes()')) === '[]'
        await until('the node to leave again', hasLeft, { hint: node.output })
      }
      assert.equal(await statusOf(node, 'troubles'), '#{}')
    })

    it('does not evict a draining node', async (t) => {
      const lab = await openLab(t, otp)
      const [peer, draining] = [await startShop(lab, 1), await startShop(lab, 2)]
      await drain(draining)
      assert.equal(await peer.evaluate(`rollcall_mesh:evict('${draining.node}', <<"leaving">>)`), 'stopping')
      assert.equal(await lossesOf([peer]), 0)
    })

    itInFullRun('evicts a node without a client twice, and then warns', async (t) => {
      const plan = stubPlan({ lines: 'disconnect app@10.77.0.2 leaving\n', recheckMs: 100 })
      const lab = await openLab(t, otp, { listed: [], fetch: async () => new Response(plan) })
      const [node, bare] = await Promise.all([lab.boot(1), lab.boot(2)])
      await loadChanged(node, 'rollcall_leaving', ['EVICT_AGAIN, 60000', 'EVICT_AGAIN, 2000'])
      await lab.start(node)
      await node.evaluate(talkTo(bare))
      await untilStatus(node, 'troubles', /Something reconnects/)
      assert.equal(await lossesOf([bare]), 2)
    })
  })
}
