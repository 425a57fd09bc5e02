// `global` after a node has regained a lost peer. test/guarantees/ has the causes that the client handles.
import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { joinReleases } from '../../../support/otp.ts'
import { itInFullRun } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'
import type { Peer } from '../erlang.ts'
import { ACKNOWLEDGE_LATE, HOLD_LOCK, provokeStaleLock } from '../hanging-sync.ts'
import { labSuite, logOf, openLab, statusOf, untilStatus } from './client-lab.ts'

const CHECK = '{rollcall_global, find_unsynced, 0}'
const COUNT_CHECKS = `code:ensure_loaded(rollcall_global), 1 = erlang:trace_pattern(${CHECK}, true, [call_count])`
// These take more than the 10 s after which a sync counts as stuck.
const OVERDUE_CHECKS = 7

const checksOf = async ({ evaluate }: Peer) =>
  Number(await evaluate(`element(2, erlang:trace_info(${CHECK}, call_count))`))

for (const otp of joinReleases) {
  async function setUp(t: TestContext, hosts = [1, 2, 3]) {
    const lab = await openLab(t, otp, { listed: hosts })
    const peers = await lab.cluster(hosts)
    for (const peer of peers) {
      await untilStatus(peer, 'joined', 'true')
      await peer.evaluate(COUNT_CHECKS)
    }
    const health = async () => JSON.parse((await lab.get('/v1/topologies/web/health')).body)
    const untilHealth = (status: string) =>
      until(status, async () => (await health()).status === status, { intervalMs: 500 })
    return { lab, peers, health, untilHealth }
  }

  describe(`a client that has regained a lost peer, on OTP ${otp}`, labSuite(otp), () => {
    it('reports a sync that hangs, stays ready, and the health names the node to restart', async (t) => {
      const { peers, health, untilHealth } = await setUp(t)
      const stuck = peers[1]
      assert.equal(await checksOf(stuck), 0)
      await stuck.evaluate(`${HOLD_LOCK}, global:disconnect()`)
      for (const peer of peers) {
        await untilStatus(peer, 'troubles', /global has not synced/)
        assert.deepEqual([await statusOf(peer, 'ready'), await statusOf(peer, 'joined')], ['true', 'true'])
      }
      const namesIt = async () => (await health()).message.startsWith(`Restart ${stuck.node}: global has not synced`)
      await until('the health to name the node', namesIt, { intervalMs: 500 })
      assert.equal((await health()).status, 'degraded')

      await stuck.evaluate('exit(whereis(lock_holder), kill)')
      await untilHealth('connected')
      for (const peer of peers) await untilStatus(peer, 'troubles', '#{}')
    })

    it('raises no alarm while a silent peer holds the sync up', async (t) => {
      const { peers } = await setUp(t)
      const [returning, member, silent] = peers
      // Its peers must not give it up during the test.
      await Promise.all(peers.map(({ evaluate }) => evaluate('net_kernel:set_net_ticktime(600, 0)')))
      // No client may redial before that peer is silent.
      for (const { evaluate } of peers) await evaluate('sys:suspend(rollcall_agent)')
      await returning.evaluate('global:disconnect()')
      await until('the disconnect', async () => (await member.evaluate('length(nodes())')) === '1')
      silent.signal('SIGSTOP')
      t.after(() => silent.signal('SIGCONT'))
      for (const { evaluate } of [returning, member]) await evaluate('sys:resume(rollcall_agent)')
      for (const peer of [returning, member]) {
        await until('the checks', async () => (await checksOf(peer)) >= OVERDUE_CHECKS)
        assert.doesNotMatch(await logOf(peer), /has not synced/)
      }
    })

    itInFullRun('raises no alarm for a peer that never syncs by design', async (t) => {
      const lab = await openLab(t, otp, { listed: [1, 2] })
      const [node] = await lab.cluster([1])
      await untilStatus(node, 'joined', 'true')
      const apart = await lab.boot(2, { client: 'none', flags: ['-connect_all', 'false'] })
      await node.evaluate(`true = net_kernel:connect_node('${apart.node}')`)
      assert.equal(await node.evaluate('rollcall_global:find_unsynced()'), '{unsynced,[]}')
    })

    it('restores the names that global deletes during its sync', async (t) => {
      const { peers } = await setUp(t, [1, 2])
      const [owner, peer] = peers
      await owner.evaluate(`yes = global:register_name(name, whereis(init)), ${ACKNOWLEDGE_LATE}, global:disconnect()`)
      await until('a check', async () => (await checksOf(peer)) > 0)
      await until('the name', async () => (await peer.evaluate('global:registered_names()')) === '[name]')
    })

    it('does not restore a name that is unregistered during the check', async (t) => {
      const { peers } = await setUp(t, [1, 2])
      const [owner, peer] = peers
      await owner.evaluate('yes = global:register_name(name, whereis(init))')
      // The first half of an unregistration, which holds the lock of each node.
      await peer.evaluate(`${HOLD_LOCK}, gen_server:call(global_name_server, {unregister, name})`)
      await peer.evaluate('register(check, spawn(fun rollcall_global:restore_names/0))')
      const isWaiting =
        'process_info(whereis(check), current_function) =:= {current_function, {global, random_sleep, 1}}'
      await until('the check to wait for the lock', async () => (await peer.evaluate(isWaiting)) === 'true')
      await owner.evaluate('gen_server:call(global_name_server, {unregister, name})')
      await peer.evaluate('exit(whereis(lock_holder), kill)')
      await until('the check to end', async () => (await peer.evaluate('whereis(check)')) === 'undefined')
      assert.equal(await peer.evaluate('global:registered_names()'), '[]')
    })

    itInFullRun('releases a stale lock with one disconnect, and says so', async (t) => {
      const { peers } = await setUp(t, [1, 2])
      await provokeStaleLock(peers[0], peers[1])
      assert.equal(await peers[0].evaluate('global:register_name(name, self())'), 'yes')
      assert.equal((await logOf(peers[0])).split('global holds a stale lock').length, 2)
      await untilFullMesh(peers)
    })
  })
}
