import type { Socket } from 'node:net'
import type { Client, DatabaseError } from 'pg'
import { AnyCodeError, RollcallError } from '../../core/common/error.ts'
import { firstLine, joinMessages } from '../../core/common/excerpt.ts'
import { cleanError, secretsOf } from '../../core/schema/redact.ts'
import { mistakeIn, type PostgresOptions, type PostgresServer, serversOf } from '../../core/sources/postgres.ts'
import { readCa } from '../../runtime/http/ca.ts'
import { noAnswer } from '../../runtime/http/failure.ts'
import { loadPostgres } from '../optional/postgres.ts'

/** An open connection to a server that accepts writes. */
export interface PostgresConnection {
  readonly client: Client
  /** The host of the server, for messages. */
  readonly host: string
  /** Whether a pooler is between this process and the server. */
  readonly isPooled: boolean
  readonly isOpen: () => boolean
  readonly close: () => void
}

/** Who connects, and for how long. */
export interface ConnectOptions {
  /** The part of rollcall that connects, for messages. */
  readonly part: string
  /** How long all servers together may take to accept the connection, and one to answer a query, in ms. */
  readonly timeoutMs: number
  /** Ends the connection. */
  readonly signal: AbortSignal
}

// Detects a dead server while nothing is sent. The system's default is two hours.
const TCP_KEEPALIVE_MS = 15_000

// What to do for an error of the server, by the beginning of its code: https://www.postgresql.org/docs/current/errcodes-appendix.html
const ADVICE: readonly (readonly [string, string])[] = [
  ['28', 'check the user and the password in url, and pg_hba.conf at the server'],
  ['3D', 'check the database in url'],
  ['42501', 'give the user this right'],
  ['53300', 'raise max_connections at the server'],
]

/**
 * Connects to the first server of the address that accepts writes. The client is loaded on first use. Rejects with `config`, `no_package`,
 * `postgres_refused`, `postgres_read_only`, `unreachable`, `timeout` or the codes of TLS.
 */
export async function connectPostgres(
  options: Pick<PostgresOptions, 'url' | 'caFile'>,
  given: ConnectOptions,
): Promise<PostgresConnection> {
  const mistake = mistakeIn(options.url)
  // A registry does not check its address before, because that would make each Worker larger.
  if (mistake !== undefined) throw new RollcallError('config', `[${given.part}] ${mistake}: check url`)
  const load = await loadPostgres(given.part)
  if (options.caFile !== undefined) await readCa(options.caFile)
  const failures: RollcallError[] = []
  const servers = serversOf(options)
  const connectMs = given.timeoutMs / servers.length
  for (const server of servers) {
    given.signal.throwIfAborted()
    try {
      return await connectSafely(server, load, { ...given, connectMs })
    } catch (cause) {
      failures.push(explain(cause, { part: given.part, host: server.host, url: options.url }))
    }
  }
  const [first] = failures
  if (first === undefined || failures.length === 1) throw first
  throw new AnyCodeError(first.code, joinMessages(failures.map(({ message }) => message)), { cause: first })
}

/** Connects with TLS if the server can, and without it if neither the address nor PGSSLMODE asks for TLS. */
async function connectSafely(
  { tlsUrl, ...server }: PostgresServer,
  ...given: [typeof Client, ConnectOptions & { connectMs: number }]
): Promise<PostgresConnection> {
  if (tlsUrl === undefined || process.env['PGSSLMODE']) return await connectTo(server, ...given)
  try {
    return await connectTo({ ...server, url: tlsUrl }, ...given)
  } catch (error) {
    // The server has no TLS, no common version of it, or refuses this user over TLS.
    if (!/SSL|TLS/.test((error as Error).message)) throw error
    return await connectTo(server, ...given)
  }
}

async function connectTo(
  { url, host }: PostgresServer,
  PostgresClient: typeof Client,
  { part, timeoutMs, signal, connectMs }: ConnectOptions & { connectMs: number },
): Promise<PostgresConnection> {
  const client = new PostgresClient({
    connectionString: url,
    connectionTimeoutMillis: connectMs,
    query_timeout: timeoutMs,
    keepAlive: true,
    keepAliveInitialDelayMillis: TCP_KEEPALIVE_MS,
    fallback_application_name: 'rollcall',
  })
  let isOpen = true
  const socket = () => client.connection.stream as Socket
  const destroy = () => void socket().destroy()
  const close = () => {
    if (!isOpen) return
    isOpen = false
    signal.removeEventListener('abort', destroy)
    void client.end()
    // `end` would wait for the answer of a server that may be dead.
    socket().destroySoon()
  }
  client.on('error', close)
  client.on('end', close)
  signal.addEventListener('abort', destroy)
  try {
    await client.connect()
    const { rows } = await client.query('SELECT pg_is_in_recovery() AS standby, pg_backend_pid() AS pid')
    const [{ standby, pid }] = rows as [{ standby: boolean; pid: number }]
    if (standby) {
      const message = `[${part}] expected ${host} to accept writes, got a standby: add the primary to the hosts in url`
      throw new RollcallError('postgres_read_only', message)
    }
    // A pooler answers with a number of its own.
    const { processID } = client as unknown as { processID: number }
    return { client, host, isPooled: processID !== pid, isOpen: () => isOpen, close }
  } catch (error) {
    close()
    destroy()
    throw error
  }
}

/**
 * Makes the error for a failed connection or query to the database at `url`, without its password. An error of rollcall stays as it is.
 */
export function explain(
  cause: unknown,
  { part, host, url }: { part: string; host: string; url: string },
): RollcallError {
  if (cause instanceof RollcallError) return cause
  const { message, severity, code = '' } = cause as DatabaseError
  // Logs print the cause too.
  cleanError(cause, secretsOf(url))
  const server = host === '' ? 'the PostgreSQL server' : `PostgreSQL at ${host}`
  const expected = `[${part}] expected an answer of ${server}`
  if (severity !== undefined) {
    const [, found = 'look at the log of the server'] = ADVICE.find(([start]) => code.startsWith(start)) ?? []
    // PostgreSQL 13 and older say `SSL off`.
    const advice = /, (no encryption|SSL off)$/.test(message) ? 'it wants TLS: set sslmode=require or caFile' : found
    const got = firstLine((cause as DatabaseError).message)
    return new RollcallError('postgres_refused', `${expected}, got ${got} (${code}): ${advice}`, { cause })
  }
  if (/timeout/.test(message)) {
    return new RollcallError('timeout', `${expected}, got none in time: can it be reached from here?`, { cause })
  }
  if (/SSL connection/.test(message)) {
    const advice = 'turn on ssl at the server, or remove sslmode and caFile'
    return new RollcallError('unreachable', `${expected} over TLS, got a refusal: ${advice}`, { cause })
  }
  return noAnswer(cause, { expected })
}
