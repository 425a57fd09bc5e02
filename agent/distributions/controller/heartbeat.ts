// Detects dead hosts. A host that loses power closes no connection, and OTP's ticks need a minute to notice. A heartbeat each second makes a
// restarted host reset the old connection at once. While a host is down, TCP backs off its retransmissions, so the controller also closes a
// connection that stays silent.
import type { Clock } from '../../../runtime/clock.ts'
import type { NodeRecord } from './node-record.ts'
import type { NodeTable } from './node-table.ts'

const EVERY_MS = 1_000
const MAX_MISSED = 3

/** Sends heartbeats to all nodes until the signal aborts. One timer serves them all, so that the process wakes once a second. */
export async function sendHeartbeats(
  table: NodeTable,
  { clock, signal }: { clock: Clock; signal: AbortSignal },
): Promise<void> {
  for (await clock.sleep(EVERY_MS, signal); !signal.aborted; await clock.sleep(EVERY_MS, signal)) {
    for (const record of table.records.values()) {
      const { watched, missedBeats, hasResponded } = record
      if (!hasResponded) continue
      table.noteBeat(record)
      watched?.sendHeartbeat()
      if (missedBeats > 0 && missedBeats % MAX_MISSED === 0) void closeIfGone(record)
    }
  }
}

/** A node that only hangs keeps its connection. A new handshake would crash the node if its process table is full. */
async function closeIfGone(record: NodeRecord): Promise<void> {
  const { watched } = record
  if (watched !== undefined && !(await watched.isRegistered()) && record.missedBeats > MAX_MISSED) watched.close()
}
