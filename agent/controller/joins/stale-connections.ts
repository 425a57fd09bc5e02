// Closes stale (half-open) connections before a join.
//
// A machine that was suspended still has connections that its peers gave up long ago. Each ends when it is next used or
// replaced, and the node's `global` then reports the loss over the connections that it has by now. The cluster responds
// by disconnecting the other end, a healthy member. After a quick reboot, the members have the stale ends instead.
//
// So a node with such a connection first pings its peers. That resets each stale connection while nobody can hear of
// the loss. Where a firewall drops the reset, the node closes the connection itself.
//
// Invariant: a connection is closed only if its other end has reported, after it was found, that it has none.
import type { NodeName } from '../../../core/model/node-name.ts'
import type { NodeGroup } from '../node-group.ts'
import type { NodeHandle } from '../node-handle.ts'
import type { ClusterContext } from '../node-table.ts'

// A live connection carries a reply within this time, also across an ocean.
const REPLY_MS = 1_000
// `global` has handled a lost connection within this time.
const QUIET_MS = 50

/**
 * Creates the functions that close the stale connections of a group. They never reject: a node that fails these calls
 * fails its probe or its dial too, with a better error.
 */
export function createStaleConnections(group: NodeGroup, { table, clock, signal }: ClusterContext) {
  const { views } = group

  function isOneSided(node: NodeName, peer: NodeName): boolean {
    return views.get(node)?.links.get(peer) === 'visible' && views.get(peer)?.links.has(node) === false
  }

  async function closeAt(node: NodeName, handle: NodeHandle, peers: readonly NodeName[]): Promise<void> {
    const replied = await handle.pingPeers(peers, REPLY_MS, signal)
    await handle.refresh(REPLY_MS)
    const silent = peers.filter((peer) => !replied.has(peer) && isOneSided(node, peer))
    const closing = silent.map(async (peer) => {
      await views.get(peer)?.refresh(REPLY_MS)
      if (isOneSided(node, peer)) await handle.closeStale(peer, signal)
    })
    await Promise.allSettled(closing)
  }

  async function untilClosed(calls: readonly Promise<void>[]): Promise<void> {
    if (calls.length === 0) return
    await Promise.allSettled(calls)
    await clock.sleep(QUIET_MS, signal)
  }

  return {
    /** Closes the stale connections from and to those of these nodes that the controller is connected to. */
    async closeReported(joining: readonly NodeName[]): Promise<void> {
      const calls = [...views].flatMap(([node, handle]) => {
        // A joining node also pings the peers that the controller cannot ask.
        const peers = joining.includes(node) ? visiblePeers(handle) : joining.filter((peer) => isOneSided(node, peer))
        return peers.some((peer) => isOneSided(node, peer)) ? closeAt(node, handle, peers) : []
      })
      await untilClosed(calls)
    },

    /**
     * Has a member close the stale connections of the others. A resumed node is often among them, because it refuses
     * the controller's name until its old hidden connection has ended.
     */
    async closeUnreported(joining: readonly NodeName[]): Promise<void> {
      const members = [...group.mesh()].flatMap((node) => views.get(node) ?? [])
      const [relay] = members
      if (relay === undefined) return
      const booting = group.earlyCallers()
      const hasPeer = (node: NodeName) => members.some(({ links }) => links.has(node))
      const unknown = joining.filter((node) => !views.has(node) && !booting.has(node) && !hasPeer(node))
      await untilClosed(unknown.map((node) => relay.closeStaleIn(node, signal)))
      // While the hidden connection is still reported, its pair would not be dialled.
      await table.settle(() => unknown.every((node) => relay.links.get(node) !== 'hidden'), Infinity, REPLY_MS)
    },
  }
}

function visiblePeers({ links }: NodeHandle): NodeName[] {
  return [...links].flatMap(([peer, type]) => (type === 'visible' ? peer : []))
}
