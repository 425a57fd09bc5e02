// A driver is how the agent's loop lists, opens and closes connections. The loop decides; the driver acts. There are
// two kinds. ../controller/ implements `ClusterDriver`, and these implement `NodeDriver`:
//
// - sidecar/ controls one BEAM node over a hidden connection.
// - member.ts is a JavaScript node in the agent's own process.
// - adapter.ts wraps a `Distribution`: a program's own, or exec.ts, which runs the user's programs.
//
// run/open-driver.ts picks one from the config, and erlang/ has what the Erlang ones share.
import type { RollcallError } from '../../core/common/error.ts'
import type { NameRule } from '../../core/model/allowlist.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { BootResult, ConnectionReport, LeaveCause, PlannedMembers } from '../state/inputs.ts'
import type { Distribution, LinkChange } from './distribution.ts'
import type { PeerLinks } from './erlang/peer-links.ts'

/** Controls the connections of one node, or of a whole cluster. */
export type Driver = NodeDriver | ClusterDriver

/**
 * Asks each of these nodes for its connections, and returns the results in the same order. The driver's own node may be
 * among them. It uses existing connections only, and opens none.
 */
export type LinksOf = (
  nodes: readonly NodeName[],
  options: { timeoutMs: number; signal: AbortSignal },
) => Promise<PeerLinks[]>

/** What both kinds have. */
interface BaseDriver extends Pick<Distribution, 'self' | 'connect' | 'disconnect' | 'close'> {
  /** Undefined if the driver sees only the connections of its own node. */
  readonly linksOf: LinksOf | undefined
  /** Only the loop may call it: each drop is reported once. */
  report(): Promise<ConnectionReport>
  /** Yields whenever `report` may have changed, until `signal` aborts. */
  readonly changes: (signal: AbortSignal) => AsyncIterable<unknown>
  /** Called after each plan. */
  track(members: PlannedMembers): void
}

/** The driver of one node. */
export interface NodeDriver extends BaseDriver, Pick<Distribution, 'address' | 'isNode' | 'list'> {
  readonly kind: 'node'
  /** The node names that it supports. The plan skips all others. @default those of the distribution in the config */
  readonly names?: NameRule
  /** Undefined if the node cannot probe its peers. */
  readonly pairs: PairProbe | undefined
  readonly changes: (signal: AbortSignal) => AsyncIterable<LinkChange>
  /** Differs at each start of the node. Undefined if that is not known, as before the first `list` or `report`. */
  incarnation(): number | undefined
  /** Takes the node out of the cluster. `members` are the connected nodes that belong to it. */
  leave(members: readonly NodeName[], cause: LeaveCause): Promise<void>
  /** Lets peers connect to the node again after `leave`. Never rejects. */
  stay(): Promise<void>
}

/** The fields of a report that only a controller fills in, as the driver of one node reports them. */
export const NO_CLUSTER_FINDINGS: Omit<ConnectionReport, 'connected' | 'leaveNotices'> = {
  stale: undefined,
  awake: new Set(),
  silent: new Map(),
  ended: new Set(),
  unlisted: [],
  hidden: [],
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
  /** Checks that a node of the last report is still connected. Rejects with the cause if it is not. */
  confirm(node: NodeName): Promise<void>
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
 * Lets a node investigate a peer that it cannot connect to, without a connection that other nodes notice.
 * agent/run/pair-partition.ts explains the protocol.
 */
export interface PairProbe {
  /**
   * Sends this node's report to the agents of `peers`, and stores it as the reply to their reports. `witnesses` are the
   * nodes that relay it over their own connections. Resolves with the peers' reports. A peer sends none if no relay is
   * connected to it, if it is out, or if it has no agent.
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
