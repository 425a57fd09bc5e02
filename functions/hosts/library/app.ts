// The apps of `rollcall/functions`, for a program's own host. rollcall's hosts call api/app.ts directly, so their
// bundles contain nothing of this directory.
import { RollcallError } from '../../../core/common/error.ts'
import type { FunctionConfig } from '../../../core/config/function-config.ts'
import { createConsoleLog } from '../../../runtime/console-log.ts'
import { guardLog } from '../../../runtime/guards.ts'
import type { Log } from '../../../runtime/log.ts'
import { dnsTransports, hasSystemDns } from '../../../sources/shared/dns-transports.ts'
import { buildApp, buildReadOnlyApp } from '../../api/app.ts'
import type { AppOptions } from '../../api/app-options.ts'
import type { RegistryAppOptions } from '../../api/registry-app.ts'
import { createFreezingHost } from '../freezing.ts'
import { defaultLoaders, defaultRoutes, defaultStores, defaultTransports } from './defaults.ts'
import { type DiscoveryApp, discoveryAppOf } from './discovery-app.ts'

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
  /** More routes, by path. @default the status page and `/openapi.json` */
  routes?: AppOptions['routes']
}

/**
 * Builds a discovery function from a config, for any host or framework that takes a `fetch` handler. Throws `config` if
 * this host cannot serve one of the topologies.
 *
 * @example
 * import { parseConfig } from 'rollcall/core'
 * import { createApp } from 'rollcall/functions'
 *
 * const config = parseConfig({ topologies: { web: { sources: [{ registry: { store: 'memory' } }] } }, auth: 'none' })
 * const discovery = createApp({ ...config, basePath: '/discovery' })
 * app.all('/discovery/*', (c) => discovery.fetch(c.req.raw))
 */
export function createApp(options: ConfigWithOptions): DiscoveryApp {
  const { loaders = defaultLoaders, stores = defaultStores, routes = defaultRoutes } = options
  const { transports = defaultTransports() } = options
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

function build(buildRoutes: typeof buildApp, options: ConfigWithLoaders): DiscoveryApp {
  requireParsed(options)
  const { log = { level: 'info' } } = options
  const app = buildRoutes({
    ...options,
    log: isLogConfig(log) ? createConsoleLog(log.level) : guardLog(log),
    transports: options.transports ?? (hasSystemDns() ? dnsTransports : undefined),
    freezing: options.freshWaitMs === Infinity ? createFreezingHost(options.now) : undefined,
  })
  return discoveryAppOf(app)
}

/** JavaScript has no types to catch this mistake. */
function requireParsed({ topologies }: ConfigWithLoaders): void {
  const sources = Object.values(topologies).flatMap((topology) => topology.sources)
  if (sources.every((source) => source.kind !== undefined)) return
  const advice = 'Pass it through parseConfig from rollcall/core first.'
  throw new RollcallError('config', `The config of the discovery function is not parsed. ${advice}`)
}

/** A logger such as pino has a `level` too. */
function isLogConfig(log: Log | FunctionConfig['log']): log is FunctionConfig['log'] {
  const { level, info, warn } = log as Partial<Log & FunctionConfig['log']>
  return level !== undefined && info === undefined && warn === undefined
}
