import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdir, writeFile } from 'node:fs/promises'
import { createServer, type Server } from 'node:net'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { createEpmdSource, type EpmdSeams } from '../../../agent/plugins/epmd.ts'
import type { Observation } from '../../../core/model/member.ts'
import { observe } from '../../../sources/source.ts'
import { parseOptions, sourceContract } from '../../contract/source-contract.ts'
import { contextOf, errorOf, nodesOf, partialReasonOf } from '../../support/observations.ts'
import { createDirectory } from '../../support/directory.ts'

const SELF = 'app@127.0.0.1'

/** Raw bytes, the registered names, or no response. */
type EpmdReply = Buffer | string | string[] | undefined

/** An epmd on one loopback address that gives the same response to every request. */
async function startEpmd(t: TestContext, reply: EpmdReply, { host = '127.0.0.1', port = 0 } = {}) {
  const { promise: asked, resolve } = Promise.withResolvers<void>()
  const ended = Promise.withResolvers<void>()
  const server: Server = createServer((socket) => {
    socket.once('close', () => ended.resolve())
    socket.on('error', () => undefined)
    socket.once('data', () => {
      resolve()
      if (reply !== undefined) socket.end(bytesOf(reply))
    })
  })
  t.after(() => void server.close())
  server.listen(port, host)
  await once(server, 'listening')
  const bound = server.address()
  if (bound === null || typeof bound === 'string') throw new Error('expected a TCP port')
  const close = () => new Promise<void>((closed) => void server.close(() => closed()))
  return { port: bound.port, asked, ended: ended.promise, close }
}

function bytesOf(reply: Buffer | string | string[]): Buffer | string {
  if (!Array.isArray(reply)) return reply
  const lines = reply.map((name, index) => `name ${name} at port ${4_000 + index}\n`)
  return Buffer.concat([Buffer.from([0, 0, 17, 17]), Buffer.from(lines.join(''), 'utf8')])
}

const fixture =
  (reply: EpmdReply, rest: object = {}) =>
  async (t: TestContext) => {
    const { port, asked } = await startEpmd(t, reply)
    return { options: { hosts: '127.0.0.1', port }, asked, ...rest }
  }

sourceContract({
  name: 'epmd',
  kind: 'epmd',
  load: () => createEpmdSource(),
  self: SELF,
  good: { hosts: ['localhost', 'fd00::1'], hostsFile: '.hosts.erlang', match: ['app*'], port: 4369, timeout: '2s' },
  bad: { hosts: 'a b', hostsFile: '', match: [], port: 70_000, timeout: 'soon' },
  lists: fixture(['app', 'db', 'db'], { nodes: [SELF, 'db@127.0.0.1'] }),
  empty: fixture([]),
  invalidEntries: {
    'a name with an @': fixture(['app', 'a@b'], { nodes: [SELF] }),
    'a name with a blank': fixture(['app', 'a b'], { nodes: [SELF] }),
    'a name with a NUL byte': fixture(['app', 'a\0'], { nodes: [SELF] }),
    'a name that is not ASCII': fixture(['app', 'søren'], { nodes: [SELF] }),
    'a name that is too long': fixture(['app', 'x'.repeat(300)], { nodes: [SELF] }),
  },
  failing: {
    'a response of nothing': fixture('', { code: 'epmd_garbled' }),
    'a response that was cut': fixture('\0\0\x11\x11name app at po', { code: 'epmd_garbled' }),
    'an HTTP server': fixture('HTTP/1.1 400 Bad Request\r\n\r\n', { code: 'epmd_garbled' }),
    'a name that breaks its line': fixture(['app', 'a\nb'], { code: 'epmd_garbled' }),
    'nothing but bad names': fixture(['a@b'], { code: 'bad_answer' }),
    'a port with no listener': async (t) => {
      const { port, close } = await startEpmd(t, undefined)
      await close()
      return { options: { hosts: '127.0.0.1', port }, code: 'epmd_unreachable' }
    },
  },
  hangs: fixture(undefined),
  floods: fixture(Buffer.alloc(64 * 1024 * 1024, 'name app at port 4000\n'), { code: 'epmd_garbled' }),
})

interface Looking extends EpmdSeams {
  self?: string | undefined
}

async function look(options: Record<string, unknown>, { self = SELF, ...seams }: Looking = {}): Promise<Observation> {
  return await observe(createEpmdSource(seams), parseOptions('epmd', options), contextOf('epmd', { self }))
}

describe('the epmd source', () => {
  it('gives the nodes of localhost the host of this node', async (t) => {
    const { port } = await startEpmd(t, ['app', 'db'])
    const observation = await look({ port }, { self: 'app@box.internal' })
    assert.deepEqual(nodesOf(observation), ['app@box.internal', 'db@box.internal'])
    assert.equal(observation.outcome, 'complete')
  })

  it('cannot name the nodes of localhost without a node name', async (t) => {
    const { port } = await startEpmd(t, ['app'])
    const observation = await observe(createEpmdSource(), parseOptions('epmd', { port }), contextOf('epmd'))
    assert.equal(errorOf(observation).code, 'config')
  })

  it('queries each host once and uses it in the node names, in any form', async (t) => {
    const { port } = await startEpmd(t, ['app'])
    await startEpmd(t, ['app'], { host: '127.0.0.2', port })
    await startEpmd(t, ['six'], { host: '::1', port })
    const hosts = ['127.0.0.2', '127.0.0.1', '[::1]', '0:0:0:0:0:0:0:1', '127.0.0.2']
    assert.deepEqual(nodesOf(await look({ port, hosts })), ['app@127.0.0.1', 'app@127.0.0.2', 'six@::1'])
  })

  it('is partial when a host does not respond, and says which and why', async (t) => {
    const { port } = await startEpmd(t, ['app'])
    const observation = await look({ port, hosts: ['127.0.0.1', '127.0.0.9'] })
    assert.deepEqual(nodesOf(observation), ['app@127.0.0.1'])
    assert.match(partialReasonOf(observation), /127\.0\.0\.9:\d+.*ECONNREFUSED/)
  })

  it('is partial if a host hangs until the timeout, and keeps the rest', async (t) => {
    const { port, ended } = await startEpmd(t, ['app'])
    const { asked } = await startEpmd(t, undefined, { host: '127.0.0.2', port })
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const looking = look({ port, hosts: ['127.0.0.1', '127.0.0.2'], timeout: '50ms' })
    await Promise.all([ended, asked])
    t.mock.timers.tick(50)
    const observation = await looking
    assert.equal(observation.outcome, 'partial')
    assert.deepEqual(nodesOf(observation), ['app@127.0.0.1'])
  })

  it('fails if no host answers', async (t) => {
    const { port, close } = await startEpmd(t, undefined)
    await close()
    assert.equal(errorOf(await look({ port, hosts: ['127.0.0.1', '127.0.0.9'] })).code, 'epmd_unreachable')
  })

  it('lists only the names that match, also for this node', async (t) => {
    const { port } = await startEpmd(t, ['app', 'app_2', 'db', 'rem-1'])
    const observation = await look({ port, hosts: '127.0.0.1', match: ['app*', 'd?'] })
    assert.deepEqual(nodesOf(observation), ['app@127.0.0.1', 'app_2@127.0.0.1'])
    assert.deepEqual(await look({ port, hosts: '127.0.0.1', match: 'none' }), {
      source: 'epmd',
      at: 1_000,
      outcome: 'complete',
      members: [],
      reason: 'epmd on 127.0.0.1 has app, app_2, db, rem-1, and none matches none',
    })
  })

  it('uses the port in ERL_EPMD_PORT if it has no port itself', async (t) => {
    const { port } = await startEpmd(t, ['app'])
    const env = { ERL_EPMD_PORT: String(port) }
    assert.deepEqual(nodesOf(await look({ hosts: '127.0.0.1' }, { env })), ['app@127.0.0.1'])
    const other = await startEpmd(t, ['db'])
    assert.deepEqual(nodesOf(await look({ hosts: '127.0.0.1', port: other.port }, { env })), ['db@127.0.0.1'])
  })
})

describe('its hosts file', () => {
  /** Creates a working directory, a home and an OTP root, each with or without a hosts file. */
  async function setUp(
    t: TestContext,
    files: { directory?: string; HOME?: string; ROOTDIR?: string; ERL_ROOTDIR?: string },
  ) {
    const root = await createDirectory(t)
    const { port } = await startEpmd(t, ['app'])
    const hosts = ['127.0.0.1', '127.0.0.2', '127.0.0.3', '127.0.0.4']
    for (const host of hosts.slice(1)) await startEpmd(t, ['app'], { host, port })
    for (const [place, content] of Object.entries(files)) {
      await mkdir(join(root, place))
      await writeFile(join(root, place, '.hosts.erlang'), content)
    }
    const env = Object.fromEntries(['HOME', 'ROOTDIR', 'ERL_ROOTDIR'].map((name) => [name, join(root, name)]))
    const seams = { env, directory: join(root, 'directory') }
    return {
      root,
      port,
      seams,
      look: (options = {}) => look({ port, hostsFile: '.hosts.erlang', ...options }, seams),
    }
  }

  it('is searched for in the working directory, then in the home directory, then in the directory of OTP, as OTP does', async (t) => {
    const all = {
      directory: "'127.0.0.1'.",
      HOME: "'127.0.0.2'.",
      ROOTDIR: "'127.0.0.3'.",
      ERL_ROOTDIR: "'127.0.0.4'.",
    }
    assert.deepEqual(nodesOf(await (await setUp(t, all)).look()), ['app@127.0.0.1'])
    const { directory: _directory, ...atHome } = all
    assert.deepEqual(nodesOf(await (await setUp(t, atHome)).look()), ['app@127.0.0.2'])
    const { HOME: _home, ...atRoot } = atHome
    assert.deepEqual(nodesOf(await (await setUp(t, atRoot)).look()), ['app@127.0.0.3'])
    const { seams, port } = await setUp(t, { ERL_ROOTDIR: all.ERL_ROOTDIR })
    const { ROOTDIR: _root, ...env } = seams.env
    assert.deepEqual(nodesOf(await look({ port, hostsFile: '.hosts.erlang' }, { ...seams, env })), ['app@127.0.0.4'])
  })

  it('may be anywhere, and adds its hosts to others', async (t) => {
    const { root, ...world_ } = await setUp(t, { HOME: '% two\n\'127.0.0.2\'.\n"127.0.0.3".\n' })
    const hostsFile = join(root, 'HOME', '.hosts.erlang')
    assert.deepEqual(nodesOf(await world_.look({ hostsFile })), ['app@127.0.0.2', 'app@127.0.0.3'])
    const both = await world_.look({ hostsFile, hosts: ['127.0.0.1', '127.0.0.2'] })
    assert.deepEqual(nodesOf(both), ['app@127.0.0.1', 'app@127.0.0.2', 'app@127.0.0.3'])
  })

  it('is read again at each lookup', async (t) => {
    const { root, ...world_ } = await setUp(t, { HOME: "'127.0.0.2'." })
    assert.deepEqual(nodesOf(await world_.look()), ['app@127.0.0.2'])
    await writeFile(join(root, 'HOME', '.hosts.erlang'), "'127.0.0.3'.")
    assert.deepEqual(nodesOf(await world_.look()), ['app@127.0.0.3'])
  })

  it('that does not exist is a failure with the searched places', async (t) => {
    const error = errorOf(await (await setUp(t, {})).look())
    assert.equal(error.code, 'hosts_file_missing')
    assert.match(
      error.message,
      /directory\/\.hosts\.erlang or .*HOME\/\.hosts\.erlang or .*\/ROOTDIR\/\.hosts\.erlang\.$/,
    )
  })

  it('that cannot be read is a failure, and the next place is not tried', async (t) => {
    const { root, ...world_ } = await setUp(t, { HOME: "'127.0.0.2'." })
    await mkdir(join(root, 'directory', '.hosts.erlang'), { recursive: true })
    const error = errorOf(await world_.look())
    assert.equal(error.code, 'hosts_file_missing')
    assert.match(error.message, /directory\/\.hosts\.erlang .*EISDIR/)
  })

  it('with a mistake is a failure with the line, and one without hosts is a failure, not an empty list', async (t) => {
    assert.equal(errorOf(await (await setUp(t, { HOME: 'a.b.c.' })).look()).code, 'hosts_file_malformed')
    assert.equal(errorOf(await (await setUp(t, { HOME: '% later\n' })).look()).code, 'hosts_file_empty')
  })
})
