import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createAgent } from '../../../../agent/agent.ts'
import { createSidecar } from '../../../../agent/distributions/sidecar/sidecar.ts'
import { distributionOf } from '../../../../agent/distributions/member.ts'
import type { MeshReport } from '../../../../agent/run/survey.ts'
import { startMember } from '../../../../beam/member.ts'
import { parseConfig } from '../../../../core/config/config.ts'
import { createFakeLog } from '../../../support/fakes.ts'
import { startEpmd, startErl } from '../erlang.ts'
import { freePort } from '../../../support/free-ports.ts'
import { missingPrograms } from '../../../support/programs.ts'
import { until } from '../../../support/until.ts'

const COOKIE = 'survey'
// A node that connects only when it is told to: otherwise the BEAM would complete the mesh by itself.
const FLAGS = ['-connect_all', 'false']
// Counts the nodes that connect to this one from now on, hidden ones too.
const COUNT = `register(ups, spawn(fun() ->
  ok = net_kernel:monitor_nodes(true, [{node_type, all}]),
  Loop = fun Loop(Ups) -> receive {nodeup, Node, _} -> Loop([Node | Ups]); {get, From} -> From ! {ups, Ups}, Loop(Ups); _ -> Loop(Ups) end end,
  Loop([]) end)), ok`
const UPS = 'ups ! {get, self()}, receive {ups, Ups} -> Ups end'

test('one agent sees which real nodes miss each other, and makes no connection for that', {
  skip: missingPrograms('erl'),
  timeout: 120_000,
}, async (t) => {
  const epmd = await startEpmd()
  t.after(() => epmd.stop())
  const names = ['a', 'b', 'c', 'd'].map((name) => `${name}@127.0.0.1`)
  const peers = await Promise.all(
    names.map((name) => startErl({ name, cookie: COOKIE, epmdPort: epmd.port, flags: FLAGS })),
  )
  t.after(() => Promise.all(peers.map((peer) => peer.kill())))
  const [a, b, c, d] = peers as [(typeof peers)[0], (typeof peers)[0], (typeof peers)[0], (typeof peers)[0]]
  const script = await startMember({ name: 'js@127.0.0.1', cookie: COOKIE, epmd: { port: epmd.port } })
  t.after(() => script.stop())
  for (const { node } of [b, c]) await script.connect(node)
  assert.equal(await b.evaluate(`net_kernel:connect_node('${d.node}')`), 'true')

  // The agent of a connects it to b, c, d and js. Between them only b-d, b-js and c-js stand: c-d, b-c and d-js are missing.
  const port = await freePort()
  const config = {
    node: a.node,
    distribution: { beam: { cookie: COOKIE, epmd: { port: epmd.port } } },
    topologies: { web: { interval: '1s', sources: [{ static: { nodes: [...names, script.name] } }] } },
    agent: { listen: `127.0.0.1:${port}` },
  }
  const log = createFakeLog()
  const agent = createAgent(parseConfig(config, { file: 'test', env: {} }), { log })
  t.after(() => agent.stop())
  await agent.start()
  const read = async (path: string) => (await (await fetch(`http://127.0.0.1:${port}${path}`)).json()) as MeshReport
  await until('all are connected to a', async () => (await a.evaluate('length(nodes(connected))')) === '5')
  // The other side of a connection may list it later.
  for (const peer of [b, c, d]) {
    await until(`${peer.node} to list a`, async () => (await peer.evaluate('nodes()')).includes(a.node))
  }
  await until('js to list a', () => script.nodes().includes(a.node))
  for (const peer of peers) assert.equal(await peer.evaluate(COUNT), 'ok')
  const linksBefore = script.nodes()

  const { nodes, missingConnections, by } = await read('/v1/mesh?fresh')
  assert.deepEqual(nodes, [
    { node: a.node, missing: [] },
    { node: b.node, missing: [c.node] },
    { node: c.node, missing: [b.node, d.node] },
    { node: d.node, missing: [c.node, script.name] },
    { node: script.name, missing: [d.node] },
  ])
  assert.deepEqual([missingConnections, by], [3, a.node])

  // A frozen node keeps its connection, and is a row of its own.
  await d.freeze()
  const frozen = await read('/v1/mesh?fresh')
  d.signal('SIGCONT')
  const row = frozen.nodes.find(({ node }) => node === d.node)
  assert.equal(row && 'error' in row && row.error.code, 'rpc_timeout')
  assert.equal(frozen.missingConnections, 3)

  for (const peer of peers) assert.equal(await peer.evaluate(UPS), '[]', `${peer.node} was dialled`)
  assert.deepEqual(script.nodes(), linksBefore)
})

test('a node without a connection is not asked, because a call would connect to it', {
  skip: missingPrograms('erl'),
  timeout: 120_000,
}, async (t) => {
  const epmd = await startEpmd()
  t.after(() => epmd.stop())
  const names = ['e@127.0.0.1', 'f@127.0.0.1'] as const
  const peers = await Promise.all(names.map((name) => startErl({ name, cookie: COOKIE, epmdPort: epmd.port })))
  t.after(() => Promise.all(peers.map((peer) => peer.kill())))
  const [self, other] = names
  const member = await startMember({ name: 'js@127.0.0.1', cookie: COOKIE, epmd: { port: epmd.port } })
  t.after(() => member.stop())
  const sidecar = createSidecar(
    { mode: 'sidecar', cookie: COOKIE, epmd: { port: epmd.port } },
    { self, log: createFakeLog() },
  )
  t.after(() => sidecar.close())
  const options = { timeoutMs: 5_000, signal: new AbortController().signal }
  for (const distribution of [sidecar, distributionOf(member)]) {
    const [answer] = (await distribution.linksOf?.([other], options)) ?? []
    assert.equal(answer && 'code' in answer && answer.code, 'not_connected')
  }
  assert.equal(await peers[1]?.evaluate('nodes(connected)'), '[]')
})
