import type { HostPort } from '../../core/common/host-port.ts'
import type { RollcallError, ErrorInfo } from '../../core/common/error.ts'
import type { DisconnectReason } from '../../core/plan/types.ts'
import type { NameRule } from '../../core/model/allowlist.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { PeerLinks } from './erlang/peer-links.ts'

/** What a node says to the peers that it cannot connect to. */
export interface UnreachableReport {
  readonly node: NodeName
  /** The members that it cannot connect to. */
  readonly apart: readonly NodeName[]
  /** Whether it stays out of the mesh because of them. */
  readonly isOut: boolean
}

/** What a node can find out about a peer that it cannot connect to, without a connection that others notice. */
export interface PairProbe {
  /**
   * Sends the complaint of this node to the agents of these peers, over the connections of witnesses, and keeps it as the answer to theirs. Resolves
   * with their answers. A peer gives none if no witness is connected to it, if it is out, or if it has no agent.
   */
  exchange(
    own: UnreachableReport,
    options: { peers: readonly NodeName[]; witnesses: readonly NodeName[]; signal: AbortSignal },
  ): Promise<UnreachableReport[]>
  /** Sets the function that gets the complaints that peers send. */
  listen(hear: (complaint: UnreachableReport) => void): void
  /** Whether this node can connect to a peer. */
  canMeet(peer: NodeName, signal: AbortSignal): Promise<boolean>
  /** Why the last `canMeet` for a peer failed, and what to check. */
  causeOf?(peer: NodeName): string | undefined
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
}

/** Nodes that an operator should know about, sorted by name. */
export interface UnexpectedNodes {
  /** Visible nodes in the cluster that no source lists, such as a removed node that has connected itself again. */
  readonly unlisted: readonly NodeName[]
  /** Listed nodes that run with `-hidden`. No other node has them in `nodes()`. */
  readonly hidden: readonly NodeName[]
}

/** How the call of a booting node ended. After `refused` and `failed`, the node boots without having joined. */
export type BootResult = { readonly node: NodeName; readonly waitedMs: number } & (
  | { readonly result: 'joined'; readonly peers: number }
  | { readonly result: 'refused' | 'failed'; readonly error: unknown }
)

/** Which booting nodes a controller joins, and what it reports about them. */
export interface BootRules {
  /** How long a caller may be unlisted before it is reported. */
  readonly graceMs: number
  /** Whether `refusal` is right before the sources have responded. */
  canDecide(node: NodeName): boolean
  /** Why a caller is not joined. Undefined if it is. */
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

/** Makes, lists and cuts the connections of one node. libcluster calls these functions connect, disconnect and list_nodes. */
export interface Distribution {
  /** The name of the node. */
  readonly self: NodeName
  /** Whether the node stops when the distribution closes, as a member does. The agent then leaves the mesh before it stops. */
  readonly isNode?: boolean
  /**
   * Whether this agent connects all nodes to each other, and is none of them. Then `self` is only the name of the agent, and "connected" means
   * connected to all others.
   */
  readonly isController?: boolean
  /** The names that it can take. The plan skips all others. @default those of the distribution in the config, else every node name */
  readonly names?: NameRule
  /** Where peers dial this node, if they cannot find that out by its name. */
  readonly address?: HostPort
  /** The nodes that are connected now, without this one. */
  list(): Promise<NodeName[]>
  /** Connects to a node. Throws a `RollcallError` whose code and message say what to change. */
  connect(node: NodeName, options: { address?: HostPort; signal: AbortSignal }): Promise<void>
  /**
   * Disconnects from a node. With `not_chosen` only this connection ends. Otherwise the node leaves the mesh; throws `disputed` if it has an
   * agent of its own, which decides for itself.
   */
  disconnect(node: NodeName, options: { reason: DisconnectReason; signal: AbortSignal }): Promise<void>
  /** Takes this node out of the mesh. `members` are the connected nodes that belong to the mesh. Other connections may stay. */
  leave(members?: readonly NodeName[]): Promise<void>
  /** Lets peers connect to this node again after `leave`. Without it, only `connect` does so. Never rejects. */
  stay?(): Promise<void>
  /** The changes of the connections, until `signal` aborts. Without it, the agent lists the connections at each interval. */
  changes?(signal: AbortSignal): AsyncIterable<{ node: NodeName; up: boolean }>
  /**
   * Asks each of these nodes for its connections, and gives the answers in the same order. It asks only over connections that stand, and makes
   * none. Without it, the agent sees only the connections of its own node.
   */
  linksOf?(nodes: readonly NodeName[], options: { timeoutMs: number; signal: AbortSignal }): Promise<PeerLinks[]>
  /** Called after each plan. */
  notePlan?(members: PlannedMembers): void
  /** Asks a node of the last list whether it is still connected. Rejects with the cause if it is not. Without it, the last list counts. */
  confirm?(node: NodeName): Promise<void>
  /** The nodes that are in the cluster in another way than the sources say. */
  oddNodes?(): UnexpectedNodes
  /** The creation of a node to which a controller has a connection. It differs for each incarnation. */
  creationOf?(node: NodeName): number | undefined
  /** How reports name the cookie of a node, if it is not the current one. */
  cookieLabelOf?(node: NodeName): string | undefined
  /** Why the last list may be old. Undefined if it is right. */
  trouble?(): ErrorInfo | undefined
  /** The nodes whose last dial failed because they were down, and that answer now. */
  awake?(): ReadonlySet<NodeName>
  /** How many ms ago each node said that it leaves. Without it, the agent dials a node that has left while a source lists it. */
  farewells?(): Readonly<Record<NodeName, number>>
  /** Without it, two nodes that cannot connect to each other both stay in the mesh, and `global` disconnects others because of them. */
  readonly pairs?: PairProbe
  /** Differs at each start of the node; undefined before the first connection. Without it, the node and the agent start together. */
  life?(): number | undefined
  /** Joins the nodes that call while they boot, until `close`. Only an agent that keeps running calls it. */
  answerBootCalls?(rules: BootRules): Promise<void>
  /** Frees what the distribution holds open. */
  close(): Promise<void>
}
