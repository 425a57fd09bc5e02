// Opens PostgreSQL connections for the `postgres` source and for the registry's store. It adds what libpq does and the `pg` client lacks: several
// hosts, skipping standbys, and the TLS fallback of `sslmode=prefer` and `allow`.
import type { Socket } from 'node:net'
import type { ConnectionOptions } from 'node:tls'
import type { Client, DatabaseError } from 'pg'
import { AnyCodeError, RollcallError } from '../../core/common/error.ts'
import { firstLine, joinMessages } from '../../core/common/excerpt.ts'
import { redact, secretsInUrl } from '../../core/schema/redact.ts'
import { findUrlProblem, type PostgresOptions, type PostgresServer, serversOf } from '../../core/sources/postgres.ts'
import { networkError } from '../../runtime/http/failure.ts'
import { readCa, readPem } from '../../runtime/pem-file.ts'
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

/** The time limit and the lifetime of a connection. */
export interface ConnectOptions {
  /** How long all servers together may take to accept the connection, and one to answer a query, in ms. */
  readonly timeoutMs: number
  /** Ends the connection. */
  readonly signal: AbortSignal
}

/** An error of the client or of the server. */
type PostgresFailure = Partial<DatabaseError & NodeJS.ErrnoException> & {
  /** How the connection ran, if it failed while it was opened. `declined`: the server answered the request for TLS with no. */
  readonly transport?: 'plain' | 'tls' | 'declined'
}

// Detects a dead server while nothing is sent. The system's default is two hours.
const TCP_KEEPALIVE_MS = 15_000

// What to do for an error of the server, by the beginning of its code: https://www.postgresql.org/docs/current/errcodes-appendix.html
const ADVICE: readonly (readonly [string, string])[] = [
  ['28', "Check the user and password in url, and the server's pg_hba.conf."],
  ['3D', 'Check the database name in url.'],
  ['42501', 'Grant the user this privilege.'],
  ['53300', 'Raise max_connections on the server.'],
]

// The client gives its two timeouts no code and no field, only these messages.
const TIMEOUTS = new Set(['timeout expired', 'Query read timeout'])
// A TLS handshake that failed, and a refusal by pg_hba.conf or by a pooler. A wrong password (28P01) is not sent again without TLS.
const MAY_WORK_WITHOUT_TLS = /^(ERR_SSL_.*|EPROTO|ECONNRESET|28000|08P01)$/

/**
 * Connects to the first server of the address that accepts writes. The client is loaded on first use. Rejects with `config`, `no_package`,
 * `postgres_refused`, `postgres_read_only`, `unreachable`, `timeout` or the codes of TLS.
 */
export async function connectPostgres(
  options: Pick<PostgresOptions, 'url' | 'caFile'>,
  given: ConnectOptions,
): Promise<PostgresConnection> {
  const problem = findUrlProblem(options.url)
  // A registry's URL is not validated with the config, because that would make each Worker larger.
  if (problem !== undefined) throw new RollcallError('config', `url: ${problem}`)
  const load = await loadPostgres()
  if (options.caFile !== undefined) await readCa(options.caFile)
  const failures: RollcallError[] = []
  const servers = serversOf(options, process.env['PGSSLMODE'])
  const connectMs = given.timeoutMs / servers.length
  for (const server of servers) {
    given.signal.throwIfAborted()
    try {
      return await connectWithFallback(server, load, { ...given, connectMs })
    } catch (cause) {
      failures.push(explain(cause, { host: server.host, url: options.url }))
    }
  }
  const [first] = failures
  if (first === undefined || failures.length === 1) throw first
  throw new AnyCodeError(first.code, joinMessages(failures.map(({ message }) => message)), { cause: first })
}

/** Connects with `url`, and with `fallbackUrl` if the server may accept the other transport. */
async function connectWithFallback(
  server: PostgresServer,
  ...given: [typeof Client, ConnectOptions & { connectMs: number }]
): Promise<PostgresConnection> {
  try {
    return await connectTo(server, ...given)
  } catch (first) {
    const { transport, severity, code = '' } = first as PostgresFailure
    const isRefusal = severity !== undefined
    const mayHelp = transport === 'plain' ? isRefusal : transport === 'declined' || MAY_WORK_WITHOUT_TLS.test(code)
    if (server.fallbackUrl === undefined || !mayHelp) throw first
    return await connectTo({ ...server, url: server.fallbackUrl }, ...given).catch((second: PostgresFailure) => {
      // If the server rejects the other transport altogether, report the first error: it has the real cause, such as a wrong password.
      throw isRefusal && (second.transport === 'declined' || isNotAdmitted(second)) ? first : second
    })
  }
}

async function connectTo(
  server: PostgresServer,
  PostgresClient: typeof Client,
  { timeoutMs, signal, connectMs }: ConnectOptions & { connectMs: number },
): Promise<PostgresConnection> {
  const { url, host } = server
  const client = new PostgresClient({
    connectionString: url,
    connectionTimeoutMillis: connectMs,
    query_timeout: timeoutMs,
    keepAlive: true,
    keepAliveInitialDelayMillis: TCP_KEEPALIVE_MS,
    fallback_application_name: 'rollcall',
  })
  if (typeof client.ssl === 'object') await loadPems(client.ssl, server)
  signal.throwIfAborted()
  let isOpen = true
  const socket = () => client.connection.stream as Socket
  const destroy = () => void socket().destroy()
  const close = () => {
    if (!isOpen) return
    isOpen = false
    signal.removeEventListener('abort', destroy)
    void client.end()
    // `end` would wait for the response of a server that may be dead.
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
      const message = `PostgreSQL at ${host} is a read-only standby. Add the primary to the hosts in url.`
      throw new RollcallError('postgres_read_only', message)
    }
    // A pooler reports its own process id at startup, not the backend's.
    const { processID } = client as unknown as { processID: number }
    return { client, host, isPooled: processID !== pid, isOpen: () => isOpen, close }
  } catch (error) {
    close()
    destroy()
    const isDeclined =
      (error as PostgresFailure).code === undefined && !('encrypted' in socket()) && socket().bytesRead > 0
    const transport = client.ssl ? (isDeclined ? 'declined' : 'tls') : 'plain'
    throw Object.assign(error as Error, { transport })
  }
}

/** Puts the decoded PEM files into the client's TLS options. The client reads them byte for byte, and ignores options beside a URL. */
async function loadPems(options: ConnectionOptions, { files, trustsSystem }: PostgresServer): Promise<void> {
  if (files.cert) options.cert = await readPem(files.cert, 'certificate')
  if (files.key) options.key = await readPem(files.key, 'key')
  if (files.ca && options.rejectUnauthorized !== false) options.ca = await readPem(files.ca, 'certificate')
  const tls = process.getBuiltinModule('node:tls')
  // Not every runtime can read the system's certificate store.
  if (trustsSystem && 'getCACertificates' in tls) {
    options.ca = [...tls.getCACertificates('default'), ...tls.getCACertificates('system')]
  }
}

/** Whether no line of pg_hba.conf admits the connection. The message would say so only in the language of the server. */
function isNotAdmitted({ code, routine }: PostgresFailure): boolean {
  return code === '28000' && routine === 'ClientAuthentication'
}

/**
 * Creates the error for a failed connection or query to the database at `url`, without its password. An error of rollcall stays as it is.
 */
export function explain(cause: unknown, { host, url }: { host: string; url: string }): RollcallError {
  if (cause instanceof RollcallError) return cause
  const { message = '', severity, code = '', syscall, path, transport } = cause as PostgresFailure
  // Logs print the cause too.
  redact(cause, secretsInUrl(url))
  const server = host === '' ? 'the PostgreSQL server' : `PostgreSQL at ${host}`
  if (severity !== undefined) {
    const [, found = "See the server's log."] = ADVICE.find(([start]) => code.startsWith(start)) ?? []
    const advice =
      transport === 'plain' && isNotAdmitted(cause as PostgresFailure)
        ? 'The server requires TLS. Set sslmode=require or caFile.'
        : found
    const got = firstLine((cause as DatabaseError).message)
    return new RollcallError('postgres_refused', `Error from ${server}: ${got} (${code}). ${advice}`, { cause })
  }
  if (syscall === 'open') {
    const advice = 'Check sslrootcert, sslcert and sslkey in url.'
    return new RollcallError('tls_file', `Cannot read ${path} (${code}). ${advice}`, { cause })
  }
  if (TIMEOUTS.has(message)) {
    return new RollcallError('timeout', `Timed out waiting for ${server}. Check that it is reachable.`, { cause })
  }
  if (transport === 'declined') {
    const advice = 'Enable ssl on the server, or remove sslmode and caFile.'
    return new RollcallError('unreachable', `TLS was refused by ${server}. ${advice}`, { cause })
  }
  return networkError(cause, { server })
}
