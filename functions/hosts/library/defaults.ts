// The sources, stores, routes and transports that `createApp` has without options.
//
// A bundler adds all of this file to every program that calls `createApp`, also to one that passes its own loaders. So
// the parts that import `pg` or an AWS client are hidden from bundlers. If those packages were installed for another
// purpose, they would add megabytes to such a program, or stop its build for a browser.
import { RollcallError } from '../../../core/common/error.ts'
import type { PortableKind } from '../../../core/config/source-kinds.ts'
import { dnsTransports, hasSystemDns } from '../../../sources/shared/dns-transports.ts'
import type { LoadersOf, Source } from '../../../sources/source.ts'
import { staticSource } from '../../../sources/static.ts'
import type { AppOptions } from '../../api/app-options.ts'
import { description, pageRoutes } from '../host-routes.ts'
import { builtInStores } from '../../stores/built-in.ts'
import type { Stores } from '../../stores/store.ts'
import type * as Unbundled from './unbundled.ts'

/** The same kinds of source as in `portableSources`. */
export const defaultLoaders: LoadersOf<PortableKind> = {
  static: async () => staticSource,
  dns: async () => (await import('../../../sources/dns/source.ts')).dnsSource,
  http: async () => (await import('../../../sources/http.ts')).createHttpSource(),
  ec2: () => loadSource('ec2'),
  cloudmap: () => loadSource('cloudmap'),
}

/** The same stores as in `stores`. */
export const defaultStores: Stores = {
  ...builtInStores,
  dynamodb: async (options) => await (await loadStores('dynamodb')).dynamodb(options),
  postgres: async (options) => await (await loadStores('postgres')).postgres(options),
}

/** The status page with its files, and the OpenAPI document. */
export const defaultRoutes = { ...pageRoutes, '/openapi.json': description }

/** The host's own DNS, and `caFile`. Undefined on a host without files and sockets. */
export function defaultTransports(): AppOptions['transports'] {
  return hasSystemDns() ? { ...dnsTransports, fetchTrusting } : undefined
}

function fetchTrusting(caFile: string): typeof fetch {
  let trusting: typeof fetch | undefined
  return async (...request) => {
    const message =
      'A source cannot use caFile in a bundle. Keep rollcall out of the bundle, or set NODE_EXTRA_CA_CERTS.'
    trusting ??= (await loadUnbundled(message)).transports.fetchTrusting(caFile)
    return await trusting(...request)
  }
}

async function loadSource(kind: PortableKind): Promise<Source<unknown>> {
  const { portableSources } = await loadUnbundled(describeMissing(`${kind} source`, 'loaders: portableSources'))
  return await portableSources[kind]()
}

async function loadStores(name: string): Promise<typeof Unbundled.stores> {
  return (await loadUnbundled(describeMissing(`${name} store`, 'stores'))).stores
}

function describeMissing(part: string, option: string): string {
  const advice = `Import it from rollcall/functions, and call createApp({ ...config, ${option} }).`
  return `The ${part} is not in this bundle. ${advice}`
}

/** Rejects with `no_package` and this message in a bundle. */
async function loadUnbundled(message: string): Promise<typeof Unbundled> {
  const path = './unbundled.ts'
  try {
    return await import(/* @vite-ignore */ /* webpackIgnore: true */ path)
  } catch (cause) {
    throw new RollcallError('no_package', message, { cause })
  }
}
