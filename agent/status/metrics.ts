// The metrics of an agent, for /metrics and OpenTelemetry.
import type { SourceState } from '../../core/plan/state.ts'
import type { HoldReason, SourceReport } from '../../core/plan/types.ts'
import { type Metric, renderMetrics, type Sample } from '../../runtime/exposition.ts'
import { VERSION } from '../../runtime/version.ts'
import type { AgentPlan, GroupReport } from '../state/agent-plan.ts'
import { countPeers } from '../state/peers.ts'
import type { Snapshot } from '../state/snapshot.ts'
import { isResponding, sourceIdsOf } from './describe-source.ts'
import type { StatusView } from './view.ts'

// These limits bound the cardinality. A network outage takes all nodes away at once, and each has a series of its own.
const MAX_OUTSIDE = 100
// If each node has a basename of its own, each is a group.
const MAX_GROUPS = 100

type TopologyReport = AgentPlan['topologies'][string]

const NO_HOLDS: Readonly<Record<HoldReason, number>> = {
  dialling: 0,
  backoff: 0,
  round_full: 0,
  grace: 0,
  misses: 0,
  source_failed: 0,
  doubted: 0,
  budget: 0,
  limit: 0,
  policy: 0,
  leaving: 0,
  disputed: 0,
  not_chosen: 0,
}

/** The metrics of an agent in the text format of Prometheus. */
export function describeMetrics(view: StatusView): string {
  return renderMetrics(metricsOf(view))
}

/**
 * The metrics of an agent. Every gauge exists from the start, and is 0 while its value is unknown: an alert on a missing metric never fires.
 */
export function metricsOf(view: StatusView): Metric[] {
  const snapshot = view.snapshot()
  const { plan } = snapshot
  const boot = view.bootCalls()
  const topologies = Object.entries(sourceIdsOf(snapshot.topologies))
  // While the connections are unknown, those of the last plan may all be gone.
  const current = snapshot.connections.status === 'true' ? snapshot : undefined
  const groups = (current?.plan?.groups ?? [])
    .toSorted((one, other) => unformedFirst(one) - unformedFirst(other))
    .slice(0, MAX_GROUPS)

  function perTopology(value: (report: TopologyReport) => number): Sample[] {
    return topologies.map(([topology]) => {
      const report = current?.plan?.topologies[topology]
      return [{ topology }, report === undefined ? 0 : value(report)]
    })
  }
  function perSource(value: (report: SourceReport, state?: SourceState) => number | undefined): Sample[] {
    return topologies.flatMap(([topology, sources]) =>
      sources.map((source): Sample => {
        const report = plan?.topologies[topology]?.sources[source]
        const state = plan?.state.topologies[topology]?.sources[source]
        return [{ topology, source }, (report && value(report, state)) ?? 0]
      }),
    )
  }

  const holds = { ...NO_HOLDS }
  for (const { reason } of current?.plan?.hold ?? []) holds[reason]++
  return [
    gauge(
      'build_info',
      'Always 1. The labels are the version of rollcall and the name of the node, or of the controller.',
      [[{ version: VERSION, node: snapshot.self }, 1]],
    ),
    gauge(
      'distribution_up',
      '1 if the node responds to its agent, else 0. At a controller, 0 while all nodes are unresponsive at once.',
      [[{}, Number(current !== undefined)]],
    ),
    gauge(
      'links',
      'Nodes that this node is connected to, members or not. At a controller, the fully connected nodes.',
      [[{}, current?.links.size ?? 0]],
    ),
    gauge(
      'peers',
      'Members other than this node, by state. At a controller, all members.',
      by('state', Object.entries(countPeers(current?.peers ?? []))),
    ),
    gauge(
      'mesh_missing_connections',
      'Pairs of members that are not connected to each other, if at least one of the two could be asked. One agent in the cluster counts them once a minute; the others report 0.',
      [[{}, current === undefined ? 0 : view.survey.missingConnections()]],
    ),
    gauge(
      'node_outside_timestamp_seconds',
      `Since when a member is silent or cannot be connected to all others, in Unix time, with the code of the last error. Only at a controller, for at most ${MAX_OUTSIDE} nodes.`,
      snapshot.role.answersForAll ? outside(snapshot) : [],
    ),
    gauge(
      'formed',
      '1 if the sources have responded and minPeers members are connected, else 0. Other members may still be missing.',
      Array.from(snapshot.formed, ([topology, { status }]) => [{ topology }, Number(status === 'true')]),
    ),
    gauge(
      'group_formed',
      `1 if the group is formed, else 0. Only at a controller, for at most ${MAX_GROUPS} groups.`,
      groups.map(({ name, formed }) => [{ group: name }, Number(formed)]),
    ),
    gauge(
      'group_nodes',
      'Nodes of the group that are connected to all its other nodes, and nodes that are outside. Only at a controller.',
      groups.flatMap(({ name, nodes, connected }): Sample[] => [
        [{ group: name, state: 'connected' }, connected],
        [{ group: name, state: 'outside' }, nodes.length - connected],
      ]),
    ),
    gauge(
      'guard',
      'Members kept connected by mass-removal protection, because too many are missing from the sources at once.',
      perTopology(({ guard }) => guard?.absent ?? 0),
    ),
    gauge(
      'held',
      'Nodes for which the last plan starts no dial or disconnect yet, by reason.',
      by('reason', Object.entries(holds)),
    ),
    gauge(
      'source_members',
      'Members in the last successful response of the source.',
      perSource(({ listed }) => listed),
    ),
    gauge(
      'source_up',
      '1 if the last lookup of the source succeeded, else 0.',
      perSource((report) => Number(isResponding(report))),
    ),
    gauge(
      'source_doubted',
      '1 if the last successful response of the source claims to be complete but is suspect, so that it removes no node, else 0.',
      perSource(({ doubted }) => Number(doubted ?? false)),
    ),
    gauge(
      'source_empty',
      '1 if the last response of the source lists no node, else 0. The code label says why it is empty.',
      topologies.flatMap(([topology, sources]) => sources.map((source) => emptiness(topology, source, plan))),
    ),
    gauge(
      'source_asked_timestamp_seconds',
      'When the last lookup was made, successful or not, in Unix time. For a discovery function, when it queried its sources. 0 if never.',
      perSource(({ at }) => at && at / 1_000),
    ),
    gauge(
      'source_answered_timestamp_seconds',
      'When the source last responded, in Unix time. 0 if never.',
      perSource((_report, state) => state?.answeredAt && state.answeredAt / 1_000),
    ),
    gauge('trouble', 'Ongoing problems, by the type of the event that began each.', by('type', view.events.troubles())),
    counter('dial_failures_total', 'Failed dials, by error code.', by('code', view.dialFailures())),
    counter(
      'disconnects_total',
      "Members that lost their connection, by OTP's nodedown_reason.",
      by('reason', view.disconnects()),
    ),
    counter(
      'boot_calls_total',
      'Calls of booting nodes, by result. Only at a controller with boot.',
      by('result', Object.entries(boot?.calls ?? {})),
    ),
    counter(
      'boot_wait_seconds_total',
      'How long booting nodes have waited for this controller.',
      boot === undefined ? [] : [[{}, boot.waitedMs / 1_000]],
    ),
    counter('events_total', 'Events, by type.', by('type', view.events.counts())),
  ]
}

/** The nodes that a controller could not connect. Those that have been failing longest come first. */
function outside({ outsiders }: Snapshot): Sample[] {
  const failed = outsiders.flatMap(({ name: node, code, since }) => (since === undefined ? [] : { node, code, since }))
  const first = failed.toSorted((one, other) => one.since - other.since).slice(0, MAX_OUTSIDE)
  return first.map(({ node, code, since }) => [{ node, code }, since / 1_000])
}

function unformedFirst({ formed }: GroupReport): number {
  return formed ? 1 : 0
}

function emptiness(topology: string, source: string, plan: AgentPlan | undefined): Sample {
  const { outcome, listed, code = 'nobody' } = plan?.topologies[topology]?.sources[source] ?? {}
  const isEmpty = outcome === 'complete' && listed === 0
  return [{ topology, source, code: isEmpty ? code : '' }, Number(isEmpty)]
}

function gauge(name: string, help: string, samples: Sample[]): Metric {
  return { name: `rollcall_${name}`, type: 'gauge', help, samples }
}

function counter(name: string, help: string, samples: Sample[]): Metric {
  return { name: `rollcall_${name}`, type: 'counter', help, samples }
}

function by(label: string, counts: Iterable<readonly [string, number]>): Sample[] {
  return [...counts].map(([text, count]) => [{ [label]: text }, count])
}
