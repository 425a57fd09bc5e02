import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createAgent } from '../../../agent/agent.ts'
import { driverOf } from '../../../agent/distributions/adapter.ts'
import type { NodeDriver } from '../../../agent/distributions/driver.ts'
import { distributionOf } from '../../../agent/distributions/member.ts'
import { atom, type Term, tuple } from '../../../beam/etf/term.ts'
import { type MemberNode, startMember } from '../../../beam/member.ts'
import { parseConfig } from '../../../core/index.ts'
import { configOf, createFakeLog, listing } from '../../support/fakes.ts'
import { freePort } from '../../support/free-ports.ts'
import { HANG_MS, soon, until } from '../../support/until.ts'

const options = () => ({ signal: new AbortController().signal })

interface TestNode {
  readonly node: MemberNode
  readonly distribution: NodeDriver
}

/** Starts members on the same port of different addresses. Each has a distribution whose changes are read, as an agent does. */
async function members(t: TestContext, count: number): Promise<TestNode[]> {
  const port = await freePort()
  const starting = Array.from({ length: count }, async (_, index) => {
    const node = await startMember({ name: `m@127.0.0.${index + 1}`, cookie: 'c', port, env: {} })
    const distribution = driverOf(distributionOf(node))
    const stop = new AbortController()
    const changes = distribution.changes(stop.signal)[Symbol.asyncIterator]()
    const reading = (async () => {
      while (!(await changes.next()).done);
    })()
    t.after(async () => {
      stop.abort()
      await reading
      await node.stop()
    })
    return { node, distribution }
  })
  return await Promise.all(starting)
}

const leftOf = async ({ distribution }: TestNode) => Object.keys((await distribution.report()).leaveNotices)

test('a JavaScript node that leaves sends its peers a leave notice, and its next connection announces that it stays', async (t) => {
  const [a, b, c] = (await members(t, 3)) as [TestNode, TestNode, TestNode]
  await a.distribution.connect(b.node.name, options())
  await a.distribution.connect(c.node.name, options())
  await a.distribution.leave([], 'command')
  for (const peer of [b, c]) await until('the leave notice', async () => (await leftOf(peer)).join() === a.node.name)
  // The notice arrives before the end of the connection, and a dial over an open one succeeds.
  await until('the end of the connection', () => b.node.nodes().length === 0)
  await assert.rejects(b.distribution.connect(a.node.name, options()), { code: 'not_allowed' })
  await a.distribution.connect(b.node.name, options())
  await until('a notice to be withdrawn', async () => (await leftOf(b)).length === 0)
  assert.deepEqual(await leftOf(c), [a.node.name])
})

test('a JavaScript node that cancels its leave accepts connections, even if it opens none', async (t) => {
  const [a, b] = (await members(t, 2)) as [TestNode, TestNode]
  await a.distribution.connect(b.node.name, options())
  await a.distribution.leave([], 'command')
  await a.distribution.stay()
  await b.distribution.connect(a.node.name, options())
  await until('the notice to be withdrawn', async () => (await leftOf(b)).length === 0)
})

test('a leave notice counts only for its sender, and is acknowledged only to a process on that node', async (t) => {
  const [a, b] = (await members(t, 2)) as [TestNode, TestNode]
  await a.distribution.connect(b.node.name, options())
  const heard = Promise.withResolvers<Term>()
  a.node.register('me', { info: heard.resolve })
  const me = a.node.whereis('me') ?? assert.fail()
  const says = (about: string, intent: string, sender: Term) =>
    a.node.send({ node: b.node.name, name: 'rollcall_agent' }, tuple(atom('says'), atom(about), atom(intent), sender))
  await says('m@127.0.0.9', 'leaves', { ...me, node: 'm@127.0.0.9' })
  await says(a.node.name, 'leaves', { ...me, node: 'm@127.0.0.9' })
  await says(a.node.name, 'leaves', atom('me'))
  await says(a.node.name, 'hesitates', me)
  await a.node.send({ node: b.node.name, name: 'rollcall_agent' }, atom('heard'))
  await a.node.ping(b.node.name)
  assert.deepEqual(await leftOf(b), [])
  await says(a.node.name, 'leaves', me)
  assert.deepEqual(await soon('an acknowledgement', heard.promise), atom('heard'))
  assert.deepEqual([await leftOf(b), b.node.nodes()], [[a.node.name], [a.node.name]])
})

test('a second agent for the same JavaScript node reports its connections too', async (t) => {
  const [a, b] = (await members(t, 2)) as [TestNode, TestNode]
  const stop = new AbortController()
  const changes = distributionOf(a.node).changes?.(stop.signal)[Symbol.asyncIterator]() ?? assert.fail()
  const next = changes.next()
  await a.distribution.connect(b.node.name, options())
  assert.deepEqual((await soon('a change', next)).value, { node: b.node.name, up: true })
  stop.abort()
  await changes.return?.()
  assert.ok(a.node.whereis('rollcall_agent'))
})

test("the agent of a program's own node dials only Erlang names, though its config has no distribution", async (t) => {
  const [{ node, distribution } = assert.fail()] = await members(t, 1)
  const { config, loadSource } = configOf({ s: listing(() => [node.name, 'm~1@127.0.0.1']) })
  const agent = createAgent({ ...config, node: node.name }, { distribution, loadSource, log: createFakeLog() })
  t.after(() => agent.stop())
  await agent.discover()
  assert.deepEqual([agent.plan()?.state.peers, agent.missing()].map(Object.keys), [[], []])
})

test('a JavaScript node reports why a connection has ended, once', async (t) => {
  const [a, b] = (await members(t, 2)) as [TestNode, TestNode]
  await a.distribution.connect(b.node.name, options())
  await a.distribution.disconnect(b.node.name, { ...options(), reason: 'absent' })
  await until('the end of the connection', () => a.node.nodes().length === 0)
  const [first, second] = [await a.distribution.report(), await a.distribution.report()]
  assert.deepEqual(first.drops, new Map([[b.node.name, { reason: 'disconnect' }]]))
  assert.deepEqual(second.drops, new Map())
})

test('a JavaScript node gives its own connections beside those of its peers', async (t) => {
  const [a, b] = (await members(t, 2)) as [TestNode, TestNode]
  await a.distribution.connect(b.node.name, options())
  const links = await a.distribution.linksOf?.([a.node.name, b.node.name], { ...options(), timeoutMs: HANG_MS })
  assert.deepEqual(links, [[b.node.name], [a.node.name]])
})

test("an agent refuses a program's own node if its config is that of a controller", async (t) => {
  const [{ node } = assert.fail()] = await members(t, 1)
  const raw = {
    distribution: { beam: { mode: 'controller', cookie: 'c' } },
    topologies: { web: { sources: [{ static: { nodes: [node.name] } }] } },
  }
  const agent = createAgent(parseConfig(raw), { distribution: distributionOf(node), log: createFakeLog() })
  t.after(() => agent.stop())
  await assert.rejects(agent.discover(), { code: 'config', message: /mode: controller/ })
})
