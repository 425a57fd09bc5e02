import type { Server } from 'node:http'
import { createAdaptorServer } from '@hono/node-server'
import { Hono } from 'hono'

// The baseline of the HTTP figures, with the paths of a function. `node bare-server.ts URL` fetches the members at URL once, and returns this
// answer to every GET. It parses the body of each POST. It checks nothing, and has no log.
const [url = ''] = process.argv.slice(2)
const members = await take(url)
// As in functions/cache/snapshot.ts, a long list is encoded once.
const list = members.text.length < 16_384 ? members.text : new TextEncoder().encode(members.text)
let planned: { readonly plan: unknown; readonly headers: Record<string, string> } | undefined

async function take(
  from: string | URL,
  init?: RequestInit,
): Promise<{ text: string; headers: Record<string, string> }> {
  const response = await fetch(from, init)
  if (!response.ok) throw new Error(`expected an answer, got ${response.status}`)
  const kept = [...response.headers].filter(
    ([name]) => !/^(connection|content-(length|encoding)|date|keep-alive)$/.test(name),
  )
  return { text: await response.text(), headers: Object.fromEntries(kept) }
}

// With a plain object of headers, the adapter for Node does not make a `Headers`. `c.body` and `c.json` would, and take longer.
const app = new Hono()
app.get('/v1/topologies/:topology/members', (c) => {
  const { headers } = members
  const isUnchanged = c.req.header('if-none-match') === headers.etag
  return isUnchanged ? new Response(null, { status: 304, headers }) : new Response(list, { headers })
})
// The first request gets a plan from the function. Each plan has the state of its caller, so each response is serialised again.
app.post('/v1/topologies/:topology/plan', async (c) => {
  const asked: unknown = await c.req.json()
  if (planned === undefined) {
    const { text, headers } = await take(new URL('plan', url), { method: 'POST', body: JSON.stringify(asked) })
    planned = { plan: JSON.parse(text), headers }
  }
  return new Response(JSON.stringify(planned.plan), { headers: planned.headers })
})
const server = createAdaptorServer({ fetch: app.fetch }) as Server
// As in functions/node.ts. A busy server would close connections whose next request has already arrived.
server.keepAliveTimeout = 75_000
server.listen(0, '127.0.0.1', () => {
  const address = server.address()
  if (address !== null && typeof address === 'object') process.stdout.write(`http://127.0.0.1:${address.port}\n`)
})
