// What a failed dial shows about the node. Silent is not stopped: only a reply proves that nothing runs at an address.
import type { ErrorCode } from '../../core/common/error-code.ts'
import { isDown, needsOperator } from '../../core/model/dial-errors.ts'

/**
 * - `responds`: it is connected.
 * - `refuses`: it is running and cannot be connected. It rejects the handshake or hangs in it, its port is closed although its epmd lists it, or it
 *   cannot reach a member.
 * - `stopped`: its host replied that it is not running, or it is shutting down.
 * - `silent`: its host does not reply. The host may be off, or a firewall may hide a running node.
 * - `pending`: no dial has shown any of these yet.
 */
export type Reach = 'responds' | 'refuses' | 'stopped' | 'silent' | 'pending'

/** The errors, besides those that need an operator, that only a running node can cause. */
const RUNNING: ReadonlySet<string> = new Set<ErrorCode>([
  'frame_too_large',
  'handshake_closed',
  'handshake_garbled',
  'handshake_timeout',
  'pair_apart',
  'protocol_violated',
  'rpc_timeout',
])

interface Evidence {
  readonly code?: string
  readonly cause?: unknown
  /** Set by `markRegistered` in beam/dial.ts. */
  readonly isRegistered?: boolean
}

/** Classifies the error of a dial. Pass the thrown error itself: its causes tell a closed port from one that does not reply. */
export function reachOf(error: unknown): Reach {
  const chain = causesOf(error)
  const code = chain[0]?.code ?? ''
  if (needsOperator(code) || RUNNING.has(code)) return 'refuses'
  if (!isDown(code)) return 'pending'
  if (chain.some(({ isRegistered }) => isRegistered)) return 'refuses'
  const isClosed = chain.some((each) => each.code === 'ECONNREFUSED')
  return isClosed || code === 'not_registered' || code === 'node_stopping' ? 'stopped' : 'silent'
}

/** Whether no node is known to run there. */
export function isAbsent(reach: Reach): boolean {
  return reach === 'stopped' || reach === 'silent'
}

function causesOf(error: unknown): Evidence[] {
  const chain = new Set<Evidence>()
  for (let next = error; typeof next === 'object' && next !== null && !chain.has(next); next = (next as Evidence).cause)
    chain.add(next)
  return [...chain]
}
