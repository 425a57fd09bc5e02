// The HTTP server of `rollcall serve` and of the package entry `rollcall/functions/node`.
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createAdaptorServer } from '@hono/node-server'
import { formatHostPort } from '../../../core/common/host-port.ts'
import type { FunctionConfig } from '../../../core/config/function-config.ts'
import { createConsoleLog } from '../../../runtime/console-log.ts'
import { guardLog } from '../../../runtime/guards.ts'
import { listenOn } from '../../../runtime/listen.ts'
import type { Log } from '../../../runtime/log.ts'
import { createSqliteStores, type SqliteStores } from '../../stores/sqlite.ts'
import { createReloadableApp, type ReloadableApp } from './reloadable-app.ts'
import { isLiveUpgrade, serveWebSockets } from './websockets.ts'

/** The options of `serve`. */
export interface ServeOptions {
  /** The config that `parseConfig` gives, or the part of it that a function reads. */
  config: FunctionConfig
  /** @default JSON lines on the console, at the config's `log.level` */
  log?: Log | undefined
  /** The TCP port; 0 picks a free one. @default 8787 */
  port?: number | undefined
  /** The address to listen on. With `auth: local` it must be a loopback address. @default 127.0.0.1 */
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

/** A running server whose config can change. */
export type ReloadableServer = Served & Pick<ReloadableApp, 'reload'>

const REQUEST_TIMEOUT_MS = 30_000
const CLOSE_TIMEOUT_MS = 5_000
const SWEEP_MS = 50
// Longer than a proxy keeps an idle connection: most for a minute, and Caddy for two. Otherwise a request may arrive
// while the server closes it, and the caller gets a 502. By default Node closes it after 5 s.
const KEEP_ALIVE_MS = 135_000

/** Starts the server. It throws as `serve` of functions/node.ts. */
export async function startServer(options: ServeOptions): Promise<ReloadableServer> {
  const sqlite = createSqliteStores(options.folder)
  try {
    return await start(options, sqlite)
  } catch (error) {
    sqlite.close()
    throw error
  }
}

async function start(options: ServeOptions, sqlite: SqliteStores): Promise<ReloadableServer> {
  const { config, port = 8787, host = '127.0.0.1', requestTimeoutMs = REQUEST_TIMEOUT_MS } = options
  const log = guardLog(options.log ?? createConsoleLog(config.log.level))
  const app = createReloadableApp(config, { host, log, sqlite })
  // A client that sends too slowly occupies a connection. By default Node looks for such clients only every 30 s.
  const serverOptions = {
    requestTimeout: requestTimeoutMs,
    connectionsCheckingInterval: requestTimeoutMs / 10,
    keepAliveTimeout: KEEP_ALIVE_MS,
    shouldUpgradeCallback: isLiveUpgrade,
  }
  const server = createAdaptorServer({
    fetch: (request, { incoming }) => app.fetch(request, incoming.socket.remoteAddress),
    hostname: 'localhost',
    serverOptions,
  }) as Server
  serveWebSockets(server, app.current, log)
  await listenOn(server, { host, port }, { host: '--host', port: '--port' })
  const { port: bound } = server.address() as AddressInfo
  const url = `http://${formatHostPort({ host, port: bound })}`
  log.info({ url, topologies: Object.keys(config.topologies) }, 'serving')
  return {
    url,
    reload: app.reload,
    async close() {
      // End the open long polls and WebSockets, which would otherwise delay the shutdown.
      app.close()
      await close(server)
      sqlite.close()
    },
  }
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
