// The app of a server. A reload replaces it between two requests, and kept-state.ts has what the new one takes over.
import { gzipSync } from 'node:zlib'
import { RollcallError } from '../../../core/common/error.ts'
import { AUTH_MISSING } from '../../../core/config/auth.ts'
import type { FunctionConfig } from '../../../core/config/function-config.ts'
import { isLoopback } from '../../../core/model/node-name.ts'
import { systemClock } from '../../../runtime/clock.ts'
import { createConsoleLog } from '../../../runtime/console-log.ts'
import type { Log } from '../../../runtime/log.ts'
import { transports } from '../../../sources/shared/transports.ts'
import { buildApp } from '../../api/app.ts'
import type { Bindings } from '../../api/context.ts'
import { compileOnce } from '../../http/compiled-schemas.ts'
import { createPlainHttpGuard } from '../../http/plain-http.ts'
import { problem } from '../../http/problem.ts'
import { createSockets, type Sockets } from '../../live/sockets.ts'
import { description, pageRoutes, readiness } from '../host-routes.ts'
import { metrics } from '../../api/metrics.ts'
import { createStoreChooser } from './default-store.ts'
import { stores } from '../../stores/index.ts'
import type { SqliteStores } from '../../stores/sqlite.ts'
import { serverLoaders } from './kept-source.ts'
import { createKeptState } from './kept-state.ts'
import type { LiveApp } from './websockets.ts'

/** An app whose config can change. */
export interface ReloadableApp {
  readonly fetch: (request: Request, remoteAddress: string | undefined) => Response | Promise<Response>
  /** The app that serves now, for a request that opens a WebSocket. */
  readonly current: () => LiveApp
  /** Serves this config from now on. If it throws, the previous one stays. */
  readonly reload: (config: FunctionConfig) => void
  /** Ends the open long polls and WebSockets, and stops the sources. */
  readonly close: () => void
}

interface ServerParts {
  /** The address that the server listens on. */
  readonly host: string
  readonly log: Log
  readonly sqlite: SqliteStores
}

const SHORTCUTS = { enforcesLength: true, compile: compileOnce }
// With 1,000 sockets, a change that follows another waits for at most 50 ms.
const PUSHES_PER_SECOND = 20_000

/** Creates the app. It throws as `serve` of functions/node.ts, and so does a reload. */
export function createReloadableApp(first: FunctionConfig, { host, log, sqlite }: ServerParts): ReloadableApp {
  const chooseStores = createStoreChooser({ sqlite, log })
  const state = createKeptState()
  let current = build(first)

  function build(config: FunctionConfig): {
    app: ReturnType<typeof buildApp>
    polls: AbortController
    sockets: Sockets
  } {
    requireAuth(config, host)
    const isLocal = config.auth === 'local'
    // A config that this host cannot serve must fail before the state changes.
    requireServable(config)
    const topologies = chooseStores(config.topologies)
    const polls = new AbortController()
    const sockets: Sockets = createSockets(
      (request, bindings) => app.fetch(request, { shortcuts: SHORTCUTS, ...bindings }),
      systemClock,
      PUSHES_PER_SECOND,
    )
    const app = buildApp({
      ...supportedKinds(),
      stores: { ...stores, sqlite: sqlite.open },
      kept: state.switchTo(topologies),
      topologies,
      auth: isLocal ? 'none' : config.auth,
      cors: config.cors,
      warnings: config.warnings,
      longPoll: polls.signal,
      sockets,
      compress: gzipSync,
      log,
      routes: { ...pageRoutes, '/openapi.json': description, '/readyz': readiness, '/metrics': metrics },
      guard: isLocal ? createHostCheck() : createPlainHttpGuard(config, remoteAddressOf),
    })
    return { app, polls, sockets }
  }

  return {
    fetch: (request, remoteAddress) => current.app.fetch(request, { shortcuts: SHORTCUTS, remoteAddress }),
    current: () => current,
    reload(config) {
      const previous = current
      current = build(config)
      // The callers ask again, so the new config checks their tokens.
      previous.polls.abort()
      previous.sockets.closeAll()
    },
    close() {
      current.polls.abort()
      current.sockets.closeAll()
      state.close()
    },
  }
}

/** A server speaks only plain HTTP. A renewal over an open socket has no address: its handshake was checked. */
function remoteAddressOf(_request: Request, bindings: Bindings | undefined): string | undefined {
  return bindings?.remoteAddress
}

function requireAuth({ auth }: FunctionConfig, host: string): void {
  if (auth === undefined) throw new RollcallError('auth_not_configured', `Cannot serve: ${AUTH_MISSING}`)
  if (auth !== 'local' || isLoopback(host)) return
  const advice = 'Add the entry that rollcall token prints, or write auth: none to allow every caller.'
  throw new RollcallError('auth_not_configured', `Cannot serve on ${host} with auth: local. ${advice}`)
}

/** Throws `config` for a source or a store that a server lacks. An app opens nothing until it is called. */
export function requireServable({ topologies }: FunctionConfig): void {
  const log = createConsoleLog('silent')
  const chooseStores = createStoreChooser({ sqlite: { prepare: () => undefined }, log })
  buildApp({ ...supportedKinds(), stores, topologies: chooseStores(topologies), log })
}

/** These loaders only name the kinds. Each source gets loaders with a signal of its own. */
function supportedKinds() {
  return { loaders: serverLoaders(AbortSignal.abort()), transports }
}

/**
 * With `auth: local`, only programs on this machine may call. A web page could still use a browser on this machine: its
 * host name resolves to 127.0.0.1 (DNS rebinding). Such a request has the page's host name in its `Host` header, so
 * this check refuses it.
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
  const message =
    'The Host header is not localhost, 127.0.0.1 or [::1]. To serve other host names, replace auth: local with tokens.'
  throw problem('host_forbidden', message)
}
