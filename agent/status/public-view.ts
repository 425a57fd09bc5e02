// The view that a program's `exportMetrics` gets. It is public, so it keeps its shape, and is rendered from the snapshot like every other report.
import type { NodeName } from '../../core/model/node-name.ts'
import type { Log } from '../../runtime/log.ts'
import type { BootStats } from '../state/boot-rules.ts'
import type { Events } from '../run/events.ts'
import type { Survey } from '../run/survey.ts'
import type { AgentPlan } from '../state/agent-plan.ts'
import { sourceIdsOf } from './describe-source.ts'
import type { StatusView } from './view.ts'

/** The values that the metrics of an agent show. */
export interface MetricsView {
  /** The name of this node, or of the controller. */
  readonly self: NodeName
  /** Whether this agent is a controller: it is not a node, and connects all nodes to each other. @default false */
  readonly isController?: boolean
  /** The ids of the sources of each configured topology. */
  readonly topologies: Readonly<Record<string, readonly string[]>>
  plan(): AgentPlan | undefined
  links(): ReadonlySet<NodeName>
  /** Whether the last attempt to list the connections succeeded. */
  isUp(): boolean
  /** How many dials have failed since the start, by error code. */
  dialFailures(): ReadonlyMap<string, number>
  /** The calls of booting nodes. Undefined without `boot`. */
  bootCalls?(): BootStats | undefined
  readonly survey: Pick<Survey, 'missingConnections'>
  readonly events: Pick<Events, 'counts' | 'troubles' | 'recent' | 'stream'>
}

/** What a metrics exporter is given. */
export interface ExportOptions {
  readonly view: MetricsView
  readonly signal: AbortSignal
  readonly log: Log
}

/** Renders the public view. */
export function publicViewOf(view: StatusView): MetricsView {
  const { self, role, topologies } = view.snapshot()
  return {
    self,
    isController: role.kind === 'cluster',
    topologies: sourceIdsOf(topologies),
    plan: () => view.snapshot().plan,
    links: () => view.snapshot().links,
    isUp: () => view.snapshot().connections.status === 'true',
    dialFailures: () => view.dialFailures(),
    bootCalls: () => view.bootCalls(),
    survey: view.survey,
    events: view.events,
  }
}
