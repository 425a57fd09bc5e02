// The baseline of the HTTP figures, with the paths of a function. It parses the body of each request, and returns the
// response that was last sent to `PUT /response`. It checks nothing, and has no log.
import type { Server } from 'node:http'
import { gunzipSync } from 'node:zlib'
import { createAdaptorServer } from '@hono/node-server'
import { Hono } from 'hono'

const TOPOLOGY = '/v1/topologies/:topology'
// As in functions/cache/snapshot.ts, a long list is encoded once.
const LONG_BYTES = 16_384
let headers: Record<string, string> = {}
let body: string | Buffer = ''
/** The lines of a plan before its state. */
let planLines = ''

// With a plain object of headers, the adapter for Node does not make a `Headers`. `c.body` and `c.json` would, and take longer.
const app = new Hono()
app.put('/response', async (c) => {
  const given = await c.req.json()
  const bytes = Buffer.from(given.base64, 'base64')
  headers = given.headers
  body = bytes.length < LONG_BYTES && !headers['content-encoding'] ? String(bytes) : bytes
  planLines = String(bytes).replace(/^state .*\n/m, '')
  return c.body(null, 204)
})
app.get(`${TOPOLOGY}/members`, () => new Response(body, { headers }))
app.put(`${TOPOLOGY}/members/:node`, async (c) => {
  await c.req.json()
  return new Response(body, { headers })
})
// Each plan has the state of its caller, so that is serialised again.
app.post(`${TOPOLOGY}/plan`, async (c) => {
  const isCompressed = c.req.header('content-encoding') === 'gzip'
  const { state } = isCompressed ? JSON.parse(String(gunzipSync(await c.req.arrayBuffer()))) : await c.req.json()
  return new Response(`${planLines}state ${JSON.stringify(state)}\n`, { headers })
})

const server = createAdaptorServer({ fetch: app.fetch }) as Server
// As in functions/node.ts. A busy server would close connections whose next request has already arrived.
server.keepAliveTimeout = 75_000
server.listen(0, '127.0.0.1', () => {
  const address = server.address()
  if (address !== null && typeof address === 'object') process.stdout.write(`http://127.0.0.1:${address.port}\n`)
})
