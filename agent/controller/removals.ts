// Removes nodes from a controller's cluster: those that plan() has decided on, and those that an operator names.
//
// Invariant: a node is removed only over the controller's own connection to it, and only if no other controller's
// sources list it. A planned removal is made only by the node's owner: see watcher-process.ts.
//
// When an operator removes a node, other controllers and agents still have it in its grace period, and would dial it.
// So the node first sends them a leave notice, as its own agent would. It also sends `removed` to the controllers, and
// they forget it once it has no peer. The notice is withdrawn if the removal fails, or when the node has joined again.
import { describeError, RollcallError } from '../../core/common/error.ts'
import { listNames } from '../../core/common/excerpt.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { withDeadline } from '../../runtime/with-timeout.ts'
import type { LeaveNotices } from '../distributions/erlang/leave-notices.ts'
import { connectedPeers } from './cluster-facts.ts'
import type { HiddenConnections } from './connections/hidden-connections.ts'
import type { NodeHandle } from './node-handle.ts'
import { handleOf, type NodeRecord } from './node-record.ts'
import type { ClusterContext, NodeTable } from './node-table.ts'

// How long a node waits for global:sync/0 before it leaves.
const SYNC_MS = 1_000
// The other controller's source usually drops the node a moment later.
const LISTED_ELSEWHERE_MS = 5_000
// An operator's removal waits for that: a little longer than the default interval, in steps.
const OTHER_LOOKUP = { checks: 28, eachMs: 250 }
const REFRESH_MS = 2_000
// For the wait above, a dial and the disconnect together.
const MANUAL_REMOVAL_MS = 25_000

/** Makes a node leave the cluster. Rejects with `peer_not_asked` or `disputed` if it must stay for now. */
export async function removeNode(table: NodeTable, node: NodeName, signal: AbortSignal): Promise<void> {
  const record = table.records.get(node)
  if (record?.link.phase !== 'open') {
    if (table.isInMesh(node)) throw notAsked(node)
    return table.delete(node)
  }
  const handle = record.link.handle
  if (!handle.isOwned) throw ownedElsewhere(node)
  if (await handle.isListedElsewhere(signal)) throw listedElsewhere(node)
  const removal = handle.leave([...table.views.keys()], signal, { syncMs: SYNC_MS, unlessStopping: true })
  table.update(record, { removal })
  try {
    await removal
  } finally {
    table.update(record, { removal: undefined })
  }
  table.delete(node)
}

/** The removals that an operator asks for. */
export interface ManualRemovals {
  /** See `ClusterDriver`. */
  readonly remove: (node: NodeName) => Promise<void>
  /** Call it when a node has sent `removed`. */
  noteRemoved(node: NodeName): void
  /** The removed nodes that the controller no longer watches. */
  departed(): NodeName[]
  /** Stops watching the removed nodes that have no peer. One of them could otherwise be taken for the mesh. */
  dropDeparted(): void
  /** Withdraws the leave notices of the removed nodes that have joined again. */
  withdrawNotices(): void
}

/** Creates the manual removals of one controller. */
export function createManualRemovals(
  { table, facts, clock, signal }: ClusterContext,
  { connections, leaveNotices }: { connections: HiddenConnections; leaveNotices: LeaveNotices },
): ManualRemovals {
  const { records, views } = table
  const removed = new Set<NodeName>()
  const peersOf = (node: NodeName) => [...views].flatMap(([peer, { links }]) => (links.has(node) ? peer : []))

  async function requireUnlistedElsewhere(node: NodeName, handle: NodeHandle, callSignal: AbortSignal): Promise<void> {
    for (let checks = 0; await handle.isListedElsewhere(callSignal); checks++) {
      if (checks === OTHER_LOOKUP.checks) {
        const advice = 'If you have edited the config, edit and reload that controller too.'
        throw new RollcallError('still_listed', `${listedElsewhere(node).message} ${advice}`)
      }
      await clock.sleep(OTHER_LOOKUP.eachMs, callSignal)
    }
  }

  /** Resolves with undefined for a node that neither the controller nor any member reaches. */
  async function reach({ node, address }: NodeRecord): Promise<NodeHandle | undefined> {
    try {
      return await connections.open(node, address)
    } catch (error) {
      if (peersOf(node).length === 0) return undefined
      const fact = `${node} must close its connections itself, and the controller cannot ask it to.`
      const advice = 'Stop the node. If its host is gone, its peers drop it after net_ticktime.'
      throw new RollcallError('peer_not_asked', `${fact} ${describeError(error).message} ${advice}`, { cause: error })
    }
  }

  async function disconnect(record: NodeRecord, callSignal: AbortSignal): Promise<void> {
    const { node } = record
    const handle = await reach(record)
    if (handle === undefined) return
    await requireUnlistedElsewhere(node, handle, callSignal)
    if (!(await handle.announce('leaves', callSignal))) {
      const advice = 'Run rollcall leave on its host, or stop the node.'
      throw new RollcallError(
        'disputed',
        `${node} has a sidecar or the Erlang client, which would reconnect it. ${advice}`,
      )
    }
    removed.add(node)
    await handle.leave([...records.keys()], callSignal, { syncMs: SYNC_MS })
    await handle.refresh(REFRESH_MS)
    const peers = connectedPeers(node, table.groupOf(node))
    if (peers.length === 0) return
    const advice = 'An application keeps sending messages between them, so stop the node.'
    throw new RollcallError('eviction_undone', `${node} has connected to ${listNames(peers)} again. ${advice}`)
  }

  function withdrawNotice(node: NodeName): void {
    if (!removed.delete(node)) return
    leaveNotices.note(node, 'stays')
    // Notices are best effort, and expire.
    void Promise.allSettled([handleOf(records.get(node))?.announce('stays', signal)])
  }

  return {
    async remove(node) {
      const record = table.add(node)
      // A planned removal, or another command, may be at work.
      if (record.removal !== undefined) return await record.removal
      const limit = { ms: MANUAL_REMOVAL_MS, signal, clock, expected: `${node} to close its connections` }
      const removal = withDeadline((callSignal) => disconnect(record, callSignal), limit)
      table.update(record, { removal })
      try {
        await removal
      } catch (error) {
        withdrawNotice(node)
        throw error
      } finally {
        table.update(record, { removal: undefined })
      }
      leaveNotices.note(node, 'leaves')
      removed.add(node)
      table.delete(node)
    },

    noteRemoved: (node) => void removed.add(node),
    departed: () => [...removed].filter((node) => !records.has(node)),

    dropDeparted() {
      for (const node of removed) {
        const record = records.get(node)
        if (record?.link.phase !== 'open' || record.removal !== undefined || record.boot?.isHeld) continue
        if (!facts().planned.listed.has(node) && peersOf(node).length === 0) table.delete(node)
      }
    },

    withdrawNotices() {
      for (const node of removed) {
        const { planned, hasLeaveNotice } = facts()
        if (records.get(node)?.removal !== undefined) continue
        if (!planned.listed.has(node)) {
          if (!hasLeaveNotice(node)) removed.delete(node)
          continue
        }
        // The peers can be told only over the node's new connections.
        if (views.has(node) && table.isInMesh(node)) withdrawNotice(node)
        else leaveNotices.note(node, 'stays')
      }
    },
  }
}

/** The error for a node that another controller owns. */
export function ownedElsewhere(node: NodeName): RollcallError {
  return new RollcallError('disputed', `${node} is managed by another controller.`)
}

function notAsked(node: NodeName): RollcallError {
  const message = `Cannot remove ${node}, because the controller is not connected to it. It will try again.`
  return new RollcallError('peer_not_asked', message)
}

function listedElsewhere(node: NodeName): RollcallError {
  const message = `${node} stays connected, because the sources of another controller still list it.`
  return new RollcallError('disputed', message, { retryAfterMs: LISTED_ELSEWHERE_MS })
}
