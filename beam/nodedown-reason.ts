// Why a connection of a JavaScript node has ended, in the words of OTP's `nodedown_reason`.
import type { ErrorInfo } from '../core/common/error.ts'

const BY_CODE: Readonly<Record<string, string>> = {
  connection_closed: 'disconnect',
  connection_lost: 'connection_closed',
  peer_silent: 'net_tick_timeout',
}

/** The reason that OTP would give for the error that has ended a connection. */
export function reasonFor({ code }: Pick<ErrorInfo, 'code'>): string {
  return BY_CODE[code] ?? 'other'
}
