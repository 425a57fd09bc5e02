// The package entry `rollcall/functions/worker`: the function as a Cloudflare Worker.
import type { Hono } from 'hono'
import type { Bindings } from './api/context.ts'
import { createEdgeApp, type Env } from './hosts/edge-app.ts'
import { edgeSources } from './hosts/edge-sources.ts'
import { ownerOf } from './hosts/durable-object.ts'
import { statusPage } from './routes/status-page.ts'
import { warmUp } from './hosts/warm-up.ts'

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
  const options = { loaders: edgeSources, stores: { 'durable-object': refuseToOpen }, routes: { '/': statusPage } }
  warmUp(options)
  // The isolate keeps one app for all requests, so that callers share the cached responses.
  let app: Hono<{ Bindings: Bindings }> | undefined
  let builtFrom: string | undefined
  return {
    fetch(request, env, execution) {
      const settings = settingsOf(env)
      if (app === undefined || settings !== builtFrom) {
        app = createEdgeApp(env, { ...options, ownerOf: (topology, config) => ownerOf(topology, config, env) })
        builtFrom = settings
      }
      // A query belongs to the request that started it. Without `waitUntil` it would die with that request, and other callers would wait in
      // vain.
      return app.fetch(request, execution)
    },
  }
}

/**
 * A string that changes with the config and with each of its variables. An isolate can outlive such a change:
 * https://developers.cloudflare.com/workers/runtime-apis/bindings/#making-changes-to-bindings
 */
function settingsOf(env: Env): string {
  return String(env.ROLLCALL_CONFIG).replace(/\$\{(\w+)/g, (_reference, name: string) => JSON.stringify(env[name]))
}

function refuseToOpen(): never {
  throw new TypeError('only the Durable Object can open this store')
}
