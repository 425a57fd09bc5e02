// Detects dead hosts. A host that loses power closes no connection, and OTP's ticks need a minute to notice. A heartbeat each second makes a
// restarted host reset the old connection at once. While a host is down, TCP backs off its retransmissions, so the controller also closes a
// connection that stays silent.
import type { Connection } from '../../../beam/connection.ts'

/** How a heartbeat reaches its node. */
export interface NodeHeartbeatOptions {
  readonly send: () => void
  /** Whether the node's host is up, and its epmd lists the node. Never rejects. */
  readonly isRegistered: () => Promise<boolean>
}

const EVERY_MS = 1_000
const MAX_MISSED = 3

/** Sends heartbeats until the connection ends, and closes it if the host is gone. Returns the function to call for each response. */
export function startHeartbeat(connection: Connection, { send, isRegistered }: NodeHeartbeatOptions): () => void {
  // A count, not a time: a controller that was suspended must not take its own pause for silence.
  let missed = 0

  async function beat(): Promise<void> {
    send()
    if (missed++ < MAX_MISSED || (missed - 1) % MAX_MISSED !== 0) return
    // A node that only hangs keeps its connection. A new handshake would crash the node if its process table is full.
    if (!(await isRegistered()) && missed > MAX_MISSED) connection.close()
  }

  const timer = setInterval(() => void beat(), EVERY_MS)
  connection.onEnd(() => clearInterval(timer))
  return () => void (missed = 0)
}
