import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { makeCertificates } from '../../../support/certificates.ts'
import { temporaryDirectory } from '../../../support/cli-process.ts'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { addLatency } from '../../../support/latency.ts'
import { joinReleases } from '../../../support/otp.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { itInFullRun } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'
import type { Peer } from '../erlang.ts'
import {
  filterPackets,
  type Lab,
  type LabOptions,
  labSuite,
  openLab,
  PATIENT,
  untilDialsFail,
  untilStatus,
} from './client-lab.ts'
import { lossesOf } from './erlang-client.ts'

const NO_WAIT = 'join_timeout => 0'

/** Waits until each of these nodes names the pair. */
async function untilNamed(lab: Lab, peers: readonly Peer[], [a, b]: readonly [number, number]): Promise<void> {
  const pair = new RegExp(`${lab.name(a)} and ${lab.name(b)} cannot reach each other`)
  await Promise.all(peers.map((peer) => untilStatus(peer, 'troubles', pair)))
}

/** Checks that the repair connects all nodes, and that none has ever lost a connection. */
async function repair(heal: () => void, peers: readonly Peer[]): Promise<void> {
  heal()
  await untilFullMesh(peers)
  assert.equal(await lossesOf(peers), 0)
}

async function withTls(t: TestContext): Promise<LabOptions> {
  const directory = await temporaryDirectory()
  t.after(() => directory.remove())
  const names = [1, 2, 3].map((number) => `DNS:10.77.0.${number},IP:10.77.0.${number}`)
  return { flags: makeCertificates(directory.path, names.join()).flags }
}

for (const otp of joinReleases) {
  describe(`a node that cannot reach a member, on OTP ${otp}`, labSuite(otp), () => {
    itInFullRun('stays out until the repair, is named by all, and keeps no other newcomer out', async (t) => {
      const lab = await openLab(t, otp)
      const members = await lab.cluster([1, 2, 3])
      const heal = lab.split([4], [1])
      const bad = await lab.boot(4)
      await lab.start(bad)
      await untilNamed(lab, [...members, bad], [1, 4])
      const good = await lab.boot(5)
      await lab.start(good, PATIENT)
      assert.equal(await good.evaluate('length(nodes())'), '3')
      await untilDialsFail(bad, 1)
      assert.equal(await bad.evaluate('{nodes(), maps:get(joined, rollcall:status())}'), '{[],false}')
      const all = [...members, bad, good]
      await repair(heal, all)
      for (const peer of all) await untilStatus(peer, 'troubles', '#{}')
    })

    const networks: Record<string, (t: TestContext) => LabOptions | Promise<LabOptions>> = {
      'over IPv6': () => ({ family: 6 }),
      'over TLS': withTls,
    }
    for (const [title, optionsOf] of Object.entries(networks)) {
      itInFullRun(`stays out ${title}`, async (t) => {
        const lab = await openLab(t, otp, await optionsOf(t))
        const members = await lab.cluster([1, 2])
        const heal = lab.split([3], [1])
        const bad = await lab.boot(3)
        await lab.start(bad, NO_WAIT)
        await untilNamed(lab, [bad], [1, 3])
        await repair(heal, [...members, bad])
      })
    }

    it('stays out at 200 ms of latency each way', { skip: missingPrograms('vde_switch', 'wirefilter') }, async (t) => {
      const lab = await openLab(t, otp)
      await addLatency(t, lab.network, lab.host(4), 200)
      const members = await lab.cluster([1, 2, 3])
      const heal = lab.split([4], [3])
      const bad = await lab.boot(4)
      await lab.start(bad, NO_WAIT)
      await untilNamed(lab, [bad], [3, 4])
      await repair(heal, [...members, bad])
    })

    itInFullRun('stays out if it has no client', async (t) => {
      const lab = await openLab(t, otp, { listed: [1, 2, 3] })
      const heal = lab.split([3], [1])
      const members = await lab.cluster([1, 2])
      const bare = await lab.boot(3, { client: 'none' })
      await untilNamed(lab, members, [1, 3])
      await repair(heal, [...members, bare])
    })

    itInFullRun('stays out if the port opens but the handshake does not arrive, as behind a proxy', async (t) => {
      const lab = await openLab(t, otp, { flags: ['-erl_epmd_port', '4370'] })
      const members = await lab.cluster([1, 2])
      const heal = filterPackets(lab.host(3), `ip saddr ${lab.host(1).address} tcp flags & psh == psh drop`)
      const bad = await lab.boot(3)
      await lab.start(bad, NO_WAIT)
      await untilStatus(bad, 'troubles', /opens port 4370 but gets no handshake/)
      await repair(heal, [...members, bad])
    })

    itInFullRun('keeps two halves apart', async (t) => {
      const lab = await openLab(t, otp)
      const heal = lab.split([2], [4])
      const peers = await Promise.all([1, 2, 3, 4].map((number) => lab.boot(number)))
      for (const index of [0, 2]) await peers[index].evaluate(`net_kernel:connect_node('${peers[index + 1].node}')`)
      await Promise.all(peers.map((peer) => lab.start(peer, NO_WAIT)))
      await untilNamed(lab, peers, [2, 4])
      await repair(heal, peers)
    })

    itInFullRun('stays out if that member joins at the same moment, and no source lists either', async (t) => {
      const lab = await openLab(t, otp, { listed: [1, 2] })
      const members = await lab.cluster([1, 2])
      const heal = lab.split([3], [4])
      const added = await Promise.all([lab.boot(3), lab.boot(4)])
      // Both checks begin before either can end.
      await members[0].evaluate('sys:suspend(net_kernel)')
      await Promise.all(added.map((peer) => lab.start(peer, NO_WAIT)))
      await until('both checks', async () => (await members[1].evaluate('length(nodes(hidden))')) === '2')
      await members[0].evaluate('sys:resume(net_kernel)')
      await until('one of them to be held', () => added.some(({ output }) => /cannot reach each other/.test(output())))
      const counts = await Promise.all(added.map(({ evaluate }) => evaluate('length(nodes())')))
      assert.deepEqual(counts.toSorted(), ['0', '2'])
      await repair(heal, [...members, ...added])
    })
  })
}
