// The document behind /v1/status. `rollcall status` and the status page both render it.
import type { ErrorInfo } from '../../core/common/error.ts'
import type { PlanTopologyReport } from '../../core/plan/types.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { RecentEvent } from '../run/events.ts'
import type { GroupReport } from '../state/agent-plan.ts'
import type { UnnamedAddress } from '../state/facts.ts'
import type { PeerReport } from '../state/peers.ts'
import type { Snapshot } from '../state/snapshot.ts'
import { type Condition, describeCause, type NotReadyCause } from '../state/ready.ts'
import { healthOf } from '../state/verdicts.ts'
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
  /** Whether nothing needs an operator. It decides the exit code of `rollcall status`. */
  health: Condition
  /** Why the node or the cluster is not ready, one message for each cause. Empty when the node is ready. */
  missing: string[]
  /** The same as `missing`, with the topology that each cause is about. Absent if there is none. */
  causes?: readonly NotReadyCause[]
  /** Why there is no plan, or why the last plan is out of date. */
  error?: ErrorInfo
  /** The agent changes no connection until `rollcall resume`. */
  paused?: true
  /** The caller's config file differs from the config that the agent runs. */
  configChanged?: true
  /** Empty before the first plan. */
  topologies: Record<string, PlanTopologyReport>
  peers: readonly PeerReport[]
  /** At a controller: listed addresses at which it could name no node. Absent if there are none. */
  unnamed?: readonly UnnamedAddress[]
  /** At a controller: the sets of nodes that it connects to each other. Absent unless there are several. */
  groups?: readonly GroupReport[]
  /** At a controller: visible nodes in the cluster that no source lists. Absent if there are none. */
  unlisted?: readonly NodeName[]
  /** At a controller: listed nodes that run with `-hidden`. Absent if there are none. */
  hidden?: readonly NodeName[]
  /** Connected nodes whose `global:sync` hangs. Absent if there are none. */
  unsynced?: readonly NodeName[]
  /** Connected peers that the sources no longer list, and that `disconnect: never` keeps. Absent if there are none. */
  delisted?: readonly NodeName[]
  /** A source listed this node earlier, and none does any more. */
  selfUnlisted?: true
  /** The last events, the newest first. */
  events: readonly RecentEvent[]
}

/** Renders the status of an agent. */
export function statusOf(snapshot: Snapshot, events: readonly RecentEvent[]): AgentStatus {
  const { at, self, role, plan, error, causes, peers, unnamed, unlisted, hidden, unsynced, delisted } = snapshot
  const groups = plan?.groups ?? []
  return {
    at,
    version: VERSION,
    self,
    ...(role.kind === 'cluster' && { controller: true }),
    health: healthOf(snapshot),
    missing: causes.map(describeCause),
    ...(causes.length > 0 && { causes }),
    ...(error && { error }),
    ...(plan?.paused && { paused: true }),
    topologies: plan?.topologies ?? {},
    peers,
    ...(unnamed.length > 0 && { unnamed }),
    ...(groups.length > 1 && { groups }),
    ...(unlisted.length > 0 && { unlisted }),
    ...(hidden.length > 0 && { hidden }),
    ...(unsynced.length > 0 && { unsynced }),
    ...(delisted.length > 0 && { delisted }),
    ...(snapshot.isSelfUnlisted && { selfUnlisted: true }),
    events,
  }
}
