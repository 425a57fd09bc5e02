// The apps of `rollcall/functions`, for a program's own host. rollcall's hosts call api/app.ts directly, so their
// bundles contain nothing of this directory.
import { RollcallError } from '../../core/common/error.ts'
import type { FunctionConfig } from '../../core/config/function-config.ts'
import { createConsoleLog } from '../../runtime/console-log.ts'
import { guardLog } from '../../runtime/guards.ts'
import type { Log } from '../../runtime/log.ts'
import { buildApp, buildReadOnlyApp } from '../api/app.ts'
import type { RegistryAppOptions } from '../api/registry-app.ts'
import { defaultLoaders, defaultRoutes, defaultStores, defaultTransports } from './defaults.ts'
import { renamedOptionsOf } from './deprecated.ts'
import { withMountableRoutes } from './mount.ts'
import { type AppOptions, toHostOptions } from './options.ts'
import type { DiscoveryApp } from './program-hono.ts'

/** A config from `parseConfig`, with `loaders` and any of the other {@link AppOptions}. */
interface ConfigWithLoaders extends Omit<AppOptions, 'log'> {
  /** A logger, or the `log` of a config. @default JSON lines on the console, from the level `info` */
  log?: Log | FunctionConfig['log'] | undefined
}

/** A config from `parseConfig`, and any of the {@link AppOptions}. */
interface ConfigWithOptions extends Omit<ConfigWithLoaders, 'loaders' | 'stores' | 'routes'> {
  /** The kinds of source that this host can query. @default those of `portableSources` */
  loaders?: AppOptions['loaders'] | undefined
  /** The stores for leases on this host. @default those of `stores` */
  stores?: AppOptions['stores']
  /** More routes, by path. @default the status page and `/openapi.json`, unless `loaders` is set */
  routes?: AppOptions['routes']
}

/**
 * Builds a discovery function from a config, as a Hono app that you can serve or mount. Throws `config` if this host
 * cannot serve one of the topologies.
 *
 * @example
 * import { parseConfig } from 'rollcall/core'
 * import { createApp } from 'rollcall/functions'
 *
 * const config = parseConfig({ topologies: { web: { sources: [{ registry: { store: 'memory' } }] } }, auth: 'none' })
 * app.route('/discovery', createApp(config))
 */
export function createApp(options: ConfigWithOptions): DiscoveryApp {
  const { loaders = defaultLoaders, stores = defaultStores } = options
  // Earlier releases required `loaders` and had no page. A program of that time may have its own route at `/`.
  const { routes = options.loaders === undefined ? defaultRoutes : {} } = options
  const transports = renamedOptionsOf(options).transports ?? defaultTransports()
  return createMinimalApp({ ...options, loaders, stores, routes, transports })
}

/**
 * Builds a discovery function without defaults, so that a bundle has only the sources, stores and routes that you pass.
 *
 * @example
 * const app = createMinimalApp({ ...config, loaders: { static: async () => mine } })
 */
export function createMinimalApp(options: ConfigWithLoaders): DiscoveryApp {
  return build(buildApp, options)
}

/**
 * Builds a discovery function without defaults, registration and long polling. Throws `config` if a topology has a
 * registry.
 *
 * @example
 * const app = createReadOnlyApp({ ...config, loaders: portableSources })
 */
export function createReadOnlyApp(options: Omit<ConfigWithLoaders, keyof RegistryAppOptions>): DiscoveryApp {
  return build(buildReadOnlyApp, options)
}

function build(buildRoutes: typeof buildApp, given: ConfigWithLoaders): DiscoveryApp {
  requireParsed(given)
  const { log = { level: 'info' } } = given
  const options = { ...given, log: isLog(log) ? guardLog(log) : createConsoleLog(log.level) }
  // `pageRoutes` is recognized by a file of the page. Importing it would add the page to every bundle.
  const hasPage = options.routes?.['/status.css'] !== undefined
  return withMountableRoutes(buildRoutes(toHostOptions(options)), { hasPage, hasCors: options.cors !== undefined })
}

/** JavaScript has no types to catch this mistake. */
function requireParsed({ topologies }: ConfigWithLoaders): void {
  const sources = Object.values(topologies).flatMap((topology) => topology.sources)
  if (sources.every((source) => source.kind !== undefined)) return
  const advice = 'Pass it through parseConfig from rollcall/core first.'
  throw new RollcallError('config', `The config of the discovery function is not parsed. ${advice}`)
}

/** A logger such as pino has a `level` too. A function, or a logger without `info`, is no config either. */
function isLog(log: Log | FunctionConfig['log']): log is Log {
  const { info, warn } = log as Partial<Log>
  return [log, info, warn].some((each) => typeof each === 'function')
}
