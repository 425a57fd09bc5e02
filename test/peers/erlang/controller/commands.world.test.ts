import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import { runCli, startCli, temporaryDirectory } from '../../../support/cli-process.ts'
import { type Epmd, type Peer, startEpmd, startErl } from '../erlang.ts'
import { missingPrograms } from '../../../support/programs.ts'

const COOKIE = 'a-cookie-of-32-random-characters'
const NODES = ['app1@127.0.0.1', 'app2@127.0.0.1', 'app3@127.0.0.1'] as const

describe('the commands for a controller', { skip: missingPrograms('erl', 'epmd') }, () => {
  let epmd: Epmd
  let directory: Awaited<ReturnType<typeof temporaryDirectory>>
  const peers: Peer[] = []

  async function start(name: string, cookie = COOKIE): Promise<void> {
    peers.push(await startErl({ name, cookie, epmdPort: epmd.port }))
  }
  const run = (...args: string[]) => {
    const env = { RELEASE_COOKIE: COOKIE, RELEASE_NODE: NODES[0], ERL_EPMD_PORT: String(epmd.port) }
    return runCli(args, { cwd: directory.path, env })
  }

  before(async () => {
    epmd = await startEpmd()
    directory = await temporaryDirectory({
      'rollcall.yaml': `distribution: { beam: { mode: controller, cookie: "\${RELEASE_COOKIE}" } }
topologies: { web: { sources: [{ static: { nodes: [${NODES.join()}] } }] } }
agent: { control: control.sock }`,
    })
    await Promise.all(NODES.map((name) => start(name)))
  })
  after(async () => {
    await Promise.all(peers.map((peer) => peer.kill()))
    await epmd?.stop()
    await directory?.remove()
  })

  it('plan says what would be connected, and connects nothing', async () => {
    const { code, stdout } = await run('plan')
    assert.match(stdout, /^rollcall@\S+, the nodes .*\b0 nodes.*\nweb +not formed.* 0 of 3 /)
    assert.equal(stdout.match(/^connect /gm)?.length, 3)
    assert.equal(code, 0)
    for (const peer of peers) assert.equal(await peer.evaluate('nodes(connected)'), '[]')
  })

  it('once connects all nodes, and plan then finds nothing to do', async () => {
    assert.equal((await run('once')).code, 0)
    for (const peer of peers) assert.equal(await peer.evaluate('length(nodes())'), '2')
    const { stdout } = await run('plan')
    assert.match(stdout, /the nodes .*\b3 nodes.*\nweb +formed.* 3 of 3 .*\n.*\nnothing to do\n$/)
  })

  it('plan asks the agent if one runs, and leave is refused', async () => {
    const env = { RELEASE_COOKIE: COOKIE, ERL_EPMD_PORT: String(epmd.port) }
    const agent = startCli(['agent'], { cwd: directory.path, env })
    await agent.says(/"type":"formed"/)
    assert.match((await run('plan')).stdout, /^rollcall@\S+, .*agent .*\b3 nodes/)
    const { code, stderr } = await run('leave')
    assert.match(stderr, /controller.*source/)
    assert.notEqual(code, 0)
    agent.child.kill('SIGTERM')
    await agent.ended
    for (const peer of peers) assert.equal(await peer.evaluate('length(nodes())'), '2')
  })

  it('once ends with 0 if a listed node does not run, and with 1 if one that runs stays outside', async () => {
    await peers.find(({ node }) => node === NODES[2])?.kill()
    assert.equal((await run('once')).code, 0)
    await start(NODES[2], 'another')
    const { code, stderr } = await run('once')
    assert.match(stderr, /connected to each other.*app3@.*cookie/)
    assert.equal(code, 1)
  })
})
