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

/** Whether a peer that runs repeats this error until somebody changes a config. Each dial writes a line into its log. */
export function isPersistent(code = ''): boolean {
  return REFUSALS.has(code)
}

/**
 * Whether a person has to look at this error. With `connect_refused` the peer accepts the agent, and not its node. That can also pass by itself, so it
 * is no reason to dial less often.
 */
export function needsOperator(code = ''): boolean {
  return isPersistent(code) || code === 'connect_refused'
}

/** Whether this is the error of a node that does not run, or whose host does not. */
export function isDown(code = ''): boolean {
  return DOWN.has(code)
}
