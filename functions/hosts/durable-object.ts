import type { Hono } from 'hono'
import { RollcallError } from '../../core/common/error.ts'
import type { TopologyConfig } from '../../core/config/function-config.ts'
import type { Bindings, Owner } from '../api/context.ts'
import { createEdgeApp, type Env } from './edge-app.ts'
import { edgeSources } from './edge-sources.ts'
import { createObjectStore, type ObjectStorage, sweep } from '../stores/durable-object.ts'

/** The subset of the wrangler.toml binding that is used here: https://developers.cloudflare.com/durable-objects/api/namespace/ */
interface ObjectNamespace {
  idFromName(name: string): object
  get(id: object): { fetch(request: Request): Promise<Response> }
}

/**
 * The Durable Object that owns a topology and stores its leases. The Worker forwards it every request for that topology, and the object
 * runs the same app with the same config. A topology has only one such object worldwide, so a waiting caller learns of every
 * registration.
 */
export class RegistryObject {
  readonly #storage: ObjectStorage
  readonly #app: Hono<{ Bindings: Bindings }>

  constructor({ storage }: { storage: ObjectStorage }, env: Env) {
    this.#storage = storage
    this.#app = createEdgeApp(env, {
      loaders: edgeSources,
      stores: { 'durable-object': createObjectStore(storage) },
      // Cloudflare does not announce the end of an object, so this signal never aborts: a waiting caller loses its connection and calls
      // again. An object does not notice either that a caller has disconnected, so that wait lasts for its whole time:
      // https://github.com/cloudflare/workers-sdk/issues/9438
      longPoll: new AbortController().signal,
    })
  }

  fetch(request: Request): Response | Promise<Response> {
    return this.#app.fetch(request)
  }

  alarm(): Promise<void> {
    return sweep(this.#storage, Date.now())
  }
}

/** Returns the Durable Object that owns a topology, if one stores its leases. Throws `config` if wrangler.toml lacks the binding. */
export function ownerOf(topology: string, { sources }: TopologyConfig, env: Env): Owner | undefined {
  if (!sources.some(({ kind, options }) => kind === 'registry' && options.store === 'durable-object')) return undefined
  const namespace = env.REGISTRY as ObjectNamespace | undefined
  if (namespace !== undefined) return (request) => namespace.get(namespace.idFromName(topology)).fetch(request)
  const problem = 'its registry needs the Durable Object binding REGISTRY. Add it to wrangler.toml.'
  throw new RollcallError('config', `topologies.${topology}: ${problem}`)
}
