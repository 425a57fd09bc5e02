// Which nodes a controller reports to the agent's loop as connected: those in the mesh of their group. The mesh changes from moment to moment during
// joins and netsplits, and the loop would take each change for a lost or a new connection. So this module waits for the mesh to settle first.
//
// Invariant: losing its own connection to a node never makes the controller disconnect that node from others. The node stays in the mesh while all
// members report a connection to it (cluster-view.ts), and removals.ts does not remove it.
import { AnyCodeError, describeError, type ErrorInfo, RollcallError } from '../../core/common/error.ts'
import { listNames } from '../../core/common/excerpt.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { withTimeout } from '../../runtime/with-timeout.ts'
import type { PeerLinks } from '../distributions/erlang/peer-links.ts'
import { haveStrayLink } from './cluster-view.ts'
import { GLOBAL_MS, type Joins } from './joins/run-joins.ts'
import { connectedPeers, hasRunningPeer, runningWithout } from './cluster-facts.ts'
import type { NodeAddress } from './node-record.ts'
import { notResponding } from './node-handle.ts'
import type { ClusterContext } from './node-table.ts'
import { meshOf } from './node-group.ts'
import type { HiddenConnections } from './connections/hidden-connections.ts'

interface ConnectedNodesOptions {
  readonly connections: HiddenConnections
  readonly joins: Joins
  /** The nodes that an earlier run listed. */
  readonly known: readonly NodeName[]
  /** Where that run found a node. */
  readonly addressOf: ((node: NodeName) => NodeAddress) | undefined
}

// When a node goes down, all others report it, and each connection has two ends. The mesh is read after the last of these reports.
const QUIET_MS = 60
const BUSY_MS = 240
// These two waits together stay below the 10 s that the agent gives `list`.
const SPLIT_MS = 5_000
const KNOWN_MS = 4_000
// The first attempt to reach a node ends within this time.
const FIRST_ATTEMPT_MS = 30_000
// A Kubernetes probe times out after 1 s by default.
const CONFIRM_MS = 800

/** Creates the list of connected nodes for one controller. Its first `list` dials the `known` nodes. */
export function createConnectedNodes(
  { table, facts, settings, clock }: ClusterContext,
  options: ConnectedNodesOptions,
) {
  const { connections, joins, known, addressOf } = options
  const { views, records } = table
  let opened: Promise<void> | undefined
  /** The result of the last `list`. */
  let connected: ReadonlySet<NodeName> = new Set()

  /** Connects to the nodes in the stored state. Otherwise a node that the sources have dropped since then would never be removed. */
  async function openKnown(): Promise<void> {
    // The plan dials each of them that is not in the mesh, and reports the error then.
    void Promise.allSettled(known.map((node) => connections.open(node, addressOf?.(node))))
    await table.settle(() => table.groups().every((group) => group.isMeshKnown()), Infinity, KNOWN_MS)
    connected = new Set(meshOf(table.groups()))
  }

  /** While others join, a member can drop out of the largest mesh for a moment. If it responds, it has not left. */
  function isStillIn(node: NodeName): boolean {
    return table.isInMesh(node) || (views.has(node) && joins.isConnecting(table.groupOf(node)))
  }

  function notePeers(node: NodeName): void {
    const record = records.get(node)
    if (record === undefined || record.hadPeer) return
    if (hasRunningPeer(node, table.groupOf(node))) table.update(record, { hadPeer: true })
  }

  /** Throws `name_in_use` if another agent with this name has the nodes. This one then knows nothing about the mesh. */
  function requireOwnName(): void {
    if (views.size > 0) return
    const taken = Array.from(records.values(), ({ failure }) => failure).find((error) => error?.code === 'name_in_use')
    if (taken !== undefined) throw new AnyCodeError(taken.code, taken.message)
  }

  /** The connections that a watched node has reported, once it has shown that it still responds. */
  async function ownLinksOf(node: NodeName, timeoutMs: number): Promise<PeerLinks> {
    const handle = views.get(node)
    if (handle === undefined) return { code: 'not_connected', message: `The controller is not connected to ${node}.` }
    return await handle.refresh(timeoutMs).then(
      () => [...handle.links.keys()].filter((peer) => !haveStrayLink(views, node, peer)),
      () => describeError(notResponding(node)),
    )
  }

  /** The peers that a node has now. Rejects if it does not respond, or is shutting down. */
  async function confirmedPeers(node: NodeName): Promise<NodeName[]> {
    const handle = views.get(node)
    const group = table.groupOf(node)
    if (handle !== undefined) {
      await handle.refresh(CONFIRM_MS).catch(() => Promise.reject(notResponding(node)))
      if (handle.isStopping) throw new RollcallError('node_stopping', `${node} is shutting down.`)
      return connectedPeers(node, group)
    }
    if (records.get(node)?.hasResponded) throw notResponding(node)
    // The controller has never reached this node. It asks through a peer.
    const relays = [...group.views].filter(([, { links }]) => links.has(node))
    const [[, relay] = []] = relays
    const found = await withTimeout({ ms: CONFIRM_MS, clock }, async (signal) => {
      return await relay?.askPeers([node], { timeoutMs: CONFIRM_MS, signal }).catch(() => undefined)
    })
    const links = found?.get(node)
    if (links === undefined) throw notResponding(node)
    if (!('code' in links)) return links.filter((peer) => group.records.has(peer))
    if (links.code === 'rpc_timeout') throw notResponding(node)
    // A JavaScript node responds, but not with its connections.
    return relays.map(([name]) => name)
  }

  return {
    /** The nodes that are connected to all others of their group. Rejects with `name_in_use` if another agent with this name has the nodes. */
    async list(): Promise<NodeName[]> {
      await (opened ??= openKnown())
      await table.settle(
        () => !table.groups().some(joins.isConnecting) && !table.hasLostWithin(QUIET_MS),
        QUIET_MS,
        BUSY_MS,
      )
      // In a netsplit the connections end one after the other, and the mesh is clear only after the last one.
      await table.settle(() => [...connected].every((node) => !views.has(node) || isStillIn(node)), GLOBAL_MS, SPLIT_MS)
      requireOwnName()
      connected = new Set([
        ...meshOf(table.groups().filter((group) => group.isMeshKnown())),
        ...[...connected].filter(isStillIn),
      ])
      connected.forEach(notePeers)
      return [...connected]
    },

    /**
     * Asks a node whether it is still connected, and has `minPeers` peers if that many may be running. Rejects with the
     * cause if not. Without `minPeers`, only a new node needs a peer: any other may be the last one left.
     */
    async confirm(this: void, node: NodeName): Promise<void> {
      const peers = await confirmedPeers(node)
      const isIn = isStillIn(node) && (table.isInMesh(node) || peers.length > 0)
      if (!isIn) throw new RollcallError('not_connected', `${node} is not connected to all other nodes.`)
      const others = runningWithout(node, facts()).filter((other) => !peers.includes(other))
      const { hadPeer, joinedAt } = records.get(node) ?? {}
      const isNew = !hadPeer && joinedAt === undefined
      const required = settings.minPeers ?? (isNew ? 1 : 0)
      if (peers.length >= required || others.length === 0) return
      const shortage = `${node} has ${peers.length} of the ${required} peers that minPeers requires`
      throw new RollcallError('not_connected', `${shortage}, and ${listNames(others)} may be running.`)
    },

    /** Why the last `list` may be stale. Undefined if it is up to date. */
    staleness(): ErrorInfo | undefined {
      const size = views.size > 0 ? 0 : meshOf(table.groups()).length
      if (size === 0) return undefined
      const message = `None of the ${size} nodes responds. Check this machine's network. No node counts as down until one responds.`
      return { code: 'no_node_answers', message }
    },

    /** Asks these nodes for their connections. A node without a hidden connection, such as a JavaScript node, is asked through one of its peers. */
    async linksOf(this: void, asked: readonly NodeName[], limits: { timeoutMs: number; signal: AbortSignal }) {
      const unwatched = asked.filter((node) => !views.has(node))
      const results = new Map(
        await Promise.all(asked.map(async (node) => [node, await ownLinksOf(node, limits.timeoutMs)] as const)),
      )
      const relays = asked.filter((node) => Array.isArray(results.get(node))).flatMap((node) => views.get(node) ?? [])
      const byRelay = Map.groupBy(unwatched, (node) => relays.find(({ links }) => links.has(node)))
      const relayed = Array.from(byRelay, async ([relay, peers]) => {
        // If the relay fails, its peers keep the error that they could not be asked.
        const found = await relay?.askPeers(peers, limits).catch(() => undefined)
        for (const [peer, links] of found ?? []) results.set(peer, links)
      })
      await Promise.all(relayed)
      return [...results.values()]
    },

    /** `list` has no node of a mesh that is not known yet. Waits until that does not apply to this node. */
    async untilListable(node: NodeName): Promise<void> {
      const group = table.groupOf(node)
      await table.settle(() => !table.isInMesh(node) || group.isMeshKnown(), Infinity, FIRST_ATTEMPT_MS)
    },
  }
}
