// What a controller knows about one node: what it has observed (`NodeRecord`), and what it is doing with the node (`NodeProgress`). node-table.ts writes
// the records, and indexes them by group. The pure functions at the end conclude the node's *reach*: it `responds`, `refuses` (it runs, but cannot be
// connected), has `stopped`, is `silent` (its host does not reply), or is `pending` (no dial has shown any of these).
//
// - Silent is not stopped. Only a reply shows that a node has stopped. One that ran and then fell silent may be running on the other side of a
//   partition. One that was never seen to run is assumed not to, or a stale DNS record would prevent a cold start.
// - Vouched for is not heard from. Its peers' reports keep a node that fell silent in the mesh, and so safe from removal. They do not make it ready, or
//   *joined*: connected to the running nodes by its own report. The controller tells a joined node's application so, with the term `rollcall_joined`.
//
// The sources' lists and the plan's dials are in the loop's state, and what follows from several records is in cluster-facts.ts. A leave notice outlasts
// the record (erlang/leave-notices.ts), and the scan of an address precedes it (names/host-scan.ts).
import { isPersistent, traitsOf } from '../../core/model/dial-errors.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import type { BootCaller } from '../../beam/boot-listener.ts'
import type { LocalNode } from '../../beam/channel.ts'
import type { Reach } from '../state/reach.ts'
import type { NodeHandle } from './node-handle.ts'

/** Where to dial a node, if not at the host in its name. Without a port, epmd is asked. */
export type NodeAddress = { readonly host: string; readonly port?: number } | undefined

/** An observation, and its time in ms since the Unix epoch. */
export type Seen<Value> = Readonly<Value> & { readonly at: number }

/** What a node showed in its last handshake with the controller. */
export interface NodeHandshake {
  /** Differs for each incarnation of the node. */
  readonly creation: number
  /** The cookie that it accepted, or has switched to since. Undefined if that is one that the controller does not have. */
  readonly cookie: string | undefined
  /** The controller under the name that the node accepts. */
  readonly self?: LocalNode | undefined
}

/** A handshake that has just happened. */
export type ProvenHandshake = NodeHandshake & { readonly cookie: string }

/** A failed attempt to connect to a node. */
export interface Failure {
  readonly code: string
  readonly message: string
  /** Whether the host itself replied that the node is not running. Then the network between them works. */
  readonly isKnownStopped: boolean
  readonly reach: Reach
  /** How many attempts in a row have failed with this code. */
  readonly count: number
}

/** The state of the probe between two nodes, in the current attempt. */
export type ProbeState = 'running' | 'passed' | 'failed'

/** A node's place in the queue of run-joins.ts. */
interface PendingJoin {
  readonly done: PromiseWithResolvers<void>
  /** Stands for the group whose joins will end the attempt, even if the node moves to another. */
  readonly queue: symbol
  /** Earlier newcomers have lower numbers. */
  readonly order: number
  /** Whether it came after the last refresh of the views. It then waits for the next one. */
  readonly isNew: boolean
}

/**
 * One side of a partition, or a whole cluster. Nodes are on the same side if they have the same object. See
 * healed-partitions.ts.
 */
export interface PartitionSide {
  readonly since: number
  /** Whether the controller saw it separate from another side. */
  readonly wasSeenToSplit: boolean
}

/** A `global:sync` in progress. */
interface SyncProgress {
  readonly members: readonly NodeRecord[]
  /** Once it is overdue: the nodes that are taken to be the cause. */
  readonly stuck?: readonly NodeName[]
  readonly cancel: () => void
}

/** The last boot call of a node. */
export interface BootProgress {
  readonly caller: BootCaller
  /** Whether the call is in progress. The node may be in the mesh and still wait for `global`. */
  readonly isHeld: boolean
  /** Whether the members join it, or have joined it, while the controller is still dialling it. */
  readonly isEarly?: boolean
  /** When it was released as joined. */
  readonly releasedAt?: number | undefined
  /** Set while the plan does not know the node, so that only the call keeps its record. `overdue`: for longer than `grace`. */
  readonly unlisted?: 'new' | 'overdue' | undefined
}

/**
 * The controller's hidden connection to a node. Without one, a dial is either in progress or has a time, so no error
 * can leave a node without its next dial. connections/hidden-connections.ts moves a link from phase to phase.
 */
export type Link =
  | {
      readonly phase: 'waiting'
      /** When this wait began, and when it ends. */
      readonly since: number
      readonly retryAt: number
      /** When the outage began. Redials are frequent at first. */
      readonly downSince: number
    }
  | {
      readonly phase: 'dialling'
      readonly attempt: Promise<NodeHandle>
      /** `first`: the record is new. `requested`: the plan or a boot call asks again. `redial`: the wait is over. */
      readonly reason: 'first' | 'requested' | 'redial'
      /** Begins the attempt again, with the current address and cookies. Ends it if the record was deleted. */
      readonly restart: () => void
    }
  | {
      readonly phase: 'open'
      readonly since: number
      /** What the node has reported over this connection, and the calls that it carries. */
      readonly handle: NodeHandle
      /** The node's address when it was dialled. */
      readonly address: NodeAddress
    }

/** What the controller is doing with a node. */
export interface NodeProgress {
  readonly address: NodeAddress
  /** Whether a background dial has reached it, or found a larger mesh without it, since the plan's last dial. */
  readonly isAwake?: boolean
  /** Whether the node may not know yet that this controller has ended its last connection. */
  readonly isGivenUp?: boolean
  readonly join?: PendingJoin | undefined
  /**
   * The probes of the current attempt to join it, by peer. Unlike the other fields, run-joins.ts changes it in place.
   */
  readonly probes?: Map<NodeName, ProbeState> | undefined
  /** When a probe of it last passed. */
  readonly probedAt?: number
  /** Whether it once could dial a peer that could not dial it, for example behind a firewall. A restart does not reset it. */
  readonly isOutboundOnly?: boolean
  /** Settles when the node has left the cluster, or has failed to. */
  readonly removal?: Promise<void> | undefined
  /** Resolves when the attempt to set `rollcall_joined` has ended. */
  readonly marking?: Promise<void> | undefined
  /** The `global:sync` that this attempt waits for. */
  readonly sync?: SyncProgress | undefined
  /** Whether it has dropped out of the mesh since its last sync. */
  readonly hasDropped?: boolean | undefined
  /** The hidden connection over which its last sync has succeeded. */
  readonly syncedOver?: NodeHandle | undefined
  readonly boot?: BootProgress | undefined
  /** Whether this incarnation was reported as connected to a peer. That precedes `joinedAt` by a `global:sync`. */
  readonly hadPeer?: boolean
}

/** One node that the controller wants to watch. */
export interface NodeRecord extends NodeProgress {
  readonly node: NodeName
  /** Aborts when the record is deleted. */
  readonly forgotten: AbortSignal
  readonly link: Link
  /** Kept when the connection ends. A new creation resets the fields in `NEW_INCARNATION`. */
  readonly handshake?: Seen<NodeHandshake> | undefined
  /** Whether the controller has ever had a hidden connection to it. */
  readonly hasResponded: boolean
  /** When it last responded to the controller or, if it never has, to a relayed heartbeat. */
  readonly heardAt?: number | undefined
  /** The heartbeats since then. A count, not a time: a controller that was suspended must not take its own pause for silence. */
  readonly missedBeats: number
  /**
   * How many relayed heartbeats in a row it has missed (connections/relayed-heartbeat.ts). Undefined before the first
   * one, and after any new connection to it.
   */
  readonly missedRelays?: number | undefined
  /** When the controller or a peer last found it running. Undefined if neither has, or if it has stopped since. */
  readonly runningAt?: number | undefined
  /** When this incarnation was seen to shut down. */
  readonly stoppingAt?: number | undefined
  /** When this incarnation acknowledged `rollcall_joined`, or reported that it has the term. */
  readonly joinedAt?: number | undefined
  /** Where this incarnation was last seen, once it has run as part of a cluster. */
  readonly side?: PartitionSide | undefined
  /** Undefined while it is connected, and until an attempt has ended. */
  readonly failure?: Seen<Failure> | undefined
  /** The peers that it could not connect to at the last attempt. Symmetric. */
  readonly failedPairs: ReadonlyMap<NodeName, Seen<{ cause: string }>>
  /** The peers whose probe of it passed. They make the dial: the other direction was not tested, or failed. */
  readonly probedBy: ReadonlySet<NodeName>
}

/** Resets the fields that describe one incarnation of a node. */
export const NEW_INCARNATION: Partial<NodeRecord> = {
  hadPeer: false,
  hasDropped: false,
  joinedAt: undefined,
  stoppingAt: undefined,
  side: undefined,
}

/**
 * A node counts as silent after this many heartbeats without a response. By then heartbeat.ts has closed the connections to all hosts that are gone,
 * so a controller that has lost its own network reports that, and not each node.
 */
export const SILENT_BEATS = 6

/** The handle of a node to which the controller has a hidden connection. */
export function handleOf(record: NodeRecord | undefined): NodeHandle | undefined {
  return record?.link.phase === 'open' ? record.link.handle : undefined
}

/** Whether two addresses have the same host and port. */
export function isSameAddress(one: NodeAddress, other: NodeAddress): boolean {
  return one?.host === other?.host && one?.port === other?.port
}

/** What the controller's own connection, or its last attempt to open one, shows about a node. */
export function reachOfRecord(record: NodeRecord): Reach {
  const { link, failure } = record
  if (link.phase !== 'open') return failure?.reach ?? 'pending'
  if (link.handle.isStopping) return 'stopped'
  return hasFallenSilent(record) ? 'silent' : 'responds'
}

/**
 * Whether a node has not responded for some seconds: to the controller, which it did earlier, or to its peers.
 * One that rejects the controller's cookie or name is not silent.
 */
export function hasFallenSilent({ missedBeats, missedRelays = 0, failure }: NodeRecord): boolean {
  const missed = Math.max(missedBeats, missedRelays)
  return missed >= SILENT_BEATS && !isPersistent(failure?.code) && failure?.code !== 'name_in_use'
}

/** Whether a node has shut down in order, and nothing runs in its place. */
export function hasEnded(record: NodeRecord): boolean {
  return record.stoppingAt !== undefined && reachOfRecord(record) !== 'refuses'
}

/** Whether there is no sign yet that a node runs: its host does not reply, or another node does in its place. */
function isUnseen({ runningAt, link, failure }: NodeRecord): boolean {
  const showsNothing = failure === undefined || failure.reach === 'silent' || failure.code === 'wrong_node'
  return runningAt === undefined && link.phase !== 'open' && showsNothing
}

/** Whether a node's applications may be running. Those of a held boot caller have not started. */
export function mayBeRunning(record: NodeRecord): boolean {
  return reachOfRecord(record) !== 'stopped' && !isUnseen(record) && !record.boot?.isHeld
}

/** A JavaScript node fails the controller's first call. It has no `global` to sync with. */
export function hasGlobal({ failure }: NodeRecord): boolean {
  return traitsOf(failure?.code).cause !== 'not_erlang'
}
