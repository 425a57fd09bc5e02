// Agents for the tests of the page and of `rollcall status`. A test chooses only the faults: the plan is that of `plan()`, and all that an agent
// concludes is that of `snapshotOf`.
import { explainStep } from '../../agent/distributions/erlang/preflight.ts'
import { createEvents } from '../../agent/run/events.ts'
import { countMissing, type NodeReport } from '../../agent/run/survey.ts'
import type { DialFailure } from '../../agent/state/agent-plan.ts'
import { reachOf } from '../../agent/state/reach.ts'
import { roleOf } from '../../agent/state/role.ts'
import { snapshotOf } from '../../agent/state/snapshot.ts'
import type { Observation } from '../../core/model/member.ts'
import { defaultPolicy } from '../../core/model/policy.ts'
import { plan } from '../../core/plan/plan.ts'
import { complete, createFakeLog, createFakeSurvey, createFakeView, type FakeView, topologiesOf } from './fakes.ts'

const NOW = 1_700_000_000_000
const STARTED_AT = NOW - 240_000
const CONSUL_DOWN = { code: 'unreachable', message: 'Cannot reach http://127.0.0.1:8500 (ECONNREFUSED).' }
const DIAL_ERRORS = [
  { code: 'cookie_rejected', message: 'The cookie was rejected. Set RELEASE_COOKIE to the same value on both nodes.' },
  { code: 'timeout', message: 'No connection within 10 s. Check whether a firewall drops the packets.' },
]

interface Observed {
  /** The last response of each source. At the start, each one listed all nodes. */
  responses: Observation[]
  /** The last dial of each node that is not connected. */
  failed: Map<string, DialFailure>
  /** The result of the survey. */
  rows: NodeReport[]
}

const nodesOf = (count: number) => Array.from({ length: count }, (_, n) => `shop@10.0.${n >> 6}.${(n % 64) + 10}`)

/** An agent that dialled its nodes at its start. It is a controller unless it is one of them. */
function agentOf(self: string, nodes: string[], { responses, failed, rows }: Observed): FakeView {
  const isController = !nodes.includes(self)
  const links = nodes.filter((node) => node !== self && !failed.has(node))
  const sources = responses.map(({ source }) => source)
  const shop = { sources, intervalMs: 5_000, policy: { ...defaultPolicy, dialsPerRound: Infinity } }
  const inputOf = (now: number, observations: Observation[]) => {
    return { self, isController, now, links, topologies: { shop: { ...shop, observations } } }
  }
  const listings = sources.map((source) => complete(source, STARTED_AT, nodes))
  const first = plan(undefined, inputOf(STARTED_AT, listings))
  const outcomes = Array.from(failed, ([node, { code }]) => ({ node, ok: false, code }))
  // The last dials began just now, so their nodes are in backoff.
  const redialled = plan(first.state, inputOf(NOW - 1, []))
  const last = plan(redialled.state, { ...inputOf(NOW, responses), outcomes })

  let time = STARTED_AT
  const events = createEvents(createFakeLog, () => time)
  for (const node of links) events.emit({ type: 'nodeup', node, message: 'node connected' })
  events.emit({ type: 'formed', topology: 'shop', message: 'shop is formed, after 412 ms' })
  time = NOW
  for (const event of last.events) events.emit(event)
  for (const [node, { code, message }] of [...failed].slice(0, 3))
    events.emit({ type: 'dial_failed', node, code, message })

  return createFakeView({
    now: NOW,
    self,
    role: roleOf(isController),
    topologies: topologiesOf({ shop: sources }),
    plan: () => last,
    links: new Set(links),
    failures: new Map(Array.from(failed, ([node, error]) => [node, { error, reach: reachOf(error) }])),
    snapshot() {
      return snapshotOf({ ...this, plan: this.plan() })
    },
    events,
    survey: createFakeSurvey({ at: NOW - 8_000, by: self, missingConnections: countMissing(rows), nodes: rows }),
  })
}

/** A sidecar in a mesh of `count` nodes. Broken: some nodes refuse it or time out, other pairs are not connected, one node hangs, and a source fails. */
export function viewOf({ count, broken = false }: { count: number; broken?: boolean }): FakeView {
  const nodes = nodesOf(count)
  const [self] = nodes
  const lost = nodes.filter((_, index) => broken && index % 7 === 2)
  const failed = new Map(
    lost.map((node, index) => {
      return [node, { ...DIAL_ERRORS[index % 2], at: NOW - 3_000 * (index + 1), attempt: index + 1, since: STARTED_AT }]
    }),
  )
  const misses = (one: number, other: number) =>
    broken && one !== other && ((other % 7 === 2 && one % 2 === 0) || (one % 9 === 4 && other % 5 === 2))
  const rows = nodes.map((node, index): NodeReport => {
    if (failed.has(node))
      return { node, error: { code: 'not_connected', message: `${self} is not connected to ${node}.` } }
    if (broken && index === 5) return { node, error: { code: 'rpc_timeout', message: `${node} did not respond.` } }
    return { node, missing: nodes.filter((_, other) => misses(index, other) || misses(other, index)) }
  })
  const failure = { source: 'consul', at: NOW - 4_000, outcome: 'failed', error: CONSUL_DOWN } as const
  const responses = [complete('dns', NOW - 2_000, nodes), broken ? failure : complete('consul', NOW - 4_000, nodes)]
  return agentOf(self, nodes, { responses, failed, rows })
}

/** A controller of `count` nodes. Those at the indexes `down` do not respond, and those at `apart` cannot connect to the first one. */
export function controllerOf({ count, down = [], apart = [] }: { count: number; down?: number[]; apart?: number[] }) {
  const nodes = nodesOf(count)
  const [first] = nodes
  const outside = nodes.filter((_, index) => down.includes(index) || apart.includes(index))
  const isDown = (node: string) => down.some((index) => nodes[index] === node)
  const failed = new Map(
    outside.map((node, index) => {
      const pair = `${node} and ${first} cannot connect to each other. ${explainStep('port', node, first)}`
      const [code, message] = isDown(node) ? ['timeout', `${node} did not respond in time.`] : ['pair_apart', pair]
      return [node, { code, message, at: NOW - 2_000, attempt: 9, since: STARTED_AT + 60_000 * (index % 3) }]
    }),
  )
  const rows = nodes.map((node): NodeReport => {
    if (isDown(node)) return { node, error: { code: 'not_connected', message: 'no connection' } }
    return { node, missing: failed.has(node) ? nodes.filter((other) => other !== node) : outside }
  })
  return agentOf('rollcall@ops', nodes, { responses: [complete('dns', NOW - 2_000, nodes)], failed, rows })
}
