import type { HostPort } from '../common/host-port.ts'
import type { ErrorInfo } from '../common/error.ts'
import type { Dialable } from '../model/allowlist.ts'
import type { Observation } from '../model/member.ts'
import type { MeshShape } from '../model/mesh-shape.ts'
import type { NodeName } from '../model/node-name.ts'
import type { Remarks } from '../model/notice.ts'
import type { Policy } from '../model/policy.ts'
import type { State } from './state.ts'

/** The input of one call of `plan`. */
export interface PlanInput {
  self: NodeName
  /** `self` is no node: this agent connects all members to each other. `links` are those that are connected to all others. @default false */
  isController?: boolean | undefined
  /** The current time in ms since the Unix epoch. */
  now: number
  /** The connected nodes, as the distribution reports them. A connection is also the proof that a node is alive. */
  links: readonly NodeName[]
  topologies: Record<string, PlanTopology>
  /** This node was asked to leave. */
  leaving?: boolean
  /** How many ms ago other nodes said that they leave. A node that has said since that it stays is left out. */
  farewells?: Readonly<Record<NodeName, number>> | undefined
  /** The nodes whose last dial failed, and that answer now: they are dialled without a wait. */
  awake?: ReadonlySet<NodeName> | undefined
  /** The results, where known, of the dials that ended before `links` was read. */
  outcomes?: readonly { node: NodeName; ok: boolean; code?: string | undefined }[]
}

/** One topology in the input of `plan`. */
export interface PlanTopology extends Dialable {
  /** The ids of its sources. */
  sources: readonly string[]
  /** How often the sources are queried, in ms. 0: never. */
  intervalMs: number
  policy: Policy
  /** Which members this node connects to. @default 'full' */
  mesh?: MeshShape | undefined
  /** The observations since the last call. An observation that was counted before is ignored. */
  observations: readonly Observation[]
}

/** Why to dial: a source lists the node for the first time or anew, its connection was lost, or an earlier dial failed. */
export type ConnectReason = 'new' | 'lost' | 'retry'

/**
 * Why to disconnect: the node is leaving, the sources omit it, or with `mesh: { degree }` neither node has chosen the other one and there are
 * too many connections.
 */
export type DisconnectReason = 'leaving' | 'absent' | 'not_chosen'

/** Why a node is left as it is for now. docs/reference/monitoring.md explains each reason. */
export type HoldReason =
  | 'dialling'
  | 'backoff'
  | 'round_full'
  | 'grace'
  | 'misses'
  | 'source_failed'
  | 'doubted'
  | 'budget'
  | 'limit'
  | 'policy'
  | 'leaving'
  | 'disputed'
  | 'not_chosen'

/** The decision of one call of `plan`. Apply `connect` and `disconnect`, and pass `state` to the next call. */
export interface Plan {
  connect: { node: NodeName; address?: HostPort; attempt: number; reason: ConnectReason }[]
  disconnect: { node: NodeName; reason: DisconnectReason }[]
  hold: { node: NodeName; reason: HoldReason; until?: number }[]
  /** This node itself should leave the mesh. */
  leave: boolean
  topologies: Record<string, PlanTopologyReport>
  events: PlanEvent[]
  state: State
  /** When the plan can change without new input, in ms since the Unix epoch. */
  recheckAt: number
}

/** The state of one topology in a plan. */
export interface PlanTopologyReport {
  /** This node is in its mesh: every source has answered, and at least `minPeers` members are connected. */
  formed: boolean
  /**
   * Set while more members are omitted than the budget allows. They are kept until `until`, or, if `limited`, for as long as there are more
   * than the limit.
   */
  guard?: { absent: number; members: number; until: number; limited?: true }
  sources: Record<string, SourceReport>
}

/** The state of one source in a plan. */
export interface SourceReport extends Remarks {
  /** Absent until the first observation. */
  outcome?: Observation['outcome']
  at?: number
  /** Set while the source fails: the time of its last answer, whose members still count. Absent if it never answered. */
  staleSince?: number
  /** How many nodes rollcall knows from this source. That includes nodes of earlier responses, until they are removed. */
  members: number
  /** How many members its last successful response listed, including skipped ones. Absent if there was none. */
  listed?: number
  doubted?: true
  error?: ErrorInfo
}

/** Something that changed. `type` is stable. */
export interface PlanEvent {
  type:
    | 'member_listed'
    | 'member_absent'
    | 'member_forgotten'
    | 'member_leaving'
    | 'member_renewed'
    | 'source_failed'
    | 'source_recovered'
    | 'source_doubted'
    | 'source_trusted'
    | 'source_blocks_removal'
    | 'source_slow'
    | 'source_unknown'
    | 'members_skipped'
    | 'guard_raised'
    | 'guard_released'
    | 'limit_reached'
    | 'self_not_listed'
    | 'state_discarded'
  topology?: string
  source?: string
  node?: NodeName
  /** One sentence for a person: what happened, and what to check if something is wrong. */
  message: string
}

/** The data that the steps of one call of `plan` share. */
export interface PlanContext {
  readonly input: PlanInput
  /** The connected nodes, with this node itself. A controller is none. */
  readonly linked: ReadonlySet<NodeName>
  /** The nodes that a source lists for the first time, or again. */
  readonly fresh: Set<NodeName>
  /** The nodes that are listed with another id than before: new nodes with an old name. */
  readonly renewed: Set<NodeName>
  /** The results of dials, where known. */
  readonly outcomes: ReadonlyMap<NodeName, { ok: boolean; code?: string | undefined }>
  readonly events: PlanEvent[]
  /** Notes an instant at which the plan may change without new input. */
  readonly due: (at: number) => void
}

/** Adds an event about a topology or one of its sources. */
export type Emit = (type: PlanEvent['type'], message: string, node?: NodeName) => void
