// The public `Distribution`: how a program lists, opens and closes connections for an agent. adapter.ts turns one into a driver (driver.ts), which is
// what the loop uses. rollcall has three of its own:
//
// - sidecar/ controls one BEAM node over a hidden connection.
// - member.ts is a JavaScript node in the agent's own process.
// - exec.ts runs the user's programs.
//
// run/open-driver.ts picks one from the config, and erlang/ has what the Erlang ones share. `Distribution` combines
// three interfaces: what all distributions have, what only the agent of a single node has, and what only a program's
// own controller has.
import type { HostPort } from '../../core/common/host-port.ts'
import type { ErrorInfo } from '../../core/common/error.ts'
import type { DisconnectReason } from '../../core/plan/types.ts'
import type { NameRule } from '../../core/model/allowlist.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { PlannedMembers, UnexpectedNodes } from '../state/inputs.ts'
import type { BootRules, PairProbe } from './driver.ts'
import type { PeerLinks } from './erlang/peer-links.ts'

/**
 * Opens, lists and closes the connections of one node, or of all nodes if it is a controller. libcluster calls these functions connect, disconnect
 * and list_nodes.
 */
export interface Distribution extends NodeDistribution, ControllerDistribution {}

/** What every kind of distribution has. */
export interface BaseDistribution {
  /** The name of the node. */
  readonly self: NodeName
  /** The node names that it supports. The plan skips all others. @default those of the distribution in the config, else every node name */
  readonly names?: NameRule
  /** The nodes that are connected now, without this one. */
  list(): Promise<NodeName[]>
  /** Connects to a node. Throws a `RollcallError` whose code and message say what to change. */
  connect(node: NodeName, options: { address?: HostPort; signal: AbortSignal }): Promise<void>
  /**
   * Disconnects from a node. With `not_chosen`, only this connection ends. Otherwise the node is removed from the cluster; throws `disputed` if it
   * has its own agent, which decides for it.
   */
  disconnect(node: NodeName, options: { reason: DisconnectReason; signal: AbortSignal }): Promise<void>
  /** Removes this node from the cluster. `members` are the connected nodes that belong to the cluster. Other connections may stay. */
  leave(members?: readonly NodeName[]): Promise<void>
  /** Yields each connect and disconnect until `signal` aborts. Without it, the agent polls `list` at each interval. */
  changes?(signal: AbortSignal): AsyncIterable<LinkChange>
  /**
   * Asks each of these nodes for its connections, and returns the results in the same order. It uses existing connections only, and opens none.
   * Without it, the agent sees only the connections of its own node.
   */
  linksOf?(nodes: readonly NodeName[], options: { timeoutMs: number; signal: AbortSignal }): Promise<PeerLinks[]>
  /** The age in ms of each node's leave notice. Without it, the agent dials a node that has left for as long as a source lists it. */
  farewells?(): Readonly<Record<NodeName, number>>
  /** Called after each plan. */
  notePlan?(members: PlannedMembers): void
  /** Releases everything that the distribution holds open. */
  close(): Promise<void>
}

/** The distribution of an agent that manages a single node: a sidecar, a JavaScript node, or `exec`. */
export interface NodeDistribution extends BaseDistribution {
  /** Whether the node stops when the distribution closes, as a JavaScript node does. The agent then leaves the cluster before it stops. */
  readonly isNode?: boolean
  /** Where peers dial this node, if they cannot find that out from its name. */
  readonly address?: HostPort
  /** Lets peers connect to this node again after `leave`. Without it, only `connect` does so. Never rejects. */
  stay?(): Promise<void>
  /** Without it, two nodes that cannot connect to each other both stay in the cluster, and `global` disconnects others because of them. */
  readonly pairs?: PairProbe
  /**
   * The node's incarnation: it differs at each start, and is undefined before the first connection. Without it, the node and the agent are taken
   * to start together.
   */
  life?(): number | undefined
}

/** The distribution of a controller. */
export interface ControllerDistribution extends BaseDistribution {
  /**
   * Whether this agent connects all nodes to each other, and is not a node itself. `self` is then only the agent's name, and "connected" means
   * connected to all other nodes.
   */
  readonly isController?: boolean
  /** Checks that a node from the last `list` is still connected, by asking it. Rejects with the cause if not. Without it, the last list counts. */
  confirm?(node: NodeName): Promise<void>
  /** The nodes whose part in the cluster does not match what the sources list. */
  oddNodes?(): UnexpectedNodes
  /** The creation of a node that the controller is connected to. It differs for each incarnation. */
  creationOf?(node: NodeName): number | undefined
  /** The label of a node's cookie in reports, if it is not the current cookie. */
  cookieLabelOf?(node: NodeName): string | undefined
  /** Why the last `list` may be stale. Undefined if it is up to date. */
  trouble?(): ErrorInfo | undefined
  /** The nodes that were down at their last dial, and respond now. */
  awake?(): ReadonlySet<NodeName>
  /** Joins the nodes that call while they boot, until `close`. Only a long-running agent calls it. */
  answerBootCalls?(rules: BootRules): Promise<void>
}

/** A node was connected (`up`) or disconnected. */
export interface LinkChange {
  node: NodeName
  up: boolean
}
