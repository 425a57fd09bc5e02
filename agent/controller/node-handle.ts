// The controller's handle on one node: what the node has reported over the hidden connection, and the calls that the
// controller can make. connections/remote-calls.ts implements it, and the simulator has its own.
import { RollcallError } from '../../core/common/error.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { Intent } from '../distributions/erlang/leave-notices.ts'
import type { PeerLinks } from '../distributions/erlang/peer-links.ts'
import type { FailedStep, HandshakeRules } from '../distributions/erlang/preflight.ts'
import type { JoinView } from './cluster-view.ts'

/** A node to which the controller has a hidden connection. */
export interface NodeHandle extends JoinView {
  /** Whether this controller owns the node. The controller that reached it first does, until its connection ends. */
  readonly isOwned: boolean
  /** Whether the node runs with `-hidden`. */
  readonly isHidden: boolean
  /** Whether it had `rollcall_joined` when the controller connected. */
  readonly wasJoined: boolean
  /** Differs for each incarnation of the node. */
  readonly creation: number
  /** Makes the node connect to a peer. Resolves with false if it could not. */
  connect(peer: NodeName, signal: AbortSignal): Promise<boolean>
  /** What the node requires in the handshake with a peer. */
  handshakeRules(peer: NodeName, signal: AbortSignal): Promise<HandshakeRules>
  /** The hash of the cookie that it would require of the controller now. */
  cookieHash(signal: AbortSignal): Promise<number | undefined>
  /**
   * Makes the node check that it can connect to a peer with these rules. Resolves with the step that fails, if one
   * does.
   */
  preflight(peer: { node: NodeName; rules: HandshakeRules }, signal: AbortSignal): Promise<FailedStep | undefined>
  /** Makes the node close its connection to a peer, if that connection is hidden. */
  disconnectHidden(peer: NodeName, signal: AbortSignal): Promise<void>
  /**
   * Makes the node close its connections to all `members`. Rejects with `disputed` if it has its own agent, which
   * decides for it. With `unlessStopping`, rejects with `node_stopping` if it is shutting down.
   */
  leave(
    members: readonly NodeName[],
    signal: AbortSignal,
    options?: { syncMs?: number; unlessStopping?: boolean },
  ): Promise<void>
  /** Makes the node send its intent to all connected nodes. Resolves with false if it has an agent to do that. */
  announce(intent: Intent, signal: AbortSignal): Promise<boolean>
  /**
   * Resolves when all earlier reports of the node have arrived. Rejects if the node does not respond within
   * `timeoutMs`.
   */
  refresh(timeoutMs: number): Promise<void>
  /** Makes the node ask these peers, to which it is connected, for their connections. */
  askPeers(
    peers: readonly NodeName[],
    limits: { timeoutMs: number; signal: AbortSignal },
  ): Promise<Map<NodeName, PeerLinks>>
  /** Makes the node ping these peers over the connections that it has. Resolves with those that replied in time. */
  pingPeers(peers: readonly NodeName[], timeoutMs: number, signal: AbortSignal): Promise<ReadonlySet<NodeName>>
  /** Makes the node close its connection to a peer that no longer has the other end. */
  closeStale(peer: NodeName, signal: AbortSignal): Promise<void>
  /** Makes the node close such connections in another node, which it reaches over a brief hidden connection. */
  closeStaleIn(other: NodeName, signal: AbortSignal): Promise<void>
  /** Makes the node ask the epmd of a host for its basenames. Resolves with none if that epmd does not respond. */
  listRegistered(host: string, signal: AbortSignal): Promise<string[]>
  /** As `refresh`, but ends the hidden connection if the node or its `net_kernel` hangs. Never rejects. */
  requireResponse(signal: AbortSignal): Promise<void>
  /** Tells other controllers whether the sources of this one list the node. */
  setListed(isListed: boolean): void
  /** Whether the sources of another controller list the node. */
  isListedElsewhere(signal: AbortSignal): Promise<boolean>
  /**
   * Waits until a boot caller, which is this node or one of its peers, has exchanged its `global` names with those of
   * `members` that it is connected to. Resolves with them. If they include all of `required`, and that is not empty,
   * the caller also gets `rollcall_joined`.
   */
  syncGlobal(sync: GlobalSync, signal: AbortSignal): Promise<ReadonlySet<NodeName>>
  /** Finds the nodes that keep this one's sync from ending. Never rejects. */
  findStuck(signal: AbortSignal): Promise<readonly NodeName[]>
  /** Sets the persistent term `rollcall_joined` in the node. Resolves when the node has acknowledged that. */
  markJoined(): Promise<void>
  /** Sets the persistent term `rollcall_joined_at_boot`, without waiting. */
  noteBootJoin(): void
  /** The response goes to `onHeartbeat`. */
  sendHeartbeat(): void
  /** Whether the node's host is up, and its epmd lists the node. Never rejects. */
  readonly isRegistered: () => Promise<boolean>
  /** Ends the hidden connection. The node keeps all others. */
  close(): void
}

/** See `syncGlobal`. */
export interface GlobalSync {
  readonly caller: { readonly name: NodeName; readonly creation: number }
  readonly members: readonly NodeName[]
  readonly required: readonly NodeName[]
}

/** The error for a node that the controller cannot ask. */
export function notResponding(node: NodeName): RollcallError {
  return new RollcallError('peer_silent', `${node} does not respond to the controller.`)
}
