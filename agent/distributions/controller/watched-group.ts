// A group is a set of nodes that a controller connects to each other and to no others: those with one cookie and, if the sources have no basename,
// one basename. Each group has its own mesh and its own joins. Most controllers have one group.
import { isDown } from '../../../core/model/dial-errors.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import { type ClusterView, createClusterView, haveStrayLink, type Views } from './cluster-view.ts'
import type { WatchedNode } from './watched-node.ts'

/** A failed attempt to connect to a node. */
export interface Failure {
  readonly code: string
  readonly message: string
  /** Whether the host itself said that the node does not run. Then the network between them works. */
  readonly isRefusal: boolean
}

/** How far the controller has come with one node. */
export interface Attempts {
  attempt?: Promise<WatchedNode> | undefined
  failure?: Failure | undefined
  hasAnswered: boolean
  isRetrying: boolean
}

/** The nodes of one group, and what they say about their connections. */
export interface WatchedGroup {
  /** Its nodes with a hidden connection. */
  readonly views: Views<WatchedNode>
  /** Whether the controller wants to watch a node, and the node is in this group. */
  readonly isWanted: (node: NodeName) => boolean
  /** Whether a hidden connection is being opened, other than to a node that was down. */
  isOpening(): boolean
  /** The nodes that are all connected to each other. */
  mesh(): ReadonlySet<NodeName>
  /**
   * Whether `mesh` is the cluster. It is not while it has at most half of the nodes and a first attempt is open: the nearest node alone looks
   * like a whole mesh.
   */
  readonly isMeshKnown: () => boolean
  /** The nodes that may run although the controller cannot watch them. A member that answered earlier is not among them: it is dead or hangs. */
  unreachable(): ReadonlySet<NodeName>
  /** Whether a node is connected to any other node of the group. */
  hasLinks(node: NodeName): boolean
}

/** A group as the watched nodes change it. */
export interface GroupState extends WatchedGroup {
  readonly entries: Map<NodeName, Attempts>
  readonly cluster: ClusterView<WatchedNode>
  /** Must be called after each change. */
  invalidate(): void
}

/** Creates an empty group. `isAnyAnswering` says whether the controller has a connection to a node of any group. */
export function createWatchedGroup(isAnyAnswering: () => boolean): GroupState {
  const cluster = createClusterView<WatchedNode>()
  const { views } = cluster
  const entries = new Map<NodeName, Attempts>()
  /** The mesh, until something changes. */
  let current: ReadonlySet<NodeName> | undefined
  let last: ReadonlySet<NodeName> = new Set()

  /** A hidden connection may be a stray one. Only the node at its other end can tell, so the first attempt to reach that node must have ended. */
  function canBeVouchedFor(node: NodeName): boolean {
    const { hasAnswered, failure } = entries.get(node) ?? {}
    return (
      hasAnswered || failure !== undefined || ![...views.values()].some(({ links }) => links.get(node) === 'hidden')
    )
  }

  function mesh(): ReadonlySet<NodeName> {
    if (current !== undefined) return current
    // If no node answers, this machine has probably lost its network. The mesh stands without it.
    const mayRun = (node: NodeName) => entries.has(node) && !entries.get(node)?.failure?.isRefusal
    last = isAnyAnswering()
      ? cluster.mesh([...entries.keys()].filter(canBeVouchedFor))
      : new Set([...last].filter(mayRun))
    return (current = last)
  }

  return {
    views,
    entries,
    cluster,
    mesh,
    invalidate: () => void (current = undefined),
    isWanted: (node) => entries.has(node),
    isOpening: () => [...entries.values()].some(({ attempt, isRetrying }) => attempt !== undefined && !isRetrying),

    isMeshKnown: () =>
      2 * mesh().size > entries.size ||
      [...entries.values()].every(({ hasAnswered, failure }) => hasAnswered || failure),

    hasLinks: (node) =>
      [...(views.get(node)?.links.keys() ?? [])].some((peer) => entries.has(peer) && !haveStrayLink(views, node, peer)),

    unreachable() {
      const mayRun = ({ code, isRefusal }: Failure) =>
        !isRefusal && (isDown(code) || code === 'timeout' || code === 'name_in_use')
      const found = [...entries].filter(
        ([node, { failure, hasAnswered }]) =>
          !views.has(node) && (failure === undefined || mayRun(failure)) && !(hasAnswered && mesh().has(node)),
      )
      return new Set(found.map(([node]) => node))
    },
  }
}
