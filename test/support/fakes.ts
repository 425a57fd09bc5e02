import type { Config, SourceConfig } from '../../core/config/config.ts'
import { AnyCodeError } from '../../core/common/error.ts'
import { type Observation, up } from '../../core/model/member.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { defaultPolicy, type Policy } from '../../core/model/policy.ts'
import { driverOf } from '../../agent/distributions/adapter.ts'
import type { Distribution } from '../../agent/distributions/distribution.ts'
import { type ClusterDriver, NO_CLUSTER_FINDINGS, type NodeDriver } from '../../agent/distributions/driver.ts'
import { createEvents } from '../../agent/run/events.ts'
import type { AgentPlan } from '../../agent/state/agent-plan.ts'
import type { Facts } from '../../agent/state/facts.ts'
import type { ConnectionReport } from '../../agent/state/inputs.ts'
import { reachOf } from '../../agent/state/reach.ts'
import { NODE_ROLE } from '../../agent/state/role.ts'
import { snapshotOf } from '../../agent/state/snapshot.ts'
import type { StatusView } from '../../agent/status/view.ts'
import type { MeshReport, Survey } from '../../agent/run/survey.ts'
import type { Source } from '../../sources/source.ts'
import type { Log } from '../../runtime/log.ts'
import * as z from 'zod/mini'

/** A mesh in memory. It records the calls, and a test can connect and disconnect nodes. */
export interface FakeMesh extends Distribution {
  readonly links: Set<NodeName>
  readonly calls: string[]
}

/** Dials succeed at once unless the test gives another behaviour. */
export function createFakeMesh(self: NodeName, behaviour: Partial<Distribution> = {}): FakeMesh {
  const links = new Set<NodeName>()
  const calls: string[] = []
  const mesh: FakeMesh = {
    self,
    isNode: behaviour.isNode ?? false,
    links,
    calls,
    async list() {
      calls.push('list')
      return behaviour.list === undefined ? [...links] : await behaviour.list()
    },
    async connect(node, options) {
      calls.push(`connect ${node}`)
      await behaviour.connect?.(node, options)
      links.add(node)
    },
    async disconnect(node, options) {
      calls.push(`disconnect ${node} ${options.reason}`)
      await behaviour.disconnect?.(node, options)
      links.delete(node)
    },
    async leave() {
      calls.push('leave')
      await behaviour.leave?.()
      links.clear()
    },
    async close() {
      calls.push('close')
      await behaviour.close?.()
    },
  }
  const { changes } = behaviour
  return { ...mesh, ...(changes && { changes }) }
}

/** What a sidecar can do beyond a distribution. */
export interface NodeBehaviour
  extends Partial<Pick<NodeDriver, 'incarnation' | 'linksOf' | 'pairs' | 'stay' | 'track'>> {
  readonly leaveNotices?: () => ConnectionReport['leaveNotices']
}

/** The driver of one node over a distribution. An agent takes it as its `distribution`. */
export function createFakeDriver(mesh: Distribution, { leaveNotices, ...behaviour }: NodeBehaviour = {}): NodeDriver {
  const driver = { ...driverOf(mesh), ...behaviour }
  return {
    ...driver,
    async report() {
      const report = await driver.report()
      return { ...report, incarnation: driver.incarnation(), leaveNotices: leaveNotices?.() ?? {} }
    },
  }
}

/** The driver of a controller over a distribution, which lists the nodes that are connected to all others. */
export function createFakeController(mesh: Distribution): ClusterDriver {
  return {
    ...driverOf(mesh),
    kind: 'cluster',
    confirm: async () => undefined,
    creationOf: () => undefined,
    cookieLabelOf: () => undefined,
    relayScan: async () => undefined,
    remove: async () => undefined,
    configure: () => undefined,
    answerBootCalls: async () => undefined,
  }
}

/** What the driver of a node reports to `step`. */
export function reportOf(connected: NodeName[], leaveNotices = {}): ConnectionReport {
  return { ...NO_CLUSTER_FINDINGS, connected, leaveNotices }
}

/** A log that stores its lines. */
export function createFakeLog(): Log & { lines: string[] } {
  const lines: string[] = []
  const note = (level: string) => (fields: object, message: string) => {
    lines.push(`${level} ${(fields as { type?: string }).type ?? ''} ${message}`)
  }
  return { lines, debug: note('debug'), info: note('info'), warn: note('warn'), error: note('error') }
}

/** A source that answers with the given function. */
export function looking(look: NonNullable<Source<unknown>['look']>): Source<unknown> {
  return { options: z.unknown(), look }
}

/** A source that always lists these nodes. */
export function listing(nodes: () => readonly NodeName[]): Source<unknown> {
  return looking(async (_options, { source, now }) => complete(source, now(), nodes()))
}

export function complete(source: string, at: number, nodes: readonly NodeName[]): Observation {
  return { source, at, outcome: 'complete', members: nodes.map(up) }
}

export function failing(code: string): Source<unknown> {
  return looking(async () => {
    throw new AnyCodeError(code, `[test] expected an answer, got ${code}`)
  })
}

/** A config with the topology `web` and the given sources, by id. `loadSource` finds them. */
export function configOf(
  sources: Record<string, Source<unknown>>,
  {
    intervalMs = 5_000,
    policy = {},
    agent = {},
  }: { intervalMs?: number; policy?: Partial<Policy>; agent?: Partial<Config['agent']> } = {},
): { config: Config; loadSource: (source: SourceConfig) => Promise<Source<unknown>> } {
  const config: Config = {
    node: 'a@10.0.0.1',
    topologies: {
      web: {
        intervalMs,
        sources: Object.keys(sources).map((id) => ({ id, kind: 'static', options: {} })),
        policy: { ...defaultPolicy, ...policy },
      },
    },
    agent: { leaveOnExit: false, ...agent },
    log: { level: 'silent' },
  }
  return {
    config,
    async loadSource({ id }) {
      const source = sources[id]
      if (source === undefined) throw new TypeError(`no source ${id}`)
      return source
    },
  }
}

/** A survey that always has this report. */
export function createFakeSurvey(report: MeshReport): Survey {
  return {
    report: async () => report,
    last: () => report,
    missingConnections: () => report.missingConnections,
    run: async () => undefined,
  }
}

/** A view whose snapshot is the real one of the facts in its fields. A test can copy it with other facts. */
export interface FakeView extends StatusView, Omit<Facts, 'plan'> {
  /** The errors in its steps are the failed dials. */
  plan(): AgentPlan | undefined
}

/** The configured topologies with these sources, by topology. */
export function topologiesOf(sources: Record<string, readonly string[]>): Facts['topologies'] {
  const topologyOf = (ids) => ({ policy: defaultPolicy, sources: ids.map((id) => ({ id })) })
  return Object.fromEntries(Object.entries(sources).map(([name, ids]) => [name, topologyOf(ids)]))
}

/** The view of a sidecar. By default it has no plan and no connection, and is ready as soon as it has a plan. */
export function createFakeView(given: Partial<FakeView> = {}): FakeView {
  return {
    now: 2_000,
    self: 'a@10.0.0.1',
    role: NODE_ROLE,
    topologies: topologiesOf({ web: ['dns', 'ec2'] }),
    plan: () => undefined,
    links: new Set(),
    wasFormed: new Set(['web']),
    snapshot() {
      const plan = this.plan()
      const failed = [...(plan?.connect ?? []), ...(plan?.hold ?? [])].filter(({ lastError }) => lastError)
      const failures = new Map(failed.map(({ node, lastError: error }) => [node, { error, reach: reachOf(error) }]))
      return snapshotOf({ ...this, plan, failures })
    },
    dialFailures: () => new Map(),
    disconnects: () => new Map(),
    bootCalls: () => undefined,
    hasListed: () => false,
    isConfigChanged: () => false,
    confirm: async () => undefined,
    events: createEvents(createFakeLog),
    survey: createFakeSurvey({ at: 0, by: 'a@10.0.0.1', missingConnections: 0, nodes: [] }),
    ...given,
  }
}
