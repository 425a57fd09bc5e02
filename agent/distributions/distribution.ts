// The public `Distribution`: how a program lists, opens and closes connections for an agent. exec.ts is one too.
// adapter.ts turns it into a driver (driver.ts), which is what the loop uses.
import type { HostPort } from '../../core/common/host-port.ts'
import type { DisconnectReason } from '../../core/plan/types.ts'
import type { NodeName } from '../../core/model/node-name.ts'

/**
 * Opens, lists and closes the connections of one node. libcluster calls these functions connect, disconnect and
 * list_nodes.
 */
export interface Distribution {
  /** The name of the node. */
  readonly self: NodeName
  /** Where peers dial this node, if they cannot find that out from its name. */
  readonly address?: HostPort | undefined
  /** Whether the node stops when the distribution closes. The agent then leaves the cluster before it stops. */
  readonly isNode?: boolean | undefined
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
  /** Releases everything that the distribution holds open. */
  close(): Promise<void>
}

/** A node was connected (`up`) or disconnected. */
export interface LinkChange {
  node: NodeName
  up: boolean
}
