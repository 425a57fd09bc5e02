// What each error of a dial means. The agent, the controller and the commands all read this one table, and a new
// `DialErrorCode` does not compile without its row.
//
// No column says whether to dial again. An error decides how a node is reported and how long the next dial waits.
import type { DialErrorCode } from '../common/error-code.ts'

/** What one error says about a failed dial. */
export interface DialErrorTraits {
  /**
   * What it shows about the node. With `unreachable`, only the socket's own error tells a closed port from a host that
   * does not reply.
   */
  readonly shows: 'running' | 'stopped' | 'unreachable' | 'nothing'
  /**
   * Where the fault lies, if that affects what is done or advised:
   * - `cookie`: the two sides have different cookies.
   * - `other_node`: a node with another name has responded.
   * - `epmd`, `port`: epmd gave no port, or that port could not be opened.
   * - `hang`: the node accepts a connection, and then does not respond.
   * - `not_erlang`: the node accepts the handshake, but does not run Erlang code.
   * - `caller`: the caller's name is taken, or its time ran out. Another caller may succeed.
   */
  readonly cause?: 'cookie' | 'other_node' | 'epmd' | 'port' | 'hang' | 'not_erlang' | 'caller'
  /** Whether somebody must change a config. With `likely`, the error can also be transient. */
  readonly operator?: 'needed' | 'likely'
  /** Whether the node may accept the same caller under another name. */
  readonly dependsOnName?: true
  /** Whether it is no sign of an unreachable pair: the peer is not running, has left, or was connected briefly. */
  readonly isUnrelatedToNetwork?: true
  /** Set if two simultaneous handshakes under one name can cause it: how many attempts rule that out. */
  readonly collisionAttempts?: number
}

/** The meaning of each of rollcall's own dial errors. */
export const DIAL_ERRORS: Readonly<Record<DialErrorCode, DialErrorTraits>> = {
  not_registered: { shows: 'stopped', cause: 'epmd', isUnrelatedToNetwork: true },
  node_stopping: { shows: 'stopped' },

  epmd_unreachable: { shows: 'unreachable', cause: 'epmd' },
  port_unreachable: { shows: 'unreachable', cause: 'port' },

  // The node logs each rejected cookie, so that error gets few attempts.
  cookie_rejected: { shows: 'running', cause: 'cookie', operator: 'needed', dependsOnName: true, collisionAttempts: 2 },
  digest_wrong: { shows: 'running', cause: 'cookie', operator: 'needed' },
  wrong_node: { shows: 'running', cause: 'other_node', operator: 'needed' },
  name_kind_mismatch: { shows: 'running', cause: 'other_node', operator: 'needed' },
  not_allowed: { shows: 'running', operator: 'needed', dependsOnName: true },
  handshake_refused: { shows: 'running', operator: 'needed' },
  tls_failed: { shows: 'running', operator: 'needed' },
  connect_refused: { shows: 'running', operator: 'likely' },
  handshake_timeout: { shows: 'running', cause: 'hang' },
  rpc_timeout: { shows: 'running', cause: 'hang' },
  handshake_closed: { shows: 'running', collisionAttempts: 4 },
  handshake_garbled: { shows: 'running' },
  protocol_violated: { shows: 'running' },
  frame_too_large: { shows: 'running' },
  pair_apart: { shows: 'running' },

  name_in_use: { shows: 'nothing', cause: 'caller' },
  timeout: { shows: 'nothing', cause: 'caller' },
  rpc_failed: { shows: 'nothing', cause: 'not_erlang' },
  handshake_nok: { shows: 'nothing', collisionAttempts: 4 },
  connection_lost: { shows: 'nothing', isUnrelatedToNetwork: true, collisionAttempts: 2 },
  duplicate_name: { shows: 'nothing', isUnrelatedToNetwork: true },
  leaving: { shows: 'nothing', isUnrelatedToNetwork: true },
  aborted: { shows: 'nothing' },
  challenge_reflected: { shows: 'nothing' },
  connect_failed: { shows: 'nothing' },
  connection_closed: { shows: 'nothing' },
  crowded_out: { shows: 'nothing' },
  disputed: { shows: 'nothing' },
  epmd_closed: { shows: 'nothing' },
  epmd_garbled: { shows: 'nothing' },
  not_joined: { shows: 'nothing' },
  not_listed: { shows: 'nothing' },
  own_name: { shows: 'nothing' },
  peer_silent: { shows: 'nothing' },
  tls_file: { shows: 'nothing' },
}

const UNKNOWN: DialErrorTraits = { shows: 'nothing' }

/** Returns the row of a code. One from a user's distribution, or from another version of rollcall, shows nothing. */
export function traitsOf(code = ''): DialErrorTraits {
  return Object.hasOwn(DIAL_ERRORS, code) ? DIAL_ERRORS[code as DialErrorCode] : UNKNOWN
}

/** Whether a running peer will keep returning this error until a config changes. */
export function isPersistent(code?: string): boolean {
  return traitsOf(code).operator === 'needed'
}

/** Whether an operator should look at this error. */
export function needsOperator(code?: string): boolean {
  return traitsOf(code).operator !== undefined
}

/** Whether this error means that the node or its host is down. */
export function isDown(code?: string): boolean {
  const { shows } = traitsOf(code)
  return shows === 'stopped' || shows === 'unreachable'
}
