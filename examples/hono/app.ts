// A Hono app with a discovery function at /discovery. server.ts runs it on Node.js, and wrangler.toml on workerd.
import { Hono } from 'hono'
import { parseConfig } from 'rollcall/core'
import { createApp } from 'rollcall/functions'

// The keys are those of rollcall.yaml. Before you deploy this, replace `none` with a token from `rollcall token`. The
// `memory` store fits a single process only, so not a deployed Worker: see docs/guides/hono.md.
const config = parseConfig({
  topologies: { web: { sources: [{ registry: { store: 'memory' } }] } },
  auth: 'none',
})
const discovery = createApp({ ...config, basePath: '/discovery' })

const app = new Hono()
app.get('/', (c) => c.text('This is your app. The discovery function is at /discovery/.\n'))
app.all('/discovery/*', (c) => discovery.fetch(c.req.raw))

export default app
