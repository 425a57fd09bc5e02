import { Hono } from 'hono'
import { handle } from '@hono/aws-lambda'

// The baseline of the cold start: the least that a Lambda function with this framework needs.
const app = new Hono()
app.put('/v1/topologies/web/members/:node', (c) => c.text('ttl 30000\n'))
app.get('/healthz', (c) => c.json({ status: 'ok' }))
// As in rollcall, the modules that the first request needs are loaded in the init phase.
await app.request('/healthz')

export const handler = handle(app)
