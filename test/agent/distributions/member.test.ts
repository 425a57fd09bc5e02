import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createAgent } from '../../../agent/agent.ts'
import type { Distribution } from '../../../agent/distributions/distribution.ts'
import { distributionOf } from '../../../agent/distributions/member.ts'
import { atom, type Term, tuple } from '../../../beam/etf/term.ts'
import { type MemberNode, startMember } from '../../../beam/member.ts'
import { configOf, createFakeLog, listing } from '../../support/fakes.ts'
import { freePort } from '../../support/free-ports.ts'
import { soon, until } from '../../support/until.ts'

const options = () => ({ signal: new AbortController().signal })

interface Speaking {
  readonly node: MemberNode
  readonly distribution: Distribution
}

/** Starts members on the same port of different addresses. Each has a distribution whose changes are read, as an agent does. */
async function members(t: TestContext, count: number): Promise<Speaking[]> {
  const port = await freePort()
  const starting = Array.from({ length: count }, async (_, index) => {
    const node = await startMember({ name: `m@127.0.0.${index + 1}`, cookie: 'c', port, env: {} })
    const distribution = distributionOf(node)
    const stop = new AbortController()
    const changes = distribution.changes?.(stop.signal)[Symbol.asyncIterator]() ?? assert.fail()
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

const leftOf = ({ distribution }: Speaking) => Object.keys(distribution.farewells?.() ?? {})

test('a member that leaves says so to its peers, and its next connection says that it stays', async (t) => {
  const [a, b, c] = (await members(t, 3)) as [Speaking, Speaking, Speaking]
  await a.distribution.connect(b.node.name, options())
  await a.distribution.connect(c.node.name, options())
  await a.distribution.leave()
  await until('the farewells', () => [b, c].every((peer) => leftOf(peer).join() === a.node.name), { timeoutMs: 10_000 })
  await assert.rejects(b.distribution.connect(a.node.name, options()), { code: 'not_allowed' })
  await a.distribution.connect(b.node.name, options())
  await until('the end of one', () => leftOf(b).length === 0, { timeoutMs: 10_000 })
  assert.deepEqual(leftOf(c), [a.node.name])
})

test('a member that stays after all accepts connections, also if it makes none', async (t) => {
  const [a, b] = (await members(t, 2)) as [Speaking, Speaking]
  await a.distribution.connect(b.node.name, options())
  await a.distribution.leave()
  await a.distribution.stay?.()
  await b.distribution.connect(a.node.name, options())
  await until('its word', () => leftOf(b).length === 0, { timeoutMs: 10_000 })
})

test('a node can say farewell only for itself, and gets an answer only at itself', async (t) => {
  const [a, b] = (await members(t, 2)) as [Speaking, Speaking]
  await a.distribution.connect(b.node.name, options())
  const heard = Promise.withResolvers<Term>()
  a.node.register('me', { info: heard.resolve })
  const me = a.node.whereis('me') ?? assert.fail()
  const says = (about: string, word: string, speaker: Term) =>
    a.node.send({ node: b.node.name, name: 'rollcall_agent' }, tuple(atom('says'), atom(about), atom(word), speaker))
  await says('m@127.0.0.9', 'leaves', { ...me, node: 'm@127.0.0.9' })
  await says(a.node.name, 'leaves', { ...me, node: 'm@127.0.0.9' })
  await says(a.node.name, 'leaves', atom('me'))
  await says(a.node.name, 'hesitates', me)
  await a.node.send({ node: b.node.name, name: 'rollcall_agent' }, atom('heard'))
  await a.node.ping(b.node.name)
  assert.deepEqual(leftOf(b), [])
  await says(a.node.name, 'leaves', me)
  assert.deepEqual(await soon('an answer', heard.promise), atom('heard'))
  assert.deepEqual([leftOf(b), b.node.nodes()], [[a.node.name], [a.node.name]])
})

test('a second agent at the same member reports its connections too', async (t) => {
  const [a, b] = (await members(t, 2)) as [Speaking, Speaking]
  const stop = new AbortController()
  const changes = distributionOf(a.node).changes?.(stop.signal)[Symbol.asyncIterator]() ?? assert.fail()
  const next = changes.next()
  await a.distribution.connect(b.node.name, options())
  assert.deepEqual((await soon('a change', next)).value, { node: b.node.name, up: true })
  stop.abort()
  await changes.return?.()
  assert.ok(a.node.whereis('rollcall_agent'))
})

test("the agent of a program's member dials only Erlang names, though its config has no distribution", async (t) => {
  const [{ node, distribution } = assert.fail()] = await members(t, 1)
  const { config, loadSource } = configOf({ s: listing(() => [node.name, 'm~1@127.0.0.1']) })
  const agent = createAgent({ ...config, node: node.name }, { distribution, loadSource, log: createFakeLog() })
  t.after(() => agent.stop())
  await agent.discover()
  assert.deepEqual([agent.plan()?.state.peers, agent.missing()].map(Object.keys), [[], []])
})
