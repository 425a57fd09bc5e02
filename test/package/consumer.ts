/** A project that uses the package: a config, and for each entry of the package a program that exports its results. */
export const CONSUMER: Readonly<Record<string, string>> = {
  'rollcall.yaml': `topologies:
  web:
    sources:
      - static: { nodes: [app@10.0.0.1, app@10.0.0.2] }
log: { level: warn }
`,

  'core.ts': `import { defaultPolicy, parseConfig, plan, type Config, type Observation, type Plan } from 'rollcall/core'

const members = ['app@10.0.0.1', 'app@10.0.0.2'].map((node) => ({ node, status: 'up' as const }))
const observations: Observation[] = [{ source: 'mine', at: 1, outcome: 'complete', members }]
const raw = { topologies: { web: { sources: [{ static: { nodes: ['app@10.0.0.1'] } }] } } }
const config: Config = parseConfig(raw, { file: 'core.ts', env: {} })
const made: Plan = plan(undefined, {
  self: 'app@10.0.0.1',
  now: 1,
  links: [],
  topologies: { web: { sources: ['mine'], intervalMs: 5_000, policy: defaultPolicy, observations } },
})
export const result = { connect: made.connect, intervalMs: config.topologies['web']?.intervalMs }
`,

  'client.ts': `import { type Client, type Member, up } from 'rollcall'
import { createClient } from 'rollcall/client'

export const client: Client = createClient({ url: 'http://127.0.0.1', topology: 'web' })
export const member: Member = up('app@10.0.0.1')
`,

  'plugin.ts': `import type { CustomSource, SourcePlugin } from 'rollcall/agent'

export const names = { look: () => ['app@10.0.0.1'] } satisfies SourcePlugin
export const members: SourcePlugin<{ ip: string }> = {
  look: async ({ ip }) => [{ node: \`app@\${ip}\` }, { node: 'app@10.0.0.2', status: 'leaving' }],
  async *watch() {
    yield ['app@10.0.0.1']
  },
}
// @ts-expect-error A member has a node name.
export const wrong: SourcePlugin = { look: () => [{ status: 'up' }] }

export const complete: SourcePlugin<{ url: string }> = {
  look: async ({ url }, { request }) => (await request(url)).json((body) => body as string[]),
  leave: async ({ url }, { request }) => void (await request(url, { method: 'DELETE' })),
  // @ts-expect-error The options have their type here too.
  listenMs: ({ heartbeat }) => heartbeat,
  periodMs: 60_000,
}

export const custom: CustomSource = names
`,

  'functions.ts': `import { parseConfig } from 'rollcall/core'
import { createApp, createConsoleLog, type Log, portableSources, type Source, stores } from 'rollcall/functions'
import * as z from 'zod/mini'

const log: Log = { debug() {}, info() {}, warn() {}, error() {} }
const mine: Source<unknown> = {
  options: z.unknown(),
  async look(_options, { source, now }) {
    return { source, at: now(), outcome: 'complete', members: [{ node: 'app@10.0.0.2', status: 'up' }] }
  },
}
const raw = { topologies: { web: { sources: [{ static: { nodes: [] } }] } } }
const { topologies } = parseConfig(raw, { file: 'functions.ts', env: {} })
const app = createApp({ topologies, auth: 'none', log, loaders: { static: async () => mine } })
const response = await app.fetch(new Request('http://localhost/v1/topologies/web/members'))
const { members } = (await response.json()) as { members: unknown }

// With the sources of the package: a static list and a registry.
const both = { topologies: { web: { sources: [{ static: { nodes: ['app@10.0.0.1'] } }, { registry: { store: 'memory' } }] } } }
const own = createApp({
  topologies: parseConfig(both, { file: 'functions.ts', env: {} }).topologies,
  auth: 'none',
  log: createConsoleLog('warn'),
  loaders: portableSources,
  stores,
})
await own.fetch(new Request('http://localhost/v1/topologies/web/members/app@10.0.0.3', { method: 'PUT', body: '{"id":"1"}' }))
const listed = (await (await own.fetch(new Request('http://localhost/v1/topologies/web/members'))).json()) as { members: { node: string }[] }

// With the defaults, which load the sources that need an optional package only when they are used.
const ec2 = { region: 'eu-west-1', endpoint: 'http://127.0.0.1:1', basename: 'app', tags: { app: 'web' } }
const sources = [{ ec2 }, { registry: { store: 'postgres', url: 'postgres://127.0.0.1:1/a' } }]
const plain = createApp({ ...parseConfig({ topologies: { web: { sources } }, auth: 'none' }), log, freshWaitMs: 60_000 })
const plan = await plain.fetch(new Request('http://localhost/v1/topologies/web/plan', { method: 'POST', body: '{"self":"app@10.0.0.1","connected":[]}' }))
const missing = [...(await plan.text()).matchAll(/The package (\\S+) is not installed/g)].map(([, name]) => name)
export const result = { status: response.status, members, listed: listed.members.map(({ node }) => node), missing: [...new Set(missing)].sort() }
`,

  'agent.ts': `import { createAgent, type Distribution } from 'rollcall/agent'
import { parseConfig } from 'rollcall/core'

const links: string[] = []
const distribution: Distribution = {
  self: 'app@10.0.0.1',
  list: async () => [...links],
  connect: async (node) => void links.push(node),
  disconnect: async () => {},
  leave: async () => {},
  close: async () => {},
}
const raw = { topologies: { web: { sources: [{ static: { nodes: ['app@10.0.0.1', 'app@10.0.0.2'] } }] } } }
const agent = createAgent(parseConfig(raw, { file: 'agent.ts', env: {} }), { distribution })
const { connected, errors } = await agent.discover({ timeoutMs: 60_000 })
export const result = { connected, errors, formed: agent.plan()?.topologies['web']?.formed }
await agent.stop()
`,

  'scheduled.ts': `import { scheduled } from 'rollcall/agent/worker'

// The shape of a handler in the types that wrangler generates.
interface Env {
  readonly ROLLCALL_CONFIG: string
}
export default { scheduled } satisfies { scheduled(event: { cron: string }, env: Env, context: object): void | Promise<void> }
`,

  'member.ts': `import { createAgent, distributionOf } from 'rollcall/agent'
import { type MemberNode, startMember } from 'rollcall/beam'
import { parseConfig } from 'rollcall/core'

// The nodes use their own epmd on the loopback interface. The first node serves it.
const epmd = { port: Number(process.argv[1]), addresses: ['127.0.0.1'] }
const a: MemberNode = await startMember({ name: 'a@127.0.0.1', cookie: 'monster', epmd })
const b: MemberNode = await startMember({ name: 'b@127.0.0.1', cookie: 'monster', epmd })

b.expose({ sums: { add: (...terms) => terms.map(Number).reduce((sum, term) => sum + term) } })
const raw = { node: a.name, topologies: { web: { sources: [{ static: { nodes: [a.name, b.name] } }] } } }
const agent = createAgent(parseConfig(raw, { file: 'member.ts', env: {} }), { distribution: distributionOf(a) })
const { connected, errors } = await agent.discover({ timeoutMs: 60_000 })
export const result = { connected, errors, back: b.nodes(), sum: await a.rpc(b.name, 'sums', 'add', [1, 2]) }
await agent.stop()
await b.stop()
await a.stop()
`,
}
