// A driver is how the agent's loop lists, opens and closes connections. The loop decides; the driver acts. There are
// two kinds, and neither has an optional method. ../controller/ implements `ClusterDriver`. Everything else is a public
// `Distribution`, which adapter.ts turns into a driver.
import type { RollcallError } from '../../core/common/error.ts'
import type { HostPort } from '../../core/common/host-port.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { Distribution } from './distribution.ts'
import type { BootResult, ConnectionReport, LeaveCause, PlannedMembers } from '../state/inputs.ts'

/** Controls the connections of one node, or of a whole cluster. */
export type Driver = NodeDriver | ClusterDriver

/** What both kinds have. `linksOf` rejects with `survey_unsupported` unless `canSurvey` is set. */
interface BaseDriver extends Required<Pick<Distribution, 'self' | 'connect' | 'disconnect' | 'linksOf' | 'close'>> {
  readonly canSurvey: boolean
  /** Only the loop may call it: each drop is reported once. */
  report(): Promise<ConnectionReport>
  /** Yields whenever `report` may have changed, until `signal` aborts. */
  readonly changes: (signal: AbortSignal) => AsyncIterable<unknown>
  /** Called after each plan. */
  track(members: PlannedMembers): void
  /** Checks that a node of the last report is still connected. Rejects with the cause if it is not. */
  confirm(node: NodeName): Promise<void>
}

/** The driver of a sidecar, a JavaScript node or `exec`. */
export interface NodeDriver extends BaseDriver {
  readonly kind: 'node'
  /** Whether the node stops with the agent, which therefore leaves the cluster first. */
  readonly stopsWithAgent: boolean
  /** Undefined if the node cannot probe its peers. */
  readonly pairs: PairProbe | undefined
  /** Where peers dial this node, if they cannot find that out from its name. */
  address(): HostPort | undefined
  /** Differs at each start of the node. Undefined if that is not known. */
  incarnation(): number | undefined
  /** As `incarnation`, after reaching the node. Rejects if it is down. */
  askIncarnation(): Promise<number | undefined>
  /** Takes the node out of the cluster. `members` are the connected nodes that belong to it. */
  leave(members: readonly NodeName[], cause: LeaveCause): Promise<void>
  /** Lets peers connect to the node again after `leave`. Never rejects. */
  stay(): Promise<void>
}

/** What a member has found at an address. */
export interface RelayedScan {
  /** The member that has looked. */
  readonly relay: NodeName
  /** Empty if a node runs there, but the member could not confirm its name. */
  readonly nodes: readonly NodeName[]
}

/** What a controller takes from its topology. A reload can change it. */
export interface ControllerSettings {
  /** Whether the sources list only addresses, so that the controller asks the nodes for their names and ports. */
  readonly discoversNames: boolean
  /** Whether each basename is a cluster of its own. */
  readonly isSplit: boolean
  /** Undefined unless the config sets it. */
  readonly minPeers: number | undefined
  readonly maxWaitMs: number
}

/** The driver of a controller. */
export interface ClusterDriver extends BaseDriver {
  readonly kind: 'cluster'
  /** The creation of a node that the controller is connected to. It differs for each incarnation. */
  creationOf(node: NodeName): number | undefined
  /** The label of a node's cookie in reports, if it is not the current cookie. */
  cookieLabelOf(node: NodeName): string | undefined
  /** Scans an address through a member. Resolves with undefined if it finds no node, or no member responds. */
  relayScan(host: string, isWanted: (basename: string) => boolean): Promise<RelayedScan | undefined>
  /** Disconnects a node for an operator, whichever controller owns it. Rejects with the cause if it stays. */
  remove(node: NodeName): Promise<void>
  /** Applies the settings of a reloaded config. All connections stay. */
  configure(settings: ControllerSettings): void
  /** Joins the nodes that call while they boot, until `close`. */
  answerBootCalls(rules: BootRules): Promise<void>
}

/** A node's unreachability report, which it sends to the peers that it cannot connect to. */
export interface UnreachableReport {
  readonly node: NodeName
  /** The members that it cannot connect to. */
  readonly apart: readonly NodeName[]
  /** Whether it stays out of the cluster because of them. */
  readonly isOut: boolean
}

/**
 * Lets a node investigate a peer that it cannot connect to, without a connection that other nodes notice. agent/run/pair-partition.ts explains
 * the protocol.
 */
export interface PairProbe {
  /**
   * Sends this node's report to the agents of `peers`, and stores it as the reply to their reports. `witnesses` are the nodes that relay it over
   * their own connections. Resolves with the peers' reports. A peer sends none if no relay is connected to it, if it is out, or if it has no agent.
   */
  exchange(
    own: UnreachableReport,
    options: { peers: readonly NodeName[]; witnesses: readonly NodeName[]; signal: AbortSignal },
  ): Promise<UnreachableReport[]>
  /** Sets the listener for the reports that peers send. */
  listen(listener: (report: UnreachableReport) => void): void
  /** Probes whether this node can connect to a peer. */
  canMeet(peer: NodeName, signal: AbortSignal): Promise<boolean>
  /** Why the last `canMeet` for a peer failed, and what to check. */
  causeOf?(peer: NodeName): string | undefined
}

/** Which booting nodes a controller joins, and what it reports about them. */
export interface BootRules {
  /** How long a caller may be unlisted before it is reported. */
  readonly graceMs: number
  /** Whether `refusal` is reliable before the sources have responded. */
  canDecide(node: NodeName): boolean
  /** Why a caller must not be joined. Undefined if it may be. */
  refusal(node: NodeName): RollcallError | undefined
  /** Whether the topology's `hosts` allow the controller to dial a caller at this address. */
  mayDial(node: NodeName, host: string): boolean
  /** Called before the controller connects to a caller. */
  onAdmitted(node: NodeName): void
  onResult(result: BootResult): void
  /** Called for a connection that fails before it has proven the cookie. */
  readonly onStranger: (error: unknown, address: string | undefined) => void
  /** Called when a caller has been in the cluster for `graceMs`, and no source has listed it. */
  onUnlisted(node: NodeName): void
}
