// During an upgrade, a released controller and today's run side by side.
import assert from 'node:assert/strict'
import { suite, test } from 'node:test'
import { missingNamespaces } from '../../../support/namespaces.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { missingCommit, unpackReleased } from '../../../support/released-source.ts'
import { until } from '../../../support/until.ts'
import { joined, openBootLab } from '../boot/boot-lab.ts'
import { COUNT_NODEDOWN, NODEDOWNS, type Peer } from '../erlang.ts'

const skip = missingPrograms('erl', 'epmd') || missingNamespaces() || missingCommit()

suite('A controller of the last release and one of today', { skip, timeout: 600_000 }, () => {
  for (const first of ['the released one', "today's"]) {
    test(`join nodes and take over without a nodedown, if ${first} starts first`, async (t) => {
      const lab = await openBootLab(t, { hosts: 7 })
      const { cli } = await unpackReleased(t)
      const released = { cli }
      const [owner, standby] = first === "today's" ? [{}, released] : [released, {}]
      const calls = [lab.bootName(0), lab.bootName(6)]
      const members: Peer[] = []
      async function add(number: number, options = { calls }): Promise<void> {
        const node = await lab.boot(number, options)
        if (options.calls.length > 0) assert.deepEqual(node.atStart, joined(members))
        await node.evaluate(COUNT_NODEDOWN)
        members.push(node)
        await lab.list(members.map((member) => member.node))
        const count = String(members.length - 1)
        await until(`the peers of ${node.node}`, async () => (await node.evaluate('length(nodes())')) === count)
      }

      const earlier = await lab.control(owner)
      await add(1)
      await add(2)
      const later = await lab.control({ ...standby, on: 6 })
      await later.emits('nodeup', 2)
      await add(3)
      await add(4, { calls: [] })
      await later.emits('nodeup', 4)
      await earlier.end()
      await add(5)
      for (const { evaluate } of members) assert.equal(await evaluate(NODEDOWNS), '0')
    })
  }
})
