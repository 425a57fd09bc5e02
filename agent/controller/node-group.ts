// A group is a set of nodes that a controller connects to each other and to no others: those with one cookie and, if the sources have no basename,
// one basename (`groupsOf` in cluster-facts.ts). Each group has its own mesh and its own joins. Most controllers have one group.
//
// A group follows from the nodes' own names and cookies, so several controllers agree on it. Groups are not topologies, because the end of an old
// build would then look like an empty response, which is suspect.
import { isDown, traitsOf } from '../../core/model/dial-errors.ts'
import type { NodeName } from '../../core/model/node-name.ts'
import { createClusterView } from './cluster-view.ts'
import { hasEnded, type NodeRecord } from './node-record.ts'
import type { NodeHandle } from './node-handle.ts'

/** The nodes of one group, and the connections that they report. */
export type NodeGroup = Omit<GroupState, 'cluster' | 'add' | 'delete' | 'invalidate'>

/** A group with its mutable side, for node-table.ts. */
export type GroupState = ReturnType<typeof createNodeGroup>

/** The nodes in the meshes of these groups. */
export function meshOf(groups: readonly NodeGroup[]): NodeName[] {
  return groups.flatMap((group) => [...group.mesh()])
}

/** Creates an empty group. `isAnyResponding` says whether the controller has a connection to a node of any group. */
export function createNodeGroup(cookie: string, isAnyResponding: () => boolean) {
  const cluster = createClusterView<NodeHandle>()
  const { views } = cluster
  const records = new Map<NodeName, NodeRecord>()
  /** The cached mesh. */
  let current: ReadonlySet<NodeName> | undefined
  let last: ReadonlySet<NodeName> = new Set()

  /** A hidden connection may be a stray one. Only the node at its other end can tell, so the first attempt to reach that node must have ended. */
  function canBeVouchedFor(node: NodeName): boolean {
    const { hasResponded, failure } = records.get(node) ?? {}
    return (
      hasResponded || failure !== undefined || ![...views.values()].some(({ links }) => links.get(node) === 'hidden')
    )
  }

  /** A container's address vanishes with its node, so no dial will confirm a shutdown. */
  function mayRun(node: NodeName): boolean {
    const record = records.get(node)
    return record !== undefined && !record.failure?.isKnownStopped && !hasEnded(record)
  }

  /** The nodes that are all connected to each other. */
  function mesh(): ReadonlySet<NodeName> {
    if (current !== undefined) return current
    // If no node responds, this machine has probably lost its network, and the cluster is fine. Keep the last mesh.
    last = isAnyResponding()
      ? cluster.mesh([...records.keys()].filter(canBeVouchedFor))
      : new Set([...last].filter(mayRun))
    return (current = last)
  }

  return {
    cookie,
    /** Its nodes with a hidden connection. */
    views,
    records: records as ReadonlyMap<NodeName, NodeRecord>,
    cluster,
    mesh,
    /** Must be called after each change. */
    invalidate: () => void (current = undefined),

    add(record: NodeRecord): void {
      records.set(record.node, record)
      if (record.link.phase === 'open') cluster.set(record.node, record.link.handle)
      current = undefined
    },

    delete(node: NodeName): void {
      records.delete(node)
      cluster.delete(node)
      current = undefined
    },

    /** Whether a hidden connection is being opened, other than to a node that was down or to an early caller. */
    isOpening: () =>
      [...records.values()].some(
        ({ link, boot }) => link.phase === 'dialling' && link.reason === 'first' && !boot?.isEarly,
      ),

    /**
     * Whether `mesh` is the cluster. It is not while it has at most half of the nodes and a first attempt is pending: the nearest node alone would
     * look like a full mesh.
     */
    isMeshKnown: () =>
      2 * mesh().size > records.size ||
      [...records.values()].every(({ hasResponded, failure }) => hasResponded || failure),

    /** The boot callers that the members join while the controller is still dialling them. They are not `unreachable`. */
    earlyCallers: (): ReadonlySet<NodeName> =>
      new Set([...records.values()].flatMap(({ node, boot }) => (boot?.isEarly && !views.has(node) ? node : []))),

    /**
     * The nodes that may run although the controller has no connection to them. A member that does not reply to its
     * peers is not among them: it is dead or hangs.
     */
    unreachable(): ReadonlySet<NodeName> {
      const isDeadMember = (record: NodeRecord) => !repliesToPeers(record) && mesh().has(record.node)
      const found = [...records.values()].filter((record) => mayBeReachedByPeers(record) && !isDeadMember(record))
      return new Set(found.map(({ node }) => node))
    },
  }
}

/** Whether the controller has no connection to a node, for a reason that need not apply to other nodes. */
function mayBeReachedByPeers({ link, boot, failure }: NodeRecord): boolean {
  if (link.phase === 'open' || boot?.isEarly) return false
  if (failure === undefined) return true
  return !failure.isKnownStopped && (isDown(failure.code) || traitsOf(failure.code).cause === 'caller')
}

/** Until the first relayed heartbeat has ended, a node whose connection to the controller ended counts as dead. */
function repliesToPeers({ missedRelays, hasResponded }: NodeRecord): boolean {
  return missedRelays === undefined ? !hasResponded : missedRelays === 0
}
