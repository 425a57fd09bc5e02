import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, it, type TestContext } from 'node:test'
import { createAgent } from '../../../../agent/agent.ts'
import { announce } from '../../../../beam/epmd/client.ts'
import { parseConfig } from '../../../../core/config/config.ts'
import { type BrokenSetup, requireRow } from '../../../support/broken-setup.ts'
import { runCli, temporaryFolder } from '../../../support/cli-process.ts'
import { createFakeLog } from '../../../support/fakes.ts'
import { makeCertificates } from '../../../support/certificates.ts'
import { COUNT_NODEDOWN, type Epmd, NODEDOWNS, type Peer, startEpmd, startErl } from '../erlang.ts'
import { freePort } from '../../../support/free-ports.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { until } from '../../../support/until.ts'

const COOKIE = 'a-cookie-of-32-random-characters'

describe('rollcall doctor beside Erlang nodes', { skip: missingPrograms('erl', 'epmd', 'openssl') }, () => {
  let epmd: Epmd
  let own: Peer
  let folder: Awaited<ReturnType<typeof temporaryFolder>>
  let certificates: ReturnType<typeof makeCertificates>

  before(async () => {
    epmd = await startEpmd()
    own = await startErl({ name: 'app@127.0.0.1', cookie: COOKIE, epmdPort: epmd.port })
    folder = await temporaryFolder()
    certificates = makeCertificates(folder.path)
  })
  after(async () => {
    await own?.kill()
    await epmd?.stop()
    await folder?.remove()
  })

  async function start(t: TestContext, name: string, { cookie = COOKIE, flags = [] as readonly string[] } = {}) {
    const peer = await startErl({ name, cookie, epmdPort: epmd.port, flags })
    t.after(() => peer.kill())
    return peer
  }

  /** The setup of `self` in a mesh with these other nodes. */
  function setupOf(self: string, { others = [] as readonly string[], beam = {} } = {}): BrokenSetup {
    const nodes = [self, ...others]
    return {
      config: {
        node: self,
        distribution: { beam: { cookie: COOKIE, epmd: { port: epmd.port }, ...beam } },
        topologies: { web: { sources: [{ static: { nodes } }] } },
      },
      shown: { [epmd.port]: '4369' },
    }
  }

  const SETUPS: Readonly<Record<string, (t: TestContext) => Promise<BrokenSetup>>> = {
    'the node has another cookie': async (t) => {
      const { node } = await start(t, 'strict@127.0.0.1', { cookie: 'another' })
      return setupOf(node)
    },
    'the node has a short name': async (t) => {
      await start(t, 'short@localhost')
      return setupOf('short@127.0.0.1')
    },
    'the node has another host in its name': async (t) => {
      await start(t, 'moved@web-1.internal')
      return setupOf('moved@127.0.0.1')
    },
    'only the node uses TLS': async (t) => {
      const { node } = await start(t, 'safe@127.0.0.1', { flags: certificates.flags })
      return setupOf(node)
    },
    'only the config has TLS': async () => setupOf(own.node, { beam: { tls: certificates.tls } }),
    'the config has the CA of another mesh': async (t) => {
      const { node } = await start(t, 'signed@127.0.0.1', { flags: certificates.flags })
      return setupOf(node, { beam: { tls: { ...certificates.tls, ca: `${folder.path}/other.pem` } } })
    },
    'a peer has another cookie': async (t) => {
      const { node } = await start(t, 'peer@127.0.0.1', { cookie: 'another' })
      return setupOf(own.node, { others: [node] })
    },
    'a peer has a short name': async () => setupOf(own.node, { others: ['peer@web-2'] }),
    'a peer is not started': async () => setupOf(own.node, { others: ['peer@127.0.0.1'] }),
    'a firewall closes the port of a peer': async (t) => {
      const port = await freePort()
      const name = await announce({ basename: 'peer', port, hidden: false }, { host: '127.0.0.1', port: epmd.port })
      t.after(() => name.destroy())
      const setup = setupOf(own.node, { others: ['peer@127.0.0.1'] })
      return { ...setup, shown: { ...setup.shown, [port]: '9100' } }
    },
    'a peer allows only some names': async (t) => {
      const peer = await start(t, 'peer@127.0.0.1')
      await peer.evaluate("net_kernel:allow(['friend@127.0.0.1'])")
      return setupOf(own.node, { others: [peer.node] })
    },
    'no agent connects the nodes': async (t) => {
      const { node } = await start(t, 'peer@127.0.0.1')
      return setupOf(own.node, { others: [node] })
    },
  }

  /** The setup of a controller for the node of this test and these. */
  function controllerOf(...others: string[]): BrokenSetup {
    const { config, shown } = setupOf(own.node, { others, beam: { mode: 'controller' } })
    const { node: _node, ...rest } = config as { node: string }
    return { config: { ...rest, agent: { control: 'control.sock' } }, ...(shown && { shown }) }
  }

  const CONTROLLED: typeof SETUPS = {
    'a listed node does not run, or runs without a name': async () => controllerOf('peer@127.0.0.1'),
    'a listed node has another cookie': async (t) => {
      return controllerOf((await start(t, 'peer@127.0.0.1', { cookie: 'another' })).node)
    },
    'a listed node has a short name': async (t) => {
      await start(t, 'short@localhost')
      return controllerOf('short@127.0.0.1')
    },
    'only one listed name is short': async () => controllerOf('peer@web-2'),
    'only one listed node uses TLS': async (t) => {
      return controllerOf((await start(t, 'peer@127.0.0.1', { flags: certificates.flags })).node)
    },
    'no agent runs that connects the listed nodes': async (t) => controllerOf((await start(t, 'peer@127.0.0.1')).node),
    'two listed nodes cannot connect to each other': async (t) => {
      const [peer, third] = [await start(t, 'peer@127.0.0.1'), await start(t, 'third@127.0.0.1')]
      await peer.evaluate(`erlang:set_cookie('${own.node}', wrong)`)
      // These two are in the mesh first, so it is the peer that stays outside.
      await third.evaluate(`net_kernel:connect_node('${own.node}')`)
      const setup = controllerOf(peer.node, third.node)
      const config = parseConfig(setup.config, { file: '', env: {} })
      const control = join(folder.path, 'control.sock')
      const agent = createAgent({ ...config, agent: { ...config.agent, control } }, { log: createFakeLog() })
      t.after(() => agent.stop())
      await agent.start()
      await until('the agent to know the pair', () => {
        return agent.plan()?.hold.some(({ lastError }) => lastError?.code === 'pair_apart') ?? false
      })
      return setup
    },
  }

  for (const [fault, prepare] of Object.entries({ ...SETUPS, ...CONTROLLED })) {
    it(`says so if ${fault}, as docs/guides/troubleshooting.md shows`, async (t) => {
      await requireRow(fault, folder.path, await prepare(t))
    })
  }

  it('says how to start the listed nodes that are not ready for a mesh', async (t) => {
    const mesh = await temporaryFolder({ 'rollcall.yaml': JSON.stringify(controllerOf('peer@127.0.0.1').config) })
    t.after(() => mesh.remove())
    const { stdout } = await runCli(['doctor'], { cwd: mesh.path })
    assert.match(stdout, /\n\nHow to start peer@127\.0\.0\.1 .*\n.*\n {4}RELEASE_DISTRIBUTION=name\n/)
  })

  it('finds nothing wrong in a mesh that stands, and leaves it as it is', async (t) => {
    const peer = await start(t, 'peer@127.0.0.1')
    assert.equal(await own.evaluate(`net_kernel:connect_node('${peer.node}')`), 'true')
    for (const node of [own, peer]) await node.evaluate(COUNT_NODEDOWN)
    const { config } = setupOf(own.node, { others: [peer.node] })
    const mesh = await temporaryFolder({ 'rollcall.yaml': JSON.stringify(config) })
    t.after(() => mesh.remove())
    const { code, stdout } = await runCli(['doctor'], { cwd: mesh.path })
    assert.match(stdout, /√ peer@127\.0\.0\.1 is connected\n\nerrors: 0, warnings: 1\n$/)
    assert.match(stdout, /√ the clock of this machine agrees with one node\n/)
    assert.equal(code, 0)
    for (const node of [own, peer]) {
      const isClosed = async () => (await node.evaluate('length(nodes(connected))')) === '1'
      await until(`${node.node} to notice that the doctor has disconnected`, isClosed)
      assert.equal(await node.evaluate(NODEDOWNS), '0')
    }
  })
})
