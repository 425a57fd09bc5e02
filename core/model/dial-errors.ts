// Classifies the error codes of a failed dial, for backoff and for reports.
import type { ErrorCode } from '../common/error-code.ts'

const REFUSALS: ReadonlySet<string> = new Set<ErrorCode>([
  'cookie_rejected',
  'digest_wrong',
  'handshake_refused',
  'name_kind_mismatch',
  'not_allowed',
  'tls_failed',
  'wrong_node',
])
const DOWN: ReadonlySet<string> = new Set<ErrorCode>([
  'epmd_unreachable',
  'node_stopping',
  'not_registered',
  'port_unreachable',
])

/** Whether a running peer will keep returning this error until a config changes. Each such dial adds a line to the peer's log. */
export function isPersistent(code = ''): boolean {
  return REFUSALS.has(code)
}

/**
 * Whether this error needs an operator. With `connect_refused` the peer accepts the agent but not its node. That can also be transient, so it
 * does not increase the backoff.
 */
export function needsOperator(code = ''): boolean {
  return isPersistent(code) || code === 'connect_refused'
}

/** Whether this error means that the node or its host is down. */
export function isDown(code = ''): boolean {
  return DOWN.has(code)
}
