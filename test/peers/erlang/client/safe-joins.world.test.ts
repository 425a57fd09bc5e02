// The check before a join must keep out no node that joins safely without it.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CLI } from '../../../support/cli-process.ts'
import { COOKIE } from '../../../support/cluster.ts'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { joinReleases } from '../../../support/otp.ts'
import { missingCommit, unpackReleased } from '../../../support/released-source.ts'
import { itInFullRun } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'
import { filterPackets, labSuite, openLab, PATIENT, statusOf, untilStatus } from './client-lab.ts'
import { HOLD_NEXT_DIAL, lossesOf } from './erlang-client.ts'

const NEW_CONNECTION = 'tcp flags & (syn | ack) == syn'
const PROBE = '{rollcall_handshake, probe, 1}'
// `global` calls this each time that it wants to merge two groups.
const MERGE_ATTEMPT = '{global, is_global_lock_set, 0}'

for (const otp of joinReleases) {
  describe(`the client on OTP ${otp} joins`, labSuite(otp), () => {
    it('through firewalls that allow only one direction', async (t) => {
      const lab = await openLab(t, otp)
      const peers = await lab.cluster([1, 2])
      filterPackets(lab.host(1), `ip saddr ${lab.host(3).address} ${NEW_CONNECTION} drop`)
      filterPackets(lab.host(3), `ip saddr ${lab.host(2).address} ${NEW_CONNECTION} drop`)
      filterPackets(lab.host(4), `iifname eth0 ${NEW_CONNECTION} drop`)
      for (const number of [3, 4]) {
        const added = await lab.boot(number)
        await lab.start(added, PATIENT)
        peers.push(added)
        await untilFullMesh(peers)
      }
      assert.equal(await lossesOf(peers), 0)
    })

    itInFullRun('through such a firewall, although the member that has to dial is slower than global', async (t) => {
      // The new node is not listed, so it makes the check itself.
      const lab = await openLab(t, otp, { listed: [1, 2] })
      const [slow, contact] = await lab.cluster([1, 2])
      filterPackets(lab.host(1), `ip saddr ${lab.host(3).address} ${NEW_CONNECTION} drop`)
      const added = await lab.boot(3)
      await added.evaluate(`1 = erlang:trace_pattern(${MERGE_ATTEMPT}, true, [call_count])`)
      await slow.evaluate(HOLD_NEXT_DIAL)
      await lab.start(added, 'join_timeout => 0')
      const hasDialled = `ets:member(sys_dist, '${slow.node}')`
      const hasRetried = `element(2, erlang:trace_info(${MERGE_ATTEMPT}, call_count)) >= 3`
      await until("global's turn", async () => (await added.evaluate(`${hasDialled} orelse ${hasRetried}`)) === 'true')
      await slow.evaluate('net_kernel ! continue')
      await untilFullMesh([slow, contact, added])
      assert.equal(await lossesOf([slow, contact, added]), 0)
    })

    it('with one probe of each member', async (t) => {
      const lab = await openLab(t, otp)
      const members = await lab.cluster([1, 2, 3, 4, 5])
      const added = await lab.boot(6)
      const all = [...members, added]
      for (const { evaluate } of all) {
        await evaluate(`code:ensure_loaded(rollcall_handshake), erlang:trace_pattern(${PROBE}, true, [call_count])`)
      }
      await lab.start(added, PATIENT)
      await untilFullMesh(all)
      const counts = await Promise.all(
        all.map(({ evaluate }) => evaluate(`element(2, erlang:trace_info(${PROBE}, call_count))`)),
      )
      const probes = counts.reduce((sum, count) => sum + Number(count), 0)
      // The contact needs none, and a slow probe gets a second one in the opposite direction.
      assert.ok(probes >= 4 && probes <= 8, `${probes} probes`)
      for (const { evaluate } of all)
        await until('no hidden node', async () => (await evaluate('nodes(hidden)')) === '[]')
    })

    it('nodes that accept only its real name, by an allow list or a cookie for that name', async (t) => {
      const lab = await openLab(t, otp, { listed: [1, 2] })
      const rules = [
        `net_kernel:allow(['${lab.name(1)}'])`,
        `erlang:set_cookie(other), erlang:set_cookie('${lab.name(1)}', ${COOKIE})`,
      ]
      for (const rule of rules) {
        const [node, strict] = await Promise.all([lab.boot(1), lab.boot(2, { client: 'none' })])
        await strict.evaluate(rule)
        await lab.start(node, PATIENT)
        assert.equal(await node.evaluate('nodes()'), `['${strict.node}']`)
        await Promise.all([node.kill(), strict.kill()])
      }
    })

    itInFullRun('a hidden node that only some members reach', async (t) => {
      const lab = await openLab(t, otp, { listed: [1, 2, 3] })
      const members = await lab.cluster([1, 2])
      lab.split([3], [1])
      const hidden = await lab.boot(3, { client: 'none', flags: ['-hidden'] })
      await until('the dial', async () => (await hidden.evaluate('nodes(hidden)')) === `['${lab.name(2)}']`)
      assert.equal(await lossesOf(members), 0)
    })

    itInFullRun('the members that it reaches, with -connect_all false', async (t) => {
      const lab = await openLab(t, otp, { flags: ['-connect_all', 'false'] })
      for (const number of [1, 2]) await lab.start(await lab.boot(number), PATIENT)
      lab.split([3], [1])
      const added = await lab.boot(3)
      await lab.start(added, PATIENT)
      assert.equal(await added.evaluate('nodes()'), `['${lab.name(2)}']`)
    })

    itInFullRun('although it cannot reach a shell that is connected to a member', async (t) => {
      const lab = await openLab(t, otp)
      const [member] = await lab.cluster([1])
      const shell = await lab.boot(2, { client: 'none', flags: ['-connect_all', 'false'] })
      await shell.evaluate(`net_kernel:connect_node('${member.node}')`)
      lab.split([3], [2])
      const added = await lab.boot(3)
      await lab.start(added, PATIENT)
      assert.equal(await added.evaluate('nodes()'), `['${member.node}']`)
    })

    it('only its own group under groupBy, as does the released client', { skip: missingCommit() }, async (t) => {
      const lab = await openLab(t, otp, { web: { groupBy: 'basename' } })
      const groups = { blue: ['released', 'current'], green: ['current', 'released'] } as const
      const peers = []
      for (const [basename, clients] of Object.entries(groups)) {
        for (const client of clients) {
          const number = peers.length + 1
          const peer = await lab.boot(number, { client, name: `${basename}@${lab.host(number).address}` })
          await lab.start(peer)
          peers.push(peer)
        }
      }
      for (const peer of peers) await untilStatus(peer, 'formed', 'true')
      await Promise.all([peers.slice(0, 2), peers.slice(2)].map((group) => untilFullMesh(group)))
      assert.equal(await lossesOf(peers), 0)
    })

    it('clients of the last release, which keep working through an upgrade of the function', {
      skip: missingCommit(),
    }, async (t) => {
      const { cli } = await unpackReleased(t)
      const lab = await openLab(t, otp, { cli })
      const peers = await lab.cluster([1, 2], { client: 'released' })
      await lab.startFunction({ cli: CLI })
      // The registry was in memory, so the released clients must register again.
      await until('both registrations', async () => {
        const { members } = JSON.parse((await lab.get('/v1/topologies/web/members')).body)
        return members.length === peers.length
      })
      for (const number of [3, 4]) {
        const added = await lab.boot(number)
        await lab.start(added, PATIENT)
        assert.equal(await added.evaluate('length(nodes())'), String(peers.length))
        assert.equal(await statusOf(added, 'joined'), 'true')
        peers.push(added)
      }
      const last = await lab.boot(5, { client: 'released' })
      await lab.start(last)
      await untilFullMesh([...peers, last])
      assert.equal(await lossesOf(peers), 0)
      for (const leaver of [last, peers.pop()]) await leaver.evaluate('rollcall:leave()')
      await untilFullMesh(peers)
      for (const peer of peers) {
        await untilStatus(peer, 'formed', 'true')
        await untilStatus(peer, 'troubles', '#{}')
      }
    })
  })
}
