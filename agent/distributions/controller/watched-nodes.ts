// The hidden connections of a controller: one to each node that its plan knows. A connection that ends is reopened with backoff. The
// nodes are sorted into groups (watched-group.ts), and `settle` lets callers wait until the reports have stopped changing.
import { isDown, isPersistent } from '../../../core/model/dial-errors.ts'
import { describeError, RollcallError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { isTimedOut, withTimeout } from '../../../runtime/with-timeout.ts'
import type { Views } from './cluster-view.ts'
import { type Connector, isRefusal, type NodeAddress } from './connector.ts'
import { type Attempts, createWatchedGroup, type Failure, type GroupState, type WatchedGroup } from './watched-group.ts'
import type { WatchedNode } from './watched-node.ts'

/** The nodes that the controller wants to watch, and the connections that they report. */
export interface WatchedNodes {
  /** The nodes with a hidden connection. */
  readonly views: Views<WatchedNode>
  /**
   * Connects to a node, and keeps the connection until `forget`. If the node is down, it is retried in the background: see `awake`. Rejects with the
   * error of this attempt.
   */
  open(node: NodeName, address?: NodeAddress): Promise<WatchedNode>
  /** Ends the hidden connection and the attempts to open one. */
  forget(node: NodeName): void
  /** The nodes between `open` and `forget`. */
  wanted(): Iterable<NodeName>
  readonly isWanted: (node: NodeName) => boolean
  /** The address of the last `open`. */
  addressOf(node: NodeName): NodeAddress
  /** Dials a wanted node at another address from now on. An attempt at the old one ends, and begins again. */
  move(node: NodeName, address: NodeAddress): void
  /** Sorts the nodes into their groups again, and dials those that have rejected the cookie. */
  noteNewCookie(): void
  /** The group of a node. It can change when the node restarts, so ask again after `open`. */
  groupOf(node: NodeName): WatchedGroup
  /** The groups that have a node. */
  groups(): WatchedGroup[]
  /** Whether any connection has ended within this time. More losses may follow it. */
  hasLostWithin(ms: number): boolean
  /** Whether a node is connected to all others of its group. */
  readonly isInMesh: (node: NodeName) => boolean
  /** Why the last attempt to connect to a node failed. Undefined while it is connected, and until an attempt has ended. */
  readonly errorOf: (node: NodeName) => Failure | undefined
  /** Whether a node has ever responded since `open`. */
  hasResponded(node: NodeName): boolean
  /** The nodes that were down at the last `open`, and that respond now. */
  readonly awake: ReadonlySet<NodeName>
  /** Waits until `isDone`, or until nothing has changed for `quietMs`, and at most for `maxMs`. */
  settle(isDone: () => boolean, quietMs: number, maxMs?: number): Promise<void>
}

/** What {@link createWatchedNodes} needs. */
export interface WatchedNodesOptions {
  readonly connector: Connector
  readonly clock: Clock
  readonly signal: AbortSignal
  /** Equal for the nodes of one group. @default one group */
  readonly groupKeyOf?: (node: NodeName) => string
  /** Called after each change. */
  readonly onChange: () => void
}

interface WantedNode extends Attempts {
  address: NodeAddress
  group: GroupState
  /** Aborts when the node is forgotten. */
  readonly forgotten: AbortController
  /** Aborts when the node is forgotten, or when the last attempt is obsolete, because the node's address or the cookie has changed. */
  outdated: AbortController
}

// A node that is restarted is usually back within seconds, and should be connected at once. After some minutes nobody waits for it.
const FAST_RETRY = { everyMs: 50, forMs: 10_000 }
const MEDIUM_RETRY = { everyMs: 250, forMs: 120_000 }
const SLOW_RETRY_MS = 5_000
// Somebody must change a config first, and each attempt writes to the node's log.
const REFUSED_MS = 300_000
const NAME_IN_USE_MS = 1_000
// Caps the total rate of retries: each node that is down adds this much to the shortest wait.
const WAIT_PER_NODE_MS = 5
const RETRY_TIMEOUT_MS = 2_000
// Each step of a dial has its own shorter timeout, with a better error.
const OPEN_TIMEOUT_MS = 60_000
// When many nodes connect, each pair is a change. One check of the mesh is enough for all changes that arrive together.
const DEBOUNCE_MS = 10

/** Creates the watched nodes of one controller. */
export function createWatchedNodes(options: WatchedNodesOptions): WatchedNodes {
  const { connector, clock, signal, groupKeyOf = () => '', onChange } = options
  const views = new Map<NodeName, WatchedNode>()
  const entries = new Map<NodeName, WantedNode>()
  const groups = new Map<string, GroupState>()
  const awake = new Set<NodeName>()
  let changedAt = clock.now()
  let lostAt = -Infinity
  /** Wakes those that wait for a change. */
  let changed: AbortController | undefined

  function noteChange(): void {
    for (const group of groups.values()) group.invalidate()
    changedAt = clock.now()
    changed?.abort()
    changed = undefined
    onChange()
  }

  function groupFor(node: NodeName): GroupState {
    const key = groupKeyOf(node)
    for (const [other, group] of groups) if (group.entries.size === 0 && other !== key) groups.delete(other)
    const group = groups.get(key) ?? createWatchedGroup(() => views.size > 0)
    groups.set(key, group)
    return group
  }

  function regroup(node: NodeName, entry: WantedNode): void {
    const group = groupFor(node)
    if (group === entry.group) return
    entry.group.entries.delete(node)
    entry.group.invalidate()
    entry.group = group
    group.entries.set(node, entry)
  }

  function outdate(entry: WantedNode): void {
    if (entry.forgotten.signal.aborted) return
    entry.outdated.abort()
    entry.outdated = new AbortController()
  }

  function move(node: NodeName, address: NodeAddress): void {
    const entry = entries.get(node)
    if (entry === undefined) return
    const hasMoved = entry.address?.host !== address?.host
    entry.address = address
    if (hasMoved) outdate(entry)
  }

  async function connect(node: NodeName, entry: WantedNode, callSignal: AbortSignal): Promise<WatchedNode> {
    let linkCount = 0
    try {
      const watched = await connector.watch(node, {
        address: entry.address,
        signal: callSignal,
        onChange(peer) {
          const view = views.get(node)
          if (view === undefined) return
          if (view.links.size < linkCount) lostAt = clock.now()
          linkCount = view.links.size
          if (peer === undefined) entry.group.cluster.set(node, view)
          else entry.group.cluster.update(node, peer)
          noteChange()
        },
        onEnd() {
          if (entry.forgotten.signal.aborted) return
          views.delete(node)
          entry.group.cluster.delete(node)
          lostAt = clock.now()
          noteChange()
          void retry(node, entry)
        },
      })
      if (entry.forgotten.signal.aborted) watched.close()
      entry.forgotten.signal.throwIfAborted()
      regroup(node, entry)
      views.set(node, watched)
      entry.group.cluster.set(node, watched)
      linkCount = watched.links.size
      entry.failure = undefined
      entry.hasResponded = true
      noteChange()
      return watched
    } catch (thrown) {
      if (callSignal.aborted && !isTimedOut(callSignal)) throw thrown
      if (!entry.forgotten.signal.aborted) regroup(node, entry)
      const error = isTimedOut(callSignal) ? new RollcallError('timeout', `${node} did not respond in time.`) : thrown
      const before = entry.failure
      entry.failure = { ...describeError(error), isRefusal: isRefusal(error) }
      if (before?.isRefusal !== entry.failure.isRefusal) noteChange()
      throw error
    }
  }

  function attempt(node: NodeName, entry: WantedNode, ms: number): Promise<WatchedNode> {
    async function run(): Promise<WatchedNode> {
      for (;;) {
        const { signal: outdated } = entry.outdated
        try {
          return await withTimeout({ ms, signal: outdated, clock }, (callSignal) => connect(node, entry, callSignal))
        } catch (error) {
          if (!outdated.aborted || entry.forgotten.signal.aborted) throw error
        }
      }
    }
    return (entry.attempt ??= run().finally(() => (entry.attempt = undefined)))
  }

  /** Tries to reach a node until it responds or is forgotten. */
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
        await clock.sleep(Math.max(waitMs, WAIT_PER_NODE_MS * (entries.size - views.size)), entry.outdated.signal)
      }
    }
    entry.isRetrying = false
  }

  function forget(node: NodeName): void {
    const entry = entries.get(node)
    if (entry === undefined) return
    entry.forgotten.abort(new RollcallError('not_listed', `${node} is not listed by any source.`))
    entry.outdated.abort(entry.forgotten.signal.reason)
    views.get(node)?.close()
    views.delete(node)
    entry.group.cluster.delete(node)
    entry.group.entries.delete(node)
    entry.group.invalidate()
    connector.forget(node)
    entries.delete(node)
    awake.delete(node)
    noteChange()
  }

  signal.addEventListener('abort', () => [...entries.keys()].forEach(forget), { once: true })
  return {
    views,
    awake,
    move,
    forget,
    wanted: () => entries.keys(),
    isWanted: (node) => entries.has(node),
    groupOf: (node) => entries.get(node)?.group ?? groupFor(node),
    groups: () => [...groups.values()].filter((group) => group.entries.size > 0),
    isInMesh: (node) => entries.get(node)?.group.mesh().has(node) === true,
    hasLostWithin: (ms) => clock.now() - lostAt < ms,
    addressOf: (node) => entries.get(node)?.address,
    errorOf: (node) => entries.get(node)?.failure,
    hasResponded: (node) => entries.get(node)?.hasResponded === true,

    noteNewCookie() {
      for (const [node, entry] of entries) {
        if (views.has(node)) continue
        regroup(node, entry)
        if (entry.failure?.code !== 'cookie_rejected') continue
        outdate(entry)
        void retry(node, entry)
      }
      noteChange()
    },

    async open(node, address) {
      signal.throwIfAborted()
      const entry = entries.get(node) ?? {
        address,
        group: groupFor(node),
        forgotten: new AbortController(),
        outdated: new AbortController(),
        hasResponded: false,
        isRetrying: false,
      }
      if (!entries.has(node)) entry.group.invalidate()
      entries.set(node, entry)
      entry.group.entries.set(node, entry)
      move(node, address)
      awake.delete(node)
      // A retry times out before a dial could report what is wrong, so ignore its failure and make a full attempt.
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
        const remainingMs = Math.min(changedAt + quietMs, endsAt) - clock.now()
        if (remainingMs <= 0) return
        changed ??= new AbortController()
        await clock.sleep(remainingMs, changed.signal)
        await clock.sleep(DEBOUNCE_MS, signal)
      }
    },
  }
}

function retryWaitMs(code: string, downForMs: number): number {
  if (isPersistent(code) || code === 'rpc_failed') return REFUSED_MS
  if (downForMs >= MEDIUM_RETRY.forMs) return SLOW_RETRY_MS
  if (code === 'name_in_use') return NAME_IN_USE_MS
  return downForMs < FAST_RETRY.forMs ? FAST_RETRY.everyMs : MEDIUM_RETRY.everyMs
}
