// The limits of the probe. test/guarantees/ shows that it keeps a node out without harm, on the default OTP release.
import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { CLI, startCli, temporaryDirectory } from '../../../support/cli-process.ts'
import { COOKIE } from '../../../support/cluster.ts'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { releases } from '../../../support/otp.ts'
import { itInFullRun } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'
import { filterPackets, labSuite, openLab } from '../client/client-lab.ts'
import { lossesOf } from '../client/erlang-client.ts'

const otp = releases.at(-1)

/** Nodes 1 and 2 are connected, and node 3 is new. Only node 1 gets a sidecar. */
async function setUp(t: TestContext, { listed = [1, 2, 3], flags = [] } = {}) {
  const lab = await openLab(t, otp, { flags: ['-kernel', 'net_ticktime', '3600', ...flags] })
  const [contact, member, newcomer] = await Promise.all([1, 2, 3].map((host) => lab.boot(host, { client: 'none' })))
  await contact.evaluate(`true = net_kernel:connect_node('${member.node}')`)
  const config = {
    node: contact.node,
    distribution: { beam: { cookie: COOKIE } },
    topologies: { web: { sources: [{ static: { nodes: listed.map(lab.name) } }] } },
  }
  const directory = await temporaryDirectory({ 'rollcall.yaml': JSON.stringify(config) })
  t.after(() => directory.remove())
  const [program, ...args] = [...lab.host(1).enter, process.execPath, CLI]
  const startSidecar = () => startCli(['agent'], { cwd: directory.path, program: [program, ...args] })

  async function expectDial(): Promise<void> {
    startSidecar()
    await until('the new node to be dialled', async () => (await newcomer.evaluate('nodes()')).includes(contact.node))
  }

  return { lab, contact, member, newcomer, startSidecar, expectDial }
}

describe(`a sidecar whose new peer cannot dial a member, on OTP ${otp}`, labSuite(otp), () => {
  it('keeps that peer out until the repair, although it has no sidecar', async (t) => {
    const { lab, contact, member, newcomer, startSidecar } = await setUp(t)
    const heal = lab.split([2], [3])
    await startSidecar().says(new RegExp(`pair_apart.*${newcomer.node} and ${member.node} cannot connect`))
    assert.equal(await newcomer.evaluate('nodes()'), '[]')
    heal()
    await untilFullMesh([contact, member, newcomer])
    assert.equal(await lossesOf([contact, member]), 0)
  })

  it('dials it if the other direction works', async (t) => {
    const { lab, expectDial } = await setUp(t)
    filterPackets(lab.host(2), `ip saddr ${lab.host(3).address} tcp flags & (syn | ack) == syn drop`)
    await expectDial()
  })

  itInFullRun('dials it if that member is frozen', async (t) => {
    const { member, expectDial } = await setUp(t)
    await member.freeze()
    await expectDial()
  })

  for (const [situation, options] of Object.entries({
    'no source lists that member': { listed: [1, 3] },
    'the nodes have -connect_all false': { flags: ['-connect_all', 'false'] },
  })) {
    itInFullRun(`dials it if ${situation}`, async (t) => {
      const { lab, expectDial } = await setUp(t, options)
      lab.split([2], [3])
      await expectDial()
    })
  }
})
