// The hidden connections of a controller: one to each node that its plan knows, opened again when it ends.
import { isDown, isPersistent } from '../../../core/model/dial-errors.ts'
import { describeError, RollcallError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { isOverdue, withTimeout } from '../../../runtime/with-timeout.ts'
import type { Views } from './cluster-view.ts'
import { type Connector, isRefusal, type NodeAddress } from './connector.ts'
import { type Attempts, createWatchedGroup, type Failure, type GroupState, type WatchedGroup } from './watched-group.ts'
import type { WatchedNode } from './watched-node.ts'

/** The nodes that the controller wants to watch, and what they say about their connections. */
export interface WatchedNodes {
  /** The nodes with a hidden connection. */
  readonly views: Views<WatchedNode>
  /**
   * Connects to a node, and keeps the connection until `forget`. If the node is down, it is tried again and again: see `awake`. Rejects with the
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
  /** The group of a node. That of a node that restarts can change, so ask again after `open`. */
  groupOf(node: NodeName): WatchedGroup
  /** The groups that have a node. */
  groups(): WatchedGroup[]
  /** Whether any connection has ended within this time. More losses may follow it. */
  hasLostWithin(ms: number): boolean
  /** Whether a node is connected to all others of its group. */
  readonly isInMesh: (node: NodeName) => boolean
  /** Why the last attempt to connect to a node failed. Undefined while it is connected, and until an attempt has ended. */
  readonly errorOf: (node: NodeName) => Failure | undefined
  /** Whether a node has ever answered since `open`. */
  hasAnswered(node: NodeName): boolean
  /** The nodes that were down at the last `open`, and that answer now. */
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
  /** Aborts when the node is forgotten, or when the last attempt says nothing any more, because its address or the cookie has changed. */
  outdated: AbortController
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
    for (const [other, { entries: own }] of groups) if (own.size === 0 && other !== key) groups.delete(other)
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
      entry.hasAnswered = true
      noteChange()
      return watched
    } catch (thrown) {
      if (own.aborted && !isOverdue(own)) throw thrown
      if (!entry.forgotten.signal.aborted) regroup(node, entry)
      const error = isOverdue(own) ? new RollcallError('timeout', `[mesh] ${node} did not answer in time.`) : thrown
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
          return await withTimeout({ ms, signal: outdated, clock }, (own) => connect(node, entry, own))
        } catch (error) {
          if (!outdated.aborted || entry.forgotten.signal.aborted) throw error
        }
      }
    }
    return (entry.attempt ??= run().finally(() => (entry.attempt = undefined)))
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
        await clock.sleep(Math.max(waitMs, SHARE_MS * (entries.size - views.size)), entry.outdated.signal)
      }
    }
    entry.isRetrying = false
  }

  function forget(node: NodeName): void {
    const entry = entries.get(node)
    if (entry === undefined) return
    entry.forgotten.abort(new RollcallError('not_listed', `[mesh] ${node} is not listed by any source.`))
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
    hasAnswered: (node) => entries.get(node)?.hasAnswered === true,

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
        hasAnswered: false,
        isRetrying: false,
      }
      if (!entries.has(node)) entry.group.invalidate()
      entries.set(node, entry)
      entry.group.entries.set(node, entry)
      move(node, address)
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
  if (isPersistent(code) || code === 'rpc_failed') return REFUSED_MS
  if (downForMs >= OFTEN.forMs) return SELDOM_MS
  if (code === 'name_in_use') return NAME_IN_USE_MS
  return downForMs < AT_FIRST.forMs ? AT_FIRST.everyMs : OFTEN.everyMs
}
