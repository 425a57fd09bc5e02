import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { mkdir, rename, writeFile } from 'node:fs/promises'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { decode, encode } from 'dns-packet'
import { parseConfig } from '../../../core/config/config.ts'
import { emptyState } from '../../../core/plan/state.ts'
import { serve } from '../../../functions/node.ts'
import { serveEpmd } from '../../../beam/epmd/server.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { freePort } from '../../support/free-ports.ts'
import { startKubernetesServer } from '../../support/kubernetes-server.ts'
import { type BrokenSetup, requireRow } from '../../support/broken-setup.ts'
import { runCli, temporaryFolder } from '../../support/cli-process.ts'
import { createFakeLog } from '../../support/fakes.ts'

const SELF = 'app@127.0.0.1'
const COOKIE = 'a-cookie-of-32-random-characters'
// A distribution that always works, for the faults of other parts.
const distribution = { exec: { connect: ['true'], disconnect: ['true'], list: ['true'] } }

/** A config whose topology has this source, and which is right otherwise. */
function configOf(source: object = { static: { nodes: [SELF] } }, more: object = {}): object {
  return { node: SELF, distribution, topologies: { web: { sources: [source] } }, ...more }
}

/** A nameserver that answers every question with this code, as 2 for SERVFAIL. */
async function answerWith(t: TestContext, code: number): Promise<BrokenSetup> {
  const socket = createSocket('udp4', (packet, { port, address }) => {
    const { id = 0, questions = [] } = decode(packet)
    socket.send(encode({ type: 'response', id, flags: 0x0400 | code, questions }), port, address)
  })
  t.after(() => socket.close())
  socket.bind(0, '127.0.0.1')
  await once(socket, 'listening')
  const { port } = socket.address()
  const dns = { query: 'web.internal.', server: `udp://127.0.0.1:${port}`, basename: 'app' }
  return { config: configOf({ dns }), shown: { [`127.0.0.1:${port}`]: '10.0.0.2:53' } }
}

/** Serves a function with this config. Gives its address. */
async function serveConfig(t: TestContext, served: object): Promise<string> {
  const config = parseConfig(served, { file: '', env: {} })
  const { url, close } = await serve({ config, log: createFakeLog(), port: 0 })
  t.after(close)
  return url
}

function stateOf(self: string, at: number): string {
  return JSON.stringify(emptyState(self, at))
}

const SETUPS: Readonly<Record<string, (t: TestContext, folder: string) => BrokenSetup | Promise<BrokenSetup>>> = {
  'an option is misspelt': () => ({ config: { ...configOf(), topologys: {} } }),
  'an environment variable is not set': () => ({
    config: { ...configOf(), distribution: { beam: { cookie: '${RELEASE_COOKIE}' } } },
  }),
  'the node has no name': () => ({ config: { ...configOf(), node: undefined } }),
  'the config has no distribution': () => ({ config: { ...configOf(), distribution: undefined } }),
  'another program uses the port of `agent.listen`': async (t) => {
    const server = createServer().listen(0, '127.0.0.1')
    await once(server, 'listening')
    t.after(() => server.close())
    const { port } = server.address() as AddressInfo
    return { config: configOf(undefined, { agent: { listen: `127.0.0.1:${port}` } }), shown: { [port]: '8788' } }
  },
  'the folder of the state file does not exist': () => ({
    config: configOf(undefined, { agent: { state: 'missing/state.json', control: 'control.sock' } }),
  }),
  'the state file is a folder': async (_t, folder) => {
    await mkdir(join(folder, 'state'))
    return { config: configOf(undefined, { agent: { state: 'state' } }) }
  },
  'the state file is damaged': async (_t, folder) => {
    await writeFile(join(folder, 'state.json'), '{"version":1')
    return { config: configOf(undefined, { agent: { state: 'state.json' } }) }
  },
  'two nodes share a state file': async (_t, folder) => {
    await writeFile(join(folder, 'shared.json'), stateOf('other@127.0.0.1', Date.now()))
    return { config: configOf(undefined, { agent: { state: 'shared.json' } }) }
  },
  'the clock was set back': async (_t, folder) => {
    await writeFile(join(folder, 'state.json'), stateOf(SELF, Date.now() + 3 * 3_600_000))
    return { config: configOf(undefined, { agent: { state: 'state.json' } }) }
  },
  'the agent was killed': async (_t, folder) => {
    // A moved socket stays when its server closes, and a dead one refuses connections.
    const server = createServer().listen(join(folder, 'left.sock'))
    await once(server, 'listening')
    await rename(join(folder, 'left.sock'), join(folder, 'control.sock'))
    server.close()
    return { config: configOf(undefined, { agent: { control: 'control.sock' } }) }
  },
  'another file is at the path of the control socket': async (_t, folder) => {
    await writeFile(join(folder, 'notes.txt'), '')
    return { config: configOf(undefined, { agent: { control: 'notes.txt' } }) }
  },
  'the DNS name does not exist': (t) => answerWith(t, 3),
  'the DNS server fails': (t) => answerWith(t, 2),
  'no DNS server listens there': async () => {
    const port = await freePort()
    const dns = { query: 'web.internal.', server: `udp://127.0.0.1:${port}`, basename: 'app' }
    return { config: configOf({ dns }), shown: { [`127.0.0.1:${port}`]: '10.0.0.2:53' } }
  },
  'no database listens there': async () => {
    const port = await freePort()
    const postgres = { url: '${DATABASE_URL}' }
    return {
      config: configOf({ postgres }),
      env: { DATABASE_URL: `postgres://app:secret@127.0.0.1:${port}/app` },
      shown: { [`127.0.0.1:${port}`]: 'db.internal:5432' },
    }
  },
  'the source lists nobody': () => ({ config: configOf({ static: { nodes: [] } }) }),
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
      shown: { [url]: 'https://discovery.example.com' },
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
    return { config: configOf({ kubernetes: { service: 'app', namespace: 'web', server: server.url } }) }
  },
  'the token of the function is wrong': async (t) => {
    const auth = [{ name: 'agents', sha256: 'a1'.repeat(32) }]
    const served = { auth, topologies: { web: { sources: [{ static: { nodes: [SELF] } }] } } }
    const url = await serveConfig(t, served)
    return {
      config: configOf({ function: { url, token: '${TOKEN}' } }),
      env: { TOKEN: 'another-token' },
      shown: { [url]: 'https://discovery.example.com' },
    }
  },
  'the sources list this node under another name': () => ({
    config: configOf({ static: { nodes: [{ node: 'app@web-1.internal', status: 'leaving' }] } }),
  }),
  'a listed node is outside `hosts`': () => ({
    config: {
      ...configOf(),
      topologies: { web: { hosts: ['127.0.0.0/8'], sources: [{ static: { nodes: [SELF, 'app@192.0.2.1'] } }] } },
    },
  }),
  'no epmd runs': async () => {
    const port = await freePort()
    const beam = { cookie: COOKIE, epmd: { port } }
    return { config: configOf(undefined, { distribution: { beam } }), shown: { [port]: '4369' } }
  },
  'the node is not started': async (t) => {
    const server = await serveEpmd({ port: 0, addresses: ['127.0.0.1'], log: createFakeLog() })
    t.after(() => server.close())
    const { port } = server
    const beam = { cookie: COOKIE, epmd: { port } }
    return { config: configOf(undefined, { distribution: { beam } }), shown: { [port]: '4369' } }
  },
  'the host in the name of the node does not exist': () => {
    const node = 'app@web-1.invalid'
    const distribution = { beam: { cookie: COOKIE } }
    return {
      config: { node, distribution, topologies: { web: { sources: [{ static: { nodes: [node] } }] } } },
      // A machine without a nameserver says that it cannot ask.
      shown: { EAI_AGAIN: 'ENOTFOUND' },
    }
  },
}

describe('rollcall doctor says what is wrong and what to do, as docs/guides/troubleshooting.md shows', () => {
  for (const [fault, prepare] of Object.entries(SETUPS)) {
    it(fault, async (t) => {
      const folder = await temporaryFolder()
      t.after(() => folder.remove())
      await requireRow(fault, folder.path, await prepare(t, folder.path))
    })
  }
})

describe('rollcall doctor', () => {
  it('prints a line for each check, and changes no file', async (t) => {
    const folder = await temporaryFolder({ 'rollcall.yaml': JSON.stringify(configOf()) })
    t.after(() => folder.remove())
    const { code, stdout, stderr } = await runCli(['doctor'], { cwd: folder.path })
    assert.deepEqual([code, stderr], [0, ''])
    assert.match(
      stdout,
      /^config\n {2}√ rollcall\.yaml is valid: web\n {2}√ this node is app@127\.0\.0\.1, which is a long name/,
    )
    assert.match(stdout, /\nsources\n {2}√ web\/static lists 1 member\n {2}√ web lists this node\n/)
  })
})
