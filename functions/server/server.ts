// The HTTP server of `rollcall serve` and of the package entry `rollcall/functions/node`.
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { gzipSync } from 'node:zlib'
import { createAdaptorServer } from '@hono/node-server'
import { RollcallError } from '../../core/common/error.ts'
import type { HostPort } from '../../core/common/host-port.ts'
import { isLoopback } from '../../core/model/node-name.ts'
import type { FunctionConfig } from '../../core/config/function-config.ts'
import { buildApp } from '../api/app.ts'
import { createConsoleLog } from '../../runtime/console-log.ts'
import { createListeningSource } from '../cache/listening-source.ts'
import { description, pageRoutes, readiness } from '../routes/host-routes.ts'
import { metrics } from '../routes/metrics.ts'
import { compileOnce } from '../http/compiled-schemas.ts'
import { problem } from '../http/problem.ts'
import { portableSources } from '../../sources/portable.ts'
import { transports } from '../../sources/shared/transports.ts'
import { requireModernRuntime } from '../../runtime/require-runtime.ts'
import type { Log } from '../../runtime/log.ts'
import { chooseStores } from '../stores/default.ts'
import { stores } from '../stores/index.ts'
import { createSqliteStores, type SqliteStores } from '../stores/sqlite.ts'

/** The options of `serve`. */
export interface ServeOptions {
  /** The config that `parseConfig` gives, or the part of it that a function reads. */
  config: FunctionConfig
  /** @default JSON lines on the console, at the config's `log.level` */
  log?: Log | undefined
  /** The TCP port; 0 picks a free one. @default 8787 */
  port?: number | undefined
  /** The address to listen on. Without `auth` in the config it must be a loopback address. @default 127.0.0.1 */
  host?: string | undefined
  /** The directory for the registry's file, `rollcall.db`. @default the working directory */
  folder?: string | undefined
  /** How long a client may take to send a whole request, in ms. @default 30000 */
  requestTimeoutMs?: number | undefined
}

/** A running server. */
export interface Served {
  /** The server's URL, with the port that it listens on. */
  readonly url: string
  /** Stops the server. It accepts no new calls, and gives running ones at most 5 s to finish. */
  readonly close: () => Promise<void>
}

const REQUEST_TIMEOUT_MS = 30_000
const CLOSE_TIMEOUT_MS = 5_000
const SWEEP_MS = 50
// Longer than the minute after which load balancers close an idle connection. Otherwise a request may arrive while the server closes it, and the
// caller gets a 502. By default Node closes it after 5 s.
const KEEP_ALIVE_MS = 75_000

/** Starts the server. It throws as `serve` of functions/node.ts. */
export async function startServer(options: ServeOptions): Promise<Served> {
  requireModernRuntime('rollcall/functions/node')
  const sqlite = createSqliteStores(options.folder)
  try {
    return await start(options, sqlite)
  } catch (error) {
    sqlite.close()
    throw error
  }
}

async function start(options: ServeOptions, sqlite: SqliteStores): Promise<Served> {
  const { config, port = 8787, host = '127.0.0.1', requestTimeoutMs = REQUEST_TIMEOUT_MS } = options
  const { log = createConsoleLog(config.log.level) } = options
  const isOpen = config.auth === undefined
  if (isOpen && !isLoopback(host)) {
    const message = `Cannot serve on ${host} without auth in the config. Add a token (rollcall token creates one), or set auth: none.`
    throw new RollcallError('auth_not_configured', message)
  }
  const ending = new AbortController()
  const app = buildApp({
    topologies: chooseStores(config.topologies, { sqlite, log }),
    auth: config.auth ?? 'none',
    cors: config.cors,
    warnings: config.warnings,
    loaders: {
      ...portableSources,
      async postgres() {
        const { createPostgresSource } = await import('../../sources/postgres/source.ts')
        return createListeningSource(createPostgresSource(), ending.signal)
      },
    },
    stores: { ...stores, sqlite: sqlite.open },
    longPoll: ending.signal,
    transports,
    compress: gzipSync,
    log,
    routes: { ...pageRoutes, '/openapi.json': description, '/readyz': readiness, '/metrics': metrics },
    ...(isOpen && { guard: createHostCheck() }),
  })
  // A client that sends too slowly occupies a connection. By default Node looks for such clients only every 30 s.
  const serverOptions = {
    requestTimeout: requestTimeoutMs,
    connectionsCheckingInterval: requestTimeoutMs / 10,
    keepAliveTimeout: KEEP_ALIVE_MS,
  }
  const bindings = { shortcuts: { enforcesLength: true, compile: compileOnce } }
  const server = createAdaptorServer({
    fetch: (request) => app.fetch(request, bindings),
    hostname: 'localhost',
    serverOptions,
  }) as Server
  await listen(server, { port, host })
  const { port: bound } = server.address() as AddressInfo
  const url = `http://${host.includes(':') ? `[${host}]` : host}:${bound}`
  log.info({ url, topologies: Object.keys(config.topologies) }, 'serving')
  return {
    url,
    async close() {
      // End the open long polls, which would otherwise delay the shutdown.
      ending.abort()
      await close(server)
      sqlite.close()
    },
  }
}

function listen(server: Server, { port, host }: HostPort): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', (cause: NodeJS.ErrnoException) => {
      const message =
        cause.code === 'EADDRINUSE'
          ? `Cannot listen on port ${port} of ${host} (EADDRINUSE). Stop the program that uses it, or choose another --port.`
          : `Cannot listen on port ${port} of ${host} (${cause.code}). Check that --host is an address of this machine.`
      reject(new RollcallError(cause.code === 'EADDRINUSE' ? 'port_in_use' : 'listen', message, { cause }))
    })
    server.listen(port, host, resolve)
  })
}

async function close(server: Server): Promise<void> {
  const overdue = setTimeout(() => server.closeAllConnections(), CLOSE_TIMEOUT_MS)
  // A connection becomes idle after its last response. Without this, it would stay open until its keep-alive timeout.
  const sweep = setInterval(() => server.closeIdleConnections(), SWEEP_MS)
  await new Promise((resolve) => {
    server.close(resolve)
  })
  clearTimeout(overdue)
  clearInterval(sweep)
}

/**
 * Without auth only programs on this machine may call. A web page could still use a browser on this machine: its host name resolves to
 * 127.0.0.1 (DNS rebinding). Such a request has the page's host name in its `Host` header, so this check refuses it.
 */
function createHostCheck(): (request: Request) => void {
  // Callers use the same name again and again. To parse it each time would take a quarter of the time of a 304.
  let admitted: string | undefined
  return (request) => {
    // Some load balancers check the health with HTTP/1.0 and without this header. Every browser sends it.
    const host = request.headers.get('host') ?? 'localhost'
    if (host !== admitted) refuseForeignHost(host)
    admitted = host
  }
}

function refuseForeignHost(host: string): void {
  if (isLoopback(host.replace(/:\d+$/, ''))) return
  const message = 'The Host header is not localhost, 127.0.0.1 or [::1]. Configure auth to serve other host names.'
  throw problem('host_forbidden', message)
}
