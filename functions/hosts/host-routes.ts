// The routes that only some hosts have. A host passes the ones it wants as `routes`, so the others stay out of its bundle.
import type { Route } from '../api/app-options.ts'
import { waitAtMost } from '../../runtime/with-timeout.ts'
import { DEADLINE_MS } from '../cache/deadline.ts'
import { ASSETS } from '../../runtime/page/assets.ts'
import { problem } from '../http/problem.ts'
import { statusPage } from '../page/status-page.ts'

const JSON_TYPE = { 'Content-Type': 'application/json' }
const READY = { status: 200, headers: { ...JSON_TYPE, 'Cache-Control': 'no-store' }, body: '{"status":"ready"}' }

/** The route /openapi.json. Workers do not need it, because they serve the files in `functions/public/`. */
export const description: Route = async (_caches, { request }) => {
  const { default: openapi } = await import('../public/openapi.json', { with: { type: 'json' } })
  // A relative URL is resolved against the document, so it is right whatever prefix a proxy has removed.
  const hasBasePath = new URL('.', request.url).pathname !== '/'
  const document = hasBasePath ? { ...openapi, servers: [{ url: '.' }] } : openapi
  return { status: 200, headers: JSON_TYPE, body: JSON.stringify(document) }
}

/** The route /readyz: 200 once every source has responded, 503 before. For a host that keeps running between requests. */
export const readiness: Route = async (caches) => {
  await waitAtMost(DEADLINE_MS, Promise.all(caches.flatMap((cache) => cache.refresh() ?? [])))
  const sources = caches.flatMap((cache) => cache.sources)
  const responded = sources.filter((source) => source.answeredAt() !== undefined).length
  if (responded === sources.length) return READY
  throw problem('not_ready', `Only ${responded} of ${sources.length} sources have responded.`)
}

/** The routes of the status page and of the files that it loads. Workers serve the files from `functions/public/`. */
export const pageRoutes: Readonly<Record<string, Route>> = {
  '/': statusPage,
  ...Object.fromEntries(
    Object.entries(ASSETS).map(([path, { type, body }]): [string, Route] => [
      path,
      () => ({ status: 200, headers: { 'Content-Type': type, 'X-Content-Type-Options': 'nosniff' }, body }),
    ]),
  ),
}
