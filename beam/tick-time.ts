import type { Connection } from './connection.ts'
import { isTuple } from './etf/term.ts'
import type { CallOptions } from './request.ts'
import { call } from './rpc.ts'

/**
 * Sets a connection's tick time to its peer's. An idle peer sends only a tick in each quarter of it, so with a shorter time the peer would
 * seem dead. Rejects as `call` does, and the connection then keeps its tick time.
 */
export async function adoptTickTime(connection: Connection, options?: CallOptions): Promise<void> {
  const tickTime = await call(connection, 'net_kernel', 'get_net_ticktime', [], options)
  // While the tick time changes, OTP returns {ongoing_change_to, Seconds}.
  const seconds = isTuple(tickTime, 2) ? tickTime.elements[1] : tickTime
  if (typeof seconds === 'number' && seconds > 0) connection.setTickTime(seconds * 1_000)
}
