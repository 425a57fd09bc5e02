// Opens the hidden connections of a controller: one to each node in its table. A connection that ends is reopened with backoff.
import { isDown, isPersistent } from '../../../core/model/dial-errors.ts'
import { describeError, RollcallError } from '../../../core/common/error.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import { isTimedOut, withTimeout } from '../../../runtime/with-timeout.ts'
import { reachOf } from '../../state/reach.ts'
import { type Connector, isKnownStopped } from './connector.ts'
import { isCookieInUse } from '../cluster-facts.ts'
import type { NodeAddress, NodeRecord, ProvenHandshake } from '../node-record.ts'
import type { ClusterContext } from '../node-table.ts'
import type { NodeHandle } from '../node-handle.ts'

/** Connects the controller to its nodes. */
export type HiddenConnections = ReturnType<typeof createHiddenConnections>

// A node that is restarted is usually back within seconds, and should be connected at once. After some minutes nobody waits for it.
const FAST_RETRY = { everyMs: 50, forMs: 10_000 }
const MEDIUM_RETRY = { everyMs: 250, forMs: 120_000 }
const SLOW_RETRY_MS = 5_000
// Somebody must change a config first, and each attempt writes to the node's log.
const REFUSED_MS = 300_000
const NAME_IN_USE_MS = 1_000
// Caps the total rate of retries: each node that is down adds this much to the shortest wait.
const WAIT_PER_NODE_MS = 5
// For each step of a redial, so that one to a host that was off ends soon, and one across an ocean still completes.
const RETRY_STEP_MS = 2_000
// Each step of a dial has its own shorter timeout, with a better error.
const OPEN_TIMEOUT_MS = 60_000
// The plan does not dial a hung node again while its peers report a connection to it, so only this module can notice that it has resumed.
const RETRIED: ReadonlySet<string> = new Set(['timeout', 'handshake_timeout', 'name_in_use'])

/** Creates the hidden connections for the records of a table. `onAwake` is called when a node that was down responds. */
export function createHiddenConnections(context: ClusterContext, connector: Connector, onAwake: () => void) {
  const { table, cookies, clock, signal } = context
  const { records, views } = table

  function outdate(record: NodeRecord): void {
    record.outdated.abort()
    table.update(record, { outdated: new AbortController() })
  }

  /** Dials a node at another address from now on. An attempt at the old one ends, and begins again. */
  function move(node: NodeName, address: NodeAddress): void {
    const record = records.get(node)
    if (record === undefined) return
    const hasMoved = record.address?.host !== address?.host
    table.update(record, { address })
    if (hasMoved) outdate(record)
  }

  /** Reports a handshake of a node, such as that of its boot call. */
  function noteHandshake(record: NodeRecord, handshake: ProvenHandshake): void {
    table.noteHandshake(record, handshake)
    cookies.noteAccepted(handshake.cookie, (cookie) => isCookieInUse(cookie, records))
    if (cookies.all().length > 1) table.noteNewCookie()
  }

  async function connect(record: NodeRecord, callSignal: AbortSignal, stepTimeoutMs?: number): Promise<NodeHandle> {
    try {
      const watched = await connector.watch(record, {
        signal: callSignal,
        ...(stepTimeoutMs !== undefined && { stepTimeoutMs }),
        onHandshake(handshake) {
          table.update(record, { isGivenUp: false })
          noteHandshake(record, handshake)
        },
        onGivenUp: () => table.update(record, { isGivenUp: true }),
        onChange: (peer) => table.noteReport(record, peer),
        onHeartbeat: () => table.noteHeard(record),
        onEnd() {
          table.noteEnded(record)
          void retry(record)
        },
      })
      if (record.forgotten.aborted) watched.close()
      record.forgotten.throwIfAborted()
      table.noteConnected(record, watched)
      return watched
    } catch (thrown) {
      if (callSignal.aborted && !isTimedOut(callSignal)) throw thrown
      const error = isTimedOut(callSignal)
        ? new RollcallError('timeout', `${record.node} did not respond in time.`)
        : thrown
      const reach = isTimedOut(callSignal) ? 'silent' : reachOf(error)
      table.noteFailure(record, { ...describeError(error), isKnownStopped: isKnownStopped(error), reach })
      throw error
    }
  }

  function attempt(record: NodeRecord, stepTimeoutMs?: number): Promise<NodeHandle> {
    async function run(): Promise<NodeHandle> {
      for (;;) {
        const { signal: outdated } = record.outdated
        try {
          return await withTimeout({ ms: OPEN_TIMEOUT_MS, signal: outdated, clock }, (callSignal) =>
            connect(record, callSignal, stepTimeoutMs),
          )
        } catch (error) {
          if (!outdated.aborted || record.forgotten.aborted) throw error
        }
      }
    }
    const running = record.attempt ?? run().finally(() => table.update(record, { attempt: undefined }))
    table.update(record, { attempt: running })
    return running
  }

  /** Tries to reach a node until it responds or is forgotten. */
  async function retry(record: NodeRecord): Promise<void> {
    if (record.isRetrying) return
    table.update(record, { isRetrying: true })
    const startedAt = clock.now()
    while (record.watched === undefined && !record.forgotten.aborted) {
      try {
        await attempt(record, RETRY_STEP_MS)
        table.update(record, { isAwake: true })
        onAwake()
      } catch (error) {
        const waitMs = retryWaitMs(describeError(error).code, clock.now() - startedAt)
        await clock.sleep(Math.max(waitMs, WAIT_PER_NODE_MS * (records.size - views.size)), record.outdated.signal)
      }
    }
    table.update(record, { isRetrying: false })
  }

  return {
    move,
    noteHandshake,

    /**
     * Adds a node to the table and connects to it. If the node is down or hangs, it is redialled in the background until its record is deleted. Rejects with
     * the error of this attempt.
     */
    async open(node: NodeName, address?: NodeAddress): Promise<NodeHandle> {
      signal.throwIfAborted()
      const record = table.add(node, address)
      move(node, address)
      table.update(record, { isAwake: false })
      // A retry has short timeouts and may have begun before the node ran, so ignore its failure and make a full attempt.
      if (record.isRetrying) await record.attempt?.catch(() => undefined)
      record.forgotten.throwIfAborted()
      try {
        return record.watched ?? (await attempt(record))
      } catch (error) {
        const { code } = describeError(error)
        if (isDown(code) || RETRIED.has(code)) void retry(record)
        throw error
      }
    },

    /** Dials the nodes that have rejected the cookie. */
    retryRejected(): void {
      for (const record of records.values()) {
        if (record.failure?.code !== 'cookie_rejected') continue
        outdate(record)
        void retry(record)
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
