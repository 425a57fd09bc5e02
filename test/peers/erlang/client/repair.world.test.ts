import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { describe, it } from 'node:test'
import { COOKIE } from '../../../support/cluster.ts'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { joinReleases } from '../../../support/otp.ts'
import { until } from '../../../support/until.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { itInFullRun } from '../../../support/suites.ts'
import { startNamed } from '../../dns/named.ts'
import type { Peer } from '../erlang.ts'
import {
  failedDials,
  filterPackets,
  labSuite,
  openLab,
  PATIENT,
  statusOf,
  untilDialsFail,
  untilStatus,
} from './client-lab.ts'
import { loadChanged, lossesOf } from './erlang-client.ts'

const FAST_REMOVAL = { interval: '200ms', policy: { disconnect: 'absent', grace: '1s', confirm: '2s' } }

function tokenEntry(name: string, verbs = ['read', 'plan', 'register']) {
  return { name, sha256: createHash('sha256').update(name).digest('hex'), verbs }
}

async function untilAll(peers: readonly Peer[], key: string, expected: string | RegExp): Promise<void> {
  await Promise.all(peers.map((peer) => untilStatus(peer, key, expected)))
}

for (const otp of joinReleases) {
  describe(`the client during and after a fault, on OTP ${otp}`, labSuite(otp), () => {
    it('reconnects a partition and a restarted node while the function is down, and formed follows', async (t) => {
      const lab = await openLab(t, otp, { listed: [1, 2, 3] })
      const peers = await lab.cluster([1, 2, 3])
      const [first, second, third] = peers
      await untilAll(peers, 'formed', 'true')
      await lab.stopFunction()
      const heal = lab.split([3], [1, 2])
      await third.evaluate('global:disconnect()')
      await untilStatus(third, 'formed', 'false')
      await untilDialsFail(third, 2)
      heal()
      await untilFullMesh(peers)
      await untilAll(peers, 'formed', 'true')
      assert.equal(
        await third.evaluate('maps:keys(maps:remove(wait, maps:get(troubles, rollcall:status())))'),
        '[plan]',
      )

      await third.kill()
      const restarted = await lab.boot(3)
      await lab.start(restarted, PATIENT)
      assert.equal(await restarted.evaluate('length(nodes())'), '2')
      await untilFullMesh([first, second, restarted])
    })

    itInFullRun(
      'reconnects two nodes that restart in turn while the function is down, or knows no member',
      async (t) => {
        const lab = await openLab(t, otp, { listed: [1, 2] })
        const peers = await lab.cluster([1, 2])
        const sources = [{ http: { url: 'http://127.0.0.1:9000/nodes', node: '{node}' } }]
        for (const beginOutage of [lab.stopFunction, () => lab.startFunction({ web: { sources } })]) {
          await beginOutage()
          for (const index of [1, 0]) {
            await peers[index].kill()
            peers[index] = await lab.boot(index + 1)
            await lab.start(peers[index])
            await untilFullMesh(peers)
          }
        }
      },
    )

    it('redials a peer that connected while the client was starting, although no plan names it', async (t) => {
      const lab = await openLab(t, otp, { listed: [1, 2] })
      await lab.stopFunction()
      const [peer] = await lab.cluster([2], {}, 'join_timeout => 0')
      const starting = await lab.boot(1)
      // The reply comes after the peer's announcement.
      const connect = `sys:get_state({rollcall_agent, '${peer.node}'})`
      const head = 'new(Connected) ->'
      await loadChanged(starting, 'rollcall_peers', [head, `${head} ${connect},`])
      await lab.start(starting)
      await peer.kill()
      await untilFullMesh([starting, await lab.boot(2, { client: 'none' })])
    })

    itInFullRun(
      'reaches the function past a silent DNS server, and a dead or broken address',
      {
        skip: missingPrograms('named'),
      },
      async (t) => {
        const lab = await openLab(t, otp)
        const zones = { 'lab.test': [`function A ${lab.host(7).address}`] }
        const named = await startNamed({ zones, host: lab.host(5), port: 53 })
        t.after(() => named.stop())
        lab.network.lose({ to: lab.host(6) })
        const peers = await Promise.all([lab.boot(1, { nameservers: [6, 5] }), lab.boot(2), lab.boot(3)])
        const [, pastDead, pastBroken] = peers
        // The system's resolver would sort the addresses.
        const resolveTo = (...numbers: number[]) => `inet_db:set_lookup([file]),
        Addresses = [${numbers.map((number) => `{${lab.host(number).address.replaceAll('.', ',')}}`).join()}],
        [inet_db:add_host(Address, ["function.lab.test"]) || Address <- Addresses],
        {ok, Addresses} = inet:getaddrs("function.lab.test", inet)`
        await pastDead.evaluate(resolveTo(6, 7))
        await pastBroken.evaluate(resolveTo(3, 7))
        await pastBroken.evaluate(`{ok, Silent} = gen_tcp:listen(8787, [{backlog, 1000}]),
        gen_tcp:controlling_process(Silent, spawn(timer, sleep, [infinity]))`)
        await Promise.all(peers.map((peer) => lab.start(peer, 'url => "http://function.lab.test:8787"')))
        await untilFullMesh(peers)
        await untilAll(peers, 'troubles', '#{}')
      },
    )

    it('redials no node that left or was removed, and keeps minPeers, while the function is down', async (t) => {
      const web = { ...FAST_REMOVAL, policy: { ...FAST_REMOVAL.policy, minPeers: 2 } }
      const lab = await openLab(t, otp, { listed: [1, 2, 3, 4, 5], web })
      const peers = await lab.cluster([1, 2, 3, 4, 5])
      const [first, second, stopped, leaver, removed] = peers
      await untilAll(peers, 'formed', 'true')
      await lab.startFunction({ listed: [1, 2, 3, 4] })
      await untilStatus(removed, 'left', 'true')
      await untilFullMesh([first, second, stopped, leaver])
      await lab.stopFunction()
      await leaver.evaluate('rollcall:leave()')
      await stopped.kill()
      await untilFullMesh([first, second])
      await untilStatus(first, 'formed', 'false')
      const before = await lossesOf(peers.slice(3))
      await untilDialsFail(first, 3)
      assert.equal(await lossesOf(peers.slice(3)), before)
      assert.equal(await first.evaluate('nodes()'), `['${second.node}']`)
    })

    it('dials a node that has left once it restarts without a client, also while the function is down', async (t) => {
      const lab = await openLab(t, otp, { listed: [1, 2, 3] })
      const [first, ...leavers] = await lab.cluster([1, 2, 3])
      for (const leaver of leavers) await leaver.evaluate('rollcall:leave()')
      await leavers[0].kill()
      const second = await lab.boot(2, { client: 'none' })
      await untilFullMesh([first, second])
      await lab.stopFunction()
      await leavers[1].kill()
      await untilFullMesh([first, second, await lab.boot(3, { client: 'none' })])
      assert.equal(await lossesOf([first]), leavers.length)
    })

    itInFullRun('registers again when its token gets back the scope whose lack made it leave', async (t) => {
      const web = { ...FAST_REMOVAL, sources: [{ registry: { ttl: '6s' } }] }
      const lab = await openLab(t, otp, { web, auth: [tokenEntry('members'), tokenEntry('other')] })
      const members = await lab.cluster([1, 2, 3], {}, 'token => members')
      const other = await lab.boot(4)
      await lab.start(other, 'token => other')
      await untilStatus(other, 'sources', /complete/)
      await lab.startFunction({ auth: [tokenEntry('members'), tokenEntry('other', ['read', 'plan'])] })
      await untilStatus(other, 'left', 'true')
      assert.match(await statusOf(other, 'troubles'), /verb_forbidden/)
      assert.deepEqual([await statusOf(other, 'joined'), await statusOf(other, 'formed')], ['false', 'false'])
      await lab.startFunction()
      await untilFullMesh([...members, other])
      await untilStatus(other, 'joined', 'true')
      await untilAll([...members, other], 'troubles', '#{}')
    })

    itInFullRun('drops the error of a dial when the node connects by itself, or is no longer listed', async (t) => {
      const lab = await openLab(t, otp, { listed: [1, 2, 3, 4], web: FAST_REMOVAL })
      const [first] = await lab.cluster([1, 2])
      await untilStatus(first, 'troubles', /(?=.*epmd at 10\.77\.0\.3)(?=.*epmd at 10\.77\.0\.4)/)
      const outbound = await lab.boot(3, { client: 'none', flags: ['-dist_listen', 'false'] })
      await outbound.evaluate(`rpc:call('${first.node}', erlang, node, [])`)
      assert.doesNotMatch(await statusOf(first, 'troubles'), /10\.77\.0\.3/)
      await lab.startFunction({ listed: [1, 2, 3] })
      await untilStatus(first, 'troubles', '#{}')
    })

    it('shows a node with a wrong cookie its alias only once, and connects when the cookie is corrected', async (t) => {
      const lab = await openLab(t, otp, { listed: [1, 2], web: FAST_REMOVAL })
      const [first, wrong] = await Promise.all([lab.boot(1), lab.boot(2, { client: 'none', cookie: 'wrong' })])
      await lab.start(first)
      const rejected = (name: string) => wrong.output().split(`from node '${name}`).length - 1
      await until('two dials', () => rejected('app@') >= 2)
      await until('attempts that it has not logged', async () => (await failedDials(first)) > rejected('app@') + 1)
      assert.equal(rejected('remsh'), 1)
      assert.match(await statusOf(first, 'troubles'), /same cookie/)
      await wrong.evaluate(`erlang:set_cookie(${COOKIE})`)
      await untilFullMesh([first, wrong])
      assert.equal(await statusOf(first, 'troubles'), '#{}')
    })

    itInFullRun('logs a wrong cookie once, also after a warning about the closed port of that node', async (t) => {
      const lab = await openLab(t, otp, { listed: [1, 2], web: FAST_REMOVAL })
      const [first] = await Promise.all([lab.boot(1), lab.boot(2, { client: 'none', cookie: 'wrong' })])
      const openPort = filterPackets(lab.host(2), 'tcp dport != 4369 reject with tcp reset')
      await lab.start(first)
      await until('a warning about the port', () => /WARNING REPORT.*\s+rollcall: Cannot connect/.test(first.output()))
      openPort()
      await untilStatus(first, 'troubles', /cookie_rejected/)
      await untilDialsFail(first, 2)
      assert.equal(first.output().match(/WARNING REPORT.*\s+rollcall: .*cookie_rejected/g)?.length, 1)
    })
  })
}
