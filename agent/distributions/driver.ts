// A driver is how the agent's loop lists, opens and closes connections. The loop decides; the driver acts. There are
// two kinds, and neither has an optional method. ../controller/ implements `ClusterDriver`. Everything else is a public
// `Distribution`, which adapter.ts turns into a driver.
import type { HostPort } from '../../core/common/host-port.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { BootRules, Distribution, PairProbe } from './distribution.ts'
import type { ConnectionReport, LeaveCause, PlannedMembers } from '../state/inputs.ts'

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
