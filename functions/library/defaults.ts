// The sources, stores and routes that `createApp` has without options.
//
// A bundler adds all of this file to every program that calls `createApp`, also to one that passes its own loaders. So
// the parts that import `pg` or an AWS client are hidden from bundlers. If those packages were installed for another
// purpose, they would add megabytes to such a program, or stop its build for a browser.
import { RollcallError } from '../../core/common/error.ts'
import { staticSource } from '../../sources/static.ts'
import type { SourceLoaders } from '../cache/cached-source.ts'
import { description, pageRoutes } from '../routes/host-routes.ts'
import { builtInStores } from '../stores/built-in.ts'
import type { Stores } from '../stores/store.ts'
import type * as OptionalPackages from './optional-packages.ts'

/** The same kinds of source as in `portableSources`. */
export const defaultLoaders: SourceLoaders = {
  static: async () => staticSource,
  dns: async () => (await import('../../sources/dns/source.ts')).dnsSource,
  http: async () => (await import('../../sources/http.ts')).createHttpSource(),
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

async function loadSource(kind: 'ec2' | 'cloudmap'): ReturnType<typeof OptionalPackages.portableSources.ec2> {
  const { portableSources } = await loadOptionalPackages(`${kind} source`, 'loaders: portableSources')
  return await portableSources[kind]()
}

async function loadStores(name: string): Promise<typeof OptionalPackages.stores> {
  return (await loadOptionalPackages(`${name} store`, 'stores')).stores
}

async function loadOptionalPackages(part: string, option: string): Promise<typeof OptionalPackages> {
  const path = './optional-packages.ts'
  try {
    return await import(/* @vite-ignore */ /* webpackIgnore: true */ path)
  } catch (cause) {
    const advice = `Import it from rollcall/functions, and call createApp({ ...config, ${option} }).`
    throw new RollcallError('no_package', `The ${part} is not in this bundle. ${advice}`, { cause })
  }
}
