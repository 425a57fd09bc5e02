import { explainStep } from '../../agent/distributions/erlang/preflight.ts'
import { createEvents } from '../../agent/loop/events.ts'
import { CLUSTER_ROLE } from '../../agent/state/role.ts'
import type { MeshReport, NodeReport } from '../../agent/loop/survey.ts'
import { type Observation, up } from '../../core/model/member.ts'
import { plan } from '../../core/plan/plan.ts'
import { defaultPolicy } from '../../core/model/policy.ts'
import { createFakeLog, createFakeSurvey, createFakeView, type FakeView, topologiesOf } from './fakes.ts'

const NOW = 1_700_000_000_000

/** An agent in a mesh of `count` nodes, as its page sees it. Broken: nodes are not connected, one refuses, one hangs, and a source fails. */
export function viewOf({ count, broken = false }: { count: number; broken?: boolean }): FakeView {
  const nodes = Array.from({ length: count }, (_, index) => `shop@10.0.${index >> 6}.${(index % 64) + 10}`)
  const [self = '', ...others] = nodes
  const lost = new Set(broken ? others.filter((_, index) => index % 7 === 1) : [])
  const links = new Set(others.filter((node) => !lost.has(node)))
  const response = (at: number): Observation => ({ source: 'dns', at, outcome: 'complete', members: nodes.map(up) })
  const failure = {
    code: 'unreachable',
    message: 'Cannot reach http://127.0.0.1:8500 (ECONNREFUSED). Check that the Consul agent is running.',
  }
  const consul = (at: number): Observation =>
    broken && at > 0
      ? { source: 'consul', at: NOW + at, outcome: 'failed', error: failure }
      : { ...response(NOW + at), source: 'consul' }
  const web = { sources: ['dns', 'consul'], intervalMs: 5_000, policy: { ...defaultPolicy } }
  const first = plan(undefined, {
    self,
    now: NOW,
    links: [...links],
    topologies: { shop: { ...web, observations: [response(NOW), consul(0)] } },
  })
  const at = 240_000
  const topologies = { shop: { ...web, observations: [response(NOW + at - 2_000), consul(at - 4_000)] } }
  const outcomes = [...lost].map((node) => ({ node, ok: false, code: 'cookie_rejected' }))
  const decided = plan(first.state, { self, now: NOW + at, links: [...links], topologies, outcomes })
  const errors = [
    {
      code: 'cookie_rejected',
      message: 'The cookie was rejected. Set RELEASE_COOKIE to the same value on both nodes.',
    },
    { code: 'timeout', message: 'No connection within 10 s. Check whether a firewall drops the packets.' },
  ]
  const explain = <Entry extends { node: string }>(entry: Entry, index: number) => {
    const error = errors[index % 2] ?? { code: '', message: '' }
    return {
      ...entry,
      lastError: {
        ...error,
        message: `${entry.node}: ${error.message}`,
        at: NOW + at - 3_000 * (index + 1),
        attempt: index + 1,
        since: NOW,
      },
    }
  }
  const shown = { ...decided, connect: decided.connect.map(explain), hold: decided.hold.map(explain) }
  const events = createEvents(createFakeLog, () => NOW + time)
  let time = 0
  for (const node of links) events.emit({ type: 'nodeup', node, message: 'node connected' })
  events.emit({ type: 'formed', topology: 'shop', message: 'shop is formed, after 412 ms' })
  time = 200_000
  for (const event of broken ? first.events : []) if (event.type !== 'member_listed') events.emit(event)
  for (const event of decided.events) if (event.type !== 'member_listed') events.emit(event)
  for (const [index, node] of [...lost].slice(0, 3).entries()) {
    time += 3_000
    events.emit({ type: 'dial_failed', node, ...(errors[index % 2] ?? { code: '', message: '' }) })
  }
  const survey = createFakeSurvey(reportOf(nodes, { lost, broken, at: NOW + at - 8_000 }))
  return createFakeView({
    self,
    topologies: topologiesOf({ shop: ['dns', 'consul'] }),
    plan: () => shown,
    links,
    events,
    survey,
    now: NOW + at,
  })
}

/** A controller of `count` nodes. Those at the indexes `down` do not respond, and those at `apart` cannot connect to the first one. */
export function controllerOf({
  count,
  down = [],
  apart = [],
}: {
  count: number
  down?: number[]
  apart?: number[]
}): FakeView {
  const self = 'rollcall@ops'
  const nodes = Array.from({ length: count }, (_, index) => `shop@10.0.${index >> 6}.${(index % 64) + 10}`)
  const [dead = [], outside = []] = [down, [...down, ...apart]].map((indexes) =>
    nodes.filter((_, index) => indexes.includes(index)),
  )
  const links = new Set(nodes.filter((node) => !outside.includes(node)))
  const observations: Observation[] = [{ source: 'dns', at: NOW, outcome: 'complete', members: nodes.map(up) }]
  const shop = { sources: ['dns'], intervalMs: 5_000, policy: { ...defaultPolicy }, observations }
  const decided = plan(undefined, { self, isController: true, now: NOW, links: [...links], topologies: { shop } })
  const events = createEvents(createFakeLog, () => NOW - 180_000)
  const hold = outside.map((node, index) => {
    const error = dead.includes(node)
      ? { code: 'timeout', message: `${node} did not respond in time.` }
      : {
          code: 'pair_apart',
          message: `${node} and ${nodes[0]} cannot connect to each other. ${explainStep('port', node, nodes[0] ?? '')}`,
        }
    events.emit({ type: 'dial_failed', node, ...error })
    return {
      node,
      reason: 'backoff' as const,
      lastError: { ...error, at: NOW, attempt: 9, since: NOW - 180_000 * (index + 1) },
    }
  })
  const rows = nodes.map((node): NodeReport => {
    if (dead.includes(node)) return { node, error: { code: 'not_connected', message: 'no connection' } }
    return { node, missing: links.has(node) ? outside : nodes.filter((other) => other !== node) }
  })
  return createFakeView({
    self,
    role: CLUSTER_ROLE,
    topologies: topologiesOf({ shop: ['dns'] }),
    plan: () => ({ ...decided, connect: [], hold }),
    links,
    events,
    survey: createFakeSurvey({ at: NOW, by: self, missingConnections: outside.length * links.size, nodes: rows }),
    now: NOW + 2_000,
  })
}

function reportOf(
  nodes: readonly string[],
  { lost, broken, at }: { lost: ReadonlySet<string>; broken: boolean; at: number },
): MeshReport {
  const [by = ''] = nodes
  const halves = (one: number, other: number) => broken && one % 9 === 4 && other % 5 === 2
  const rows = nodes.map((node, index): NodeReport => {
    if (lost.has(node))
      return {
        node,
        error: { code: 'not_connected', message: `${by} is not connected to ${node}.` },
      }
    if (broken && index === 5)
      return {
        node,
        error: {
          code: 'rpc_timeout',
          message: `${node} did not list its connections: {error,{erpc,timeout}}.`,
        },
      }
    return {
      node,
      missing: nodes.filter(
        (other, column) =>
          other !== node && ((lost.has(other) && index % 2 === 0) || halves(index, column) || halves(column, index)),
      ),
    }
  })
  const sets = new Map(rows.map((row) => [row.node, new Set('missing' in row ? row.missing : [])]))
  const pairs = nodes.flatMap((node, index) =>
    nodes.slice(index + 1).filter((other) => sets.get(node)?.has(other) || sets.get(other)?.has(node)),
  )
  return { at, by, missingConnections: pairs.length, nodes: rows }
}
