// Keeps a hidden connection to each node in the controller's table. The work follows from each record's `link`:
//
//   waiting   →  dialling   at `retryAt`, or when the plan or a boot call needs the node
//   dialling  →  open       when the node's watcher has reported
//   dialling  →  waiting    after any error; redial-wait.ts says for how long
//   open      →  waiting    when the connection ends
//
// This cannot be left to the plan, which does not dial a node while the members report a connection to it.
//
// Invariant: a node without a connection is dialled within `maxWait`, until its record is deleted. A wait ends early
// when the node's address or the controller's cookie changes.
import { describeError, RollcallError } from '../../../core/common/error.ts'
import { traitsOf } from '../../../core/model/dial-errors.ts'
import type { NodeName } from '../../../core/model/node-name.ts'
import { isTimedOut, withTimeout } from '../../../runtime/with-timeout.ts'
import { reachOf } from '../../state/reach.ts'
import { isCookieInUse } from '../cluster-facts.ts'
import type { NodeHandle } from '../node-handle.ts'
import { isSameAddress, type Link, type NodeAddress, type NodeRecord, type ProvenHandshake } from '../node-record.ts'
import type { ClusterContext } from '../node-table.ts'
import { type Connector, isKnownStopped } from './connector.ts'
import { redialWaitMs } from './redial-wait.ts'

/** Connects the controller to its nodes. */
export type HiddenConnections = ReturnType<typeof createHiddenConnections>

interface HiddenConnectionOptions {
  readonly connector: Connector
  /** Called when a handshake shows that a node has restarted. */
  readonly onRestart: (node: NodeName) => void
  /** Called when a node reports the end of its connection to a peer. */
  readonly onNodedown: (node: NodeName, peer: NodeName, reason: string) => void
}

type DialReason = Extract<Link, { phase: 'dialling' }>['reason']

// For each step of a redial, so that one to a host that was off ends soon, and one across an ocean still completes.
const REDIAL_STEP_MS = 2_000
// Each step of a dial has its own shorter timeout, with a better error.
const OPEN_TIMEOUT_MS = 60_000

/** Creates the hidden connections for the records of a table, and redials them until the controller closes. */
export function createHiddenConnections(context: ClusterContext, options: HiddenConnectionOptions) {
  const { table, cookies, settings, clock, signal } = context
  const { connector, onRestart, onNodedown } = options
  const { records, views } = table

  async function redialWhenDue(): Promise<void> {
    while (!signal.aborted) {
      const now = clock.now()
      let nextAt = Infinity
      for (const record of records.values()) {
        const { link } = record
        if (link.phase !== 'waiting') continue
        // A wait that began in the future is over: the clock was set back, and nothing says by how much.
        const isDue = link.retryAt <= now || now < link.since
        if (isDue) void dial(record, 'redial')
        else nextAt = Math.min(nextAt, link.retryAt)
      }
      await table.untilNextWait(nextAt - now)
    }
  }

  /** Resolves with the node's handle. It starts a dial only if the link is waiting. */
  function dial(record: NodeRecord, reason: DialReason): Promise<NodeHandle> {
    const { link } = record
    if (link.phase === 'open') return Promise.resolve(link.handle)
    if (link.phase === 'dialling') return link.attempt
    const downSince = Math.min(link.downSince, clock.now())
    let obsolete: AbortController

    async function run(): Promise<NodeHandle> {
      for (;;) {
        record.forgotten.throwIfAborted()
        obsolete = new AbortController()
        const limit = { ms: OPEN_TIMEOUT_MS, signal: obsolete.signal, clock }
        try {
          return await withTimeout(limit, (callSignal) => connect(record, reason, callSignal))
        } catch (error) {
          if (obsolete.signal.aborted) continue
          noteFailure(record, error, downSince)
          throw error
        }
      }
    }

    const attempt = run()
    // Nobody awaits a redial. Its error is in the record.
    attempt.catch(() => undefined)
    table.noteDialling(record, { phase: 'dialling', attempt, reason, restart: () => obsolete.abort() })
    return attempt
  }

  async function connect(record: NodeRecord, reason: DialReason, callSignal: AbortSignal): Promise<NodeHandle> {
    let phase: 'starting' | 'open' | 'ended' = 'starting'
    const handle = await connector
      .watch(record, {
        signal: callSignal,
        ...(reason === 'redial' && { stepTimeoutMs: REDIAL_STEP_MS }),
        onHandshake(handshake) {
          table.update(record, { isGivenUp: false })
          noteHandshake(record, handshake)
        },
        onGivenUp: () => table.update(record, { isGivenUp: true }),
        onChange(peer, nodedownReason) {
          if (peer !== undefined && nodedownReason !== undefined) onNodedown(record.node, peer, nodedownReason)
          table.noteReport(record, peer)
        },
        onHeartbeat: () => table.noteHeard(record),
        onEnd() {
          if (phase === 'open') table.noteEnded(record)
          phase = 'ended'
        },
      })
      .catch((error: unknown) => {
        throw isTimedOut(callSignal) ? new RollcallError('timeout', `${record.node} did not respond in time.`) : error
      })
    if (record.forgotten.aborted) handle.close()
    record.forgotten.throwIfAborted()
    if (phase !== 'starting') throw new RollcallError('connection_lost', `${record.node} closed the connection.`)
    phase = 'open'
    table.update(record, { isAwake: reason === 'redial' })
    noteConnected(record, handle)
    return handle
  }

  /**
   * A controller that was cut off takes the first nodes that respond for the mesh, until a larger one responds. The
   * plan then counts them as lost. No connection of theirs has failed, so they skip its backoff.
   */
  function noteConnected(record: NodeRecord, handle: NodeHandle): void {
    const mayDisplace = record.failure !== undefined && handle.links.size > 0
    const before = mayDisplace ? table.groupOf(record.node).mesh() : []
    table.noteConnected(record, handle)
    for (const node of before) {
      const displaced = views.has(node) && !table.isInMesh(node) ? records.get(node) : undefined
      if (displaced !== undefined) table.update(displaced, { isAwake: true })
    }
  }

  function noteFailure(record: NodeRecord, error: unknown, since: number): void {
    const { code, message } = describeError(error)
    const failure = {
      code,
      message,
      isKnownStopped: isKnownStopped(error),
      reach: code === 'timeout' ? 'silent' : reachOf(error),
      count: record.failure?.code === code ? record.failure.count + 1 : 1,
    }
    // A host that replies again, or a refusing node that stops, is about to start a node.
    const isRestarting = failure.reach === 'stopped' && record.failure?.reach !== 'stopped'
    const downSince = isRestarting ? clock.now() : since
    const { maxWaitMs } = settings
    const outage = { downForMs: clock.now() - downSince, nodesDown: records.size - views.size, maxWaitMs }
    table.noteWaiting(record, redialWaitMs(failure, outage), downSince)
    table.noteFailure(record, failure)
  }

  /** What made the last dial fail may have changed, so the next one begins now. */
  function dialAgain(record: NodeRecord): void {
    const { link } = record
    if (link.phase === 'dialling') link.restart()
    if (link.phase === 'waiting') table.noteWaiting(record, 0, clock.now())
  }

  /** Dials a node at another address from now on. An open connection stays while the node responds (heartbeat.ts). */
  function move(record: NodeRecord, address: NodeAddress): void {
    const { link, address: before } = record
    if (isSameAddress(before, address)) return
    table.update(record, { address })
    // With `discoversNames`, the connector finds a node's new port by itself.
    const isFindingPort = settings.discoversNames && link.phase === 'dialling' && before?.host === address?.host
    if (!isFindingPort) dialAgain(record)
  }

  /** Reports a handshake of a node, such as that of its boot call. */
  function noteHandshake(record: NodeRecord, handshake: ProvenHandshake): void {
    const { creation } = record.handshake ?? handshake
    if (creation !== handshake.creation) onRestart(record.node)
    table.noteHandshake(record, handshake)
    cookies.noteAccepted(handshake.cookie, (cookie) => isCookieInUse(cookie, records))
    if (cookies.all().length > 1) table.noteNewRules()
  }

  void redialWhenDue()
  return {
    move,
    noteHandshake,

    /** Adds a node to the table and connects to it now. Rejects with the error of this attempt. */
    async open(node: NodeName, address?: NodeAddress): Promise<NodeHandle> {
      signal.throwIfAborted()
      const record = table.add(node, address)
      move(record, address)
      table.update(record, { isAwake: false })
      const { link } = record
      // A redial has short timeouts and may have begun before the node ran, so its failure does not count.
      if (link.phase === 'dialling' && link.reason === 'redial') await link.attempt.catch(() => undefined)
      record.forgotten.throwIfAborted()
      const isFirst = !record.hasResponded && record.failure === undefined
      return await dial(record, isFirst ? 'first' : 'requested')
    },

    /** Dials the nodes that have rejected the cookie. */
    retryRejected(): void {
      for (const record of records.values()) {
        if (traitsOf(record.failure?.code).cause === 'cookie') dialAgain(record)
      }
    },
  }
}
