import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { runCli, startCli, temporaryDirectory } from '../../../support/cli-process.ts'
import { type Epmd, type Peer, startEpmd, startErl } from '../erlang.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { until } from '../../../support/until.ts'

const COOKIE = 'a-cookie-of-32-random-characters'
const NODES = ['plan1@127.0.0.1', 'plan2@127.0.0.1', 'plan3@127.0.0.1'] as const
const TOPOLOGIES = `topologies: { web: { sources: [{ static: { nodes: [${NODES.join()}] } }] } }`

describe('rollcall plan beside nodes that something else has connected', {
  skip: missingPrograms('erl', 'epmd'),
}, () => {
  let epmd: Epmd
  let directory: Awaited<ReturnType<typeof temporaryDirectory>>
  let peers: Peer[] = []
  const run = (args: string[], env: Record<string, string> = { RELEASE_COOKIE: COOKIE }) =>
    runCli(args, { cwd: directory.path, env: { ERL_EPMD_PORT: String(epmd.port), ...env } })

  before(async () => {
    epmd = await startEpmd()
    directory = await temporaryDirectory({
      'sidecar.yaml': `node: ${NODES[0]}\ndistribution: { beam: { cookie: "\${RELEASE_COOKIE}" } }\n${TOPOLOGIES}`,
      'controller.yaml': `distribution: { beam: { mode: controller, cookie: "\${RELEASE_COOKIE}" } }\n${TOPOLOGIES}`,
    })
    peers = await Promise.all(NODES.map((name) => startErl({ name, cookie: COOKIE, epmdPort: epmd.port })))
    // As libcluster and dns_cluster do it.
    for (const node of NODES.slice(1))
      assert.equal(await peers[0]?.evaluate(`net_kernel:connect_node('${node}')`), 'true')
    // `global:sync` waits only for the nodes that its node knows already.
    for (const peer of peers) {
      await until(`${peer.node} to be connected to all`, async () => (await peer.evaluate('length(nodes())')) === '2')
      assert.equal(await peer.evaluate('global:sync()'), 'ok')
    }
  })
  after(async () => {
    await Promise.all(peers.map((peer) => peer.kill()))
    await epmd?.stop()
    await directory?.remove()
  })

  it('has nothing to do without an agent: it asks the node, or for a controller all nodes', async () => {
    const sidecar = await run(['plan', '--config', 'sidecar.yaml'])
    assert.match(
      sidecar.stdout,
      /, the node says that 2 nodes are connected\nweb {2}formed, 2 of 2 peers connected\n.*\nnothing to do\n$/,
    )
    const controller = await run(['plan', '--config', 'controller.yaml'])
    assert.match(
      controller.stdout,
      /, the nodes say that 3 nodes are connected to each other\n.*\n.*\nnothing to do\n$/,
    )
  })

  it('has nothing to do beside an agent, and asks that', async () => {
    const env = { RELEASE_COOKIE: COOKIE, ERL_EPMD_PORT: String(epmd.port) }
    const agent = startCli(['agent', '--config', 'sidecar.yaml'], { cwd: directory.path, env })
    await agent.says(/"type":"formed"/)
    const { stdout } = await run(['plan', '--config', 'sidecar.yaml'])
    assert.match(
      stdout,
      /, its agent says that 2 nodes are connected\nweb {2}formed, 2 of 2 peers connected\n.*\nnothing to do\n$/,
    )
    agent.child.kill('SIGTERM')
    await agent.ended
  })

  it('names the one node that is not connected', async () => {
    await peers[2]?.evaluate('global:disconnect()')
    const { stdout } = await run(['plan', '--config', 'sidecar.yaml'])
    assert.match(stdout, /, the node says that 1 node is connected\n.*\n.*\nconnect {5}plan3@127\.0\.0\.1 .*\n$/)
  })

  it('says so if nobody responds, and look needs no cookie', async () => {
    for (const [config, who] of [
      ['sidecar.yaml', 'the node could not be queried'],
      ['controller.yaml', 'no listed node could be queried'],
    ] as const) {
      const { stdout } = await run(['plan', '--config', config], { RELEASE_COOKIE: 'another' })
      assert.match(stdout, new RegExp(`assuming no connections, because ${who}: .*cookie`))
      const looked = await run(['look', '--config', config], {})
      assert.deepEqual([looked.code, looked.stderr], [0, ''])
    }
  })
})
