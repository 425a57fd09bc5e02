// A visible node that no source lists, such as a shell on a laptop, while another node joins.
import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { joinReleases } from '../../../support/otp.ts'
import { itInFullRun, itInFullRunOr } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'
import { filterPackets, labSuite, logOf, openLab, PATIENT, untilStatus } from './client-lab.ts'
import { lossesOf } from './erlang-client.ts'

const [GUEST, NEW] = [3, 4]
const NO_TICKS = ['-kernel', 'net_ticktime', '3600']

interface GuestOptions {
  readonly basename?: string
  readonly flags?: readonly string[]
  /** The flags of all nodes. */
  readonly allFlags?: readonly string[]
}

for (const otp of joinReleases) {
  /** Connects a guest to two members, and boots a new node. No source lists that either, so it makes the check. */
  async function setUp(t: TestContext, { basename = 'shell', flags = [], allFlags }: GuestOptions = {}) {
    const lab = await openLab(t, otp, { listed: [1, 2], flags: allFlags })
    const members = await lab.cluster([1, 2])
    const guest = await lab.boot(GUEST, { name: `${basename}@${lab.host(GUEST).address}`, client: 'none', flags })
    for (const { node } of members) await guest.evaluate(`true = net_kernel:connect_node('${node}')`)
    await guest.evaluate('global:sync()')
    return { lab, members, guest, added: await lab.boot(NEW) }
  }

  describe(`a join beside a guest, on OTP ${otp}`, labSuite(otp), () => {
    it('disconnects a guest that cannot reach the new node, and no member', async (t) => {
      const { lab, members, guest, added } = await setUp(t)
      lab.split([GUEST], [NEW])
      await lab.start(added, PATIENT)
      await untilFullMesh([...members, added])
      assert.equal(await guest.evaluate('nodes()'), '[]')
      assert.deepEqual([await lossesOf(members), await lossesOf([added])], [members.length, 0])
      assert.equal(await members[0].evaluate('global:register_name(name, self())'), 'yes')
      assert.match(await logOf(added), new RegExp(`disconnected ${guest.node}, .* iex --hidden`))
    })

    itInFullRun('keeps a guest that can only dial out', async (t) => {
      const { lab, members, guest, added } = await setUp(t)
      filterPackets(lab.host(GUEST), 'iifname eth0 tcp flags & (syn | ack) == syn drop')
      await lab.start(added, PATIENT)
      await untilFullMesh([...members, guest, added])
      assert.equal(await lossesOf([...members, guest, added]), 0)
    })

    itInFullRun('keeps a hidden node that cannot reach the new one', async (t) => {
      const { lab, guest, added } = await setUp(t, { flags: ['-hidden'] })
      lab.split([GUEST], [NEW])
      await lab.start(added, PATIENT)
      assert.equal(await guest.evaluate('length(nodes(hidden))'), '2')
    })

    itInFullRun('is not held by a silent guest', async (t) => {
      const { lab, members, added } = await setUp(t)
      lab.split([GUEST], [1, 2, NEW])
      await lab.start(added, 'join_timeout => 0')
      await until('the members', async () => (await added.evaluate('length(nodes())')) === String(members.length))
      assert.doesNotMatch(await logOf(added), /disconnected shell/)
    })

    it("is held by a node with the new node's basename, which is no guest, until the two reach each other", async (t) => {
      const { lab, members, guest: oldBuild, added } = await setUp(t, { basename: 'app' })
      const repair = lab.split([GUEST], [NEW])
      await lab.start(added, 'join_timeout => 0')
      await untilStatus(added, 'troubles', /cannot reach each other/)
      repair()
      await untilFullMesh([...members, oldBuild, added])
      assert.equal(await lossesOf([...members, oldBuild, added]), 0)
    })

    for (const [title, basename, isReady] of [
      ['makes the new node ready without a guest', 'shell', 'true'],
      ['leaves the new node unready without a node of its basename', 'app', 'false'],
    ]) {
      itInFullRunOr(isReady)(`${title}, while a dead member holds up global`, async (t) => {
        const { lab, added } = await setUp(t, { basename, allFlags: NO_TICKS })
        lab.split([2], [1, GUEST, NEW])
        lab.split([GUEST], [NEW])
        await lab.start(added, 'join_check => false')
        await untilStatus(added, 'troubles', /global:sync waits/)
        await untilStatus(added, 'ready', isReady)
      })
    }

    const holds = {
      'the new node cannot reach a member either': ({ lab }) => lab.split([NEW], [2]),
      'a source fails': ({ lab }) => {
        const failing = { http: { url: 'http://127.0.0.1:1/', basename: 'app', host: '{ip}' } }
        return lab.startFunction({ web: { sources: [{ static: { nodes: [1, 2].map(lab.name) } }, failing] } })
      },
      'the members remember it as listed': async ({ lab, members, guest }) => {
        await lab.startFunction({
          web: { sources: [{ static: { nodes: [...members, guest].map(({ node }) => node) } }] },
        })
        const isListed = async () =>
          (await members[0].evaluate(`rollcall_client:listing('${guest.node}')`)) === 'listed'
        await until('a plan with the node', isListed)
        await lab.startFunction({ listed: [1, 2] })
      },
    }
    for (const [condition, cause] of Object.entries(holds)) {
      itInFullRunOr(condition === 'a source fails')(`is held, and disconnects nobody, if ${condition}`, async (t) => {
        const made = await setUp(t)
        const { lab, members, guest, added } = made
        lab.split([GUEST], [NEW])
        await cause(made)
        await lab.start(added, 'join_timeout => 0')
        await untilStatus(added, 'troubles', /cannot reach each other/)
        assert.deepEqual([await added.evaluate('nodes()'), await lossesOf([...members, guest])], ['[]', 0])
      })
    }
  })
}
