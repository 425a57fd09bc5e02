// Lets a program mount the function with `app.route('/discovery', function)`. Hono then copies the entries of `routes`
// into the program's router, and nothing else: no `notFound` handler, and no hint of where they are mounted. The app's
// own router does not read `routes`, so this file adapts that list without changing what `fetch` does.
import type { Handler, Hono } from 'hono'
import { redirectToPage } from '../api/base-path.ts'
import type { Bindings } from '../api/context.ts'

type App = Hono<{ Bindings: Bindings }>

/** What the mounted routes depend on. */
export interface MountOptions {
  /** Whether the route `/` is the status page, whose relative links need a final slash. */
  readonly hasPage: boolean
  readonly hasCors: boolean
}

// Hono mounts the path '/' as /discovery, and has no pattern for /discovery/ that every router of every version
// accepts. It finds that path with `===`, so a String object keeps its slash.
const FINAL_SLASH = Object('/') as string

/** Completes the `routes` of an app for a program's router, and returns the app. */
export function withMountableRoutes(app: App, { hasPage, hasCors }: MountOptions): App {
  const entries = app.routes.flatMap((entry) => {
    if (entry.method !== 'GET') return { ...entry, handler: withUnreadBody(entry.handler) }
    if (!hasPage || entry.path !== '/') return entry
    const handler = withFinalSlash(entry.handler)
    return [entry.path, FINAL_SLASH].map((path) => ({ ...entry, path, handler }))
  })
  // The app's `notFound` handler responds to a CORS preflight request.
  const preflight: Handler = (c) => app.fetch(c.req.raw)
  const preflights = hasCors ? entries.map((entry) => ({ ...entry, method: 'OPTIONS', handler: preflight })) : []
  // In place, because a clone from `basePath()` shares the array.
  app.routes.splice(0, Infinity, ...entries, ...preflights)
  return app
}

/** A middleware of the program may have read the body, for example to log it. Hono then has a copy. */
function withUnreadBody(handle: Handler): Handler {
  return async (c, next) => {
    const { url, method, headers, signal, bodyUsed } = c.req.raw
    if (bodyUsed) c.req.raw = new Request(url, { method, headers, signal, body: await c.req.arrayBuffer() })
    return await handle(c, next)
  }
}

function withFinalSlash(handle: Handler): Handler {
  return (c, next) => {
    const { pathname } = new URL(c.req.url)
    if (pathname.endsWith('/')) return handle(c, next)
    const { status, headers } = redirectToPage(pathname)
    return new Response(null, { status, headers })
  }
}
