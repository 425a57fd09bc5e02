import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { chmod, mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, test, type TestContext } from 'node:test'
import { promisify } from 'node:util'
import { createClient } from '../../../../clients/typescript/client.ts'
import { parseConfig } from '../../../../core/config/config.ts'
import { serve } from '../../../../functions/node.ts'
import { temporaryDirectory } from '../../../support/cli-process.ts'
import { openCluster } from '../../../support/cluster.ts'
import { serveLoopback } from '../../../support/loopback.ts'
import { createMemoryLog } from '../../../support/scripted.ts'
import { freePort } from '../../../support/free-ports.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { missingCommit, unpackReleased } from '../../../support/released-source.ts'
import { itInFullRun } from '../../../support/suites.ts'

const ROOT = join(import.meta.dirname, '../../../..')
const COOKIE = 'cron'
const NODES = ['a@127.0.0.1', 'b@127.0.0.1', 'c@127.0.0.1']
// A node that a source stops listing is removed at the next run.
const FAST_REMOVAL = { disconnect: 'absent', misses: 1, grace: '1ms', confirm: '1ms', limit: 1 }
// What the `rpc` of a release does.
const RELEASE = `#!/bin/sh
[ "$1" = rpc ] && exec elixir --hidden --name "rpc-$$@127.0.0.1" --cookie ${COOKIE} --rpc-eval "$SELF" "$2"`

describe('infra/cron/cron.sh', {
  skip: missingPrograms('erl', 'elixir', 'curl'),
  // This limits the sum of all tests. Each `rpc` boots a VM, which takes ten times as long beside the other test files.
  timeout: 1_200_000,
}, () => {
  async function serveSource(port: number, source: object, policy: object = FAST_REMOVAL, hosts?: string[]) {
    const topologies = { web: { interval: '100ms', sources: [source], policy, hosts } }
    return await serve({
      config: parseConfig({ auth: 'local', topologies }, { file: 'test', env: {} }),
      log: createMemoryLog(),
      port,
    })
  }

  /** Starts the nodes. Each has a directory with its release and the script. */
  async function startNodes(t: TestContext, url: string, variables = {}, names = NODES, root = ROOT) {
    const script = await readFile(join(root, 'infra/cron/cron.sh'), 'utf8')
    const cluster = await openCluster(t)
    const epmd = await cluster.epmd()
    return await Promise.all(
      names.map(async (name) => {
        const start = () => cluster.boot(name, { isElixir: true, client: 'none', cookie: COOKIE })
        let peer = await start()
        const directory = await temporaryDirectory({ 'cron.sh': script })
        t.after(() => directory.remove())
        const { path } = directory
        await mkdir(join(path, 'bin'))
        await writeFile(join(path, 'bin/app'), RELEASE)
        await chmod(join(path, 'bin/app'), 0o755)
        const own = { ROLLCALL_URL: url, ROLLCALL_TOKEN: '', SELF: name, ERL_EPMD_PORT: String(epmd.port) }
        const env = { ...process.env, ...own, ...variables, ERL_FLAGS: '-start_epmd false' }
        return {
          path,
          kill: () => peer.kill(),
          evaluate: (expression: string) => peer.evaluate(expression),
          async restart() {
            await peer.kill()
            peer = await start()
          },
          run: () => promisify(execFile)('sh', ['cron.sh'], { cwd: path, env }),
          peers: () => peer.evaluate('Node.list() |> Enum.sort() |> Enum.join(" ")'),
        }
      }),
    )
  }

  test('registers and connects the nodes without a word, and starts over after a corrupt state', async (t) => {
    const { url, close } = await serveSource(0, { registry: { store: 'memory', ttl: '3m' } })
    t.after(close)
    // The URL of a Lambda function ends with a slash.
    const nodes = await startNodes(t, `${url}/`)
    for (const { run } of [...nodes, nodes[0]]) assert.deepEqual({ ...(await run()) }, { stdout: '', stderr: '' })
    const [first] = nodes
    assert.ok(first)
    assert.equal(await first.peers(), '"b@127.0.0.1 c@127.0.0.1"')
    await writeFile(join(first.path, 'plan.txt'), 'state {}\n')
    await assert.rejects(first.run(), { stdout: /^bad_state /m })
    await first.run()
  })

  itInFullRun(
    "of the last release registers and connects nodes with today's function",
    {
      skip: missingCommit(),
    },
    async (t) => {
      const { url, close } = await serveSource(0, { registry: { store: 'memory', ttl: '3m' } })
      t.after(close)
      const { root } = await unpackReleased(t)
      const nodes = await startNodes(t, url, {}, NODES.slice(0, 2), root)
      for (const { run } of [...nodes, ...nodes]) assert.deepEqual({ ...(await run()) }, { stdout: '', stderr: '' })
      assert.equal(await nodes[0].peers(), '"b@127.0.0.1"')
    },
  )

  itInFullRun('does not register a node that is down, and says if no peer can be connected', async (t) => {
    // The lease of the killed node must outlast the next two runs, however slow they are.
    const { url, close } = await serveSource(0, { registry: { store: 'memory', ttl: '10m' } })
    t.after(close)
    const [a, b, c] = await startNodes(t, url)
    await b.run()
    await Promise.all([b.kill(), c.kill()])
    await assert.rejects(c.run(), { stderr: /RPC failed/ })
    const { members } = await (await fetch(`${url}/v1/topologies/web/members`)).json()
    assert.deepEqual(
      members.map(({ node }) => node),
      ['b@127.0.0.1'],
    )
    await assert.rejects(a.run(), { stdout: /a@127\.0\.0\.1 is connected to no other node/ })
  })

  itInFullRun(
    'says so while most peers run out of its reach, and is quiet once they have stopped and are delisted',
    async (t) => {
      const port = await freePort()
      const before = await serveSource(port, { static: { nodes: NODES } }, { minPeers: 0 })
      t.after(before.close)
      const [first, ...others] = await startNodes(t, before.url, { REGISTER: 'no' })
      await first.run()
      await first.evaluate(':global.sync(); Enum.each(Node.list(), &Node.set_cookie(&1, :wrong)); :global.disconnect()')
      await assert.rejects(first.run(), { code: 1, stdout: /lost most of its cluster: b@127\.0\.0\.1 c@/ })
      await before.close()
      const after = await serveSource(port, { static: { nodes: NODES.slice(0, 1) } }, {})
      t.after(after.close)
      await assert.rejects(first.run(), { stdout: /connected to no other node/ })
      await Promise.all(others.map(({ kill }) => kill()))
      assert.deepEqual({ ...(await first.run()) }, { stdout: '', stderr: '' })
    },
  )

  itInFullRun('registers a deregistered node again only after its restart', async (t) => {
    const { url, close } = await serveSource(0, { registry: { store: 'memory', ttl: '3m' } })
    t.after(close)
    const client = createClient({ url, topology: 'web' })
    const [node] = await startNodes(t, url, {}, NODES.slice(0, 1))
    await node.run()
    await client.leave((await client.members()).members[0])
    await assert.rejects(node.run(), { stdout: /^left /m })
    await node.restart()
    await node.run()
  })

  test('fails if its lease ends before the next run, and still saves its state', async (t) => {
    const { url, close } = await serveSource(0, { registry: { store: 'memory', ttl: '1m' } })
    t.after(close)
    const [node] = await startNodes(t, url, {}, NODES.slice(0, 1))
    await assert.rejects(node.run(), { code: 1, stdout: /lease .* ends before the next run.*ttl/ })
    assert.match(await readFile(join(node.path, 'plan.txt'), 'utf8'), /^state /m)
  })

  test('fails from its second run on if the sources list nobody', async (t) => {
    const { url, close } = await serveSource(0, { static: { nodes: [] } }, {})
    t.after(close)
    const [node] = await startNodes(t, url, { REGISTER: 'no' }, NODES.slice(0, 1))
    assert.equal((await node.run()).stdout, '')
    await assert.rejects(node.run(), { code: 1, stdout: /list no node/ })
  })

  test('says if a source of the function fails', async (t) => {
    const api = await serveLoopback(t, (_request, response) => void response.writeHead(500).end())
    const { url, close } = await serveSource(0, { http: { url: api.url, node: '{name}' } })
    t.after(close)
    const [first] = await startNodes(t, url, { REGISTER: 'no' })
    await assert.rejects(first.run(), { stdout: /^source http failed http_500$/m })
  })

  itInFullRun('fails with advice if its node is alone and outside hosts', async (t) => {
    const { url, close } = await serveSource(0, { registry: { store: 'memory', ttl: '3m' } }, {}, ['10.0.0.0/8'])
    t.after(close)
    const [node] = await startNodes(t, url, {}, NODES.slice(0, 1))
    await assert.rejects(node.run(), { stdout: /^a@127\.0\.0\.1 is outside .* your subnet's range under hosts\D*$/ })
  })

  itInFullRun('advises the naming script if its node is named after its container', async (t) => {
    const { url } = await serveLoopback(t, (_request, response) => void response.end('outside\ncontainer\npeers\n'))
    const [node] = await startNodes(t, url, { REGISTER: 'no' }, NODES.slice(0, 1))
    await assert.rejects(node.run(), { stdout: /^a@127\.0\.0\.1 is outside .* naming script/ })
  })

  test('runs no code from an untrusted node name', async (t) => {
    const directory = await temporaryDirectory({})
    t.after(() => directory.remove())
    const proof = join(directory.path, 'proof')
    const plan = `connect x#{File.touch!("${proof}")}@127.0.0.1\nconnect b@127.0.0.1\n`
    // A real function never returns such a name, but the script must not rely on that.
    const { url } = await serveLoopback(t, (_request, response) => void response.end(plan))
    const [first] = await startNodes(t, url)
    assert.ok(first)
    await first.run()
    assert.equal(await first.peers(), '"b@127.0.0.1"')
    assert.equal(existsSync(proof), false)
  })

  test('disconnects its node when the sources stop listing it, and changes nothing while the function is down', async (t) => {
    const port = await freePort()
    const before = await serveSource(port, { static: { nodes: NODES } })
    const nodes = await startNodes(t, before.url, { REGISTER: 'no' })
    const [first] = nodes
    assert.ok(first)
    await first.run()
    await first.run()
    await before.close()
    await assert.rejects(first.run())
    assert.equal(await first.peers(), '"b@127.0.0.1 c@127.0.0.1"')
    const after = await serveSource(port, { static: { nodes: NODES.slice(1) } })
    t.after(after.close)
    for (let turn = 0; turn < 20 && (await first.peers()) !== '""'; turn++) await first.run()
    assert.equal(await first.peers(), '""')
  })
})
