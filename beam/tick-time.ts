import type { Connection } from './connection.ts'
import { isTuple, type Term } from './etf/term.ts'
import type { CallOptions } from './request.ts'
import { call } from './rpc.ts'

/**
 * Sets a connection's tick time to its peer's. An idle peer sends only a tick in each quarter of it, so with a shorter time the peer would
 * seem dead. Rejects as `call` does, and the connection then keeps its tick time.
 */
export async function adoptTickTime(connection: Connection, options?: CallOptions): Promise<void> {
  const seconds = readTickTime(await call(connection, 'net_kernel', 'get_net_ticktime', [], options))
  if (seconds !== undefined) connection.setTickTime(seconds * 1_000)
}

/** Reads the result of `net_kernel:get_net_ticktime/0`, in seconds. */
export function readTickTime(result: Term | undefined): number | undefined {
  // While the tick time changes, OTP returns {ongoing_change_to, Seconds}.
  const seconds = isTuple(result, 2) ? result.elements[1] : result
  return typeof seconds === 'number' && seconds > 0 ? seconds : undefined
}
