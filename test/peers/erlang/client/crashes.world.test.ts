// Nothing that goes wrong in the client reaches its supervisor. Here that is `kernel_sup`, which restarts no child:
// one crash would halt the node.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { serveLoopback } from '../../../support/loopback.ts'
import { joinReleases } from '../../../support/otp.ts'
import { itInFullRun } from '../../../support/suites.ts'
import { soon, until } from '../../../support/until.ts'
import type { Peer } from '../erlang.ts'
import { labSuite, logOf, openLab, PATIENT, startAlone, statusOf, untilStatus } from './client-lab.ts'
import { HOLD_NEXT_DIAL, loadChanged, lossesOf } from './erlang-client.ts'
import { stubPlan } from './stub-plan.ts'

const PLAN = stubPlan()
const STOP = 'supervisor:terminate_child(kernel_sup, rollcall)'

/** Kills a registered process, and waits for its successor. */
async function kill(peer: Peer, name: string): Promise<void> {
  const killed = await peer.evaluate(`Pid = whereis(${name}), exit(Pid, kill), Pid`)
  const isBack = async () => !['undefined', killed].includes(await peer.evaluate(`whereis(${name})`))
  await until(`the restart of ${name}`, isBack, { hint: peer.output })
}

for (const otp of joinReleases) {
  describe(`the client on OTP ${otp}`, labSuite(otp), () => {
    it('works beside a handler that starts a failing task, calls status() or hangs', async (t) => {
      const lab = await openLab(t, otp)
      const handlers = [
        'spawn_link(erlang, exit, [webhook_failed])',
        'io:format("the handler saw ~0p~n", [rollcall:status()])',
        'timer:sleep(infinity)',
      ]
      const peers = await Promise.all([1, 2, 3].map((number) => lab.boot(number)))
      const [failing, asking, hanging] = peers
      for (const [index, body] of handlers.entries()) {
        await soon('the join', lab.start(peers[index], `${PATIENT}, on_event => fun(_, _, _) -> ${body} end`))
      }
      await untilFullMesh(peers)
      await until('the failure in the log', () => /on_event.*webhook_failed/.test(failing.output()))
      await until('the status', () => /the handler saw .*formed => true/.test(asking.output()))
      await hanging.evaluate('[rollcall_events:emit([formed], #{}, #{}) || _ <- lists:seq(1, 11000)], ok')
      assert.match(await hanging.evaluate('process_info(whereis(rollcall_events), message_queue_len)'), /,1000\d}/)
      assert.equal((await logOf(hanging)).match(/events are dropped/g).length, 1)
      assert.equal(await hanging.evaluate(`${STOP}, whereis(rollcall_events)`), 'undefined')
    })

    it('keeps its peers, its readiness and its leave across a crash, while the function is down', async (t) => {
      const lab = await openLab(t, otp, { listed: [1, 2] })
      const [node, peer] = await lab.cluster([1, 2])
      await untilStatus(node, 'joined', 'true')
      await lab.stopFunction()
      await peer.kill()
      await kill(node, 'rollcall_agent')
      assert.deepEqual([await statusOf(node, 'joined'), await statusOf(node, 'ready')], ['true', 'true'])
      await untilFullMesh([node, await lab.boot(2, { client: 'none' })])

      assert.equal(await node.evaluate('exit(whereis(rollcall_agent), kill), rollcall:leave(), nodes()'), '[]')
      await kill(node, 'rollcall_agent')
      assert.deepEqual([await statusOf(node, 'left'), await statusOf(node, 'ready')], ['true', 'false'])
    })

    itInFullRun('renews one lease while its other processes keep crashing, and says so', async (t) => {
      const ids: string[] = []
      const { url } = await serveLoopback(t, (request, response) => {
        if (request.method === 'DELETE') ids.push('deleted')
        if (request.method === 'PUT') request.on('data', (body) => ids.push(JSON.parse(body).id))
        request.resume().on('end', () => response.end(request.method === 'PUT' ? 'ttl 150\n' : PLAN))
      })
      const node = await startAlone(t, otp, url, 'register => true, token => "hunter2"')
      await untilStatus(node, 'ready', 'true')
      await loadChanged(node, 'rollcall_text', ['plan(Text) ->', 'plan(Text) -> lists:removed(),'])
      await untilStatus(node, 'troubles', /crashed \(undef in lists:removed\/0\)/)
      await kill(node, 'rollcall_lease')
      const before = ids.length
      await until('further renewals', () => ids.length > before + 10)
      assert.equal(new Set(ids).size, 1)
      assert.equal(await statusOf(node, 'ready'), 'true')
      assert.doesNotMatch(await logOf(node), /hunter2/)
    })

    it('does not crash on a response', async (t) => {
      const huge = 10n ** 30n
      const table = [
        [304, '', '', /(?=.*plan => [^>]*304)(?=.*register => [^>]*304)/],
        [200, `source \xff failed \xff\n${PLAN}`, 'ttl -1\n', /(?=.*not a plan)(?=.*no lease)/],
        [200, stubPlan({ lines: 'source s complete\n', recheckMs: huge }), `ttl ${huge}\n`, /ready => true/],
      ] as const
      for (const [status, plan, lease, expected] of table) {
        const { url } = await serveLoopback(t, ({ method }, response) => {
          response.writeHead(status).end(method === 'PUT' ? lease : plan, 'latin1')
        })
        const node = await startAlone(t, otp, url, 'register => true')
        await until(`${expected}`, async () => expected.test(await node.evaluate('rollcall:status()')))
        assert.doesNotMatch(await logOf(node), /crashed/)
      }
    })

    it('stops without waiting for a function that hangs', async (t) => {
      const { url, asked } = await serveLoopback(t, () => undefined)
      const node = await startAlone(t, otp, url, 'register => true')
      await asked
      const stop = `monitor(process, rollcall_root), ${STOP}, receive {'DOWN', _, _, _, Reason} -> Reason end`
      assert.equal(await node.evaluate(stop), 'shutdown')
      assert.match(await logOf(node), /stopping before the function/)
    })

    itInFullRun(
      'connects although an OTP internal has changed, and warns once that the join is unchecked',
      async (t) => {
        const lab = await openLab(t, otp, { listed: [1] })
        const member = await lab.boot(1, { client: 'none' })
        const changes = [
          ['rollcall_handshake', 'net_kernel:allowed', 'net_kernel:removed', /undef in net_kernel:removed/],
          ['rollcall_handshake', 'net_kernel:connecttime', 'net_kernel:removed', /undef in net_kernel:removed/],
          ['rollcall_group', 'execute_call', 'removed', /calls over the hidden connection failed/],
        ] as const
        for (const [module, from, to, cause] of changes) {
          const node = await lab.boot(2)
          await loadChanged(node, module, [from, to])
          await soon('the join', lab.start(node, PATIENT))
          await node.evaluate(`erlang:disconnect_node('${member.node}')`)
          await untilFullMesh([member, node])
          const warnings = (await logOf(node)).match(/without the join check.*/g)
          assert.equal(warnings.length, 1)
          assert.match(warnings[0], cause)
          await node.kill()
        }
      },
    )

    it('makes no check and does not warn with join_check => false', async (t) => {
      const lab = await openLab(t, otp, { listed: [1] })
      const [member, node] = await Promise.all([lab.boot(1, { client: 'none' }), lab.boot(2)])
      await lab.start(node, `${PATIENT}, join_check => false`)
      assert.equal(await node.evaluate('{nodes(), code:is_loaded(rollcall_check)}'), `{['${member.node}'],false}`)
      assert.doesNotMatch(await logOf(node), /WARNING/)
    })

    it('joins after another node has died in the middle of its join', async (t) => {
      const lab = await openLab(t, otp, { listed: [1, 2] })
      const [dying, added, ...members] = await Promise.all([3, 4, 1, 2].map((number) => lab.boot(number)))
      for (const member of members) {
        await loadChanged(member, 'rollcall_schedule', ['EXPIRY, 10000', 'EXPIRY, 3600000'])
        await lab.start(member, PATIENT)
      }
      await dying.evaluate(HOLD_NEXT_DIAL)
      await lab.start(dying, 'join_timeout => 0')
      for (const { evaluate } of members) {
        await until('its announcement', async () => /dialling/.test(await evaluate('sys:get_state(rollcall_join)')))
      }
      await dying.kill()
      await soon('the join', lab.start(added, PATIENT))
      assert.equal(await added.evaluate('length(nodes())'), '2')
      assert.equal(await lossesOf(members), 0)
    })
  })
}
