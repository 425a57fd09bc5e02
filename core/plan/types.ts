// The input and output of `plan`, which are public, and the context that its steps share.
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
  /** `self` is a controller, not a node. `links` are then the members that are connected to all others. @default false */
  isController?: boolean | undefined
  /** The current time in ms since the Unix epoch. */
  now: number
  /** The connected nodes, as the distribution reports them. A connection is also the proof that a node is alive. */
  links: readonly NodeName[]
  topologies: Record<string, PlanTopology>
  /** This node was asked to leave. */
  leaving?: boolean
  /** The age of each leave notice from another node, in ms. A notice that was withdrawn is not included. */
  farewells?: Readonly<Record<NodeName, number>> | undefined
  /** The nodes to dial without backoff, such as those that are reachable again after a failed dial. */
  awake?: ReadonlySet<NodeName> | undefined
  /** The results, where known, of the dials that ended before `links` was read. */
  outcomes?: readonly { node: NodeName; ok: boolean; code?: string | undefined }[]
}

/** One topology in the input of `plan`. */
export interface PlanTopology extends Dialable {
  /** The ids of its sources. */
  sources: readonly string[]
  /** The polling interval of the sources, in ms. 0 means never. */
  intervalMs: number
  policy: Policy
  /** Which members this node connects to. @default 'full' */
  mesh?: MeshShape | undefined
  /** With `basename`, this node plans only for the nodes that share its name before the `@`. @default no groups */
  groupBy?: 'basename' | undefined
  /** The observations since the last call. An observation that was passed before is ignored. */
  observations: readonly Observation[]
}

/** Why to dial: a source lists the node for the first time or again, its connection was lost, or an earlier dial failed. */
export type ConnectReason = 'new' | 'lost' | 'retry'

/**
 * Why to disconnect: the node is leaving, no source lists it, or with `mesh: { degree }` neither node has chosen the other one and there are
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
  /** This node has joined the cluster: every source has responded, and at least `minPeers` members are connected. */
  formed: boolean
  /**
   * Mass-removal protection: set while more members are missing than `budget` allows. They are kept until `until`, or, if `limited`, for as
   * long as more are missing than `limit` allows.
   */
  guard?: { absent: number; members: number; until: number; limited?: true }
  sources: Record<string, SourceReport>
}

/** The state of one source in a plan. */
export interface SourceReport extends Remarks {
  /** Absent until the first observation. */
  outcome?: Observation['outcome']
  at?: number
  /** Set while the source fails: the time of its last response, whose members still count. Absent if it never responded. */
  staleSince?: number
  /** How many nodes rollcall knows from this source. That includes nodes of earlier responses, until they are removed. */
  members: number
  /** How many members its last successful response listed, including skipped ones. Absent if there was none. */
  listed?: number
  /** The last response is suspect, so it removes no node. */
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
  /** The connected nodes, including this node itself unless it is a controller. */
  readonly linked: ReadonlySet<NodeName>
  /** The nodes that a source lists for the first time, or again. */
  readonly newlyListed: Set<NodeName>
  /** The nodes that are listed with a new id: they have restarted. */
  readonly renewed: Set<NodeName>
  /** The results of dials, where known. */
  readonly outcomes: ReadonlyMap<NodeName, { ok: boolean; code?: string | undefined }>
  readonly events: PlanEvent[]
  /** Registers a time at which the plan may change without new input. */
  readonly recheckAt: (at: number) => void
}

/** What the steps that apply a source's observations share. */
export interface ObserveContext extends Pick<PlanContext, 'input' | 'linked' | 'newlyListed' | 'renewed'> {
  /** The topology's clock. */
  readonly clock: number
  readonly intervalMs: number
  readonly policy: Policy
  readonly mesh: MeshShape
  /** Adds an event about the source. */
  readonly emit: Emit
}

/** Adds an event about a topology or one of its sources. */
export type Emit = (type: PlanEvent['type'], message: string, node?: NodeName) => void
