import assert from 'node:assert/strict'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createAgent, type PluginResult, readConfig, type SourcePlugin } from 'rollcall/agent'

// A plugin returns names, or members without a status.
const nodes: PluginResult = ['cart@10.0.0.2', { node: 'stock@10.0.0.3', id: 'start-1' }]
export const plugin: SourcePlugin<{ hosts: string[] }> = { look: ({ hosts }) => hosts.map((host) => `app@${host}`) }

const directory = await mkdtemp(join(tmpdir(), 'rollcall-released-'))
await writeFile(join(directory, 'hosts.mjs'), `export default () => ({ look: () => ${JSON.stringify(nodes)} })`)
await writeFile(
  join(directory, 'rollcall.yaml'),
  'node: own@10.0.0.1\ntopologies: { web: { sources: [./hosts.mjs: {}] } }\nlog: { level: silent }\n',
)
const connected = new Set<string>()
const agent = createAgent(await readConfig(join(directory, 'rollcall.yaml'), {}), {
  distribution: {
    self: 'own@10.0.0.1',
    list: async () => [...connected],
    connect: async (node) => void connected.add(node),
    disconnect: async (node) => void connected.delete(node),
    leave: async () => connected.clear(),
    close: async () => {},
  },
})
const discovery = await agent.discover()
await agent.stop()
await rm(directory, { recursive: true })
assert.deepEqual(discovery.connected.toSorted(), ['cart@10.0.0.2', 'stock@10.0.0.3'])
assert.deepEqual(discovery.errors, [])
