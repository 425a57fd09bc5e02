import assert from 'node:assert/strict'
import { hostname } from 'node:os'
import { type TestContext, test } from 'node:test'
import { createAgent } from '../../../agent/agent.ts'
import { identifyAt } from '../../../beam/dial.ts'
import { createNode } from '../../../beam/node.ts'
import { parseConfig } from '../../../core/config/config.ts'
import { startRelay } from '../../beam/relay.ts'
import { createFakeLog } from '../../support/fakes.ts'
import { freePort } from '../../support/free-ports.ts'
import { soon } from '../../support/until.ts'

const BOOT = 'boot@127.0.0.1'

function createController(t: TestContext, beam: object, nodes: readonly object[] = []) {
  const raw = {
    distribution: { beam: { mode: 'controller', cookie: 'secret', boot: BOOT, ...beam } },
    topologies: { web: { sources: [{ static: { nodes } }] } },
  }
  const agent = createAgent(parseConfig(raw, { file: 'rollcall.yaml', env: {} }), { log: createFakeLog() })
  t.after(() => agent.stop())
  return agent
}

test('a dialled host cannot have the controller answer the challenge of its boot listener', async (t) => {
  const port = await freePort()
  const relay = await startRelay('guest@127.0.0.8', { port })
  t.after(relay.close)
  const agent = createController(t, { port }, [
    { node: 'guest@127.0.0.8', address: { host: '127.0.0.1', port: relay.port } },
  ])
  const failed = new Promise((resolve) => agent.on('dial_failed', ({ code }) => resolve(code)))
  await agent.start()
  assert.equal(await soon('a failed dial', failed), 'challenge_reflected')
})

test('a single round does not listen for boot calls, and an agent that is started does', async (t) => {
  const port = await freePort()
  const agent = createController(t, { port })
  const ask = () =>
    identifyAt({ host: '127.0.0.1', port }, { self: createNode('asking@127.0.0.1') }).then(({ name }) => name)
  await agent.discover()
  await assert.rejects(ask(), { code: 'port_unreachable' })
  await agent.start()
  assert.equal(await ask(), BOOT)
})

test("a boot name that is also the controller's name is refused", async (t) => {
  const agent = createController(t, { boot: `remsh-rollcall@${hostname()}`, port: await freePort() })
  await assert.rejects(agent.start(), { code: 'config', message: /is the controller's name/ })
})
