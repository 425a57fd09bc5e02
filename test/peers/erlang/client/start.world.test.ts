import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { joinReleases } from '../../../support/otp.ts'
import { itInFullRun } from '../../../support/suites.ts'
import { soon, until } from '../../../support/until.ts'
import type { Peer } from '../erlang.ts'
import { type Lab, labSuite, openLab, PATIENT, statusOf, untilStatus } from './client-lab.ts'
import { loadChanged } from './erlang-client.ts'
import { ACKNOWLEDGE_LATE, HOLD_LOCK, reconnectDuringSync, SYNCERS } from '../hanging-sync.ts'

const ELECT = 'yes = global:register_name(leader, spawn(timer, sleep, [infinity]))'

/** Starts the client, and returns what the next child of a supervisor would see. */
async function seenAtStart(lab: Lab, peer: Peer, more = PATIENT) {
  const start = peer.evaluate(`
    {ok, _} = supervisor:start_child(kernel_sup, rollcall:child_spec(#{${lab.clientOptions(more)}})),
    [length(nodes()), is_pid(global:whereis_name(leader)), maps:get(joined, rollcall:status())]`)
  const [peers, hasLeader, joined] = JSON.parse(await soon(`the start of ${peer.node}`, start))
  return { peers, hasLeader, joined }
}

for (const otp of joinReleases) {
  describe(`the start of the client on OTP ${otp}`, labSuite(otp), () => {
    it('returns at once on the first node, and on each later one with its peers and the global names', async (t) => {
      const lab = await openLab(t, otp)
      const first = await lab.boot(1)
      assert.deepEqual(await seenAtStart(lab, first), { peers: 0, hasLeader: false, joined: true })
      await first.evaluate(ELECT)
      for (const peers of [1, 2, 3]) {
        assert.deepEqual(await seenAtStart(lab, await lab.boot(peers + 1)), { peers, hasLeader: true, joined: true })
      }
    })

    it('returns with the names that global deletes during its sync, which still end with their processes', async (t) => {
      const lab = await openLab(t, otp)
      const [first] = await lab.cluster([1])
      await first.evaluate(`${ELECT}, ${ACKNOWLEDGE_LATE}`)
      const added = await lab.boot(2)
      assert.deepEqual(await seenAtStart(lab, added), { peers: 1, hasLeader: true, joined: true })
      await first.evaluate('exit(global:whereis_name(leader), kill)')
      await until('the name to end', async () => (await added.evaluate('global:registered_names()')) === '[]')
    })

    it('returns with the peers that no source lists yet, beside a listed host that is dead', async (t) => {
      const lab = await openLab(t, otp, { listed: [1, 6] })
      lab.network.lose({ to: lab.host(6) })
      const first = await lab.boot(1)
      assert.deepEqual(await seenAtStart(lab, first), { peers: 0, hasLeader: false, joined: false })
      await first.evaluate(ELECT)
      for (const peers of [1, 2]) {
        assert.deepEqual(await seenAtStart(lab, await lab.boot(peers + 1)), { peers, hasLeader: true, joined: true })
      }
      await untilStatus(first, 'joined', 'true')
    })

    itInFullRun(
      'returns with the running peers while a member is frozen, and has joined once that is gone',
      async (t) => {
        const lab = await openLab(t, otp, { flags: ['-kernel', 'net_ticktime', '3600'] })
        const [frozen, ...running] = await lab.cluster([1, 2, 3])
        await frozen.freeze()
        const added = await lab.boot(4)
        assert.deepEqual(await seenAtStart(lab, added), { peers: 2, hasLeader: false, joined: false })
        await frozen.kill()
        await untilStatus(added, 'joined', 'true')
        await untilFullMesh([...running, added])
      },
    )

    itInFullRun(
      'has not joined with one peer while a node refuses it and the last dial may be refused too',
      async (t) => {
        const lab = await openLab(t, otp, { listed: [1, 2, 3, 4], flags: ['-kernel', 'net_setuptime', '120'] })
        const [, slow] = await Promise.all([lab.boot(1), lab.boot(2)])
        const [partner, added] = await Promise.all([3, 4].map((number) => lab.boot(number, { cookie: 'another' })))
        await added.evaluate(`true = net_kernel:connect_node('${partner.node}'), global:sync()`)
        // The client would otherwise wait a moment for the last dial in any case.
        await loadChanged(added, 'rollcall_start', ['min(Timeout div 20, ?MAX_WAIT)', '0'])
        await slow.freeze()
        const start = seenAtStart(lab, added, `${PATIENT}, join_check => false`)
        await untilStatus(added, 'troubles', /cookie/)
        await added.evaluate('erlang:trace_pattern({rollcall_join, progress, 0}, true, [call_count])')
        const isDecided = `{call_count, Polls} = erlang:trace_info({rollcall_join, progress, 0}, call_count),
        Polls > 10 orelse maps:get(joined, rollcall:status())`
        await until('several polls of the dials', async () => (await added.evaluate(isDecided)) === 'true')
        slow.signal('SIGCONT')
        assert.deepEqual(await start, { peers: 1, hasLeader: false, joined: false })
      },
    )

    it('has not joined while global cannot sync, even after a reconnect, and has once it can', async (t) => {
      const lab = await openLab(t, otp)
      const [member] = await lab.cluster([1])
      await member.evaluate(`${ELECT}, ${HOLD_LOCK}`)
      const added = await lab.boot(2)
      async function assertWaitsForSync(): Promise<void> {
        const isDecided = `${SYNCERS} =/= [] orelse maps:get(joined, rollcall:status())`
        await until('the sync', async () => (await added.evaluate(isDecided)) === 'true')
        assert.equal(await statusOf(added, 'joined'), 'false')
      }
      assert.equal((await seenAtStart(lab, added, 'join_timeout => 500')).joined, false)
      await assertWaitsForSync()

      // The disconnect ends the sync, and the client learns of that only when the member is connected again.
      await added.evaluate(reconnectDuringSync(member.node))
      await assertWaitsForSync()

      await member.evaluate('exit(whereis(lock_holder), kill)')
      await untilStatus(added, 'joined', 'true')
      assert.equal(await added.evaluate('is_pid(global:whereis_name(leader))'), 'true')
    })

    itInFullRun("waits for its peer's peers after a sync that took long", async (t) => {
      const lab = await openLab(t, otp, { listed: [1] })
      const [member, unlisted, added] = await Promise.all([1, 2, 3].map((number) => lab.boot(number)))
      await unlisted.evaluate(`net_kernel:connect_node('${member.node}'), global:sync()`)
      await member.evaluate(`global:sync(), ${HOLD_LOCK}`)
      await added.evaluate(`net_kernel:connect_node('${member.node}')`)
      assert.equal((await seenAtStart(lab, added, 'join_timeout => 20000')).joined, false)
      const peersWhenJoined = added.evaluate(`
        (fun Wait() -> maps:get(joined, rollcall:status()) orelse begin timer:sleep(5), Wait() end end)(),
        length(nodes())`)
      await member.evaluate('exit(whereis(lock_holder), kill)')
      assert.equal(await soon('the join', peersWhenJoined), '2')
    })

    it('returns after join_timeout while the function is down, and a longer one waits for the function', async (t) => {
      const lab = await openLab(t, otp, { listed: [1, 2, 3] })
      await lab.stopFunction()
      const nodes = await Promise.all([1, 2, 3].map((number) => lab.boot(number)))
      const alone = { peers: 0, hasLeader: false, joined: false }
      assert.deepEqual(await seenAtStart(lab, nodes[0], 'join_timeout => 0'), alone)
      assert.deepEqual(await seenAtStart(lab, nodes[1], 'join_timeout => 100'), alone)
      const patient = seenAtStart(lab, nodes[2])
      await untilStatus(nodes[2], 'troubles', /econnrefused/)
      await lab.startFunction()
      assert.deepEqual(await patient, { peers: 2, hasLeader: false, joined: true })
      for (const node of nodes) await untilStatus(node, 'joined', 'true')
    })

    it('returns at once on a node without a name, which joins when it starts its distribution', async (t) => {
      const lab = await openLab(t, otp)
      const [member] = await lab.cluster([1])
      const [device, gone] = await Promise.all([2, 3].map((number) => lab.boot(number, { isDistributed: false })))
      for (const node of [device, gone]) {
        assert.deepEqual(await seenAtStart(lab, node), { peers: 0, hasLeader: false, joined: false })
      }
      await gone.evaluate(`rollcall:leave(), {ok, _} = net_kernel:start(['${gone.node}'])`)
      await device.evaluate(`{ok, _} = net_kernel:start(['${device.node}'])`)
      await untilStatus(device, 'ready', 'true')
      assert.equal(await member.evaluate('nodes()'), `['${device.node}']`)
    })

    it('does not take a failed source for an empty cluster', async (t) => {
      const sources = [{ http: { url: 'http://127.0.0.1:9000/nodes', node: '{node}' } }]
      const lab = await openLab(t, otp, { listed: [1], web: { sources } })
      const [, added] = await Promise.all([lab.boot(1), lab.boot(2)])
      const start = seenAtStart(lab, added)
      await untilStatus(added, 'sources', /failed/)
      await lab.startFunction({ web: {} })
      assert.deepEqual(await start, { peers: 1, hasLeader: false, joined: true })
    })

    it('has a status without a client, and joins again after the client was killed', async (t) => {
      const lab = await openLab(t, otp)
      const [first] = await lab.cluster([1])
      const node = await lab.boot(2)
      assert.deepEqual([await statusOf(node, 'joined'), await statusOf(node, 'formed')], ['false', 'false'])
      assert.equal(await statusOf(node, 'ready'), 'false')
      assert.match(await statusOf(node, 'troubles'), /not running/)
      assert.equal(await node.evaluate('rollcall:leave()'), 'ok')
      const start = `rollcall:start_link(#{${lab.clientOptions(PATIENT)}})`
      const joined = await node.evaluate(`process_flag(trap_exit, true),
        {ok, Killed} = ${start},
        exit(Killed, kill),
        receive {'EXIT', Killed, _} -> ok end,
        {ok, _} = ${start},
        {nodes(), maps:get(joined, rollcall:status())}`)
      assert.equal(joined, `{['${first.node}'],true}`)
    })
  })
}
