import assert from 'node:assert/strict'
import { join } from 'node:path'
import { suite, type TestContext, test } from 'node:test'
import { createAgent } from '../../../../agent/agent.ts'
import { runRound } from '../../../../agent/once.ts'
import { createClient } from '../../../../clients/typescript/client.ts'
import { parseConfig } from '../../../../core/config/config.ts'
import { serve } from '../../../../functions/node.ts'
import { temporaryDirectory } from '../../../support/cli-process.ts'
import { createFakeLog } from '../../../support/fakes.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { until } from '../../../support/until.ts'
import { startEpmd, startErl } from '../erlang.ts'

const [A, B] = ['a@127.0.0.1', 'b@127.0.0.1']
const cookie = 'cron'
const origin = { file: 'test', env: {} }

/** Starts two nodes, and connects them with one job each. */
async function setUp(t: TestContext, interval = '100ms') {
  const log = createFakeLog()
  const epmd = await startEpmd()
  t.after(() => epmd.stop())
  const directory = await temporaryDirectory()
  t.after(() => directory.remove())
  const web = { interval, sources: [{ registry: { store: 'memory', ttl: '10m' } }] }
  const { url, close } = await serve({
    config: parseConfig({ auth: 'local', topologies: { web } }, origin),
    log,
    port: 0,
  })
  t.after(close)
  const client = createClient({ url, topology: 'web' })

  function configOf(node: string) {
    const distribution = { beam: { cookie, epmd: { port: epmd.port } } }
    const topologies = { web: { sources: [{ function: { url, register: true } }] } }
    return parseConfig({ node, distribution, topologies, agent: { state: join(directory.path, node) } }, origin)
  }

  async function start(name: string) {
    const peer = await startErl({ name, cookie, epmdPort: epmd.port })
    t.after(() => peer.kill())
    return peer
  }

  /** Runs each job twice. That of a node without peers may fail. */
  async function runJobs(): Promise<void> {
    for (const node of [A, B, A, B])
      await runRound(configOf(node), { log }).catch((error) => assert.equal(error.code, 'not_formed'))
  }

  async function leave(node: string): Promise<void> {
    const agent = createAgent(configOf(node), { log })
    try {
      await agent.leave()
    } finally {
      await agent.stop()
    }
  }

  const listed = async (node: string) => (await client.members()).members.find((member) => member.node === node)
  const [a, b] = await Promise.all([start(A), start(B)])
  await runJobs()
  assert.equal(await a.evaluate('nodes()'), `['${B}']`)
  return { a, b, client, start, runJobs, leave, listed }
}

suite('a node with its own cron job', { skip: missingPrograms('erl', 'epmd'), timeout: 300_000 }, () => {
  test('stays out after a leave while it runs, and joins after its restart', async (t) => {
    const { a, b, start, runJobs, leave, listed } = await setUp(t)
    await leave(B)
    await runJobs()
    assert.equal(await b.evaluate('nodes()'), '[]')
    await b.kill()
    await start(B)
    await runJobs()
    assert.equal(await a.evaluate('nodes()'), `['${B}']`)
    assert.equal((await listed(B))?.status, 'up')
  })

  test('stays out after a leave while the function repeats a cached list', async (t) => {
    const { b, runJobs, leave } = await setUp(t, '1h')
    await leave(B)
    for (let minute = 0; minute < 5; minute++) {
      await runJobs()
      assert.equal(await b.evaluate('nodes()'), '[]')
    }
  })

  test('leaves a lease whose id has no creation, but not that of a running agent', async (t) => {
    const { b, client, runJobs, leave, listed } = await setUp(t)
    await client.register({ node: B, id: 'an-agent' })
    await leave(B)
    assert.equal((await listed(B))?.status, 'up')
    await client.register({ node: B, id: 'once' })
    await leave(B)
    await runJobs()
    assert.equal(await b.evaluate('nodes()'), '[]')
  })

  test('is deregistered under its own id by a leave after it has stopped', async (t) => {
    const { b, leave, listed } = await setUp(t)
    const before = await listed(B)
    await b.kill()
    await leave(B)
    await until('the deregistration', async () => (await listed(B))?.status === 'leaving')
    assert.equal((await listed(B))?.id, before?.id)
  })
})
