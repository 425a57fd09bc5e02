// Sets the persistent term `rollcall_joined`, for which applications wait before they start a singleton or join Mnesia. cluster-facts.ts defines
// "joined".
//
// Invariants:
// - A node with peers gets the term only after it has exchanged its `global` names with them. Otherwise it could start
//   a second singleton. The sync has no time limit, so a node gets the term as soon as its `global` works again.
// - A node without peers gets the term only after it has probed each listed node that the controller has never seen.
//   The controller may be the only one that is cut off.
//
// A node keeps its term, but syncs again so that a hang is reported: when it is back in the mesh after a drop, and once
// for each hidden connection, because the controller has missed whatever happened without one.
import { listNames } from '../../../core/common/excerpt.ts'
import { RollcallError } from '../../../core/common/error.ts'
import { describeUnsynced, SYNC_OVERDUE_MS } from '../../../core/health/unsynced.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Log } from '../../../runtime/log.ts'
import { withTimeout } from '../../../runtime/with-timeout.ts'
import { EXPLAIN_EVERY_MS } from '../../distributions/erlang/hanging-sync.ts'
import { connectedPeers, expectedPeers, hasRunningPeer, isJoined } from '../cluster-facts.ts'
import { handleOf, hasGlobal, type NodeRecord, reachOfRecord } from '../node-record.ts'
import { type NodeHandle, notResponding } from '../node-handle.ts'
import type { ClusterContext } from '../node-table.ts'
import { refreshCookies } from '../connections/cookie-rotation.ts'

/** Tells nodes that they have joined. */
export type JoinedMarks = ReturnType<typeof createJoinedMarks>

// A running node responds to a probe within this time, also across an ocean. The first node of a cluster waits for it if a listed host is off.
const PROBE_MS = 2_000
// A driver has 5 s to close.
const FINISH_MS = 4_000
// A cron job has usually ended by then, and leaves no waiting process in a node.
const RECHECK_DELAY_MS = 5_000

/** Creates the marks of one controller. `onChange` is called when a sync needs a new report or a new attempt. */
export function createJoinedMarks(context: ClusterContext, { log, onChange }: { log: Log; onChange: () => void }) {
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

  function reportOverdue(record: NodeRecord, stuck: readonly NodeName[] = [record.node]): void {
    const { node, sync } = record
    if (sync === undefined || sync.stuck?.join() === stuck.join()) return
    table.update(record, { sync: { ...sync, stuck } })
    log.warn({ node, code: 'not_joined' }, describeUnsynced(stuck))
    onChange()
  }

  async function reportOverdueUnless(ended: AbortSignal, record: NodeRecord): Promise<void> {
    await clock.sleep(SYNC_OVERDUE_MS, ended)
    while (!ended.aborted) {
      const stuck = await handleOf(record)?.findStuck(ended)
      if (!ended.aborted) reportOverdue(record, stuck)
      await clock.sleep(EXPLAIN_EVERY_MS, ended)
    }
  }

  /** The peers that a node can sync with. */
  function peersWithGlobal({ node }: NodeRecord, handle: NodeHandle): NodeRecord[] {
    const visible = connectedPeers(node, table.groupOf(node)).filter((peer) => handle.links.get(peer) === 'visible')
    return visible.flatMap((peer) => records.get(peer) ?? []).filter(hasGlobal)
  }

  /** Resolves with false if a peer was lost during the sync. It may be back by now, without having synced. */
  async function syncWith(record: NodeRecord, peers: readonly NodeRecord[], until: AbortSignal): Promise<boolean> {
    const handle = handleOf(record)
    if (handle === undefined) return false
    const caller = { name: record.node, creation: handle.creation }
    const members = peers.map(({ node }) => node)
    const synced = await handle.syncGlobal({ caller, members, required: [] }, until)
    return members.every((node) => synced.has(node))
  }

  /** Syncs a node with `members`, and reports it if that hangs. With `isMutual`, each of them also syncs with it. */
  async function syncGlobal(record: NodeRecord, members: readonly NodeRecord[], isMutual = false): Promise<boolean> {
    if (members.length === 0) return true
    const ended = new AbortController()
    table.update(record, { sync: { members, cancel: () => ended.abort() } })
    void reportOverdueUnless(ended.signal, record)
    try {
      const isSynced = await syncWith(record, members, ended.signal)
      // A member whose hidden connection ends syncs over its next one.
      if (isMutual) await Promise.allSettled(members.map((member) => syncWith(member, [record], ended.signal)))
      return isSynced && !ended.signal.aborted
    } finally {
      if (record.sync?.stuck || ended.signal.aborted) onChange()
      ended.abort()
      table.update(record, { sync: undefined })
    }
  }

  async function markAfterCheck(record: NodeRecord): Promise<void> {
    const { node } = record
    const handle = handleOf(record)
    if (!hasRunningPeer(node, table.groupOf(node))) await findPeers(node)
    if (handle === undefined) return
    // The next round tries again.
    if (!(await syncGlobal(record, peersWithGlobal(record, handle)))) return onChange()
    table.update(record, { syncedOver: handle })
    if (handleOf(record) === handle && isDue(record)) await mark(record)
  }

  function needsRecheck({ node, link, joinedAt, hasDropped, syncedOver }: NodeRecord): boolean {
    if (link.phase !== 'open' || joinedAt === undefined) return false
    const isUnchecked = syncedOver !== link.handle && Math.abs(clock.now() - link.since) >= RECHECK_DELAY_MS
    return (hasDropped || isUnchecked) && isJoined(node, facts())
  }

  /** After a drop, either end of a connection can be the one that has not synced. */
  async function recheck(record: NodeRecord): Promise<void> {
    const handle = handleOf(record)
    if (handle === undefined) return
    const { hasDropped } = record
    table.update(record, { hasDropped: false, syncedOver: undefined })
    // A peer that is still joining has a sync of its own, which reports the right node.
    const peers = peersWithGlobal(record, handle)
    const members = peers.filter(({ node, joinedAt }) => joinedAt !== undefined || !views.has(node))
    if (await syncGlobal(record, members, hasDropped)) table.update(record, { syncedOver: handle })
  }

  return {
    findPeers,
    mark,

    /** Sets the term in a node if it has joined, and is not a held boot caller. After a failure, the next call tries again. */
    markIfJoined(record: NodeRecord): void {
      // A sync with a peer that has turned out to be a JavaScript node would never end.
      if (record.sync?.members.every(hasGlobal) === false) record.sync.cancel()
      const isRecheck = needsRecheck(record)
      if (record.marking !== undefined || !(isRecheck || isDue(record))) return
      const end = () => table.update(record, { marking: undefined })
      const work = isRecheck ? recheck(record) : markAfterCheck(record)
      table.update(record, { marking: work.then(end, end) })
    },

    /** Waits briefly for the marks in progress, and warns of each sync that has not ended by then. */
    async finish(): Promise<void> {
      const marks = [...records.values()].flatMap(({ marking, sync }) => (sync?.stuck ? [] : (marking ?? [])))
      if (marks.length === 0) return
      const done = new AbortController()
      void Promise.all(marks).then(() => done.abort())
      await clock.sleep(FINISH_MS, done.signal)
      for (const record of records.values()) reportOverdue(record, record.sync?.stuck)
    },
  }
}

/** The error for a node that is not connected to these nodes, which may be running. */
export function notWithOthers(node: NodeName, others: readonly NodeName[]): RollcallError {
  const message = `${node} is not connected to ${listNames(others)}, which may be running. Check the network, and delist any node that is gone.`
  return new RollcallError('not_joined', message)
}
