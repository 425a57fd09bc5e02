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
import { followHeartbeats, heardMsOf, type HeartbeatListener } from '../shared/heartbeats.ts'
import type { Source, SourceContext } from '../source.ts'
import { connectPostgres, explain, type PostgresConnection } from './connection.ts'

// How long a server may take to connect and to answer.
const TIMEOUT_MS = 5_000
// How many heartbeats may be lost. The next one is late by then.
const MAX_UNHEARD = 2
// The longest wait between two attempts to connect.
const MAX_WAIT_MS = 30_000
// A notification takes some milliseconds. `rollcall look` listens for 6 s, and has to see the error.
const CHECK_MS = 3_000
// All nodes use one name. A pooler in transaction mode would keep every name for as long as it runs.
const CHECK_CHANNEL = 'rollcall_check'

const NOTES = {
  malformed: 'ignoring a notification that is not a node name: another program may be using the channel',
  undistributed:
    'ignoring a node that announces itself as nonode@nohost: start it with a name (RELEASE_DISTRIBUTION=name)',
  full: 'too many nodes on the channel, ignoring new ones: give each cluster its own channel',
}

/** What a source keeps from one watch to the next. */
interface ChannelMemory {
  /** This node leaves. From then on it sends no heartbeat. */
  isLeaving: boolean
  /** How many notifications were ignored. */
  ignored: number
  /** The kinds of problems that were logged. */
  readonly logged: Set<string>
}

interface Session {
  options: PostgresOptions
  context: SourceContext
  memory: ChannelMemory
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
  const memory: ChannelMemory = { isLeaving: false, ignored: 0, logged: new Set() }
  return {
    options: postgresOptionsSchema,
    // In this time every node sends at least one heartbeat, and it arrives.
    listenMs: ({ heartbeat }) => 1.2 * heartbeat,
    watch: (options, context) => follow({ options, context, memory }, clock),
    // These notifications cannot say that a node leaves.
    async leave() {
      memory.isLeaving = true
    },
  }
}

function follow(session: Session, clock: Clock): AsyncGenerator<Observation> {
  const { options, context, memory } = session
  return followHeartbeats({
    context,
    clock,
    heartbeatMs: options.heartbeat,
    open: (onNews) => createListener(session, onNews),
    reason() {
      const reason = 'postgres lists only nodes that send heartbeats, and a silent node may still be running'
      return memory.ignored === 0 ? reason : `${reason}; ${memory.ignored} other notifications were ignored`
    },
  })
}

/** Collects the notifications of other nodes, and sends those of this node. */
function createListener({ options, context, memory }: Session, onNews: () => void): HeartbeatListener {
  const { channel, heartbeat } = options
  const { source, self, now } = context
  const isSender = self !== undefined && !context.listenOnly
  const nodes = createHeartbeatTable({ heardMs: heardMsOf(heartbeat) })
  const closing = new AbortController()
  const given = { timeoutMs: TIMEOUT_MS, signal: closing.signal }
  let connection: PostgresConnection | undefined
  let unheard = 0
  let wasHearing = true
  let [failures, pauses] = [0, 0]
  let failure: RollcallError | undefined

  function receive({ payload = '' }: Notification): void {
    if (payload === self) unheard = 0
    else if (payload === 'nonode@nohost') ignore('undistributed', payload)
    else if (!isNodeName(payload)) ignore('malformed', payload)
    else {
      const what = nodes.note({ node: payload, status: 'up' }, now())
      if (what === 'news') onNews()
      if (what === 'full') ignore('full', payload)
    }
  }

  /** Counts what is ignored, and logs each kind once, because it comes again with every heartbeat. */
  function ignore(what: keyof typeof NOTES, payload: string): void {
    memory.ignored++
    if (memory.logged.has(what)) return
    memory.logged.add(what)
    emitEvent(context.log, { type: 'postgres_ignored', source, code: what, got: excerpt(payload) }, NOTES[what])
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
    const { promise: heard, resolve } = Promise.withResolvers<void>()
    const payload = randomUUID()
    const check = (notification: Notification) => void (notification.payload === payload && resolve())
    client.on('notification', check)
    await client.query(`LISTEN ${CHECK_CHANNEL}`)
    const other = await connectPostgres(options, given)
    try {
      await other.client.query('SELECT pg_notify($1, $2)', [CHECK_CHANNEL, payload])
      const isHeard = await withTimeout({ ms: CHECK_MS, signal: closing.signal }, (signal) => {
        const overdue = new Promise<false>((end) => signal.addEventListener('abort', () => end(false)))
        return Promise.race([heard.then(() => true), overdue])
      })
      if (!isHeard) throw poolerError(host)
    } finally {
      other.close()
      client.off('notification', check)
    }
    await client.query(`UNLISTEN ${CHECK_CHANNEL}`)
  }

  async function announce(): Promise<void> {
    if (connection?.isOpen() && unheard >= MAX_UNHEARD) throw poolerError(connection.host)
    if (!connection?.isOpen()) {
      unheard = 0
      connection = await listen()
    }
    // Without a heartbeat, the query still finds out whether the server answers.
    if (!isSender || memory.isLeaving) return void (await connection.client.query('SELECT 1'))
    // Count it before sending it, because it comes back before the answer.
    unheard++
    await connection.client.query('SELECT pg_notify($1, $2)', [channel, self])
  }

  return {
    async sendHeartbeat() {
      nodes.sweep(now())
      wasHearing = unheard === 0
      if (pauses-- > 0) return failure
      try {
        await announce()
        failures = 0
        return undefined
      } catch (cause) {
        failure = explain(cause, { host: connection?.host ?? '', url: options.url })
        connection?.close()
        // The next attempt comes after 1, 2, 4 … heartbeats.
        pauses = Math.min(2 ** failures++, Math.ceil(MAX_WAIT_MS / heartbeat)) - 1
        return failure
      }
    },
    isHearing: () => wasHearing && (isSender || nodes.members(now()).length > 0),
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
