import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, describe, it, type TestContext } from 'node:test'
import { createAgent } from '../../../../agent/agent.ts'
import { announce } from '../../../../beam/epmd/client.ts'
import { parseConfig } from '../../../../core/config/config.ts'
import { type BrokenSetup, requireFinding } from '../../../support/broken-setup.ts'
import { runCli, temporaryDirectory } from '../../../support/cli-process.ts'
import { createFakeLog } from '../../../support/fakes.ts'
import { makeCertificates } from '../../../support/certificates.ts'
import { COUNT_NODEDOWN, type Epmd, NODEDOWNS, type Peer, startEpmd, startErl } from '../erlang.ts'
import { freePort } from '../../../support/free-ports.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { until } from '../../../support/until.ts'

const COOKIE = 'a-cookie-of-32-random-characters'
// A node loads its TLS code at the first connection. On a busy machine that can take longer than the 3 s that the doctor waits.
const LOAD_TLS =
  '[begin application:load(A), {ok, Ms} = application:get_key(A, modules), code:ensure_modules_loaded(Ms) end || A <- [crypto, public_key, ssl]]'

describe('rollcall doctor beside Erlang nodes', { skip: missingPrograms('erl', 'epmd', 'openssl') }, () => {
  let epmd: Epmd
  let own: Peer
  let directory: Awaited<ReturnType<typeof temporaryDirectory>>
  let certificates: ReturnType<typeof makeCertificates>

  before(async () => {
    epmd = await startEpmd()
    own = await startErl({ name: 'app@127.0.0.1', cookie: COOKIE, epmdPort: epmd.port })
    directory = await temporaryDirectory()
    certificates = makeCertificates(directory.path)
  })
  after(async () => {
    await own?.kill()
    await epmd?.stop()
    await directory?.remove()
  })

  async function start(t: TestContext, name: string, { cookie = COOKIE, flags = [] as readonly string[] } = {}) {
    const peer = await startErl({ name, cookie, epmdPort: epmd.port, flags })
    t.after(() => peer.kill())
    if (flags === certificates.flags) await peer.evaluate(LOAD_TLS)
    return peer
  }

  /** The config of `self` in a cluster with these other nodes. */
  function configOf(self: string, { others = [] as readonly string[], beam = {} } = {}) {
    return {
      node: self,
      distribution: { beam: { cookie: COOKIE, epmd: { port: epmd.port }, ...beam } },
      topologies: { web: { sources: [{ static: { nodes: [self, ...others] } }] } },
    }
  }

  /** The config of a controller for the node of this test and these. */
  function controllerOf(...others: string[]): object {
    const { node: _node, ...rest } = configOf(own.node, { others, beam: { mode: 'controller' } })
    return { ...rest, agent: { control: 'control.sock' } }
  }

  function broken(config: object, finding: string, ...facts: string[]): BrokenSetup {
    return { config, finding, facts }
  }

  const SETUPS: Readonly<Record<string, (t: TestContext) => Promise<BrokenSetup>>> = {
    'the node has another cookie': async (t) => {
      const { node } = await start(t, 'strict@127.0.0.1', { cookie: 'another' })
      return broken(configOf(node), 'node × cookie_rejected', node, 'cookie')
    },
    'the node has a short name': async (t) => {
      await start(t, 'short@localhost')
      return broken(
        configOf('short@127.0.0.1'),
        'node × name_kind_mismatch',
        'short@localhost',
        'RELEASE_DISTRIBUTION=name',
      )
    },
    'the node has another host in its name': async (t) => {
      await start(t, 'moved@web-1.internal')
      return broken(
        configOf('moved@127.0.0.1'),
        'node × wrong_node',
        'moved@web-1.internal',
        'RELEASE_NODE=moved@127.0.0.1',
      )
    },
    'only the node uses TLS': async (t) => {
      const { node } = await start(t, 'safe@127.0.0.1', { flags: certificates.flags })
      return broken(configOf(node), 'node × handshake_garbled', node, 'TLS')
    },
    'only the config has TLS': async () => {
      return broken(configOf(own.node, { beam: { tls: certificates.tls } }), 'node × tls_failed', own.node, 'TLS')
    },
    'the config has the CA of another cluster': async (t) => {
      const { node } = await start(t, 'signed@127.0.0.1', { flags: certificates.flags })
      const tls = { ...certificates.tls, ca: `${directory.path}/other.pem` }
      return broken(configOf(node, { beam: { tls } }), 'node × tls_failed', node, 'self-signed')
    },
    'a peer has another cookie': async (t) => {
      const { node } = await start(t, 'peer@127.0.0.1', { cookie: 'another' })
      return broken(configOf(own.node, { others: [node] }), 'peers × cookie_rejected', node, 'cookie')
    },
    'a peer has a short name': async () => {
      const config = configOf(own.node, { others: ['peer@web-2'] })
      return broken(config, 'peers × name_kind_mismatch', 'peer@web-2', 'RELEASE_DISTRIBUTION=name')
    },
    'a peer is not started': async () => {
      const config = configOf(own.node, { others: ['peer@127.0.0.1'] })
      return broken(config, 'peers × not_registered', 'peer@127.0.0.1', `127.0.0.1:${epmd.port}`)
    },
    'a firewall closes the port of a peer': async (t) => {
      const port = await freePort()
      const name = await announce({ basename: 'peer', port, hidden: false }, { host: '127.0.0.1', port: epmd.port })
      t.after(() => name.destroy())
      const config = configOf(own.node, { others: ['peer@127.0.0.1'] })
      return broken(config, 'peers × port_unreachable', 'peer@127.0.0.1', String(port), 'ECONNREFUSED')
    },
    'a peer allows only some names': async (t) => {
      const peer = await start(t, 'peer@127.0.0.1')
      await peer.evaluate("net_kernel:allow(['friend@127.0.0.1'])")
      return broken(
        configOf(own.node, { others: [peer.node] }),
        'peers ! not_allowed',
        peer.node,
        'net_kernel:allow/1',
        own.node,
      )
    },
    'no agent connects the nodes': async (t) => {
      const { node } = await start(t, 'peer@127.0.0.1')
      return broken(configOf(own.node, { others: [node] }), 'peers ! not_connected', node, own.node, 'rollcall agent')
    },
  }

  const CONTROLLER_SETUPS: typeof SETUPS = {
    'a listed node is not running, or runs without a name': async () => {
      return broken(
        controllerOf('peer@127.0.0.1'),
        'nodes × not_registered',
        'peer@127.0.0.1',
        'RELEASE_DISTRIBUTION=none',
      )
    },
    'a listed node has another cookie': async (t) => {
      const { node } = await start(t, 'peer@127.0.0.1', { cookie: 'another' })
      return broken(controllerOf(node), 'nodes × cookie_rejected', node, 'cookie')
    },
    'a listed node has a short name': async (t) => {
      await start(t, 'short@localhost')
      return broken(
        controllerOf('short@127.0.0.1'),
        'nodes × name_kind_mismatch',
        'short@localhost',
        'RELEASE_DISTRIBUTION=name',
      )
    },
    'only one listed name is short': async () => {
      return broken(
        controllerOf('peer@web-2'),
        'nodes × name_kind_mismatch',
        'peer@web-2',
        'has a short name',
        'long names',
      )
    },
    'only one listed node uses TLS': async (t) => {
      const { node } = await start(t, 'peer@127.0.0.1', { flags: certificates.flags })
      return broken(controllerOf(node), 'nodes × handshake_garbled', node, 'TLS')
    },
    'no controller is running to connect the listed nodes': async (t) => {
      const { node } = await start(t, 'peer@127.0.0.1')
      return broken(controllerOf(node), 'nodes ! not_connected', 'None of the 2', 'rollcall agent')
    },
    'two listed nodes cannot connect to each other': async (t) => {
      const [peer, third] = [await start(t, 'peer@127.0.0.1'), await start(t, 'third@127.0.0.1')]
      await peer.evaluate(`erlang:set_cookie('${own.node}', wrong)`)
      // These two are connected first, so it is the peer that is kept out.
      await third.evaluate(`net_kernel:connect_node('${own.node}')`)
      const raw = controllerOf(peer.node, third.node)
      const config = parseConfig(raw, { file: '', env: {} })
      const control = join(directory.path, 'control.sock')
      const agent = createAgent({ ...config, agent: { ...config.agent, control } }, { log: createFakeLog() })
      t.after(() => agent.stop())
      await agent.start()
      await until('the agent to know the pair', () => {
        return agent.plan()?.hold.some(({ lastError }) => lastError?.code === 'pair_apart') ?? false
      })
      return broken(raw, 'nodes × pair_apart', peer.node, own.node, 'erlang:set_cookie/2')
    },
  }

  for (const [fault, prepare] of Object.entries({ ...SETUPS, ...CONTROLLER_SETUPS })) {
    it(`reports that ${fault}, with a code that the manual explains`, async (t) => {
      await requireFinding(fault, directory.path, await prepare(t))
    })
  }

  it('says how to start the listed nodes that cannot join the cluster', async (t) => {
    const mesh = await temporaryDirectory({ 'rollcall.yaml': JSON.stringify(controllerOf('peer@127.0.0.1')) })
    t.after(() => mesh.remove())
    const { stdout } = await runCli(['doctor'], { cwd: mesh.path })
    assert.match(stdout, /\n\nHow to start peer@127\.0\.0\.1 .*\n.*\n {4}RELEASE_DISTRIBUTION=name\n/)
  })

  it('finds nothing wrong in a connected cluster, and leaves it as it is', async (t) => {
    const peer = await start(t, 'peer@127.0.0.1')
    assert.equal(await own.evaluate(`net_kernel:connect_node('${peer.node}')`), 'true')
    for (const node of [own, peer]) await node.evaluate(COUNT_NODEDOWN)
    const config = configOf(own.node, { others: [peer.node] })
    const mesh = await temporaryDirectory({ 'rollcall.yaml': JSON.stringify(config) })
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
