// Everything that passes between `step` and the world. An input says what has happened, and an effect what the runner must do. They are not called
// events, because `AgentEvent` is the public name of what the agent emits.
//
// Invariant: `list`, `connect`, `disconnect`, `announce` and `leave` each end with exactly one input, within their time limit.
import type { ErrorInfo } from '../../core/common/error.ts'
import type { HostPort } from '../../core/common/host-port.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { State } from '../../core/plan/state.ts'
import type { DisconnectReason } from '../../core/plan/types.ts'
import type { Drop } from './drops.ts'
import type { AgentEvent } from './event-types.ts'
import type { ScannedObservation } from './facts.ts'

/** Something that has happened. */
export type AgentInput =
  // The agent's life. `saved` is the plan's state from an earlier run, and `deferred` are that run's warnings.
  | {
      readonly type: 'start'
      readonly self: NodeName
      readonly saved?: State | undefined
      readonly deferred?: readonly DeferredWarning[] | undefined
      readonly wasPaused?: boolean
    }
  // A single run ends, and has no state file in which a warning could wait.
  | { readonly type: 'flush_warnings' }
  | { readonly type: 'stop' }
  | ReloadInput
  // The time that the last step returned as `wakeAt` has come.
  | { readonly type: 'timer' }
  // News from a source, from the driver (a connection has changed), and from the protocol for unreachable pairs.
  | ({ readonly type: 'observation' } & QueuedObservation)
  | { readonly type: 'changed' }
  | ({ readonly type: 'pair' } & PairVerdict)
  // Commands.
  | { readonly type: 'pause' | 'resume' | 'discover' }
  | { readonly type: 'leave'; readonly incarnation: number | undefined }
  // The ends of effects. `failure` is absent after a success.
  | { readonly type: 'listed'; readonly purpose: ListPurpose; readonly result: ConnectionReport | Thrown }
  | { readonly type: 'dialled' | 'disconnected'; readonly node: NodeName; readonly failure?: Thrown | undefined }
  | { readonly type: 'left'; readonly failure?: Thrown | undefined }
  | { readonly type: 'announced' | 'continue' }
  | BootInput

/** The context has another config from now on. */
export interface ReloadInput {
  readonly type: 'reloaded'
  /** The sources that are new, or have other options. */
  readonly changed: readonly SourceId[]
  /** The first observations of some of them. */
  readonly observations: readonly QueuedObservation[]
}

/** A source of the config. */
export interface SourceId {
  readonly topology: string
  readonly id: string
}

/** The course of a controller's boot calls. A stranger is a caller that failed before it had proven the cookie. */
export type BootInput =
  | { readonly type: 'boot_admitted' | 'boot_unlisted'; readonly node: NodeName }
  | { readonly type: 'boot_ended'; readonly outcome: BootResult }
  | { readonly type: 'boot_stranger'; readonly error: ErrorInfo; readonly address: string | undefined }

/** Something to do. The runner starts the effects of a step in their order, and waits for none of them. */
export type Effect =
  // Calls of the driver.
  | { readonly type: 'list'; readonly purpose: ListPurpose; readonly timeoutMs: number }
  | { readonly type: 'connect'; readonly node: NodeName; readonly address?: HostPort; readonly timeoutMs: number }
  | {
      readonly type: 'disconnect'
      readonly node: NodeName
      readonly reason: DisconnectReason
      readonly timeoutMs: number
    }
  | {
      readonly type: 'leave'
      readonly members: readonly NodeName[]
      readonly cause: LeaveCause
      readonly timeoutMs: number
    }
  | { readonly type: 'stay' | 'cancel_dials' }
  // Shows the failing dials to the protocol for unreachable pairs, which responds with `pair`.
  | { readonly type: 'review_pairs' }
  // Calls of the sources that can announce a leave.
  | { readonly type: 'announce'; readonly timeoutMs: number }
  | { readonly type: 'restart_sources' }
  // Asks for the input `continue`, after the events of a list or a plan: a listener that pauses the agent then still affects the rest of the round.
  | { readonly type: 'continue' }
  // A plan has been applied: save its state, and tell the driver.
  | { readonly type: 'planned'; readonly state: State; readonly members: PlannedMembers }
  // With `info`, the log gets that message at the level `info`, in place of the event's warning (warnings.ts).
  | { readonly type: 'emit'; readonly event: AgentEvent; readonly info?: string }
  | { readonly type: 'warn'; readonly fields: object; readonly message: string }

/** A line for the log. Most are events. */
export interface Warning {
  readonly type?: string | undefined
  readonly topology?: string | undefined
  readonly source?: string | undefined
  readonly node?: string | undefined
  readonly code?: string | undefined
  readonly message: string
}

/** A warning that is logged only if its cause lasts. */
export interface DeferredWarning {
  readonly warning: Warning
  /** When the wait began, in ms since the Unix epoch. Absent while the cause is harmless. */
  readonly since?: number | undefined
  readonly isLogged?: boolean
}

/** What an effect has thrown. It is wrapped because anything can be thrown, even `undefined`. */
export interface Thrown {
  readonly thrown: unknown
}

/** Who waits for a list of connections. A leave has its own, so that it need not wait for a round. */
export type ListPurpose = 'round' | 'leave'

/**
 * Why a node disconnects. A new `command` resets the count of reconnects.ts. The node of an unreachable `pair` never
 * stays, because `global` would then disconnect healthy nodes. Anything else is a `removal`.
 */
export type LeaveCause = 'command' | 'pair' | 'removal'

/** An observation that waits for the next plan. */
export interface QueuedObservation {
  readonly topology: string
  readonly observation: ScannedObservation
}

/** What the protocol for unreachable pairs (run/pair-partition.ts) has found. */
export interface PairVerdict {
  /** Whether this node stays out of the cluster. */
  readonly isOut: boolean
  /** The peers that form an unreachable pair with this node, each with the error that names both. */
  readonly causes: ReadonlyMap<NodeName, ErrorInfo>
}

/** The connections, and everything else that a round needs from a driver, all read at one moment. */
export interface ConnectionReport extends UnexpectedNodes {
  /** The nodes that this one is connected to. At a controller, those that are connected to all others of their group. */
  readonly connected: NodeName[]
  /** At a sidecar: its node's `nodes()`, which lacks the hidden connections. */
  readonly visible?: readonly NodeName[] | undefined
  /** At a controller: the nodes that are connected to a group with another basename. */
  readonly merged?: readonly NodeName[] | undefined
  /** Why `connected` may be out of date. */
  readonly stale: ErrorInfo | undefined
  /** Differs at each start of the node. Absent at a controller, and if it is not known. */
  readonly incarnation?: number | undefined
  /** The age in ms of each node's leave notice. */
  readonly leaveNotices: Readonly<Record<NodeName, number>>
  /** The nodes that were down at their last dial, and respond now. */
  readonly awake: ReadonlySet<NodeName>
  /** At a controller: since when each of the connected nodes that have stopped responding is silent, in ms since the Unix epoch. */
  readonly silent: ReadonlyMap<NodeName, number>
  /** At a controller: the nodes that have shut down in order. */
  readonly ended: ReadonlySet<NodeName>
  /** At a controller: the nodes that an operator has removed. The plan forgets them unless they are listed. */
  readonly departed?: readonly NodeName[]
  /** While a `global:sync` hangs: the nodes that are taken to be the cause. */
  readonly unsynced?: readonly NodeName[]
  /** At a sidecar whose sync hangs although no peer is silent: the peers that its node has not synced with. */
  readonly unsyncedWith?: readonly NodeName[]
  /** The nodes that have lost their connection since the last report. They may have a new one already. */
  readonly drops?: ReadonlyMap<NodeName, Drop> | undefined
}

/** The nodes of a plan. */
export interface PlannedMembers {
  /** All nodes that the plan still knows, including those that it is about to disconnect. */
  readonly known: ReadonlySet<NodeName>
  /** The nodes in the last response of a source, without those that are leaving. */
  readonly listed: ReadonlySet<NodeName>
  /** Where to dial the nodes for which a source has an address. */
  readonly addresses: ReadonlyMap<NodeName, Readonly<HostPort>>
  /** `pending`: the first lookup of a source has not ended. `failed`: a source has never responded. */
  readonly sources: 'pending' | 'failed' | 'answered'
  /** While the agent is paused, a driver closes no connection on its own initiative. */
  readonly isPaused?: boolean
}

/** Nodes that an operator should know about, sorted by name. */
export interface UnexpectedNodes {
  /** Visible nodes in the cluster that no source lists, such as a removed node that has reconnected by itself. */
  readonly unlisted: readonly NodeName[]
  /** Listed nodes that run with `-hidden`. No other node has them in `nodes()`. */
  readonly hidden: readonly NodeName[]
}

/** How a boot call ended. After `refused` and `failed`, the node boots without having joined. */
export type BootResult = { readonly node: NodeName; readonly waitedMs: number } & (
  | { readonly result: 'joined'; readonly peers: number }
  | { readonly result: 'refused' | 'failed'; readonly error: unknown }
)
