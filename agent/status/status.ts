// The document behind /v1/status. `rollcall status` and the status page both render it.
import type { ErrorInfo } from '../../core/common/error.ts'
import type { PlanTopologyReport } from '../../core/plan/types.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { isKnown, type SourceState } from '../../core/plan/state.ts'
import type { AgentPlan, GroupReport } from '../state/agent-plan.ts'
import type { RecentEvent } from '../loop/events.ts'
import type { NotReadyCause } from '../loop/readiness.ts'
import type { HealthView } from './metrics.ts'
import { peersOf, type PeerReport } from '../state/peers.ts'
import { VERSION } from '../../runtime/version.ts'

/** What an agent knows about itself, for `rollcall status` and for programs. All times are in ms since the Unix epoch. */
export interface AgentStatus {
  /** The time of this status, on the clock of the agent. */
  at: number
  version: string
  /** The name of this node, or of the controller. */
  self: NodeName
  /** This agent is a controller, not a node. It connects all peers to each other, and a connected peer is connected to all others. */
  controller?: true
  /** Why the node or the cluster is not ready, one message for each cause. Empty when the node is ready. */
  missing: string[]
  /** The same as `missing`, with the topology that each cause is about. Absent if there is none. */
  causes?: readonly NotReadyCause[]
  /** Why there is no plan, or why the last plan is out of date. */
  error?: ErrorInfo
  /** The agent changes no connection until `rollcall resume`. */
  paused?: true
  /** Empty before the first plan. */
  topologies: Record<string, PlanTopologyReport>
  peers: PeerReport[]
  /** At a controller: the sets of nodes that it connects to each other. Absent unless there are several. */
  groups?: readonly GroupReport[]
  /** At a controller: visible nodes in the cluster that no source lists. Absent if there are none. */
  unlisted?: readonly NodeName[]
  /** At a controller: listed nodes that run with `-hidden`. Absent if there are none. */
  hidden?: readonly NodeName[]
  /** A source listed this node earlier, and none does any more. */
  selfUnlisted?: true
  /** The last events, the newest first. */
  events: readonly RecentEvent[]
}

/** Collects the status of an agent. */
export function statusOf(view: HealthView): AgentStatus {
  const [plan, error] = [view.plan(), view.lastError()]
  const groups = plan?.groups ?? []
  const causes = view.causes?.() ?? []
  const { unlisted = [], hidden = [] } = view.oddNodes?.() ?? {}
  return {
    at: view.now(),
    version: VERSION,
    self: view.self,
    ...(view.isController && { controller: true }),
    missing: view.missing(),
    ...(causes.length > 0 && { causes }),
    ...(error && { error }),
    ...(plan?.paused && { paused: true }),
    topologies: plan?.topologies ?? {},
    peers: peersOf(plan, view.links()),
    ...(groups.length > 1 && { groups }),
    ...(unlisted.length > 0 && { unlisted }),
    ...(hidden.length > 0 && { hidden }),
    ...(plan && isSelfUnlisted(plan) && { selfUnlisted: true }),
    events: view.events.recent(),
  }
}

function isSelfUnlisted({ state, leave }: AgentPlan): boolean {
  const sources = Object.values(state.topologies).flatMap((topology) => Object.values(topology.sources))
  // A partial response, or a DNS sample, often lacks this node.
  const hasDropped = (source: SourceState) =>
    !source.listed.includes(state.self) && (source.missing[state.self]?.misses ?? 1) > 0
  return !leave && isKnown(state, state.self) && sources.every(hasDropped)
}
