// Detects dead hosts. A host that loses power closes no connection, and OTP's ticks need a minute to notice. So the
// controller sends heartbeats, and closes a connection that stays silent: while a host is down, TCP backs off its
// retransmissions.
//
// A heartbeat wakes the node's VM, which is most of what a controller costs at rest. A node that responds therefore
// gets few. TCP keepalives (connector.ts) fill the gaps: they wake no process, and make a host that has restarted reset
// the old connection. The heartbeat is a plain message to the watcher, because a remote call would spawn a process.
import { hostOf } from '../../../core/model/node-name.ts'
import { handleOf, type NodeAddress, type NodeRecord } from '../node-record.ts'
import type { ClusterContext } from '../node-table.ts'
import { relayHeartbeats, vouchedMembers } from './relayed-heartbeat.ts'

// For a node that has not responded to the last heartbeat.
const REPEAT_MS = 1_000
// A node that has responded gets only one in this many. watcher-process.ts ends a connection after 10 s without any.
const REPEATS_PER_BEAT = 4
const MAX_MISSED = 3

/**
 * Sends heartbeats to all nodes until the signal aborts. One timer serves them all, so that the process seldom wakes.
 */
export async function sendHeartbeats(context: ClusterContext): Promise<void> {
  const { table, clock, signal } = context
  for (let repeat = 1; ; repeat++) {
    await clock.sleep(REPEAT_MS, signal)
    if (signal.aborted) return
    const isForAll = repeat % REPEATS_PER_BEAT === 0
    for (const group of table.groups()) {
      // The members have just probed an early caller, and the controller's own dial to it is under way.
      const vouched = vouchedMembers(group).filter(({ boot }) => !boot?.isEarly)
      const due = vouched.filter(({ missedRelays }) => isForAll || missedRelays !== 0)
      void relayHeartbeats(due, group, context)
    }
    for (const record of table.records.values()) {
      const { missedBeats, hasResponded } = record
      const handle = handleOf(record)
      const isResponding = handle !== undefined && missedBeats === 0
      if (!hasResponded || (isResponding && !isForAll)) continue
      table.noteBeat(record)
      handle?.sendHeartbeat()
      if (missedBeats > 0 && missedBeats % MAX_MISSED === 0) void closeIfGone(record)
    }
  }
}

/** A node that only hangs keeps its connection. A new handshake would crash the node if its process table is full. */
async function closeIfGone(record: NodeRecord): Promise<void> {
  const { link } = record
  if (link.phase !== 'open') return
  const isGone = hasMoved(record, link.address) || !(await link.handle.isRegistered())
  if (isGone && record.missedBeats > MAX_MISSED) link.handle.close()
}

/** Whether a node is listed elsewhere than where it was dialled. A port that only one address has is no move. */
function hasMoved({ node, address }: NodeRecord, dialled: NodeAddress): boolean {
  const { host = hostOf(node), port } = address ?? {}
  if (host !== (dialled?.host ?? hostOf(node))) return true
  return port !== undefined && port !== (dialled?.port ?? port)
}
