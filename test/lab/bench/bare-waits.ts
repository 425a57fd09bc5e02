// The baseline for how soon callers learn of a registration: it holds requests and answers them all at once, and does nothing else. A
// client of rollcall accepts its responses.
import type { Server } from 'node:http'
import { createAdaptorServer } from '@hono/node-server'

// The same headers as a function sends, for the same amount of traffic.
const HEADERS = {
  'Content-Type': 'application/json',
  'Cache-Control': 'private, no-cache',
  Age: '0',
  'Rollcall-Age-Ms': '0',
  'X-Request-Id': '00000000-0000-0000-0000-000000000000',
}
const HEAD = { topology: 'registered', outcome: 'partial', ageMs: 0, stale: false }
const SOURCES = [{ source: 'registry', outcome: 'partial', ageMs: 0 }]

/** There is one topology for all callers. */
function createBareTopology(): (request: Request) => Promise<Response> {
  const members: object[] = []
  let waiting: (() => void)[] = []
  let text: string | undefined
  const revisionOf = () => String(members.length)
  const etagOf = () => `W/"${revisionOf()}"`

  function documentOf(): string {
    return JSON.stringify({ ...HEAD, revision: String(members.length), sources: SOURCES, members })
  }

  function register(node: string, told: object): Response {
    members.push({ node, status: 'up', ...told })
    text = undefined
    const woken = waiting
    waiting = []
    for (const wake of woken) wake()
    return Response.json({ ttlMs: 600_000, revision: revisionOf() })
  }

  function held(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, ms)
      waiting.push(() => {
        clearTimeout(timer)
        resolve()
      })
    })
  }

  return async (request) => {
    const { pathname, searchParams } = new URL(request.url)
    if (request.method === 'PUT') {
      const node = decodeURIComponent(pathname.slice(pathname.lastIndexOf('/') + 1))
      return register(node, (await request.json()) as object)
    }
    const known = request.headers.get('if-none-match')
    if (known === etagOf()) await held(Number.parseInt(searchParams.get('wait') ?? '0'))
    const headers = { ...HEADERS, ETag: etagOf() }
    text ??= documentOf()
    return known === etagOf() ? new Response(null, { status: 304, headers }) : new Response(text, { headers })
  }
}

// The same HTTP server as `rollcall serve`.
const server = createAdaptorServer({ fetch: createBareTopology() }) as Server
// As in functions/node.ts. A busy server would close connections whose next request has already arrived.
server.keepAliveTimeout = 75_000
server.listen(0, '127.0.0.1', () => {
  const address = server.address()
  if (address !== null && typeof address === 'object') process.stdout.write(`http://127.0.0.1:${address.port}\n`)
})
