import { Hono } from 'hono'
import { handle } from 'hono/aws-lambda'

// The baseline of the cold start: the least that a Lambda function with this framework needs.
const app = new Hono()
app.get('/v1/topologies/web/members', (c) => c.json({ members: [] }))
app.get('/healthz', (c) => c.json({ status: 'ok' }))
// The same warm-up as in functions/lambda-host.ts.
await app.request('/healthz')

export const handler = handle(app)
