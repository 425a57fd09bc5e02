// Two builds of two nodes each share a cookie, so one message between them makes `global` merge their clusters.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { COOKIE, openCluster, type TestCluster } from '../../../support/cluster.ts'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { missingNamespaces } from '../../../support/namespaces.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { itInFullRunOr } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'
import { startClient } from '../client/erlang-client.ts'
import type { Peer } from '../erlang.ts'

const FUNCTION_HOST = 5
const BASENAMES = ['shop-41', 'shop-41', 'shop-42', 'shop-42']

async function startWithClient(cluster: TestCluster, _host: number, peer: Peer): Promise<void> {
  await startClient(peer, `url => "${cluster.urlOf(FUNCTION_HOST)}", topology => web, register => true`)
}

function startSidecar(cluster: TestCluster, host: number, { node }: Peer): void {
  const sources = [{ function: { url: cluster.urlOf(FUNCTION_HOST), topology: 'web', register: true } }]
  cluster.configure(host, {
    node,
    distribution: { beam: { cookie: COOKIE } },
    topologies: { web: { groupBy: 'basename', sources } },
    agent: { control: `${host}.sock` },
  })
  cluster.rollcall(host, 'agent')
}

const SETUPS = { 'the Erlang client': startWithClient, sidecars: startSidecar }

describe('the health of two builds', { skip: missingPrograms('erl', 'curl') || missingNamespaces() }, () => {
  for (const [name, start] of Object.entries(SETUPS)) {
    itInFullRunOr(name === Object.keys(SETUPS)[0])(
      `is degraded from a message between them until one has stopped, with ${name}`,
      async (t) => {
        const cluster = await openCluster(t, { hosts: FUNCTION_HOST })
        const web = { groupBy: 'basename', sources: [{ registry: { ttl: '15s' } }] }
        await cluster.serve(FUNCTION_HOST, { auth: 'none', topologies: { web } })
        const url = `${cluster.urlOf(FUNCTION_HOST)}/v1/topologies/web/health`
        const peers: Peer[] = []
        for (const [index, basename] of BASENAMES.entries()) {
          const host = index + 1
          peers.push(await cluster.boot(host, { name: `${basename}@${cluster.address(host)}` }))
          await start(cluster, host, peers[index])
        }

        async function untilHealth(what: string, fits: (health) => boolean) {
          let last = ''
          async function check(): Promise<boolean> {
            last = (await cluster.get(FUNCTION_HOST, url)).body
            return fits(JSON.parse(last))
          }
          await until(what, check, { intervalMs: 500, hint: () => last })
          return JSON.parse(last)
        }

        await untilHealth('two connected groups', ({ status, members }) => {
          assert.notEqual(status, 'degraded')
          return status === 'connected' && members.length === peers.length
        })

        await peers[2].evaluate(`{nobody, '${peers[0].node}'} ! hello`)
        await untilFullMesh(peers)
        const { status, reasons } = await untilHealth(
          'all nodes to be named',
          (health) => health.reasons[0]?.nodes.length === peers.length,
        )
        assert.deepEqual([status, reasons[0].code], ['degraded', 'groups_merged'])

        for (const host of [1, 2]) {
          // A node with a sidecar counts as lost unless it leaves first.
          if (start === startSidecar) await cluster.rollcall(host, 'leave').ended
          await peers[host - 1].stop()
        }
        await untilHealth(
          'the new build alone',
          (health) => health.status === 'connected' && health.groups.length === 1,
        )
      },
    )
  }

  it("fails a controller's status from a message between them until one has stopped", async (t) => {
    const cluster = await openCluster(t, { hosts: FUNCTION_HOST })
    const nodes = BASENAMES.map((basename, index) => `${basename}@${cluster.address(index + 1)}`)
    const peers = await Promise.all(nodes.map((name, index) => cluster.boot(index + 1, { name })))
    cluster.configure(FUNCTION_HOST, {
      distribution: { beam: { mode: 'controller', cookie: COOKIE } },
      topologies: { web: { groupBy: 'basename', sources: [{ static: { nodes } }] } },
      agent: { control: 'controller.sock' },
    })
    cluster.rollcall(FUNCTION_HOST, 'agent')

    async function untilStatus(expected: RegExp): Promise<void> {
      let last = ''
      async function fits(): Promise<boolean> {
        const { code, stdout } = await cluster.rollcall(FUNCTION_HOST, 'status').ended
        last = `${code} ${stdout}`
        return expected.test(last)
      }
      await until(String(expected), fits, { intervalMs: 500, hint: () => last })
    }

    await Promise.all([untilFullMesh(peers.slice(0, 2)), untilFullMesh(peers.slice(2))])
    await untilStatus(/^0 /)
    await peers[2].evaluate(`{nobody, '${peers[0].node}'} ! hello`)
    await untilStatus(/^1 .*The groups shop-41, shop-42 have merged/s)
    await Promise.all(peers.slice(0, 2).map((peer) => peer.stop()))
    await untilStatus(/^(?!.*have merged)/s)
  })
})
