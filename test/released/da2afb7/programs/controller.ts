import assert from 'node:assert/strict'
import { createAgent } from 'rollcall/agent'
import { createHandler, type ScheduledHandler } from 'rollcall/agent/lambda'
import { parseConfig } from 'rollcall/core'

// A controller as part of a program, and as a scheduled Lambda handler. The nodes' epmd port is closed, so it reports that neither node runs.
const env = { RELEASE_COOKIE: 'correct-horse' }
const nodes = ['cart@127.0.0.1', 'stock@127.0.0.1']
const raw = {
  distribution: { beam: { mode: 'controller', cookie: '${RELEASE_COOKIE}', epmd: { port: 1 } } },
  topologies: { shop: { sources: [{ static: { nodes } }] } },
  log: { level: 'silent' },
}

const controller = createAgent(parseConfig({ ...raw, node: 'rollcall@one' }, { file: 'controller.ts', env }))
const { connected } = await controller.discover({ timeoutMs: 60_000 })
const failures = controller.plan()?.hold.map(({ node, lastError }) => [node, lastError?.code])
await controller.stop()
assert.deepEqual(connected, [])
assert.deepEqual(
  failures,
  nodes.map((node) => [node, 'epmd_unreachable']),
)

const handler: ScheduledHandler = await createHandler({ ...env, ROLLCALL_CONFIG: JSON.stringify(raw) })
await assert.rejects(handler({}, { getRemainingTimeInMillis: () => 60_000 }), { code: 'not_formed' })
