// During an upgrade, agents of the last release run beside today's function and today's agents.
import assert from 'node:assert/strict'
import { suite } from 'node:test'
import { COOKIE, openCluster } from '../../../support/cluster.ts'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { missingNamespaces } from '../../../support/namespaces.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { missingCommit, unpackReleased } from '../../../support/released-source.ts'
import { itInFullRun, itInFullRunOr } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'
import { joined, openBootLab } from '../boot/boot-lab.ts'
import { COUNT_NODEDOWN, NODEDOWNS, type Peer } from '../erlang.ts'

const skip = missingPrograms('erl', 'epmd') || missingNamespaces() || missingCommit()

suite('A controller of the last release and one of today', { skip, timeout: 600_000 }, () => {
  for (const first of ['the released one', "today's"]) {
    itInFullRunOr(first === 'the released one')(
      `join nodes and take over without a nodedown, if ${first} starts first`,
      async (t) => {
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
      },
    )
  }
})

itInFullRun(
  'cron jobs of the last release work through an upgrade of the function',
  { skip, timeout: 600_000 },
  async (t) => {
    const { cli } = await unpackReleased(t)
    const cluster = await openCluster(t, { hosts: 4 })
    const served = { auth: 'none', topologies: { web: { sources: [{ registry: { store: 'sqlite', ttl: '10m' } }] } } }
    const { url } = await cluster.serve(4, served, cli)

    async function add(host: number): Promise<Peer> {
      cluster.configure(host, {
        node: cluster.nameOf(host),
        distribution: { beam: { cookie: COOKIE } },
        topologies: { web: { interval: '1m', sources: [{ function: { url, register: { ttl: '10m' } } }] } },
        agent: { state: `state-${host}.json` },
      })
      const node = await cluster.boot(host, { client: 'none' })
      await node.evaluate(COUNT_NODEDOWN)
      return node
    }

    function run(host: number, command: 'once' | 'leave') {
      return cluster.runScript(host, cli, '--config', `${host}.json`, '--log-level', 'error', command).ended
    }

    async function assertQuietRuns(...hosts: number[]): Promise<void> {
      for (const host of hosts) {
        const { code, stderr } = await run(host, 'once')
        assert.deepEqual({ code, stderr }, { code: 0, stderr: '' })
      }
    }

    const nodes = [await add(1), await add(2)]
    // The first job finds no peer yet, and may say so.
    await run(1, 'once')
    await assertQuietRuns(2, 1)
    await untilFullMesh(nodes)

    await cluster.end([4], 'SIGTERM')
    await cluster.serve(4, served)
    const newcomer = await add(3)
    await assertQuietRuns(3, 1, 2)
    await untilFullMesh([...nodes, newcomer])
    for (const { evaluate } of nodes) assert.equal(await evaluate(NODEDOWNS), '0')

    assert.equal((await run(3, 'leave')).code, 0)
    await assertQuietRuns(1, 2)
    assert.equal(await newcomer.evaluate('nodes()'), '[]')
    await untilFullMesh(nodes)
  },
)
