// The hidden connection from a sidecar to its node. It starts the watcher in the node, turns the watcher's reports into a stream of changes, and
// reconnects when the node restarts.
import { isDown } from '../../../core/model/dial-errors.ts'
import { describeError, RollcallError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import type { Log } from '../../../runtime/log.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { backoffMs } from '../../../core/common/backoff.ts'
import { createStream } from '../../../runtime/stream.ts'
import { emitEvent } from '../../../runtime/emit-event.ts'
import type { Connection } from '../../../beam/connection.ts'
import type { Term } from '../../../beam/etf/term.ts'
import { showTerm } from '../../../beam/rpc.ts'
import { adoptTickTime } from '../../../beam/tick-time.ts'
import type { LinkChange } from '../distribution.ts'
import { createDropLog, readReason } from '../erlang/drop-log.ts'
import type { Identity, IdentityDialOptions } from '../erlang/identity.ts'
import type { Intent } from '../erlang/leave-notices.ts'
import { onShutdown, warnOfCrash } from '../erlang/shutdown.ts'
import { type NodeWatcher, startWatcher, type WatcherOptions } from './watcher.ts'

/** The connection of a sidecar to its node. */
export type SidecarConnection = ReturnType<typeof createSidecarConnection>

interface SidecarConnectionOptions {
  self: NodeName
  identity: Identity
  dial: IdentityDialOptions
  log: Log
  clock: Clock
  /** Called when the node has connected to another node. */
  onUp: (node: NodeName) => void
  /** Called when a node has announced its intent. */
  onIntent: WatcherOptions['onIntent']
  onReconnected: WatcherOptions['onReconnected']
}

// A node boots in about a second, and the cluster is formed only when its last node is there. So the agent retries often at first.
const BOOTING = { everyMs: 100, forMs: 10_000 }
// A node drops a peer from nodes() a moment before it sends the `nodedown`.
const REPORT_MS = 250
const RECONNECT = { baseMs: 500, maxMs: 5_000 }

/** Creates the connection of a sidecar to its node. It opens on the first call of `connection` or `changes`. */
export function createSidecarConnection(options: SidecarConnectionOptions) {
  const { self, identity, dial: dialOptions, log, clock, onUp, onIntent, onReconnected } = options
  const ending = new AbortController()
  const links = new Set<NodeName>()
  const subscribers = new Set<(change: LinkChange) => void>()
  const drops = createDropLog()
  let current: Connection | undefined
  let opening: Promise<Connection> | undefined
  let watcher: NodeWatcher | undefined
  let creation: number | undefined
  let intent: Intent = 'stays'
  let reportListener: WatcherOptions['onReport'] | undefined

  /** The open connection. Opens one if there is none. Rejects if that fails, and with `closed` after `close`. */
  async function connection(): Promise<Connection> {
    ending.signal.throwIfAborted()
    if (current?.closed.aborted === false) return current
    opening ??= open().finally(() => (opening = undefined))
    return await opening
  }

  async function open(): Promise<Connection> {
    const opened = await identity.dial(self, { ...dialOptions, signal: ending.signal })
    let isShuttingDown = false
    try {
      onShutdown(opened, () => (isShuttingDown = true))
      await adoptTickTime(opened)
      // The intent to leave does not survive a restart of the node.
      if (opened.creation !== creation) intent = 'stays'
      creation = opened.creation
      watcher = await startWatcher(opened, {
        intent,
        onLinks,
        onChange,
        onIntent,
        onReconnected,
        onReport: (term) => reportListener?.(term),
      })
    } catch (error) {
      opened.close()
      throw error
    }
    if (opened.replaced) {
      // Two agents with the same name would replace each other's connection again and again.
      emitEvent(
        log,
        { type: 'agent_replaced', node: self, as: opened.self.name },
        'replaced the connection of another agent with the same name: check that this node has only one sidecar',
      )
    }
    warnOfCrash(opened, () => isShuttingDown, log)
    return (current = opened)
  }

  function onLinks(nodes: NodeName[]): void {
    // Report the node itself first. It may have no connections, and the agent should still plan at once.
    notifyAll({ node: self, up: true })
    const present = new Set(nodes)
    for (const node of links) if (!present.has(node)) publish({ node, up: false })
    for (const node of nodes) publish({ node, up: true })
  }

  function onChange(change: LinkChange, reason: Term | undefined): void {
    if (!change.up) drops.noteDown(change.node, readReason(reason))
    publish(change)
    if (reason !== undefined) log.debug({ node: change.node, reason: showTerm(reason) }, 'connection to a peer ended')
  }

  function publish(change: LinkChange): void {
    const { node, up } = change
    if (up && !links.has(node)) onUp(node)
    if (up) drops.noteUp(node)
    if (up) links.add(node)
    else links.delete(node)
    notifyAll(change)
  }

  function notifyAll(change: LinkChange): void {
    for (const subscriber of subscribers) subscriber(change)
  }

  async function stayConnected(signal: AbortSignal): Promise<void> {
    let failures = 0
    let downSince = clock.now()
    let wasConnected = false
    while (!signal.aborted) {
      const openedAt = clock.now()
      let isBooting: boolean
      try {
        const { closed } = await connection()
        wasConnected = true
        await clock.sleep(Infinity, AbortSignal.any([closed, signal]))
        // If a long-lived connection ends, the node has probably restarted. One that closes at once has another cause.
        isBooting = clock.now() - openedAt > RECONNECT.maxMs
        if (isBooting) {
          failures = 0
          downSince = clock.now()
        }
      } catch (error) {
        const described = describeError(error)
        log.debug({ node: self, ...described }, 'sidecar cannot reach its node')
        // The agent should stop registering the node now, however long its polling interval is.
        if (wasConnected) notifyAll({ node: self, up: false })
        wasConnected = false
        isBooting = isDown(described.code) && clock.now() - downSince < BOOTING.forMs
      }
      await clock.sleep(isBooting ? BOOTING.everyMs : backoffMs(failures++, { ...RECONNECT, clock }), signal)
    }
  }

  /**
   * The connected nodes, then each change, until `signal` aborts. It reconnects when the node restarts. After each connect it yields the
   * node itself and all its connections again. When it can no longer reach the node, it yields the node as down.
   */
  async function* changes(signal: AbortSignal): AsyncIterable<LinkChange> {
    const present = current?.closed.aborted === false ? [self, ...links] : links
    const queue = [...present].map((node): LinkChange => ({ node, up: true }))
    const done = new AbortController()
    const either = AbortSignal.any([signal, ending.signal, done.signal])
    const { wake, read } = createStream(() => queue.shift(), either)
    const subscriber = (change: LinkChange) => {
      queue.push(change)
      wake()
    }
    subscribers.add(subscriber)
    const staying = stayConnected(either)
    try {
      yield* read()
    } finally {
      done.abort()
      subscribers.delete(subscriber)
      await staying
    }
  }

  return {
    connection,
    changes,
    drops,

    /**
     * Calls `list`, then waits until the watcher has reported the end of each connection that the result lacks, with
     * its reason. The result may also lack a peer that has connected meanwhile, so only earlier connections count.
     */
    async listReported(list: () => Promise<NodeName[]>): Promise<NodeName[]> {
      const unreported = new Set(links)
      const done = new AbortController()
      const subscriber = ({ node }: LinkChange) => {
        unreported.delete(node)
        if (unreported.size === 0) done.abort()
      }
      subscribers.add(subscriber)
      try {
        const connected = await list()
        for (const node of connected) unreported.delete(node)
        if (unreported.size > 0) await clock.sleep(REPORT_MS, done.signal)
        return connected
      } finally {
        subscribers.delete(subscriber)
      }
    },

    /** The creation of the node, which differs at each of its starts. Undefined before the first connection. */
    creation: () => creation,

    /** Sends the node's intent to all connected nodes, and to each one that connects later. Never rejects. */
    async announce(next: Intent): Promise<void> {
      try {
        await connection()
        if (intent === next) return
        intent = next
        await watcher?.announce(next)
      } catch (error) {
        log.debug({ node: self, ...describeError(error) }, `cannot tell the peers that this node ${next}`)
      }
    },

    /** Keeps other agents from disconnecting a node that has announced its leave. */
    refuseEvictions: async () => await watcher?.register(),

    /** Sets the listener for the peers' unreachability reports. */
    onReport: (listener: WatcherOptions['onReport']) => void (reportListener = listener),

    /** Stores the node's unreachability report, as the reply to its peers' reports. */
    async setReport(report: Term): Promise<void> {
      await connection()
      await watcher?.setReport(report)
    },

    /** Closes the connection. On the node, only the watcher process ends. */
    async close(): Promise<void> {
      ending.abort(new RollcallError('closed', `The sidecar of ${self} is closed.`))
      await opening?.catch(() => undefined)
      current?.close()
    },
  }
}
