import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { getRequestListener } from '@hono/node-server'
import { look } from '../../../cli/commands/lookup.ts'
import { status } from '../../../cli/commands/status.ts'
import { doctor } from '../../../cli/doctor/doctor.ts'
import { createClient } from '../../../clients/typescript/client.ts'
import { portableSources } from '../../../sources/portable.ts'
import { setUp } from '../../functions/registry/registry-app.ts'
import { captureOutput } from '../../support/capture-output.ts'
import { setVariable } from '../../support/environment.ts'
import { serveLoopback } from '../../support/loopback.ts'
import { apart, nodesOf, reportOf, WHOLE, type Wiring } from '../../support/reports.ts'
import { topologiesOf } from '../../support/scripted.ts'
import { directoryWith } from '../set-up.ts'

const TOKEN = 'the-token-of-this-test'
const NODES = nodesOf(30)

/** Serves the topologies `web`, whose nodes report, and `jobs`, whose node does not. */
async function serve(t: TestContext, groupBy?: string) {
  const sha256 = createHash('sha256').update(TOKEN).digest('hex')
  const listing = (nodes: string[]) => ({ sources: [{ static: { nodes } }], groupBy })
  const { app, clock } = setUp({
    topologies: topologiesOf({ web: listing(NODES), jobs: listing(['job@h']) }),
    loaders: portableSources,
    auth: [{ name: 'all', sha256, topologies: '*', verbs: ['read', 'plan'], nodes: '*' }],
  })
  const listener = getRequestListener(app.fetch, { overrideGlobalObjects: false })
  const { url } = await serveLoopback(t, (request, response) => void listener(request, response))
  setVariable(t, 'ROLLCALL_TOKEN', `${TOKEN}\r\n`)
  async function report(wiring: Wiring, version = '1.2.3', disconnects = {}): Promise<void> {
    clock.pass(5_000)
    for (const self of NODES) {
      const own = { ...reportOf(self, NODES, wiring), version, disconnects: disconnects[self] }
      const body = JSON.stringify({ self, connected: [], report: own })
      await app.request('/v1/topologies/web/plan', {
        method: 'POST',
        body,
        headers: { authorization: `Bearer ${TOKEN}` },
      })
    }
  }
  return { url, report }
}

const ask = (t: TestContext, url: string, json = false) =>
  captureOutput(t, () => status({ config: 'no such file', url, json }))

describe('status --url', () => {
  it('fails while a group or a number of members is missing, and only asks a function for those', async (t) => {
    const { url, report } = await serve(t, 'basename')
    await report(WHOLE)
    const wait = (expected, target = `${url}/v1/topologies/web`) =>
      captureOutput(t, () => status({ config: 'no such file', url: target, ...expected }))
    assert.equal((await wait({ group: 'app', members: '30' }))[0], 0)
    assert.match((await wait({ members: '31' })).join(), /^1,web: unknown\n.*expected 31, got 30/)
    assert.match((await wait({ group: 'app&members=0' })).join(), /^1,web: unknown\n {2}No member of the group/)
    await assert.rejects(wait({ members: 'three' }), { code: 'bad_query' })
    await assert.rejects(status({ config: 'no such file', group: 'app' }), { code: 'usage', message: /--url/ })
  })

  it('fails if the function ignores the group', async (t) => {
    const health = { topology: 'web', status: 'connected', message: '', reasons: [], mesh: 'full', members: [] }
    const { url } = await serveLoopback(t, (_request, response) => void response.end(JSON.stringify(health)))
    const web = `${url}/v1/topologies/web`
    assert.equal((await ask(t, web))[0], 0)
    const waiting = status({ config: 'no such file', url: web, group: 'shop-42' })
    await assert.rejects(waiting, { code: 'bad_query', message: /ignored --group.*Upgrade/ })
  })

  it('exits with 0 only if every topology that it prints is connected', async (t) => {
    const { url, report } = await serve(t)
    const web = `${url}/v1/topologies/web/health`
    assert.equal((await ask(t, web))[0], 1)
    await report(WHOLE)
    assert.match((await ask(t, web)).join(), /^0,web: connected\n {2}All 30 members/)
    assert.match((await ask(t, `${url}/`)).join(), /^1,web: connected.*\njobs: unknown\n {2}No report .*job@h/s)
    const [, json] = await ask(t, url, true)
    assert.deepEqual(
      JSON.parse(json).topologies.map((each) => each.status),
      ['connected', 'unknown'],
    )
  })

  it('prints the address of a JavaScript service, and no advice for Erlang while none has registered', async (t) => {
    const { app, put } = setUp()
    const listener = getRequestListener(app.fetch, { overrideGlobalObjects: false })
    const { url } = await serveLoopback(t, (request, response) => void listener(request, response))
    assert.doesNotMatch((await ask(t, url))[1], /cookie|register option/)
    await put('api@h', { id: '1', address: { host: 'fd00::1', port: 3000 }, connectionless: true })
    assert.match((await ask(t, url))[1], / api@h +\[fd00::1\]:3000$/m)
  })

  it('prints a service whose check fails as failing, and so does look', async (t) => {
    const { app, put } = setUp()
    const listener = getRequestListener(app.fetch, { overrideGlobalObjects: false })
    const { url } = await serveLoopback(t, (request, response) => void listener(request, response))
    await put('api@h', { id: '1', status: 'failing', address: { host: '127.0.0.1', port: 3000 }, connectionless: true })
    assert.match((await ask(t, url)).join(), /^1,web: degraded.*\n +failing +api@h/s)
    const topologies = { web: { sources: [{ function: { url } }] } }
    const config = join(await directoryWith(t, { 'rollcall.yaml': { topologies } }), 'rollcall.yaml')
    assert.match((await captureOutput(t, () => look({ config, for: '1s' })))[1], /api@h .* failing$/m)
  })

  it('prints the disconnects that no deploy explains first, and still exits with 0', async (t) => {
    const { url, report } = await serve(t)
    const closed = NODES.map((node, index) => [node, [{ reason: 'connection_closed', count: index + 1, node: 'b@h' }]])
    const silent = [{ reason: 'net_tick_timeout', count: 1, node: 'c@h' }]
    await report(WHOLE, '1', { ...Object.fromEntries(closed), 'app@n25': silent })
    const [code, text] = await ask(t, `${url}/v1/topologies/web`)
    assert.equal(code, 0)
    assert.match(text, /\ndisconnects.*\n +app@n25 +1 net_tick_timeout, last from c@h\n +app@n30 +30 connection_closed/)
    assert.match(text, /and 20 more/)
  })

  it('prints the node that is out first, and no control character of a report', async (t) => {
    const { url, report } = await serve(t)
    const wiring = apart([[NODES[29]]], { code: 'cookie_rejected', unexpected: true })
    for (let round = 0; round < 2; round++) await report(wiring, '\u001B[2J\nweb: connected')
    const [code, text] = await ask(t, `${url}/v1/topologies/web`)
    assert.equal(code, 1)
    assert.deepEqual(text.split('\n').slice(0, 4), [
      'web: degraded',
      '  app@n30 is out of the cluster: the cookies differ (cookie_rejected).',
      'members',
      '  degraded   app@n30  0 of 29 peers, reported 0 s ago, version ?[2J?web: connected',
    ])
    assert.match(text, /and 10 more/)
  })

  it('gives the command for each kind of token if a scope is missing, and does not advise adding it', async (t) => {
    const { url } = await serve(t)
    const advice = /nodes need .*--verbs read,plan,register, and monitors .*--verbs read\.$/
    const headers = { authorization: `Bearer ${TOKEN}`, accept: 'text/plain' }
    const refused = await fetch(`${url}/v1/topologies/web/members/a@h`, { method: 'PUT', headers })
    assert.match((await refused.text()).trim(), advice)
    const client = createClient({ url, topology: 'web', token: TOKEN })
    await assert.rejects(client.register({ node: 'a@h', id: '1' }), { code: 'verb_forbidden', message: advice })
  })

  it('names the cause of a missing token and of a wrong URL', async (t) => {
    const { url } = await serve(t)
    await assert.rejects(ask(t, 'discovery.example.com'), { code: 'usage', message: /https:\/\// })
    setVariable(t, 'ROLLCALL_TOKEN', '')
    await assert.rejects(ask(t, url), { code: 'unauthenticated', message: /ROLLCALL_TOKEN/ })
  })
})

describe("beside a function's config", () => {
  async function write(t: TestContext, ...sources: object[]): Promise<{ config: string }> {
    for (const name of ['ROLLCALL_NODE', 'RELEASE_NODE', 'ROLLCALL_URL']) setVariable(t, name, '')
    return {
      config: join(
        await directoryWith(t, { 'rollcall.yaml': { auth: 'none', topologies: { web: { sources } } } }),
        'rollcall.yaml',
      ),
    }
  }

  it('status points to --url', async (t) => {
    await assert.rejects(status(await write(t, { registry: {} })), { code: 'config', message: /status --url URL/ })
  })

  it('doctor checks the config and the sources, and says that it has not checked the nodes', async (t) => {
    const options = await write(t, { registry: {} }, { static: { nodes: ['a@h'] } })
    const [code, text] = await captureOutput(t, () => doctor(options))
    assert.equal(code, 0)
    assert.match(text, /discovery function.*web\/static lists 1 member.*! The nodes were not checked.*--url URL/s)
    const invalid = await write(t, { registry: { ttl: 'soon' } })
    assert.match((await captureOutput(t, () => doctor(invalid))).join(), /^1,.*ttl/s)
  })

  it('no command advises setting ROLLCALL_URL if it is set', async (t) => {
    const options = await write(t, { registry: {} })
    setVariable(t, 'ROLLCALL_URL', (await serve(t)).url)
    await assert.rejects(status({ ...options, mesh: true }), { message: /run rollcall status\.$/ })
    assert.doesNotMatch((await captureOutput(t, () => doctor(options))).join(), /set ROLLCALL_URL/i)
  })

  it('doctor warns of the node that is out and the cause, and of an unknown health, and exits with 0', async (t) => {
    const options = await write(t, { static: { nodes: ['a@h'] } })
    const { url, report } = await serve(t)
    setVariable(t, 'ROLLCALL_URL', url)
    const check = async () => (await captureOutput(t, () => doctor(options))).join()
    await report(WHOLE)
    assert.match(await check(), /^0,.*√ web is connected.*! jobs is unknown: No report .*job@h/s)
    const wiring = apart([[NODES[29]]], { code: 'cookie_rejected', unexpected: true })
    for (let round = 0; round < 2; round++) await report(wiring)
    assert.match(await check(), /^0,.*! web is degraded: app@n30 is out .*cookie_rejected/s)
  })

  it('doctor only warns if it cannot ask the function', async (t) => {
    const options = await write(t, { static: { nodes: ['a@h'] } })
    const { url } = await serve(t)
    setVariable(t, 'ROLLCALL_TOKEN', 'another-token')
    for (const [given, code] of Object.entries({ [url]: 'unauthenticated', 'no URL': 'usage' })) {
      setVariable(t, 'ROLLCALL_URL', given)
      const [exitCode, json] = await captureOutput(t, () => doctor({ ...options, json: true }))
      const { group, status: result, code: found } = JSON.parse(json).checks.at(-1)
      assert.deepEqual([exitCode, group, result, found], [0, 'function', 'warning', code])
    }
  })

  it('doctor does not need the variables of the deployed function', async (t) => {
    const options = await write(t, { registry: { store: 'dynamodb', table: '${A_TABLE_OF_THE_STACK}' } })
    assert.match((await captureOutput(t, () => doctor(options))).join(), /^0,.*set A_TABLE_OF_THE_STACK/s)
    const invalid = await write(t, { registry: { store: 'dynamodb', table: '${A_TABLE_OF_THE_STACK}', ttl: 'soon' } })
    assert.match((await captureOutput(t, () => doctor(invalid))).join(), /^1,.*× .*ttl/s)
  })

  it('a config with a source that only an agent can query is taken for that of an agent', async (t) => {
    await assert.rejects(status(await write(t, { gossip: {} })), { message: /Cannot reach a running agent/ })
  })
})
