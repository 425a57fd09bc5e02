// The lease store in PostgreSQL. Changes are batched into transactions on one connection, and an advisory lock per topology serializes the
// transactions of all instances.
import type { Socket } from 'node:net'
import type { Client, DatabaseError } from 'pg'
import { RollcallError } from '../../core/common/error.ts'
import { hash32 } from '../../core/common/hash.ts'
import { isClockDue, keptMs, type Lease, type LeaseChange, startClock } from '../../core/registry/lease.ts'
import { yieldToLoop } from '../../runtime/clock.ts'
import { isTimedOut, withTimeout } from '../../runtime/with-timeout.ts'
import { connectPostgres, explain, type PostgresConnection } from '../../sources/postgres/connection.ts'
import { BRIEF_ATTEMPTS, RETRY_FRACTION, withRetries } from './retry.ts'
import { CLOCK, createRowReader, unavailable } from './row.ts'
import { type Decide, type OpenStore, type StoreOptions } from './store.ts'

/** A change that waits for its transaction. */
interface WaitingChange {
  readonly node: string
  readonly decide: Decide
  readonly since: number
  readonly resolve: (change: LeaseChange) => void
  readonly reject: (error: unknown) => void
}

/** Runs one piece of work at a time on one connection. */
type OnConnection = <Result>(work: (client: Client) => Promise<Result>, signal: AbortSignal) => Promise<Result>

// `ends` is until when the lease is needed, without any extension. The row of the clock has none.
const TABLE = `CREATE TABLE rollcall_leases (
  topology text, node text, value text NOT NULL, ends double precision, PRIMARY KEY (topology, node))`
// The roles to which the database's default privileges have granted the table, quoted as identifiers.
const GRANTEES = `SELECT DISTINCT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS grantee
  FROM pg_class, aclexplode(relacl) WHERE pg_class.oid = 'rollcall_leases'::regclass AND grantee <> relowner`
const READ = 'SELECT node, value FROM rollcall_leases WHERE topology = $1'
const DELETE = 'DELETE FROM rollcall_leases WHERE topology = $1 AND ends <= $2'
const WRITE = `INSERT INTO rollcall_leases SELECT $1, * FROM unnest($2::text[], $3::text[], $4::float8[])
  ON CONFLICT (topology, node) DO UPDATE SET value = excluded.value, ends = excluded.ends`

// The advisory locks of rollcall: one for each topology, and 0 for the table. The number is random.
const LOCKS = 1_733_402_911
// The largest transaction. With registrations of the largest size it sends 4 MB.
const MAX_BATCH = 1_000
// The SQLSTATE classes of transient errors: a lost connection, a server that became a standby, a conflict, too many connections, and a
// server that stops or starts.
const TRANSIENT = /^(08|25|40|53|57)/
const DUPLICATE_TABLE = '42P07'
const NO_PRIVILEGE = '42501'
const NO_RESPONSE = 'Timed out waiting for PostgreSQL. Check that it is reachable, and look for locks in pg_locks.'

/**
 * Opens a store in a table of PostgreSQL, which any number of instances can share. It creates the table on first use. Each instance uses its
 * own time. The changes that arrive together are one transaction, and a lock of the topology orders the transactions of all instances. `read`
 * rejects with the codes of the `postgres` source, `change` with `store_unavailable`.
 */
export const openPostgresStore: OpenStore = async (given) => {
  const { topology, options, context, timeoutMs } = given
  const { now } = context
  const { ttl: ttlMs } = options
  const reader = createRowReader(given)
  const onConnection = shareConnection(given)
  // Another instance may stop in the middle of its transaction. The server then ends it, and with it the lock, while others still wait.
  // With another isolation level, a transaction would not see what was written while it waited for the lock.
  const begin = `BEGIN ISOLATION LEVEL READ COMMITTED;
    SET LOCAL idle_in_transaction_session_timeout = ${Math.ceil(timeoutMs / 2)};
    SELECT pg_advisory_xact_lock(${LOCKS}, ${hash32(topology) | 1})`
  const retryMs = timeoutMs * RETRY_FRACTION
  const waiting: WaitingChange[] = []
  let isWriting = false

  /** Decides the changes in their order, and stores the leases. Returns a function for each change that settles it. */
  async function transact(client: Client, batch: readonly WaitingChange[]): Promise<(() => void)[]> {
    await client.query(begin)
    const nodes = [CLOCK, ...new Set(batch.map(({ node }) => node))]
    const { rows } = await client.query<[string, string]>({
      text: `${READ} AND node = ANY($2)`,
      values: [topology, nodes],
      rowMode: 'array',
    })
    const texts = new Map(rows)
    const stored = reader.clock(texts.get(CLOCK))
    let clock = stored ?? startClock(now())
    const written = new Map<string, Lease>()
    const settle = batch.map(({ node, decide, resolve, reject }) => {
      try {
        const change = decide(written.get(node) ?? reader.lease(node, texts.get(node)), clock)
        if (change.write !== undefined) {
          written.set(node, change.write.lease)
          clock = change.write.clock
        }
        return () => resolve(change)
      } catch (error) {
        return () => reject(error)
      }
    })
    const changed: [string, string, number | null][] = Array.from(written, ([node, lease]) => [
      node,
      JSON.stringify(lease),
      lease.expiresAt - lease.extendedMs + keptMs(lease),
    ])
    if (changed.length > 0 && isClockDue(stored, clock, ttlMs)) {
      changed.push([CLOCK, JSON.stringify(clock), null])
      // As `isDeletable` of core/registry/lease.ts.
      await client.query(DELETE, [topology, now() - ttlMs - clock.extendedMs])
    }
    const columns = [0, 1, 2].map((column) => changed.map((row) => row[column]))
    if (changed.length > 0) await client.query(WRITE, [topology, ...columns])
    await client.query('COMMIT')
    return settle
  }

  /**
   * Runs the transaction, with retries. If the connection is lost during COMMIT, it is unknown whether the changes were
   * stored. They are then decided again, and a change that is stored already has nothing to write.
   */
  function commit(batch: readonly WaitingChange[]): Promise<(() => void)[]> {
    const waitedMs = performance.now() - (batch[0]?.since ?? 0)
    return withTimeout({ ms: Math.max(0, timeoutMs - waitedMs) }, (signal) => {
      const attempt = () => onConnection((client) => transact(client, batch), signal)
      return withRetries(attempt, { mayRetry: isTransient, withinMs: retryMs - waitedMs, signal })
    })
  }

  async function write(): Promise<void> {
    isWriting = true
    // The changes of this turn share a transaction.
    await yieldToLoop()
    while (waiting.length > 0) {
      const batch = waiting.splice(0, MAX_BATCH)
      try {
        for (const settle of await commit(batch)) settle()
      } catch (cause) {
        const error = unavailable('PostgreSQL', cause)
        for (const { reject } of batch) reject(error)
      }
    }
    isWriting = false
  }

  return {
    async read(signal) {
      const select = (client: Client) =>
        client.query<[string, string]>({ text: READ, values: [topology], rowMode: 'array' })
      const { rows } = await withRetries(() => onConnection(select, signal), {
        mayRetry: (error, attempts) => isTransient(error) && attempts < BRIEF_ATTEMPTS,
        withinMs: retryMs,
        signal,
      })
      const clock = reader.clock(rows.find(([node]) => node === CLOCK)?.[1])
      const leases = rows.flatMap(([node, text]) => (node === CLOCK ? [] : (reader.lease(node, text) ?? [])))
      return { clock: clock ?? startClock(now()), leases }
    },

    change(node, decide) {
      const { promise, resolve, reject } = Promise.withResolvers<LeaseChange>()
      waiting.push({ node, decide, since: performance.now(), resolve, reject })
      if (!isWriting) void write()
      return promise
    },
  }
}

function shareConnection({ options: { url = '', caFile }, timeoutMs }: StoreOptions): OnConnection {
  let connection: PostgresConnection | undefined
  let last: Promise<unknown> = Promise.resolve()

  async function open(signal: AbortSignal): Promise<PostgresConnection> {
    connection = await connectPostgres({ url, caFile }, { timeoutMs, signal })
    // An idle connection must not keep the process alive.
    const socket = connection.client.connection.stream as Socket
    socket.unref()
    const { rows } = await connection.client.query(`SELECT to_regclass('rollcall_leases') IS NULL AS missing`)
    const [{ missing }] = rows as [{ missing: boolean }]
    if (missing) await createTable(connection)
    return connection
  }

  async function run<Result>(work: (client: Client) => Promise<Result>, signal: AbortSignal): Promise<Result> {
    // The connection outlives this work, so it cannot use the work's signal.
    const ending = new AbortController()
    const end = () => {
      connection?.close()
      ending.abort()
    }
    signal.addEventListener('abort', end)
    try {
      signal.throwIfAborted()
      const { client } = connection?.isOpen() ? connection : await open(ending.signal)
      return await work(client)
    } catch (cause) {
      // Its transaction may be open.
      connection?.close()
      // After a timeout, the client only knows that its connection was closed.
      if (isTimedOut(signal)) throw new RollcallError('timeout', NO_RESPONSE, { cause })
      throw explain(cause, { host: connection?.host ?? '', url })
    } finally {
      signal.removeEventListener('abort', end)
    }
  }

  return (work, signal) => {
    const turn = last.then(() => run(work, signal))
    last = turn.catch(() => undefined)
    return turn
  }
}

/**
 * Creates the table for its owner alone. Whoever can write to it can add nodes, and a database may grant each new table
 * to a public role, as Supabase does. Row-level security would not do: another role would read an empty registry.
 */
async function createTable({ client, host }: PostgresConnection): Promise<void> {
  try {
    // Two instances that create it at once would conflict.
    await client.query(`BEGIN; SELECT pg_advisory_xact_lock(${LOCKS}, 0); ${TABLE}`)
    const { rows } = await client.query<{ grantee: string }>(GRANTEES)
    for (const { grantee } of rows) await client.query(`REVOKE ALL ON rollcall_leases FROM ${grantee}`)
    await client.query('COMMIT')
  } catch (cause) {
    const { code } = cause as DatabaseError
    // Somebody else has created it meanwhile, and its grants are theirs.
    if (code === DUPLICATE_TABLE) return void (await client.query('ROLLBACK'))
    if (code !== NO_PRIVILEGE) throw cause
    const message = `No permission to create the table rollcall_leases at ${host}. Create it as shown in docs/guides/function.md.`
    throw new RollcallError('postgres_refused', message, { cause })
  }
}

function isTransient(error: unknown): boolean {
  if (!(error instanceof RollcallError)) return false
  const { code = '' } = (error.cause ?? {}) as { code?: string }
  return error.code === 'postgres_refused'
    ? TRANSIENT.test(code)
    : /^(unreachable|timeout|postgres_read_only)$/.test(error.code)
}
