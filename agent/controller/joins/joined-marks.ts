// Sets the persistent term `rollcall_joined`, for which applications wait before they start a singleton or join Mnesia. cluster-facts.ts defines
// "joined".
//
// Invariant: a node without peers gets the term only after it has probed each listed node that the controller has never seen. The controller may be
// the only one that is cut off.
import { listNames } from '../../../core/common/excerpt.ts'
import { RollcallError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import { withTimeout } from '../../../runtime/with-timeout.ts'
import { expectedPeers, hasRunningPeer, isJoined } from '../cluster-facts.ts'
import { handleOf, type NodeRecord, reachOfRecord } from '../node-record.ts'
import { notResponding } from '../node-handle.ts'
import type { ClusterContext } from '../node-table.ts'
import { refreshCookies } from '../connections/cookie-rotation.ts'

/** Tells nodes that they have joined. */
export type JoinedMarks = ReturnType<typeof createJoinedMarks>

// A running node responds to a probe within this time, also across an ocean. The first node of a cluster waits for it if a listed host is off.
const PROBE_MS = 2_000

/** Creates the marks of one controller. */
export function createJoinedMarks(context: ClusterContext) {
  const { table, facts, clock, signal } = context
  const { records, views } = table

  async function canReach(node: NodeName, other: NodeRecord): Promise<boolean> {
    const prober = views.get(node)
    if (prober === undefined) return false
    const peer = { node: other.node, rules: { hasAllowList: false } }
    const probe = withTimeout({ ms: PROBE_MS, signal, clock }, (callSignal) => prober.preflight(peer, callSignal))
    const step = await probe.catch(() => 'dial')
    if (step === undefined) table.noteRunning(other)
    return step === undefined
  }

  /**
   * Looks for the cluster of a node that has no peer. Resolves with the expected peers that it can reach although the controller cannot. Never
   * rejects.
   */
  async function findPeers(node: NodeName): Promise<NodeName[]> {
    // The cookies of the nodes decide their groups.
    await refreshCookies(context)
    const silent = expectedPeers(node, facts())
      .flatMap((other) => records.get(other) ?? [])
      .filter(
        (other) =>
          !views.has(other.node) && !other.boot?.isHeld && ['silent', 'pending'].includes(reachOfRecord(other)),
      )
    const found = await Promise.all(silent.map(async (other) => ((await canReach(node, other)) ? [other.node] : [])))
    return found.flat()
  }

  /** Sets the term. Rejects if the node does not acknowledge that. */
  async function mark(record: NodeRecord): Promise<void> {
    const handle = handleOf(record)
    if (handle === undefined) throw notResponding(record.node)
    await handle.markJoined()
    if (handleOf(record) === handle) table.noteJoined(record)
  }

  const isDue = ({ node, joinedAt, boot }: NodeRecord) =>
    joinedAt === undefined && !boot?.isHeld && isJoined(node, facts())

  async function markAfterCheck(record: NodeRecord): Promise<void> {
    const { node } = record
    const handle = handleOf(record)
    if (!hasRunningPeer(node, table.groupOf(node))) await findPeers(node)
    if (handleOf(record) === handle && isDue(record)) await mark(record)
  }

  return {
    findPeers,
    mark,

    /** Sets the term in a node if it has joined, and is not a held boot caller. After a failure, the next call tries again. */
    markIfJoined(record: NodeRecord): void {
      if (record.marking !== undefined || !isDue(record)) return
      const end = () => table.update(record, { marking: undefined })
      table.update(record, { marking: markAfterCheck(record).then(end, end) })
    },
  }
}

/** The error for a node that is not connected to these nodes, which may be running. */
export function notWithOthers(node: NodeName, others: readonly NodeName[]): RollcallError {
  const message = `${node} is not connected to ${listNames(others)}, which may be running. Check the network, and delist any node that is gone.`
  return new RollcallError('not_joined', message)
}
