// The package entry `rollcall/functions/worker`: the function as a Cloudflare Worker.
import type { Hono } from 'hono'
import type { Bindings } from './api/context.ts'
import { createEdgeApp, type Env } from './hosts/edge-app.ts'
import { edgeSources } from './hosts/edge-sources.ts'
import { ownerOf } from './hosts/durable-object.ts'
import { statusPage } from './routes/status-page.ts'

export { RegistryObject } from './hosts/durable-object.ts'

/** The default export of a Cloudflare Worker. */
export interface Worker {
  fetch(request: Request, env: Env, execution: Execution): Response | Promise<Response>
}

interface Execution {
  waitUntil(promise: Promise<unknown>): void
}

/**
 * Creates the Cloudflare Worker. It reads its config from the variable `ROLLCALL_CONFIG`, and sends DNS queries over HTTPS. A Durable Object
 * serves each topology that has a registry. That needs the `REGISTRY` binding for the class {@link RegistryObject}, which your program must also
 * export.
 *
 * @example
 * import { createWorker } from 'rollcall/functions/worker'
 *
 * export { RegistryObject } from 'rollcall/functions/worker'
 * export default createWorker()
 */
export function createWorker(): Worker {
  // The isolate keeps one app for all requests, so that callers share the cached responses.
  let app: Hono<{ Bindings: Bindings }> | undefined
  return {
    fetch(request, env, execution) {
      app ??= createEdgeApp(env, {
        loaders: edgeSources,
        stores: { 'durable-object': refuseToOpen },
        routes: { '/': statusPage },
        ownerOf: (topology, config) => ownerOf(topology, config, env),
      })
      // A query belongs to the request that started it. Without `waitUntil` it would die with that request, and other callers would wait in
      // vain.
      return app.fetch(request, execution)
    },
  }
}

function refuseToOpen(): never {
  throw new TypeError('only the Durable Object can open this store')
}
