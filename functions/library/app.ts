// The apps of `rollcall/functions`, for a program's own host. rollcall's hosts call api/app.ts directly, so their
// bundles contain nothing of this directory.
import type { Hono } from 'hono'
import { buildApp, buildReadOnlyApp } from '../api/app.ts'
import type { Bindings } from '../api/context.ts'
import type { RegistryAppOptions } from '../api/registry-app.ts'
import { type AppOptions, toHostOptions } from './options.ts'

/**
 * Builds the HTTP API of the given topologies, for any host that speaks `fetch`. Throws `config` if this host cannot
 * serve one of them.
 *
 * @example
 * const { topologies, auth } = parseConfig(raw, { file: 'rollcall.yaml', env: process.env })
 * const app = createApp({ topologies, auth, loaders: portableSources, stores, log: createConsoleLog('info') })
 * export default { fetch: (request: Request) => app.fetch(request) }
 */
export function createApp(options: AppOptions): Hono<{ Bindings: Bindings }> {
  return buildApp(toHostOptions(options))
}

/**
 * Builds the same API without registration and long polling. Throws `config` if a topology has a registry.
 *
 * @example
 * const app = createReadOnlyApp({ topologies, auth, loaders: portableSources, log: createConsoleLog('info') })
 */
export function createReadOnlyApp(options: Omit<AppOptions, keyof RegistryAppOptions>): Hono<{ Bindings: Bindings }> {
  return buildReadOnlyApp(toHostOptions(options))
}
