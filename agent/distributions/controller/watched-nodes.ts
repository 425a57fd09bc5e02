// The hidden connections of a controller: one to each node that its plan knows, opened again when it ends.
import { isDown, isLasting } from '../../../core/model/dial-errors.ts'
import { describeError, RollcallError } from '../../../core/common/error.ts'
import type { Member } from '../../../core/model/member.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { isOverdue, withTimeout } from '../../../runtime/with-timeout.ts'
import { createClusterView, haveStrayLink, type Views } from './cluster-view.ts'
import type { Connector } from './connector.ts'
import type { WatchedNode } from './watched-node.ts'

/** The nodes that the controller wants to watch, and what they say about their connections. */
export interface WatchedNodes {
  /** The nodes with a hidden connection. */
  readonly views: Views<WatchedNode>
  /**
   * Connects to a node, and keeps the connection until `forget`. If the node is down, it is tried again and again: see `awake`. Rejects with the
   * error of this attempt.
   */
  open(node: NodeName, address?: Member['address']): Promise<WatchedNode>
  /** Ends the hidden connection and the attempts to open one. */
  forget(node: NodeName): void
  /** The nodes between `open` and `forget`. */
  wanted(): Iterable<NodeName>
  readonly isWanted: (node: NodeName) => boolean
  /** The address of the last `open`. */
  addressOf(node: NodeName): Member['address']
  /** Whether a hidden connection is being opened, other than to a node that was down. */
  isOpening(): boolean
  /** Whether any connection has ended within this time. More losses may follow it. */
  hasLostWithin(ms: number): boolean
  /** The nodes that are all connected to each other. */
  mesh(): ReadonlySet<NodeName>
  /**
   * Whether `mesh` is the cluster. It is not while it has at most half of the nodes and a first attempt is open: the nearest node alone looks
   * like a whole mesh.
   */
  readonly isMeshKnown: () => boolean
  /** The nodes that may run although the controller cannot watch them. A member that answered earlier is not among them: it is dead or hangs. */
  unreachable(): ReadonlySet<NodeName>
  /** Why the last attempt to connect to a node failed. Undefined while it is connected, and until an attempt has ended. */
  readonly errorOf: (node: NodeName) => Failure | undefined
  /** Whether a node has ever answered since `open`. */
  hasAnswered(node: NodeName): boolean
  /** Whether a node is connected to any other wanted node. */
  hasLinks(node: NodeName): boolean
  /** The nodes that were down at the last `open`, and that answer now. */
  readonly awake: ReadonlySet<NodeName>
  /** Waits until `isDone`, or until nothing has changed for `quietMs`, and at most for `maxMs`. */
  settle(isDone: () => boolean, quietMs: number, maxMs?: number): Promise<void>
}

/** A failed attempt to connect to a node. */
export interface Failure {
  readonly code: string
  readonly message: string
  /** Whether the host itself said that the node does not run. Then the network between them works. */
  readonly isRefusal: boolean
}

/** What {@link createWatchedNodes} needs. */
export interface WatchedNodesOptions {
  readonly connector: Connector
  readonly clock: Clock
  readonly signal: AbortSignal
  /** Called after each change. */
  readonly onChange: () => void
}

interface WantedNode {
  address: Member['address']
  /** Aborts when the node is forgotten. */
  readonly forgotten: AbortController
  attempt?: Promise<WatchedNode> | undefined
  failure?: Failure | undefined
  hasAnswered: boolean
  isRetrying: boolean
}

// A node that is restarted is usually back within seconds, and should be connected at once. After some minutes nobody waits for it.
const AT_FIRST = { everyMs: 50, forMs: 10_000 }
const OFTEN = { everyMs: 250, forMs: 120_000 }
const SELDOM_MS = 5_000
// Somebody must change a config first, and each attempt writes to the log of the node.
const REFUSED_MS = 300_000
const NAME_IN_USE_MS = 1_000
// Each node that is down adds this much to the wait of all.
const SHARE_MS = 5
const RETRY_TIMEOUT_MS = 2_000
// Each step of a dial has a shorter limit of its own, and a better error.
const OPEN_TIMEOUT_MS = 60_000
// Where many nodes connect, each pair is a change. One look at the mesh is enough for all that come together.
const TOGETHER_MS = 10

/** Creates the watched nodes of one controller. */
export function createWatchedNodes({ connector, clock, signal, onChange }: WatchedNodesOptions): WatchedNodes {
  const cluster = createClusterView<WatchedNode>()
  const { views } = cluster
  const entries = new Map<NodeName, WantedNode>()
  const awake = new Set<NodeName>()
  /** The mesh, until something changes. */
  let current: ReadonlySet<NodeName> | undefined
  let last: ReadonlySet<NodeName> = new Set()
  let changedAt = clock.now()
  let lostAt = -Infinity
  /** Wakes those that wait for a change. */
  let changed: AbortController | undefined

  function noteChange(): void {
    current = undefined
    changedAt = clock.now()
    changed?.abort()
    changed = undefined
    onChange()
  }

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
    last =
      views.size > 0 ? cluster.mesh([...entries.keys()].filter(canBeVouchedFor)) : new Set([...last].filter(mayRun))
    return (current = last)
  }

  async function connect(node: NodeName, entry: WantedNode, own: AbortSignal): Promise<WatchedNode> {
    let linkCount = 0
    try {
      const watched = await connector.watch(node, {
        address: entry.address,
        signal: own,
        onChange(peer) {
          const view = views.get(node)
          if (view === undefined) return
          if (view.links.size < linkCount) lostAt = clock.now()
          linkCount = view.links.size
          if (peer === undefined) cluster.set(node, view)
          else cluster.update(node, peer)
          noteChange()
        },
        onEnd() {
          if (entry.forgotten.signal.aborted) return
          cluster.delete(node)
          lostAt = clock.now()
          noteChange()
          void retry(node, entry)
        },
      })
      if (entry.forgotten.signal.aborted) watched.close()
      entry.forgotten.signal.throwIfAborted()
      cluster.set(node, watched)
      linkCount = watched.links.size
      entry.failure = undefined
      entry.hasAnswered = true
      noteChange()
      return watched
    } catch (thrown) {
      const error = isOverdue(own) ? new RollcallError('timeout', `[mesh] ${node} did not answer in time.`) : thrown
      const before = entry.failure
      entry.failure = { ...describeError(error), isRefusal: isRefusal(error) }
      if (before?.isRefusal !== entry.failure.isRefusal) noteChange()
      throw error
    } finally {
      entry.attempt = undefined
    }
  }

  function attempt(node: NodeName, entry: WantedNode, ms: number): Promise<WatchedNode> {
    const limit = { ms, signal: entry.forgotten.signal, clock }
    return (entry.attempt ??= withTimeout(limit, (own) => connect(node, entry, own)))
  }

  /** Tries to reach a node until it answers or is forgotten. */
  async function retry(node: NodeName, entry: WantedNode): Promise<void> {
    if (entry.isRetrying) return
    entry.isRetrying = true
    const startedAt = clock.now()
    while (!views.has(node) && !entry.forgotten.signal.aborted) {
      try {
        await attempt(node, entry, RETRY_TIMEOUT_MS)
        awake.add(node)
        onChange()
      } catch (error) {
        const waitMs = retryWaitMs(describeError(error).code, clock.now() - startedAt)
        await clock.sleep(Math.max(waitMs, SHARE_MS * (entries.size - views.size)), entry.forgotten.signal)
      }
    }
    entry.isRetrying = false
  }

  function forget(node: NodeName): void {
    const entry = entries.get(node)
    if (entry === undefined) return
    entry.forgotten.abort(new RollcallError('not_listed', `[mesh] ${node} is not listed by any source.`))
    views.get(node)?.close()
    cluster.delete(node)
    connector.forget(node)
    entries.delete(node)
    awake.delete(node)
    noteChange()
  }

  signal.addEventListener('abort', () => [...entries.keys()].forEach(forget), { once: true })
  return {
    views,
    awake,
    mesh,
    forget,
    wanted: () => entries.keys(),
    isWanted: (node) => entries.has(node),
    isOpening: () => [...entries.values()].some(({ attempt, isRetrying }) => attempt !== undefined && !isRetrying),
    hasLostWithin: (ms) => clock.now() - lostAt < ms,
    addressOf: (node) => entries.get(node)?.address,
    errorOf: (node) => entries.get(node)?.failure,
    hasAnswered: (node) => entries.get(node)?.hasAnswered === true,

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

    async open(node, address) {
      signal.throwIfAborted()
      const entry = entries.get(node) ?? {
        address,
        forgotten: new AbortController(),
        hasAnswered: false,
        isRetrying: false,
      }
      if (!entries.has(node)) current = undefined
      entries.set(node, entry)
      entry.address = address
      awake.delete(node)
      // A retry gives up early, before a dial could say what is wrong. So its failure is not the result.
      if (entry.isRetrying) await entry.attempt?.catch(() => undefined)
      try {
        return views.get(node) ?? (await attempt(node, entry, OPEN_TIMEOUT_MS))
      } catch (error) {
        const { code } = describeError(error)
        if (isDown(code) || code === 'timeout' || code === 'name_in_use') void retry(node, entry)
        throw error
      }
    },

    async settle(isDone, quietMs, maxMs = Infinity) {
      const endsAt = clock.now() + maxMs
      while (!isDone() && !signal.aborted) {
        const leftMs = Math.min(changedAt + quietMs, endsAt) - clock.now()
        if (leftMs <= 0) return
        changed ??= new AbortController()
        await clock.sleep(leftMs, changed.signal)
        await clock.sleep(TOGETHER_MS, signal)
      }
    },
  }
}

function retryWaitMs(code: string, downForMs: number): number {
  if (isLasting(code) || code === 'rpc_failed') return REFUSED_MS
  if (downForMs >= OFTEN.forMs) return SELDOM_MS
  if (code === 'name_in_use') return NAME_IN_USE_MS
  return downForMs < AT_FIRST.forMs ? AT_FIRST.everyMs : OFTEN.everyMs
}

function isRefusal(error: unknown): boolean {
  if (!(error instanceof RollcallError)) return false
  return error.code === 'not_registered' || (error.cause as NodeJS.ErrnoException | undefined)?.code === 'ECONNREFUSED'
}
