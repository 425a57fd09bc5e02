import assert from 'node:assert/strict'
import { tmpdir } from 'node:os'
import { describe, it, type TestContext } from 'node:test'
import { parseConfig } from '../../../../core/config/config.ts'
import { serve } from '../../../../functions/node.ts'
import { runCli } from '../../../support/cli-process.ts'
import { openCluster } from '../../../support/cluster.ts'
import { untilFullMesh } from '../../../support/full-mesh.ts'
import { serveLoopback } from '../../../support/loopback.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { createMemoryLog } from '../../../support/scripted.ts'
import { until } from '../../../support/until.ts'
import type { Peer } from '../erlang.ts'
import { PATIENT, statusOf, untilStatus } from './client-lab.ts'
import { startClient } from './erlang-client.ts'

const RECORD_NODEDOWNS = `on_event => fun
  ([rollcall, nodedown], _, #{node := Node, reason := Reason}) ->
    persistent_term:put(nodedowns, persistent_term:get(nodedowns, []) ++ [{Node, Reason}]);
  (_, _, _) -> ok
end`

const nameOf = (basename: string) => `${basename}@127.0.0.1`

/** The client's warnings so far. */
async function warningsOf(peer: Peer): Promise<string> {
  const mark = crypto.randomUUID()
  await peer.evaluate(`logger:notice("${mark}")`)
  await until('the end of the log', () => peer.output().includes(mark))
  return [...peer.output().matchAll(/WARNING REPORT.*\s+(rollcall: .*)/g)].map(([, message]) => message).join('\n')
}

/** Starts a function whose source lists these nodes. */
async function openListing(t: TestContext, listed: readonly string[], policy = {}) {
  const source = { listed, status: 200 }
  const api = await serveLoopback(t, (_request, response) => {
    response.writeHead(source.status).end(JSON.stringify(source.listed.map((each) => ({ name: nameOf(each) }))))
  })
  const web = { interval: '200ms', sources: [{ http: { url: api.url, node: '{name}' } }], policy }
  const config = parseConfig({ auth: 'local', topologies: { web } }, { file: 'test', env: {} })
  const { url, close } = await serve({ config, log: createMemoryLog(), port: 0 })
  t.after(close)
  const cluster = await openCluster(t)
  const boot = (basename: string, cookie?: string) => cluster.boot(nameOf(basename), { cookie })

  async function start(basename: string, cookie?: string): Promise<Peer> {
    const peer = await boot(basename, cookie)
    await startClient(peer, `url => "${url}", topology => web, ${PATIENT}, ${RECORD_NODEDOWNS}`)
    return peer
  }

  return { url, source, boot, start, stopFunction: close }
}

describe('the reports of the client', { skip: missingPrograms('erl'), concurrency: 3, timeout: 600_000 }, () => {
  it('count the first node as joined while the others are stopped, but no nodes with a wrong cookie', async (t) => {
    const { start } = await openListing(t, ['a', 'b', 'c', 'd'])
    const first = await start('a')
    assert.deepEqual([await statusOf(first, 'joined'), await statusOf(first, 'formed')], ['true', 'false'])
    await start('b')
    assert.equal(await warningsOf(first), '')
    for (const basename of ['c', 'd']) {
      const wrong = await start(basename, 'wrong')
      assert.equal(await statusOf(wrong, 'joined'), 'false')
      assert.match(await warningsOf(wrong), /rejects this node's cookie/)
    }
  })

  it('count a node as joined once it has minPeers', async (t) => {
    const { start } = await openListing(t, ['a', 'b'], { minPeers: 1 })
    const first = await start('a')
    assert.equal(await statusOf(first, 'joined'), 'false')
    await start('b')
    await untilStatus(first, 'joined', 'true')
  })

  it('warn of a crash but not of a shutdown, and miss neither node once it is delisted', async (t) => {
    const { start, source } = await openListing(t, ['a', 'b', 'c'])
    const [last, stopped, killed] = await Promise.all(source.listed.map((basename) => start(basename)))
    await untilFullMesh([last, stopped, killed])
    stopped.signal('SIGTERM')
    await untilStatus(last, 'troubles', /node b in epmd/)
    assert.equal(await warningsOf(last), '')
    await killed.kill()
    await untilStatus(last, 'troubles', /node c in epmd/)
    assert.match(await warningsOf(last), /node c in epmd|connect to c@/)
    assert.deepEqual([await statusOf(last, 'joined'), await statusOf(last, 'formed')], ['true', 'false'])
    source.listed = ['a']
    await untilStatus(last, 'formed', 'true')
    assert.equal(await statusOf(last, 'troubles'), '#{}')
    source.listed = ['a', 'b']
    await untilStatus(last, 'formed', 'false')
    assert.match(await statusOf(last, 'troubles'), /b@/)
  })

  it("give the reason for each peer's disconnect, also in the function, and none for a shell", async (t) => {
    const { url, boot, start } = await openListing(t, ['a', 'b', 'c'])
    const [last, stopped, shell] = await Promise.all([start('a'), start('b'), boot('shell')])
    await untilFullMesh([last, stopped])
    await until('the first report', async () => {
      const { members } = await (await fetch(`${url}/v1/topologies/web/health`)).json()
      return members[0].report !== undefined
    })
    stopped.signal('SIGTERM')
    await untilStatus(last, 'disconnects', /connection_closed/)
    await last.evaluate(`true = net_kernel:hidden_connect_node('${shell.node}'),
      erlang:disconnect_node('${shell.node}')`)
    assert.equal(await warningsOf(last), '')
    assert.doesNotMatch(last.output(), /disconnected from/)

    const frozen = await start('c')
    await frozen.freeze()
    // These ticks let `net_ticktime` pass at once.
    await last.evaluate('[net_kernel ! tick || _ <- lists:seq(1, 20)]')
    await untilStatus(last, 'disconnects', /net_tick_timeout/)
    assert.match(await warningsOf(last), /disconnected from c@\S+ \(net_tick_timeout\)/)
    assert.equal(
      await last.evaluate('persistent_term:get(nodedowns)'),
      `[{'${stopped.node}',connection_closed},{'${frozen.node}',net_tick_timeout}]`,
    )
    const counted = 'rollcall_function_disconnects_total{topology="web",reason="net_tick_timeout"} 1'
    await until('the counter', async () => (await (await fetch(`${url}/metrics`)).text()).includes(counted))
    const { stdout } = await runCli(['status', '--url', url], { cwd: tmpdir() })
    assert.match(stdout, /a@\S+ +1 net_tick_timeout, last from c@.*\n +a@\S+ +1 connection_closed, last from b@/)
  })

  it('name a failing source, and do not improve when the function is down', async (t) => {
    const { start, source, stopFunction } = await openListing(t, ['a', 'b'])
    const first = await start('a')
    await start('unlisted')
    source.status = 500
    await untilStatus(first, 'sources', /failed/)
    assert.match(await warningsOf(first), /^.*http source failed \(http_500\).*$/)
    source.status = 200
    await until('the recovery', () => first.output().includes('http source responds again'))
    await stopFunction()
    await untilStatus(first, 'troubles', /plan =>/)
    assert.equal(await statusOf(first, 'formed'), 'false')
  })
})
