import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { request, type ServerResponse } from 'node:http'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { after, before, describe, it, type TestContext } from 'node:test'
import { readFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { parseConfig } from '../../../../core/config/config.ts'
import { serve } from '../../../../functions/node.ts'
import { temporaryDirectory } from '../../../support/cli-process.ts'
import { openCluster } from '../../../support/cluster.ts'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { nowhere, serveLoopback, serveSigningProxy } from '../../../support/loopback.ts'
import { startUpstream, type Upstream } from '../../../support/upstream.ts'
import { blocks } from '../../../support/documents.ts'
import { createMemoryLog } from '../../../support/scripted.ts'
import { makeCertificates } from '../../../support/certificates.ts'
import { COUNT_NODEDOWN, type Peer } from '../erlang.ts'
import { freePort } from '../../../support/free-ports.ts'
import { lossesOf, startClient } from './erlang-client.ts'
import { missingReleases, releases } from '../../../support/otp.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { itInFullRun } from '../../../support/suites.ts'
import { until } from '../../../support/until.ts'
import { stubPlan } from './stub-plan.ts'

const QUERY = 'app.mesh.test'
const [FIRST, SECOND, THIRD] = ['127.0.0.11', '127.0.0.12', '127.0.0.13'] as const
const ALL = [FIRST, SECOND, THIRD]
// The client plans after each disconnect.
const REQUEST_PLAN = 'rollcall_agent ! {nodedown, guest@host, []}'

describe('the client for Erlang', { skip: missingPrograms('erl', 'elixir'), timeout: 600_000 }, () => {
  let upstream: Upstream

  before(async () => {
    upstream = await startUpstream()
  })

  after(async () => {
    await upstream?.close()
  })

  async function serveWeb(t: TestContext, source: object, policy: object = {}): Promise<string> {
    const raw = { auth: 'local', topologies: { web: { interval: '100ms', sources: [source], policy } } }
    const config = parseConfig(raw, { file: 'test', env: {} })
    const { url, close } = await serve({ config, log: createMemoryLog(), port: 0 })
    t.after(close)
    return url
  }

  /** Starts nodes that DNS can list: all have the basename `app`, and the same port at different addresses. They need no epmd. */
  async function startNodes(t: TestContext, addresses: readonly string[]): Promise<Peer[]> {
    const { boot } = await openCluster(t, { flags: ['-erl_epmd_port', String(await freePort())] })
    const epmdPort = await freePort()
    return await Promise.all(addresses.map((address) => boot(`app@${address}`, { epmdPort })))
  }

  const dns = () => ({
    dns: { query: QUERY, server: upstream.server, types: ['A'], basename: 'app', timeout: '300ms' },
  })

  for (const otp of releases) {
    it(`finds its cluster over https on OTP ${otp}, and asks no function whose certificate another CA has signed`, {
      skip: missingReleases([otp]),
    }, async (t) => {
      const directory = await temporaryDirectory({})
      t.after(() => directory.remove())
      const { tls } = makeCertificates(directory.path)
      const url = await serveWeb(t, { registry: { store: 'memory' } })
      const [key, cert] = await Promise.all([readFile(tls.key), readFile(tls.cert)])
      const proxy = createServer({ key, cert }, (asked, reply) => {
        const { method = '', headers, url: path = '' } = asked
        const sent = request(`${url}${path}`, { method, headers }, (received) => {
          reply.writeHead(received.statusCode ?? 500, received.headers)
          received.pipe(reply)
        })
        sent.on('error', () => reply.destroy())
        asked.pipe(sent)
      }).listen(0, '127.0.0.1')
      await once(proxy, 'listening')
      t.after(() => {
        proxy.closeAllConnections()
        proxy.close()
      })
      const { boot } = await openCluster(t, { otp })
      const names = ['one', 'two', 'stranger'].map((name) => `${name}@127.0.0.1`)
      const peers = await Promise.all(names.map((name) => boot(name)))
      const secure = `https://127.0.0.1:${(proxy.address() as AddressInfo).port}`
      const optionsFor = (ca: string) =>
        `url => "${secure}", topology => web, register => true, cacertfile => "${dirname(tls.ca)}/${ca}"`
      const [one, two, stranger] = peers as [Peer, Peer, Peer]
      await startClient(stranger, optionsFor('other.pem'))
      for (const peer of [one, two]) await startClient(peer, optionsFor('ca.pem'))
      await untilFullMesh([one, two])
      await until('the reason', () => Promise.resolve(/in cacertfile/.test(stranger.output())))
      assert.equal(await stranger.evaluate('nodes()'), '[]')
    })
  }

  it('sends its token in the second header once a proxy has replaced the first', async (t) => {
    const auth = [
      {
        name: 'nodes',
        sha256: createHash('sha256').update('of-the-nodes').digest('hex'),
        verbs: ['read', 'plan', 'register'],
      },
    ]
    const config = parseConfig(
      { topologies: { web: { sources: [{ registry: { store: 'memory' } }] } }, auth },
      { file: 'test', env: {} },
    )
    const served = await serve({ config, log: createMemoryLog(), port: 0 })
    t.after(served.close)
    const { url, tokens } = await serveSigningProxy(t, served.url)
    const { boot } = await openCluster(t)
    const peers = await Promise.all(['a', 'b'].map((name) => boot(`${name}@127.0.0.1`)))
    for (const peer of peers)
      await startClient(peer, `url => "${url}", topology => web, register => true, token => "of-the-nodes"`)
    await untilFullMesh(peers)
    // The first registration and the first plan of a node are sent together.
    const without = tokens.filter((token) => token === undefined).length
    assert.ok(without >= 2 && without <= 4, `${without} requests without it`)
  })

  itInFullRun(
    'disconnects no node while the source behind the function fails, is empty, incomplete or malformed',
    async (t) => {
      upstream.say(QUERY, ALL)
      const url = await serveWeb(t, dns(), { disconnect: 'absent', grace: '500ms' })
      const peers = await startNodes(t, ALL)
      for (const peer of peers) await startClient(peer, `url => "${url}", topology => web`)
      await untilFullMesh(peers)
      for (const { evaluate } of peers) await evaluate(COUNT_NODEDOWN)
      // Each fault lasts for 15 queries, three times as long as `grace`.
      const faults: Record<string, (turn: number) => Parameters<Upstream['say']>[1]> = {
        'an error': () => 'servfail',
        'a timeout': () => 'silence',
        'an empty answer': () => [],
        'more than half of the nodes left out': () => [FIRST],
        'another part of the nodes each time': (turn) => ALL.filter((_, index) => index !== turn % 3),
        'a record that is no node': () => ['0.0.0.0', ...ALL],
      }
      for (const [fault, reply] of Object.entries(faults)) {
        for (let turn = 0; turn < 15; turn++) {
          upstream.say(QUERY, reply(turn))
          await upstream.whenAsked(QUERY, upstream.asked(QUERY) + 1)
        }
        assert.equal(await lossesOf(peers), 0, fault)
        upstream.say(QUERY, ALL)
      }
      await untilFullMesh(peers)
    },
  )

  it('does not connect to a node in order to remove it, if it has left since the plan', async (t) => {
    const [first, second] = await startNodes(t, [FIRST, SECOND])
    assert.ok(first && second)
    await first.evaluate(COUNT_NODEDOWN)
    assert.equal(await first.evaluate(`rollcall_mesh:evict('${second.node}', <<"missing">>)`), 'ok')
    assert.deepEqual([await first.evaluate('nodes()'), await lossesOf([first])], ['[]', 0])
  })

  it('sends a leave notice to its peers when it leaves', async (t) => {
    upstream.say(QUERY, [FIRST, SECOND])
    const url = await serveWeb(t, dns())
    const [leaver, peer] = await startNodes(t, [FIRST, SECOND])
    assert.ok(leaver && peer)
    await startClient(leaver, `url => "${url}", topology => web`)
    await untilFullMesh([leaver, peer])
    const recipients = await leaver.evaluate(`
      [erlang:trace(Traced, true, [send]) || Traced <- [whereis(rollcall_agent), new_processes]],
      ok = rollcall:leave(),
      Delivered = erlang:trace_delivered(all),
      receive {trace_delivered, all, Delivered} -> ok end,
      {messages, Traces} = process_info(self(), messages),
      lists:usort([Node || {trace, _, send, {says, _, leaves, _}, {rollcall_agent, Node}} <- Traces])`)
    assert.equal(recipients, `['${peer.node}']`)
  })

  itInFullRun(
    'stays out after it left, and its peers lose no other node and stop dialling it, while DNS still lists it',
    async (t) => {
      upstream.say(QUERY, ALL)
      const url = await serveWeb(t, dns())
      const peers = await startNodes(t, ALL)
      for (const peer of peers) await startClient(peer, `url => "${url}", topology => web`)
      await untilFullMesh(peers)
      const [leaver, ...others] = peers
      assert.ok(leaver)
      for (const { evaluate } of others) await evaluate(COUNT_NODEDOWN)
      assert.equal(await leaver.evaluate('rollcall:leave()'), 'ok')
      // Long enough for several plans of each client.
      await upstream.whenAsked(QUERY, upstream.asked(QUERY) + 30)
      await untilFullMesh(others)
      assert.equal(await leaver.evaluate('nodes()'), '[]')
      // On a busy machine a peer can connect it once more, and gets the notice then.
      const losses = await lossesOf(others)
      await upstream.whenAsked(QUERY, upstream.asked(QUERY) + 30)
      assert.equal(await lossesOf(others), losses)
      for (const { evaluate } of others) {
        assert.equal(await evaluate('lists:usort(ets:tab2list(losses))'), `[{'${leaver.node}'}]`)
      }
    },
  )

  it('skips listed names that no Erlang node can have, says so, and is formed without them', async (t) => {
    const nodes = [`app@${FIRST}`, `app@${SECOND}`, `app@${THIRD}:4000`, 'app~1@localhost']
    const url = await serveWeb(t, { static: { nodes } })
    const peers = await startNodes(t, [FIRST, SECOND])
    const [first = assert.fail()] = peers
    await startClient(first, `url => "${url}", topology => web`)
    await untilFullMesh(peers)
    await until('the cluster to form', async () => /formed => true/.test(await first.evaluate('rollcall:status()')))
    await until('the warning', () => Promise.resolve(/skipped 2 of the listed nodes/.test(first.output())))
    // The client does not rely on the function for that, because each name becomes an atom.
    const names = '[<<"a@h:4000">>, <<"a~1@h">>, <<"a@fd00::1">>, <<"a@1:2:3:4:5:6:7:8">>]'
    assert.equal(await first.evaluate(`lists:map(fun rollcall_text:is_name/1, ${names})`), '[false,false,true,true]')
  })

  it('acts only on a complete response from a rollcall function', async (t) => {
    const order = stubPlan({ lines: 'leave\n' }).trimEnd()
    const responses: ((response: ServerResponse) => void)[] = [
      (response) => response.end(order),
      (response) => response.end('formed yes\nleave\n'),
      (response) => response.writeHead(200, { 'Content-Length': 1_000 }).write(`${order}\n`, () => response.destroy()),
      (response) => response.writeHead(500).end(`${order}\n`),
      (response) => response.writeHead(302, { Location: '/elsewhere' }).end(`${order}\n`),
      (response) => response.end(`<html>${order}\n</html>\n`),
      (response) => response.end(`${'connect a@h new\n'.repeat(10_000)}${order}\n`),
    ]
    let asked = 0
    let reply = responses[0]
    const { url } = await serveLoopback(t, (request, response) => {
      request.resume()
      asked++
      response.setHeader('Content-Type', 'text/plain')
      reply?.(response)
    })
    const peers = await startNodes(t, [FIRST, SECOND])
    const [first, second] = peers
    assert.ok(first && second)
    await first.evaluate(`net_kernel:connect_node('${second.node}')`)
    await startClient(first, `url => "${url}", topology => web`)
    for (reply of responses) {
      const before = asked
      await first.evaluate(REQUEST_PLAN)
      await until('the client to ask', () => asked > before)
      await until('the client to report it', async () => /plan =>/.test(await first.evaluate('rollcall:status()')))
    }
    await untilFullMesh(peers)
    reply = (response) => response.end(`${order}\n`)
    await first.evaluate(REQUEST_PLAN)
    await until('the node to leave', async () => (await first.evaluate('nodes()')) === '[]')
  })

  it('refuses options that it cannot use, says why, and does not start without the url of a function', async (t) => {
    const [peer] = await startNodes(t, [FIRST])
    const start = async (options: string) =>
      await peer?.evaluate(`process_flag(trap_exit, true), rollcall:start_link(${options})`)
    const web = 'topology => web, url => "http://127.0.0.1:1"'
    assert.equal(await start('#{topology => web, url => nil}'), 'ignore')
    const table: [options: string, expected: RegExp][] = [
      ['#{url => "http://127.0.0.1:1"}', /Missing option topology/],
      [`#{${web}, regsiter => true}`, /regsiter.*url, topology, /],
      ['[{topology, web}, {url, "https://me:hunter2@a.test"}]', /option url.*https:/],
      [`#{${web}, register => #{meta => #{zone => {}}}}`, /option register.*true, false or/],
      [`#{${web}, join_timeout => "5s"}`, /option join_timeout.*milliseconds/],
      ['#{topology => web, url => "https://a.test", cacertfile => "/nowhere"}', /no such file or directory/],
    ]
    for (const [options, expected] of table) assert.match((await start(options)) ?? '', expected)
  })

  for (const otp of releases) {
    it(`takes options as Elixir writes them, and refuses others with a string, on OTP ${otp}`, {
      skip: missingReleases([otp]),
    }, async (t) => {
      const { boot } = await openCluster(t, { otp })
      const url = await serveWeb(t, { registry: { store: 'memory' } })
      const peer = await boot('app@127.0.0.1', { isElixir: true })
      const refusal = 'Process.flag(:trap_exit, true); :rollcall.start_link(url: "a.test", topology: "web")'
      assert.match(await peer.evaluate(refusal), /{:rollcall, "Invalid option url: \\"a\.test/)
      await peer.evaluate(`{:ok, _} = :supervisor.start_child(:kernel_sup, :rollcall.child_spec(
        url: "${url}\\n",
        topology: " web",
        proxy: {{"127.0.0.1", ${new URL(await nowhere()).port}}, ["127.0.0.1"]},
        register: [ttl: 30_000, meta: [zone: "a"]]))`)
      const members = async () => await (await fetch(`${url}/v1/topologies/web/members`)).text()
      await until('the registration', async () => (await members()).includes('"zone":"a"'))
    })
  }

  it('starts with the child specs of its README, in Elixir and in Erlang', async (t) => {
    const readme = await readFile(new URL('../../../../clients/erlang/README.md', import.meta.url), 'utf8')
    const elixir = blocks(readme, 'elixir').find((text) => text.startsWith('children')) ?? ''
    const erlang = blocks(readme, 'erlang').find((text) => text.startsWith('Client')) ?? ''
    const { boot } = await openCluster(t)
    const url = await serveWeb(t, { registry: { store: 'memory' } })
    const [one, two] = await Promise.all([boot('elixir@127.0.0.1', { isElixir: true }), boot('erlang@127.0.0.1')])
    await one.evaluate(`System.put_env("ROLLCALL_URL", "${url}")
      spawn(fn -> (${elixir.replace(/\n\n/, ';')}); Process.sleep(:infinity) end)`)
    await two.evaluate(`os:putenv("ROLLCALL_URL", "${url}"),
      {ok, {_, [Spec]}} = begin ${erlang.trim().replace(/\.$/, '')} end,
      {ok, _} = supervisor:start_child(kernel_sup, Spec)`)
    await until('a mesh of both', async () => (await two.evaluate('nodes()')) === "['elixir@127.0.0.1']")
  })
})
