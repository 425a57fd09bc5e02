import assert from 'node:assert/strict'
import { createClient as createFromRoot, parseConfig } from 'rollcall'
import { type Client, createClient, type ErrorCode, type Listing, type Member, RollcallError } from 'rollcall/client'
import { createApp, stores } from 'rollcall/functions'

// A job registers with a discovery function, reads the members, and leaves.
const raw = { topologies: { web: { sources: [{ registry: { store: 'memory', ttl: '3m' } }] } } }
const { topologies } = parseConfig(raw, { file: 'client.ts', env: {} })
const log = { debug() {}, info() {}, warn() {}, error() {} }
const app = createApp({ topologies, auth: 'none', log, loaders: {}, stores })

const tokens: (string | null)[] = []
const client: Client = createClient({
  url: 'http://function.test',
  topology: 'web',
  times: true,
  readToken: async () => 'rotated',
  async fetch(url, init) {
    const request = new Request(url, init)
    tokens.push(request.headers.get('authorization'))
    return await app.fetch(request)
  },
})
const self = { node: 'job@10.0.0.9', id: 'start-1' }
await client.register(self)
const { members, warning }: Listing = await client.members()
const [member]: readonly Member[] = members
assert.deepEqual([member?.node, member?.status, warning], [self.node, 'up', undefined])
assert.deepEqual(tokens, ['Bearer rotated', 'Bearer rotated'])

await client.leave(self)
const left: ErrorCode = 'left'
await assert.rejects(client.register(self), (error) => error instanceof RollcallError && error.code === left)
assert.equal(createFromRoot, createClient)
