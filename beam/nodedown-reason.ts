// Why a connection of a JavaScript node has ended, in the words of OTP's `nodedown_reason`. It is for the node's agent,
// so it is kept beside the change that the public `onLink` passes on.
import type { ErrorInfo } from '../core/common/error.ts'

const BY_CODE: Readonly<Record<string, string>> = {
  connection_closed: 'disconnect',
  connection_lost: 'connection_closed',
  peer_silent: 'net_tick_timeout',
}

const reasons = new WeakMap<object, string>()

/** The reason that OTP would give for the error that has ended a connection. */
export function reasonFor({ code }: Pick<ErrorInfo, 'code'>): string {
  return BY_CODE[code] ?? 'other'
}

/** Records the reason of a change, and returns the change. */
export function withReason<Change extends object>(change: Change, reason: string): Change {
  reasons.set(change, reason)
  return change
}

/** Undefined for a new connection, and for the changes of a custom node. */
export function reasonOfChange(change: object): string | undefined {
  return reasons.get(change)
}
