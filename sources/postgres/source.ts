// The `postgres` source: heartbeats over LISTEN and NOTIFY. `../shared/heartbeats.ts` explains how heartbeats become observations.
import { randomUUID } from 'node:crypto'
import type { Notification } from 'pg'
import { RollcallError } from '../../core/common/error.ts'
import { excerpt } from '../../core/common/excerpt.ts'
import type { Observation } from '../../core/model/member.ts'
import { isNodeName } from '../../core/model/node-name.ts'
import { createHeartbeatTable } from '../../core/sources/gossip.ts'
import { type PostgresOptions, postgresOptionsSchema } from '../../core/sources/postgres.ts'
import { type Clock, systemClock } from '../../runtime/clock.ts'
import { withTimeout } from '../../runtime/with-timeout.ts'
import { emitEvent } from '../../runtime/emit-event.ts'
import { followHeartbeats, expiryMsOf, type HeartbeatListener } from '../shared/heartbeats.ts'
import type { Source, SourceContext } from '../source.ts'
import { connectPostgres, explain, type PostgresConnection } from './connection.ts'

// How long a server may take to connect and to respond.
const TIMEOUT_MS = 5_000
// After this many of its own heartbeats did not come back, the connection counts as not receiving notifications.
const MAX_UNECHOED = 2
// A notification takes some milliseconds. `rollcall look` listens for 6 s, and has to see the error.
const CHECK_MS = 3_000
// All nodes use one name. A pooler in transaction mode would keep every name for as long as it runs.
const CHECK_CHANNEL = 'rollcall_check'

const WARNINGS = {
  malformed: 'ignoring a notification that is not a node name: another program may be using the channel',
  undistributed:
    'ignoring a node that announces itself as nonode@nohost: start it with a name (RELEASE_DISTRIBUTION=name)',
  full: 'too many nodes on the channel, ignoring new ones: give each cluster its own channel',
}

/** What a source keeps from one watch to the next. */
interface ChannelState {
  /** Set when this node leaves. It then sends no more heartbeats. */
  isLeaving: boolean
  /** How many notifications were ignored. */
  ignored: number
  /** The kinds of problems that were logged. */
  readonly logged: Set<string>
}

interface Session {
  options: PostgresOptions
  context: SourceContext
  state: ChannelState
}

/**
 * Lists the nodes that announce themselves with `NOTIFY` on a channel of a PostgreSQL database. This node announces itself too, unless the
 * context has `listenOnly`. The source only listens, so it never gives `complete`.
 *
 * The notifications are those of libcluster_postgres 0.2.0 (https://github.com/supabase/libcluster_postgres/blob/main/lib/strategy.ex, read on
 * 2026-12-20): the payload is the name of the node, sent at the start and every 5 s. That library listens to the quoted name of its channel,
 * and sends to the unquoted name, which PostgreSQL converts to lower case.
 */
export function createPostgresSource({ clock = systemClock }: { clock?: Clock } = {}): Source<PostgresOptions> {
  const state: ChannelState = { isLeaving: false, ignored: 0, logged: new Set() }
  return {
    options: postgresOptionsSchema,
    // In this time every node sends at least one heartbeat, and it arrives.
    listenMs: ({ heartbeat }) => 1.2 * heartbeat,
    watch: (options, context) => follow({ options, context, state }, clock),
    // These notifications cannot say that a node leaves.
    async leave() {
      state.isLeaving = true
    },
  }
}

function follow(session: Session, clock: Clock): AsyncGenerator<Observation> {
  const { options, context, state } = session
  return followHeartbeats({
    context,
    clock,
    heartbeatMs: options.heartbeat,
    open: (onChange) => createListener(session, onChange),
    reason() {
      const reason = 'postgres lists only nodes that send heartbeats, and a silent node may still be running'
      return state.ignored === 0 ? reason : `${reason}; ${state.ignored} other notifications were ignored`
    },
  })
}

/** Collects the notifications of other nodes, and sends those of this node. */
function createListener({ options, context, state }: Session, onChange: () => void): HeartbeatListener {
  const { channel, heartbeat } = options
  const { source, self, now } = context
  const isSender = self !== undefined && !context.listenOnly
  const nodes = createHeartbeatTable({ heardMs: expiryMsOf(heartbeat) })
  const closing = new AbortController()
  const given = { timeoutMs: TIMEOUT_MS, signal: closing.signal }
  let connection: PostgresConnection | undefined
  let unechoed = 0
  let wasReceiving = true

  function receive({ payload = '' }: Notification): void {
    if (payload === self) unechoed = 0
    else if (payload === 'nonode@nohost') ignore('undistributed', payload)
    else if (!isNodeName(payload)) ignore('malformed', payload)
    else {
      const what = nodes.note({ node: payload, status: 'up' }, now())
      if (what === 'changed') onChange()
      if (what === 'full') ignore('full', payload)
    }
  }

  /** Counts what is ignored, and logs each kind once, because it comes again with every heartbeat. */
  function ignore(what: keyof typeof WARNINGS, payload: string): void {
    state.ignored++
    if (state.logged.has(what)) return
    state.logged.add(what)
    emitEvent(context.log, { type: 'postgres_ignored', source, code: what, got: excerpt(payload) }, WARNINGS[what])
  }

  async function listen(): Promise<PostgresConnection> {
    const opened = await connectPostgres(options, given)
    connection = opened
    if (opened.isPooled) await requireNotifications(opened)
    opened.client.on('notification', receive)
    // libcluster_postgres sends to the name in lower case. rollcall sends to the name as it is, where that library listens.
    for (const each of new Set([channel, channel.toLowerCase()])) await opened.client.query(`LISTEN "${each}"`)
    return opened
  }

  /**
   * Throws `postgres_pooler` if the connection gets no notification while it is idle. A pooler in transaction mode delivers those that this
   * connection sends itself, so another one has to send it.
   */
  async function requireNotifications({ client, host }: PostgresConnection): Promise<void> {
    const { promise: delivered, resolve } = Promise.withResolvers<void>()
    const payload = randomUUID()
    const check = (notification: Notification) => void (notification.payload === payload && resolve())
    client.on('notification', check)
    await client.query(`LISTEN ${CHECK_CHANNEL}`)
    const other = await connectPostgres(options, given)
    try {
      await other.client.query('SELECT pg_notify($1, $2)', [CHECK_CHANNEL, payload])
      const isDelivered = await withTimeout({ ms: CHECK_MS, signal: closing.signal }, (signal) => {
        const timedOut = new Promise<false>((end) => signal.addEventListener('abort', () => end(false)))
        return Promise.race([delivered.then(() => true), timedOut])
      })
      if (!isDelivered) throw poolerError(host)
    } finally {
      other.close()
      client.off('notification', check)
    }
    await client.query(`UNLISTEN ${CHECK_CHANNEL}`)
  }

  async function announce(): Promise<void> {
    if (connection?.isOpen() && unechoed >= MAX_UNECHOED) throw poolerError(connection.host)
    if (!connection?.isOpen()) {
      unechoed = 0
      connection = await listen()
    }
    // Without a heartbeat, the query still finds out whether the server answers.
    if (!isSender || state.isLeaving) return void (await connection.client.query('SELECT 1'))
    // Count it before sending it, because it comes back before the response.
    unechoed++
    await connection.client.query('SELECT pg_notify($1, $2)', [channel, self])
  }

  return {
    async sendHeartbeat() {
      nodes.sweep(now())
      wasReceiving = unechoed === 0
      try {
        await announce()
        return undefined
      } catch (cause) {
        const failure = explain(cause, { host: connection?.host ?? '', url: options.url })
        connection?.close()
        return failure
      }
    },
    isReceiving: () => wasReceiving && (isSender || nodes.members(now()).length > 0),
    members: () => nodes.members(now()),
    close: () => closing.abort(),
  }
}

function poolerError(host: string): RollcallError {
  const advice =
    'A pooler such as PgBouncer drops them in transaction mode. Point url at the database itself, or use pool_mode=session.'
  const message = `No notifications arrive from PostgreSQL at ${host}. ${advice}`
  return new RollcallError('postgres_pooler', message)
}
