// The interfaces between the layers of a node: a `LocalNode` (node.ts) has mailboxes, which exchange signals with a peer over a `Channel`
// (connection.ts, or the loopback in member.ts).
import type { RollcallError } from '../core/common/error.ts'
import type { NodeName } from '../core/model/node-name.ts'
import type { Pid, Ref, Term } from './etf/term.ts'
import type { Modules } from './rpc-server.ts'

/**
 * What a mailbox can receive. `message`: a message. `spawned`: the reply to a SPAWN_REQUEST, a pid or an atom with the error.
 * `down`: the exit reason of a monitored process. `exit`: the reason of an exit signal, from a linked process or by `exit/2`.
 * `closed`: the mailbox's connection ended, or another process killed the mailbox; nothing follows.
 */
export type Signal =
  | { readonly type: 'message' | 'spawned' | 'down'; readonly term: Term }
  | { readonly type: 'exit'; readonly from: Pid; readonly term: Term }
  | { readonly type: 'closed'; readonly error: RollcallError }

/** A process of this node, reduced to what rollcall needs: a pid that receives signals. */
export interface Mailbox {
  readonly pid: Pid
  /** Sends `reason` as the exit reason to the process that monitors this mailbox under this reference. The mailbox stays open. */
  fail(monitor: Ref, reason: Term): void
  /**
   * Closes the mailbox. Processes that monitor it or are linked to it receive the reason.
   * @default `normal`
   */
  close(reason?: Term): void
}

/** The distribution channel to one peer, as the processes of this node use it. */
export interface Channel {
  readonly peer: NodeName
  /** The capability flags that the peer sent in the handshake. */
  readonly peerFlags: bigint
  readonly self: LocalNode
  /** Aborts when the connection ends. The reason is a RollcallError. */
  readonly closed: AbortSignal
  /** Sends a control message, and its payload if there is one. Does nothing after the connection has ended. */
  send(control: readonly Term[], payload?: Term): void
  /** Opens a mailbox. Its last signal is the end of the connection. If the connection has already ended, it never receives anything. */
  open(receive: (signal: Signal) => void): Mailbox
  /** Calls `listener` when the connection ends, but not if it has already ended. Returns a function that removes the listener. */
  onEnd(listener: (error: RollcallError) => void): () => void
}

/** This operating-system process as a node: its name, its creation and its mailboxes. */
export interface LocalNode {
  readonly name: NodeName
  /** Differs at each start of the node, so that old pids are not taken for new ones. */
  readonly creation: number
  /** Whether other nodes leave it out of `nodes()`. rollcall does not implement `global`, so a visible node makes their `global:sync()` hang. */
  readonly hidden: boolean
  createRef(): Ref
  /** Opens a mailbox. If `channel` is given, the mailbox's last signal is the end of that channel. */
  open(receive: (signal: Signal, channel: Channel) => void, channel?: Channel): Mailbox
  /** Registers a name for a mailbox. Throws `name_taken`. Returns a function that unregisters the name. */
  register(name: string, mailbox: Mailbox): () => void
  /** The process that is registered under a name. */
  readonly whereis: (name: string) => Pid | undefined
  /** Lets other nodes call these functions. No function is callable by default. Returns a function that removes them again. */
  readonly expose: (modules: Modules) => () => void
  /** Handles a control message from `channel`. Throws `flooded` if the peer has too many monitors, links and running calls here. */
  receive(control: readonly Term[], payload: Term, channel: Channel): void
}
