// The commands in the project of a discovery function, and in the app's directory beside it.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdir } from 'node:fs/promises'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { getRequestListener } from '@hono/node-server'
import { setUp } from '../functions/registry/registry-app.ts'
import { runCli } from '../support/cli-process.ts'
import { serveLoopback } from '../support/loopback.ts'
import { directoryWith, IDLE } from './set-up.ts'

const CONFIG = {
  topologies: { web: { sources: [{ registry: { store: 'durable-object' } }] } },
  auth: [{ name: 'agents', sha256: 'a1'.repeat(32), verbs: ['read', 'plan', 'register'] }],
}
const CODE = { 'worker.js': '', 'check.js': '' }
const WITH_FILE = { ...CODE, 'wrangler.toml': 'name = "a"', 'rollcall.yaml': CONFIG }
const VARIABLE = `\uFEFF[env.qa.vars]\nROLLCALL_CONFIG = '{}'\n[vars]\nROLLCALL_CONFIG = '''\n${JSON.stringify(CONFIG)}'''`
const WITH_VARIABLE = { ...CODE, 'wrangler.toml': VARIABLE.replaceAll('\n', '\r\n') }
const WITH_JSON = { ...CODE, 'wrangler.jsonc': JSON.stringify({ vars: { ROLLCALL_CONFIG: JSON.stringify(CONFIG) } }) }
const below = (directory, files) => Object.entries(files).map(([name, content]) => [`${directory}/${name}`, content])
const APP = Object.fromEntries([
  ...below('rollcall-worker', WITH_FILE),
  ...below('rollcall-worker-staging', WITH_VARIABLE),
  ...below('rollcall-worker.old', WITH_FILE),
])

async function serveFunction(t: TestContext): Promise<string> {
  const listener = getRequestListener(setUp().app.fetch, { overrideGlobalObjects: false })
  return (await serveLoopback(t, (request, response) => void listener(request, response))).url
}

describe("in a Worker's project", { concurrency: 2 }, () => {
  for (const [file, files, entry] of [
    ['rollcall.yaml', WITH_FILE, /^ {2}- \{ name: agents, /m],
    ['wrangler.toml', WITH_VARIABLE, /^ +\{"name":"agents",.*\},$/m],
    ['wrangler.jsonc', WITH_JSON, /^ +\{"name":"agents",.*\},$/m],
  ] as const) {
    it(`doctor and token read the config in ${file}`, async (t) => {
      const cwd = await directoryWith(t, files)
      const [doctor, token] = await Promise.all([runCli(['doctor'], { cwd }), runCli(['token'], { cwd })])
      assert.equal(doctor.code, 0)
      assert.match(doctor.stdout, new RegExp(`! ${file}.*without hosts`))
      assert.match(token.stdout, entry)
      const settings = Object.keys(files).find((name) => name.startsWith('wrangler'))
      assert.ok(token.stdout.includes(`npx wrangler deploy --config ${settings}\n`))
      assert.match(token.stderr, /--name agents-2 --verbs read,plan,register\n$/)
    })
  }

  it('they say so if ROLLCALL_CONFIG overrides rollcall.yaml', async (t) => {
    const cwd = await directoryWith(t, { ...WITH_FILE, ...WITH_VARIABLE })
    assert.match((await runCli(['doctor'], { cwd })).stdout, /! The Worker runs with the ROLLCALL_CONFIG in wrangler/)
    assert.match((await runCli(['token'], { cwd })).stdout, /^In wrangler\.toml, add/m)
  })

  it('a broken wrangler.toml is named with its line, and is not quoted', async (t) => {
    const cwd = await directoryWith(t, { ...CODE, 'wrangler.toml': 'name = "a"\nsecret = hunter2' })
    const { code, stderr } = await runCli(['config'], { cwd })
    assert.equal(code, 2)
    assert.match(stderr, /^wrangler\.toml, line 2\b(?!.*hunter2)/s)
  })
})

it("in the app's directory, a command names the function's directories, and picks none", async (t) => {
  const cwd = await directoryWith(t, APP)
  for (const [command, code] of Object.entries({ status: 2, doctor: 1, token: 0, config: 2, serve: 2 })) {
    const ended = await runCli([command], { cwd })
    assert.equal(ended.code, code, command)
    assert.match(ended.stdout + ended.stderr, /directories: rollcall-worker, rollcall-worker-staging\.\n/, command)
  }
})

it('without a config, doctor checks the function, and needs no config only if --url names it', async (t) => {
  const [cwd, url] = await Promise.all([directoryWith(t, APP), serveFunction(t)])
  const ended = await Promise.all([
    runCli(['doctor', '--url', url], { cwd }),
    runCli(['doctor'], { cwd, env: { ROLLCALL_URL: url } }),
  ])
  for (const { stdout } of ended) assert.match(stdout, /! web is unknown: .*No node is registered/)
  assert.deepEqual(
    ended.map(({ code }) => code),
    [0, 1],
  )
})

describe('status with ROLLCALL_URL', { concurrency: 2 }, () => {
  for (const [place, files] of Object.entries({ 'a project': WITH_FILE, 'an old one': WITH_VARIABLE, 'an app': APP })) {
    it(`asks that function in ${place}, and says so`, async (t) => {
      const [cwd, url] = await Promise.all([directoryWith(t, files), serveFunction(t)])
      const { code, stdout, stderr } = await runCli(['status', '--json'], { cwd, env: { ROLLCALL_URL: `${url}/\r` } })
      assert.deepEqual([code, JSON.parse(stdout).topologies[0].status], [1, 'unknown'])
      assert.ok(stderr.includes(url))
    })
  }

  it("does not ask it beside an agent's config or socket, or for a missing --config", async (t) => {
    const agent = { node: 'a@h', distribution: IDLE, topologies: { web: { sources: [] } } }
    const cwd = await directoryWith(t, { 'agent.yaml': agent })
    const env = { ROLLCALL_URL: await serveFunction(t) }
    const stderrOf = async (...args) => (await runCli(['status', ...args], { cwd, env })).stderr
    assert.match(await stderrOf('--config', 'agent.yaml'), /^Cannot reach a running agent/)
    assert.match(await stderrOf('--config', 'typo.yaml'), /^Config file not found/)
    const sockets = join(cwd, `rollcall-${process.getuid()}`)
    await mkdir(sockets, { mode: 0o700 })
    const server = createServer((socket) => socket.destroy()).listen(join(sockets, 'agent.sock'))
    t.after(() => server.close())
    await once(server, 'listening')
    assert.match(await stderrOf(), /^Config file not found/)
  })

  it('names the variable if its value is no URL', async (t) => {
    const { code, stderr } = await runCli(['status'], { cwd: await directoryWith(t), env: { ROLLCALL_URL: 'a b' } })
    assert.deepEqual([code, stderr.slice(0, 20)], [2, 'Invalid ROLLCALL_URL'])
  })
})
