import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { rename } from 'node:fs/promises'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { parseConfig } from '../../../core/config/config.ts'
import { emptyState } from '../../../core/plan/state.ts'
import { serve } from '../../../functions/node.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { freePort } from '../../support/free-ports.ts'
import { startKubernetesServer } from '../../support/kubernetes-server.ts'
import { type BrokenSetup, requireFinding } from '../../support/broken-setup.ts'
import { runCli } from '../../support/cli-process.ts'
import { createFakeLog } from '../../support/fakes.ts'
import { directoryWith, IDLE, serveDnsCode, serveOwnEpmd } from '../set-up.ts'

/** A fault, with the files that it needs beside the config. */
type Setup = BrokenSetup & { readonly files?: Record<string, string | object> }

const SELF = 'app@127.0.0.1'
const COOKIE = 'a-cookie-of-32-random-characters'

/** A config whose topology has this source, and which is otherwise valid. */
function configOf(source: object = { static: { nodes: [SELF] } }, more: object = {}): object {
  return { node: SELF, distribution: IDLE, topologies: { web: { sources: [source] } }, ...more }
}

/** A nameserver that responds to every query with this code, such as 2 for SERVFAIL. */
async function respondWith(t: TestContext, code: number, finding: string, name: string): Promise<BrokenSetup> {
  const server = await serveDnsCode(t, code)
  const dns = { query: 'web.internal.', server, basename: 'app' }
  return { config: configOf({ dns }), finding, facts: ['web/dns', name, 'web.internal', new URL(server).host] }
}

/** Serves a function with this config. Returns its URL. */
async function serveConfig(t: TestContext, served: object): Promise<string> {
  const config = parseConfig(served, { file: '', env: {} })
  const { url, close } = await serve({ config, log: createFakeLog(), port: 0 })
  t.after(close)
  return url
}

/** An agent whose state file has this content. */
function withState(state: string | object, finding: string, facts: readonly string[]): Setup {
  const config = configOf(undefined, { agent: { state: 'state.json' } })
  return { files: { 'state.json': state }, config, finding, facts: ['state.json', ...facts] }
}

const SETUPS: Readonly<Record<string, (t: TestContext) => Setup | Promise<Setup>>> = {
  'an option is misspelt': () => ({
    config: { ...configOf(), topologys: {} },
    finding: 'config × config',
    facts: ['line 16', 'topologys', 'topologies'],
  }),
  'an environment variable is not set': () => ({
    config: { ...configOf(), distribution: { beam: { cookie: '${RELEASE_COOKIE}' } } },
    finding: 'config × config',
    facts: ['line 4', 'distribution.beam.cookie', 'RELEASE_COOKIE'],
  }),
  'the node has no name': () => ({
    config: { ...configOf(), node: undefined },
    finding: 'config × config',
    facts: ['ROLLCALL_NODE', 'RELEASE_NODE'],
  }),
  'the config has no distribution': () => ({
    config: { ...configOf(), distribution: undefined },
    finding: 'node × config',
    facts: ['distribution:', 'mode: controller'],
  }),
  'another program uses the port of `agent.listen`': async (t) => {
    const server = createServer().listen(0, '127.0.0.1')
    await once(server, 'listening')
    t.after(() => server.close())
    const { port } = server.address() as AddressInfo
    return {
      config: configOf(undefined, { agent: { listen: `127.0.0.1:${port}` } }),
      finding: 'agent × port_in_use',
      facts: [`127.0.0.1:${port}`, 'agent.listen'],
    }
  },
  'the directory of the state file does not exist': () => ({
    config: configOf(undefined, { agent: { state: 'missing/state.json', control: 'control.sock' } }),
    finding: 'agent × state_not_written',
    facts: ['missing/state.json', 'ENOENT', 'agent.state'],
  }),
  'the state file is a directory': () => ({
    files: { 'state/file': '' },
    config: configOf(undefined, { agent: { state: 'state' } }),
    finding: 'agent × state_unreadable',
    facts: ['a directory', 'another path'],
  }),
  'the state file is damaged': () => withState('{"version":1', 'agent ! state_discarded', ['not a valid state file']),
  'two nodes share a state file': () =>
    withState(emptyState('other@127.0.0.1', Date.now()), 'agent ! state_discarded', ['other@127.0.0.1', SELF]),
  'the clock was set back': () =>
    withState(emptyState(SELF, Date.now() + 3 * 3_600_000), 'agent ! clock_wrong', ['3 h', 'NTP']),
  'the agent was killed': async (t) => {
    const directory = await directoryWith(t)
    const [first, control] = [join(directory, 'first.sock'), join(directory, 'control.sock')]
    // A moved socket stays when its server closes, and a dead one refuses connections.
    const server = createServer().listen(first)
    await once(server, 'listening')
    await rename(first, control)
    server.close()
    const config = configOf(undefined, { agent: { control } })
    return { config, finding: 'agent ! agent_dead', facts: ['control.sock', 'rollcall agent'] }
  },
  'another file is at the path of the control socket': () => ({
    files: { 'notes.txt': '' },
    config: configOf(undefined, { agent: { control: 'notes.txt' } }),
    finding: 'agent × control_failed',
    facts: ['notes.txt', 'agent.control'],
  }),
  'the DNS name does not exist': (t) => respondWith(t, 3, 'sources ! source_empty', 'NXDOMAIN'),
  'the DNS server fails': (t) => respondWith(t, 2, 'sources × dns_servfail', 'SERVFAIL'),
  'no DNS server listens there': async () => {
    const port = await freePort()
    const dns = { query: 'web.internal.', server: `udp://127.0.0.1:${port}`, basename: 'app' }
    return {
      config: configOf({ dns }),
      finding: 'sources × dns_unreachable',
      facts: ['web/dns', `127.0.0.1:${port}`, 'ECONNREFUSED'],
    }
  },
  'no database listens there': async () => {
    const port = await freePort()
    const postgres = { url: '${DATABASE_URL}' }
    return {
      config: configOf({ postgres }),
      env: { DATABASE_URL: `postgres://app:secret@127.0.0.1:${port}/app` },
      finding: 'sources × unreachable',
      facts: ['web/postgres', `127.0.0.1:${port}`, 'ECONNREFUSED'],
    }
  },
  'the source lists no nodes': () => ({
    config: configOf({ static: { nodes: [] } }),
    finding: 'sources ! source_empty',
    facts: ['web/static'],
  }),
  'the token may not register the node': async (t) => {
    const auth = [{ name: 'agents', sha256: createHash('sha256').update('a-token').digest('hex'), verbs: ['read'] }]
    const served = {
      auth,
      topologies: { web: { sources: [{ static: { nodes: [SELF] } }, { registry: { store: 'memory' } }] } },
    }
    const url = await serveConfig(t, served)
    return {
      config: configOf({ function: { url, token: '${TOKEN}', register: true } }),
      env: { TOKEN: 'a-token' },
      finding: 'sources × verb_forbidden',
      facts: [url, '403', 'register'],
    }
  },
  'the Role lacks the verb `watch`': async (t) => {
    const server = await startKubernetesServer({ clock: systemClock })
    t.after(() => server.close())
    server.forbid('watch')
    const [, address] = SELF.split('@')
    const endpoints = [{ addresses: [address], conditions: { ready: true } }]
    const labels = { 'kubernetes.io/service-name': 'app' }
    server.put({ metadata: { name: 'app-a', namespace: 'web', labels }, addressType: 'IPv4', endpoints })
    return {
      config: configOf({ kubernetes: { service: 'app', namespace: 'web', server: server.url } }),
      finding: 'sources ! watch_refused',
      facts: ['watch', 'endpointslices'],
    }
  },
  'the token of the function is wrong': async (t) => {
    const auth = [{ name: 'agents', sha256: 'a1'.repeat(32) }]
    const served = { auth, topologies: { web: { sources: [{ static: { nodes: [SELF] } }] } } }
    const url = await serveConfig(t, served)
    return {
      config: configOf({ function: { url, token: '${TOKEN}' } }),
      env: { TOKEN: 'another-token' },
      finding: 'sources × unauthenticated',
      facts: [url, '401', 'rollcall token'],
    }
  },
  'the sources list this node under another name': () => ({
    config: configOf({ static: { nodes: [{ node: 'app@web-1.internal', status: 'leaving' }] } }),
    finding: 'sources ! self_not_listed',
    facts: ['app@web-1.internal', SELF],
  }),
  'a listed node is outside `hosts`': () => ({
    config: {
      ...configOf(),
      topologies: { web: { hosts: ['127.0.0.0/8'], sources: [{ static: { nodes: [SELF, 'app@192.0.2.1'] } }] } },
    },
    finding: 'sources ! members_skipped',
    facts: ['app@192.0.2.1', 'under hosts'],
  }),
  'no epmd runs': async () => {
    const port = await freePort()
    const beam = { cookie: COOKIE, epmd: { port } }
    return {
      config: configOf(undefined, { distribution: { beam } }),
      finding: 'node × epmd_unreachable',
      facts: [`127.0.0.1:${port}`, 'ECONNREFUSED'],
    }
  },
  'the node is not started': async (t) => {
    const { port } = (await serveOwnEpmd(t)).epmd
    const beam = { cookie: COOKIE, epmd: { port } }
    return {
      config: configOf(undefined, { distribution: { beam } }),
      finding: 'node × not_registered',
      facts: ['app', `127.0.0.1:${port}`],
    }
  },
  'the host in the name of the node does not exist': () => {
    const node = 'app@web-1.invalid'
    const distribution = { beam: { cookie: COOKIE } }
    return {
      config: { node, distribution, topologies: { web: { sources: [{ static: { nodes: [node] } }] } } },
      finding: 'node × epmd_unreachable',
      facts: ['web-1.invalid', 'resolve'],
    }
  },
}

describe('rollcall doctor reports each fault with a code that the manual explains', () => {
  for (const [fault, prepare] of Object.entries(SETUPS)) {
    it(fault, async (t) => {
      const setup = await prepare(t)
      await requireFinding(fault, await directoryWith(t, setup.files), setup)
    })
  }
})

describe('rollcall doctor', () => {
  it('prints a line for each check, and changes no file', async (t) => {
    const cwd = await directoryWith(t, { 'rollcall.yaml': configOf() })
    const { code, stdout, stderr } = await runCli(['doctor'], { cwd })
    assert.deepEqual([code, stderr], [0, ''])
    assert.match(
      stdout,
      /^config\n {2}√ rollcall\.yaml is valid: web\n {2}√ this node is app@127\.0\.0\.1, which is a long name/,
    )
    assert.match(stdout, /\nagent\n {2}! No agent is running for this node/)
    assert.match(stdout, /\nsources\n {2}√ web\/static lists 1 member\n {2}√ web lists this node\n/)
  })
})
