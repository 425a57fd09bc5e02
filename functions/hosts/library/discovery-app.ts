// What a program gets from `createApp`: a `fetch` handler. It shows nothing of Hono, so the program may have any
// version of that, or another framework.
import type { Hono } from 'hono'
import { waitAtMost } from '../../../runtime/with-timeout.ts'
import type { Bindings } from '../../api/context.ts'
import { DEADLINE_MS } from '../../cache/deadline.ts'

/** A discovery function, for any host or framework that takes a `fetch` handler. */
export interface DiscoveryApp {
  /**
   * Serves a request. `env` may have {@link Bindings}. On Cloudflare Workers, `execution` lets the query of a slow
   * source continue after the response. Without it, the response waits for that query.
   */
  readonly fetch: (request: Request, env?: unknown, execution?: Bindings) => Promise<Response>
}

type App = Hono<{ Bindings: Bindings }>

/** Returns the handler of an app. */
export function discoveryAppOf(app: App): DiscoveryApp {
  const isWorker = globalThis.navigator?.userAgent === 'Cloudflare-Workers'
  return {
    async fetch(request, env, execution) {
      if (isWorker && execution === undefined) return await fetchAndFinishQueries(app, request)
      return await app.fetch(request, execution ?? (env as Bindings))
    },
  }
}

/** A Worker cancels a query together with its request, so the list of a slow source would never change again. */
async function fetchAndFinishQueries(app: App, request: Request): Promise<Response> {
  const deadlineAt = Date.now() + DEADLINE_MS
  const queries: Promise<void>[] = []
  const response = await app.fetch(request, { waitUntil: (query) => void queries.push(query) })
  await waitAtMost(deadlineAt - Date.now(), Promise.all(queries))
  return response
}
