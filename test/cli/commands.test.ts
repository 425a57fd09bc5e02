import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { main } from '../../cli/program.ts'
import { pause } from '../../cli/commands/control.ts'
import { findControl } from '../../cli/remote/find-control.ts'
import { look } from '../../cli/commands/lookup.ts'
import { plan } from '../../cli/commands/plan.ts'
import { status } from '../../cli/commands/status.ts'
import { parseConfig } from '../../core/config/config.ts'
import { captureOutput } from '../support/capture-output.ts'
import { setVariable } from '../support/environment.ts'
import { directoryWith, serveOwnEpmd } from './set-up.ts'

const [SELF, B] = ['a@10.0.0.1', 'b@10.0.0.2'] as const

/** A directory with this config. `capture` runs a command in this process, and returns its exit code and what it prints. */
async function setUp(t: TestContext, config: object) {
  const directory = await directoryWith(t, { 'rollcall.yaml': { node: SELF, ...config } })
  const file = join(directory, 'rollcall.yaml')
  const capture = (command: () => Promise<number>) => captureOutput(t, command)
  return { directory, file, common: { config: file, logLevel: 'silent' as const }, capture }
}

/** An agent that responds to every request with `body`, and records the requests. */
async function serve(t: TestContext, place: string | number, body: object = {}) {
  const requests: string[] = []
  const respond: RequestListener = ({ method, url, headers }, response) => {
    requests.push([method, url, headers.authorization].filter(Boolean).join(' '))
    response.end(JSON.stringify(body))
  }
  const server = createServer(respond)
  if (typeof place === 'string') server.listen(place)
  else server.listen(place, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => server.close())
  return { requests, port: (server.address() as AddressInfo | null)?.port }
}

const listing = (...nodes: string[]) => ({ static: { nodes, name: `of-${nodes.length}` } })

test('look ends with 3 only if no source lists a node', async (t) => {
  const topologies = { none: { sources: [listing()] }, some: { sources: [listing(), listing(B)] } }
  const { common, capture } = await setUp(t, { topologies })
  const given = { ...common, for: '1s' }
  const [emptyCode, emptyText] = await capture(() => look(given, 'none'))
  assert.equal(emptyCode, 3)
  assert.match(emptyText, /^of-0 {2}complete, 0 members: .*config.*\n$/)
  const [code, text] = await capture(() => look(given, 'some'))
  assert.equal(code, 0)
  assert.match(text, /of-1 {2}complete, 1 member\n {2}b@10\.0\.0\.2\n/)
})

test('look lists a name that no Erlang node can have, and warns about it', async (t) => {
  const command = ['printf', '%s\\n', B, 'app@10.0.0.2:9100', 'app@N/A']
  const { common, capture } = await setUp(t, { topologies: { web: { sources: [{ exec: { command } }] } } })
  const [code, text] = await capture(() => look({ ...common, for: '1s' }))
  assert.equal(code, 0)
  assert.match(text, /3 members\n(?: {2}.*\n){3}warning: Not an Erlang node name.*: app@10\.0\.0\.2:9100, app@N\/A\./)
  const [, json] = await capture(() => look({ ...common, for: '1s', json: true }))
  const [{ members, notices }] = JSON.parse(json).observations
  assert.deepEqual(
    [members.length, notices.map(({ kind, code }) => [kind, code])],
    [3, [['warning', 'members_skipped']]],
  )
})

test('status --mesh fails unless every node reports its connections', async (t) => {
  const body = {}
  const { port } = await serve(t, 0, body)
  const agent = { listen: `127.0.0.1:${port}`, control: join(tmpdir(), 'rollcall-none.sock') }
  const { common, capture } = await setUp(t, { topologies: { web: { sources: [] } }, agent })
  const codeFor = async (report: object) => {
    Object.assign(body, report)
    return (await capture(() => status({ ...common, mesh: true })))[0]
  }
  assert.equal(await codeFor({ missingConnections: 0, nodes: [{ node: B, missing: [] }] }), 0)
  assert.equal(await codeFor({ nodes: [{ node: B, error: { code: 'not_connected', message: '' } }] }), 1)
  assert.equal(await codeFor({ nodes: [] }), 1)
})

test('look needs no cookie', async (t) => {
  const distribution = { beam: { mode: 'controller', cookie: '${NOT_SET_ANYWHERE}' } }
  const { common, capture } = await setUp(t, { distribution, topologies: { web: { sources: [listing(B)] } } })
  assert.equal((await capture(() => look({ ...common, for: '1s' })))[0], 0)
  await assert.rejects(plan(common), { code: 'config' })
})

test('plan says which connections it assumes, and writes the state if it is asked to', async (t) => {
  const { directory, common, capture } = await setUp(t, { topologies: { web: { sources: [listing(SELF, B)] } } })
  const [, first] = await capture(() => plan(common))
  assert.match(first, /assuming no connections, because --connected lists none\n.*\nconnect {5}b@10\.0\.0\.2/s)
  const state = join(directory, 'state.json')
  const [code, second] = await capture(() => plan({ ...common, connected: B, state }))
  assert.match(second, /assuming connections to b@10\.0\.0\.2\n.*\nnothing to do\n/s)
  assert.deepEqual([code, existsSync(state)], [0, true])
})

test('plan asks the node for its connections if no agent runs, and says why nobody responds', async (t) => {
  const [one, two] = ['one@127.0.0.1', 'two@127.0.0.1'] as const
  const { epmd, startNode } = await serveOwnEpmd(t)
  const beam = { cookie: 'a-cookie', epmd }
  const [first] = await Promise.all([one, two].map((name) => startNode(name, beam.cookie)))
  const topologies = { web: { sources: [listing(one, two)] } }
  async function planWith(distribution: object): Promise<string> {
    const { common, capture } = await setUp(t, { node: one, distribution, topologies })
    return (await capture(() => plan(common)))[1]
  }
  assert.match(await planWith({ beam }), /^\S+, the node says that 0 nodes are connected\n.*\nconnect {5}two@/s)
  await first?.connect(two)
  assert.match(await planWith({ beam }), /^\S+, the node says that 1 node is connected\n.*\nnothing to do\n/s)
  const exec = { connect: ['false'], disconnect: ['false'], list: ['echo', two] }
  assert.match(await planWith({ exec }), /^\S+, the node says that 1 node is connected\n/)
  const wrong = { ...beam, cookie: 'another' }
  assert.match(await planWith({ beam: wrong }), /no connections, because the node could not be queried: .*cookie/)
  assert.match(await planWith({ beam: { ...wrong, mode: 'controller' } }), /no listed node could be queried/)
  assert.match(
    await planWith({ beam: { ...beam, mode: 'member' } }),
    /no connections, because its agent is not running/,
  )
})

test('config prints the config with its defaults, in YAML or for a function', async (t) => {
  const { file, capture } = await setUp(t, { topologies: { web: { sources: ['none'] } } })
  const [code, text] = await capture(() => main(['config', '--config', file]))
  assert.equal(code, 0)
  assert.match(text, /^node: a@10\.0\.0\.1\n.*interval: 5s/s)
  const [, served] = await capture(() => main(['config', '--json', '--config', file]))
  assert.deepEqual(JSON.parse(served), { topologies: { web: { sources: ['none'] } } })
})

test('a command reaches the agent over its socket, or else over agent.listen with the token', async (t) => {
  const topologies = { web: { sources: [] } }
  const secret = 'a-token-of-16-characters'
  const health = { status: 'true' }
  const report = { at: 0, self: SELF, version: '1.2.3', health, missing: [], topologies: {}, peers: [], events: [] }
  const web = await serve(t, 0, report)
  const agent = { listen: `127.0.0.1:${web.port}`, token: secret, control: join(tmpdir(), 'rollcall-none.sock') }
  const { common, capture, directory } = await setUp(t, { topologies, agent })
  assert.equal((await capture(() => status(common)))[0], 0)
  assert.match(web.requests.join(), new RegExp(`^GET /v1/status\\?config=\\w+ Bearer ${secret}$`))

  const control = join(directory, 'control.sock')
  const { requests } = await serve(t, control, { ...report, missingConnections: 0, by: SELF, nodes: [] })
  const local = await setUp(t, { topologies, agent: { control } })
  await local.capture(() => status({ ...local.common, json: true }))
  await local.capture(() => status({ ...local.common, json: true, mesh: true }))
  await local.capture(() => pause(local.common))
  assert.match(requests.join(), /^GET \/v1\/status\?config=\w+,GET \/v1\/mesh\?fresh,POST \/v1\/pause$/)
})

test('without an agent a command names each address that it has tried', async (t) => {
  const agent = { listen: '127.0.0.1:1', control: join(tmpdir(), 'rollcall-none.sock') }
  const topologies = { web: { sources: [] } }
  const both = /\(ENOENT from \S+rollcall-none\.sock and ECONNREFUSED from 127\.0\.0\.1:1\).*Start rollcall agent/
  const { common } = await setUp(t, { topologies, agent })
  await assert.rejects(status(common), { code: 'agent_unreachable', message: both })
  const alone = await setUp(t, { topologies, agent: { control: agent.control } })
  const one = /\(ENOENT from \S+rollcall-none\.sock\).*Start rollcall agent/
  await assert.rejects(status(alone.common), { code: 'agent_unreachable', message: one })
})

test('only the agent creates the directory for the default control socket', async (t) => {
  const { directory, file } = await setUp(t, {})
  setVariable(t, 'TMPDIR', directory)
  const config = parseConfig({ node: SELF, topologies: { web: { sources: [] } } }, { file, env: {} })
  const path = findControl(config, file) ?? assert.fail()
  assert.equal(existsSync(dirname(path)), false)
  assert.equal(findControl(config, file, { createsDirectory: true }), path)
  assert.equal(existsSync(dirname(path)), true)
})
