// The gateway, a Cloudflare Worker. A Worker runs no timer between requests, so it cannot join: it reads the peers.
//
// A deployed Worker cannot reach private addresses. Each service must then register a public host name, such as that
// of a tunnel, and the discovery function's `hosts` must allow it. This example has run only on a local workerd.
import { upstream } from './upstream.js'

// Longer than the timeout of orders, which may need it to retry its own call.
const TIMEOUT_MS = 5_000

// Outside the handler, so that the requests of an isolate share the lists of peers.
let routes

export default {
  async fetch(request, env) {
    routes ??= new Map([
      ['orders', upstream('orders', env, TIMEOUT_MS)],
      ['users', upstream('users', env, TIMEOUT_MS)],
    ])
    const { pathname } = new URL(request.url)
    const call = routes.get(pathname.split('/')[1])
    if (request.method !== 'GET' || call === undefined) return Response.json({ error: 'Not found.' }, { status: 404 })
    try {
      return await call(pathname)
    } catch (error) {
      // The message has internal addresses, so only the log gets it.
      console.error(error.message)
      return Response.json({ error: 'The service is unavailable.' }, { status: 502 })
    }
  },
}
