import assert from 'node:assert/strict'
import { createAgent, type DialFailure, distributionOf } from 'rollcall/agent'
import type { MemberNode } from 'rollcall/beam'
import { parseConfig } from 'rollcall/core'
import {
  description,
  pageRoutes,
  readiness,
  type Route,
  type RouteCaller,
  type TopologyCache,
} from 'rollcall/functions'

const raw = {
  topologies: { web: { sources: [{ static: { nodes: ['own@10.0.0.1', 'peer@10.0.0.2'] } }] } },
  log: { level: 'silent' },
}
const config = parseConfig(raw, { file: 'own-objects.ts', env: {} })
const { web = assert.fail() } = config.topologies

// A program tests routes without an app.
const listing = { members: [{ node: 'peer@10.0.0.2', status: 'up' }], sources: [], ageMs: 0 }
const caller: RouteCaller = {
  authorization: 'Bearer mine',
  get: async (path) => Response.json(path === '/v1/topologies' ? { topologies: [{ topology: 'web' }] } : listing),
}
const nothing = () => undefined
const cache: TopologyCache = {
  topology: 'web',
  config: web,
  sources: [
    {
      id: 'own',
      limitMs: 1,
      due: nothing,
      put: nothing,
      last: nothing,
      answer: nothing,
      hasAnswered: () => true,
      retryAfterMs: () => 0,
    },
  ],
  refresh: nothing,
  snapshot: nothing,
  observations: () => [],
  retryAfterMs: () => 0,
  put: nothing,
  onAnswer: nothing,
}
const count: Route = (caches, { authorization }) => ({
  status: 200,
  headers: {},
  body: `${caches.length} ${authorization}`,
})
assert.equal((await count([cache], caller)).body, '1 Bearer mine')
assert.equal((await count([], { authorization: undefined, get: async (path) => new Response(path) })).status, 200)
for (const route of [description, readiness]) assert.equal((await route([cache], caller)).status, 200)
const page = await pageRoutes['/']?.([cache], caller)
assert.ok(typeof page?.body === 'string' && page.body.includes('peer@10.0.0.2'))

// An agent controls a node that the program implements.
const peers = new Set<string>()
const unused = () => assert.fail('not for an agent')
const node: MemberNode = {
  name: 'own@10.0.0.1',
  port: 9_100,
  servesEpmd: false,
  nodes: () => [...peers],
  connect: async (peer) => void peers.add(peer),
  disconnect: (peer) => void peers.delete(peer),
  leave: () => peers.clear(),
  ping: unused,
  send: unused,
  call: unused,
  cast: unused,
  rpc: unused,
  register: unused,
  expose: unused,
  monitor: unused,
  onLink: () => nothing,
  stop: async () => {},
}
const distribution = distributionOf(node)
const agent = createAgent(config, { distribution })
assert.deepEqual((await agent.discover()).connected, ['peer@10.0.0.2'])
await agent.leave()
assert.deepEqual(node.nodes(), [])
await agent.stop()
for await (const change of distribution.changes?.(AbortSignal.abort()) ?? []) assert.fail(change.node)

const failure: DialFailure = { code: 'timeout', message: 'no response', at: 0, attempt: 1 }
assert.equal(failure.attempt, 1)
